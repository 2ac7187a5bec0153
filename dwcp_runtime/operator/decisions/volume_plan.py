"""Which volumes of consensus members and of the store grow.

A StatefulSet never changes the claims that it has made.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.quantity import parse
from dwcp_runtime.operator.decisions.region_status import has_store


@dataclass(frozen=True, kw_only=True)
class VolumePlan:
    growth: Mapping[str, str] = field(default_factory=dict)
    """The size that a claim is to get, by its name."""
    stuck: tuple[str, ...] = ()
    """The storage classes of volumes that should grow and can't; "" for none."""
    problem: str | None = None
    growing: str | None = None
    """Which volumes don't have yet what was asked for."""


def sizes(spec: Mapping[str, Any], *, members: Manifest | None) -> dict[str, str]:
    """The size that the fleet asks for, by the name of a claim. Claims of former members aren't in it.

    spec: of the NovaCronRegion. members: the StatefulSet of consensus; None if it isn't there.
    """
    pods = 0 if members is None else members["spec"].get("replicas", 1)
    size = spec["consensus"]["volume"]["size"]
    found = {names.consensus_claim(f"{names.CONSENSUS}-{ordinal}"): size for ordinal in range(pods)}
    if has_store(spec):
        found[f"{names.DWCP_DATA}-{names.DWCP_STORE}-0"] = spec["store"]["volume"]["size"]
    return found


def lost(claims: Collection[Manifest]) -> dict[str, str]:
    """The volumes that no longer exist, by the claims that were bound to them. Kubernetes calls such a claim
    `Lost`."""
    return {
        each["metadata"]["name"]: each["spec"].get("volumeName", "")
        for each in claims
        if (each.get("status") or {}).get("phase") == "Lost" and "deletionTimestamp" not in each["metadata"]
    }


def plan(
    *, wanted: Mapping[str, str], claims: Collection[Manifest], growing: Mapping[str, bool]
) -> VolumePlan:
    """wanted: the size by the name of a claim; others stay as they are. growing: by the name of a class,
    whether its volumes can grow."""
    growth, stuck, small, waits = {}, set(), [], []
    for claim in sorted(claims, key=lambda each: str(each["metadata"]["name"])):
        name, spec = claim["metadata"]["name"], claim["spec"]
        if name not in wanted or (claim.get("status") or {}).get("phase") != "Bound":
            continue
        has = claim["status"].get("capacity", {}).get("storage")
        if has is not None and parse(has).nano < parse(wanted[name]).nano:
            waits.append(f"{name} has {has} of {wanted[name]}")
        size = spec["resources"]["requests"]["storage"]
        if parse(size).nano >= parse(wanted[name]).nano:
            continue
        of_class = spec.get("storageClassName") or ""
        if growing.get(of_class, False):
            growth[name] = wanted[name]
        else:
            stuck.add(of_class)
            small.append(f"{name} to {wanted[name]}")
    if not stuck:
        return VolumePlan(growth=growth, growing=", ".join(waits) or None)
    classes = ", ".join(sorted(stuck)) or "none"
    return VolumePlan(
        growth=growth,
        stuck=tuple(sorted(stuck)),
        problem=f"cannot expand {', '.join(small)}: the storage class ({classes}) does not allow volume "
        "expansion. Set allowVolumeExpansion in the class if its driver supports it, or revert "
        "volume.size in the fleet file",
    )
