"""The objects that copies of KubeVirt's machines need: how each is called, and whose it is."""

from __future__ import annotations

from datetime import datetime
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.kube.kind import Kind, reference

OWN: Final = {"labelSelector": f"{labels.APP}={names.VMS}"}
"""What selects, in a list, all that is made for copies."""


def path_of(disk: str) -> str:
    return f"/disks/{disk}"


def is_block(claim: Manifest) -> bool:
    return bool(claim["spec"].get("volumeMode") == "Block")


def mark(instant: datetime) -> str:
    """Of a copy, in names and labels."""
    return f"{instant:%Y%m%d%H%M%S}{instant.microsecond // 1000:03d}"


def name_of(about: Manifest, instant: datetime, number: int | None = None) -> str:
    """Short enough for a label. Whose it is, its owner says."""
    whole = f"{names.VMS}-{about['metadata']['uid'][:8]}-{mark(instant)}"
    return whole if number is None else f"{whole}-{number}"


def part(
    about: Manifest, instant: datetime, number: int | None, version: str, kind: str, **body: Any
) -> Manifest:
    """Something that a copy needs for a while."""
    found = owned(version, kind, name_of(about, instant, number), about, **body)
    found["metadata"]["labels"][labels.VM_COPY] = mark(instant)
    return found


def owned(version: str, kind: str, name: str, owner: Manifest, **body: Any) -> Manifest:
    """One that goes with its owner, whoever removes that."""
    marks = {labels.APP: names.VMS, labels.MANAGED_BY_KEY: names.OPERATOR, labels.NO_BACKUP: "true"}
    made = Kind(version, kind, owner["metadata"]["namespace"]).made(name, marks, **body)
    made["metadata"]["ownerReferences"] = [reference(owner)]
    return made


def belongs(found: Manifest, owner: Manifest) -> bool:
    references = found["metadata"].get("ownerReferences") or ()
    return any(each["uid"] == owner["metadata"]["uid"] for each in references)
