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
    expansions: Mapping[str, str] = field(default_factory=dict)
    """The size that a claim is to get, by its name."""
    blocking_classes: tuple[str, ...] = ()
    """The storage classes of volumes that should grow and can't; "" for none."""
    problem: str | None = None
    pending: str | None = None
    """Which volumes don't have yet what was asked for."""


def desired_sizes(spec: Mapping[str, Any], *, stateful_set: Manifest | None) -> dict[str, str]:
    """The size that the fleet asks for, by the name of a claim. Claims of former members aren't in it.

    spec: of the NovaCronRegion. members: the StatefulSet of consensus; None if it isn't there.
    """
    pods = 0 if stateful_set is None else stateful_set["spec"].get("replicas", 1)
    size = spec["consensus"]["volume"]["size"]
    sizes = {names.consensus_claim(f"{names.CONSENSUS}-{ordinal}"): size for ordinal in range(pods)}
    if has_store(spec):
        sizes[f"{names.DWCP_DATA}-{names.DWCP_STORE}-0"] = spec["store"]["volume"]["size"]
    return sizes


def lost_volumes(pvcs: Collection[Manifest]) -> dict[str, str]:
    """The volumes that no longer exist, by the claims that were bound to them. Kubernetes calls such a claim
    `Lost`."""
    return {
        each["metadata"]["name"]: each["spec"].get("volumeName", "")
        for each in pvcs
        if (each.get("status") or {}).get("phase") == "Lost" and "deletionTimestamp" not in each["metadata"]
    }


def plan_expansion(
    *, desired: Mapping[str, str], pvcs: Collection[Manifest], expandable: Mapping[str, bool]
) -> VolumePlan:
    """wanted: the size by the name of a claim; others stay as they are. growing: by the name of a class,
    whether its volumes can grow."""
    expansions, blocking_classes, too_small, pending = {}, set(), [], []
    for pvc in sorted(pvcs, key=lambda each: str(each["metadata"]["name"])):
        name, spec = pvc["metadata"]["name"], pvc["spec"]
        if name not in desired or (pvc.get("status") or {}).get("phase") != "Bound":
            continue
        capacity = pvc["status"].get("capacity", {}).get("storage")
        if capacity is not None and parse(capacity).nano < parse(desired[name]).nano:
            pending.append(f"{name} has {capacity} of {desired[name]}")
        size = spec["resources"]["requests"]["storage"]
        if parse(size).nano >= parse(desired[name]).nano:
            continue
        storage_class = spec.get("storageClassName") or ""
        if expandable.get(storage_class, False):
            expansions[name] = desired[name]
        else:
            blocking_classes.add(storage_class)
            too_small.append(f"{name} to {desired[name]}")
    if not blocking_classes:
        return VolumePlan(expansions=expansions, pending=", ".join(pending) or None)
    classes = ", ".join(sorted(blocking_classes)) or "none"
    return VolumePlan(
        expansions=expansions,
        blocking_classes=tuple(sorted(blocking_classes)),
        problem=f"cannot expand {', '.join(too_small)}: the storage class ({classes}) does not allow volume "
        "expansion. Set allowVolumeExpansion in the class if its driver supports it, or revert "
        "volume.size in the fleet file",
    )
