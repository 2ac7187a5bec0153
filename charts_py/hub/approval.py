"""Decide which change of a rollout waits for an approval. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.argocd import releases
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.hub.application import LiveApplication
from charts_py.output.file_names import identity_of_file

_CHANGE_LENGTH: Final = 12


@dataclass(frozen=True, kw_only=True)
class Gate:
    """An Application that gets a release only with an approval."""

    generated: Manifest
    approval: str
    """The value of `labels.APPROVED` that admits the release."""
    is_open: bool
    starts_waiting: bool = False
    """Whether the approval also confirms that the earlier environment has a record."""

    @property
    def name(self) -> str:
        return text(self.generated, "metadata", "name")


@dataclass(frozen=True, kw_only=True)
class PendingChange:
    id: str
    release: str
    gates: Sequence[Gate]
    commit: str
    """The commit since which this change has waited."""
    since: str
    objects: Mapping[ObjectId, str]
    """What happens to each changed object: `created`, `updated` or `deleted`."""
    command: str

    @property
    def is_approved(self) -> bool:
        return all(gate.is_open for gate in self.gates)

    def to_json(self) -> dict[str, Any]:
        return {
            "change": self.id,
            "approved": self.is_approved,
            "commit": self.commit,
            "since": self.since,
            "objects": [{"object": str(each), "effect": effect} for each, effect in self.objects.items()],
            "command": self.command,
        }


def find_gates(generated: Iterable[Manifest], regions: Sequence[LiveApplication], release: str) -> list[Gate]:
    """Return the Applications for which `release_policies.py` requires an approval of this release."""
    by_name = {region.name: region for region in regions}
    gates = []
    for application in generated:
        scope = text(application, "metadata", "annotations", labels.APPROVAL)
        live = by_name.get(text(application, "metadata", "name"))
        stored = live.manifest if live is not None and live.exists else {}
        current = releases.release_of(stored)
        known = [text(each, "metadata", "annotations", labels.AFTER_KNOWN) for each in (stored, application)]
        starts_waiting = known[1] not in ("", known[0])
        if (scope and starts_waiting) or (scope == releases.EVERY_RELEASE and current != release):
            approval = releases.approval(current, release)
            is_open = live is not None and live.annotation(labels.APPROVED) == approval
            gates.append(
                Gate(generated=application, approval=approval, is_open=is_open, starts_waiting=starts_waiting)
            )
    return gates


def change_id(gates: Iterable[Gate]) -> str:
    """Return an ID that depends on the running and the new release, but on no commit."""
    approvals = " ".join(sorted({gate.approval for gate in gates}))
    return sha256(approvals.encode()).hexdigest()[:_CHANGE_LENGTH]


def changed_objects(regions: Iterable[tuple[Mapping[str, str], Mapping[str, str]]]) -> dict[ObjectId, str]:
    """Compare the old and the new files of each region, which are given as hashes by path."""
    effects: dict[ObjectId, str] = {}
    for files in regions:
        old, new = ({identity_of_file(path): blob for path, blob in each.items()} for each in files)
        for identity in old.keys() | new.keys():
            if identity is None or old.get(identity) == new.get(identity):
                continue
            effect = "deleted" if identity not in new else "updated" if identity in old else "created"
            effects[identity] = effect if effects.get(identity, effect) == effect else "updated"
    return dict(sorted(effects.items()))
