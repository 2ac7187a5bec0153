"""Decide which PVCs of the etcd members and the replica store to expand.

The operator has to do this because a StatefulSet never updates the PVCs that it has created.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.quantity import parse
from dwcp_runtime.operator.decisions.region_status import has_dwcp


@dataclass(frozen=True, kw_only=True)
class VolumePlan:
    expansions: Mapping[str, str] = field(default_factory=dict)
    """The new size of each PVC to expand, by name."""
    blocking_classes: tuple[str, ...] = ()
    """The storage classes that prevent a required expansion. An empty string stands for a PVC without a
    class.
    """
    problem: str | None = None
    pending: str | None = None
    """A message that lists the volumes that have not reached the desired size yet."""


def desired_sizes(spec: Mapping[str, Any], *, stateful_set: Manifest | None) -> dict[str, str]:
    """Return the size that the fleet file specifies for each PVC, by name.

    PVCs of former members are omitted.

    Args:
        spec: The spec of the NovaCronRegion.
        stateful_set: The consensus StatefulSet, or None if it does not exist.
    """
    pods = 0 if stateful_set is None else stateful_set["spec"].get("replicas", 1)
    size = spec["consensus"]["volume"]["size"]
    sizes = {names.consensus_claim(f"{names.CONSENSUS}-{ordinal}"): size for ordinal in range(pods)}
    if has_dwcp(spec):
        sizes[f"{names.DWCP_DATA}-{names.DWCP_STORE}-0"] = spec["store"]["volume"]["size"]
    return sizes


def lost_volumes(pvcs: Collection[Manifest]) -> dict[str, str]:
    """Return the names of the volumes that no longer exist, keyed by their PVCs in the phase `Lost`."""
    return {
        each["metadata"]["name"]: each["spec"].get("volumeName", "")
        for each in pvcs
        if (each.get("status") or {}).get("phase") == "Lost" and "deletionTimestamp" not in each["metadata"]
    }


def plan_expansion(
    *, desired: Mapping[str, str], pvcs: Collection[Manifest], expandable: Mapping[str, bool]
) -> VolumePlan:
    """Return the PVCs to expand, and the problem if a storage class prevents an expansion.

    Args:
        desired: The desired size of each PVC, by name. Other PVCs are left unchanged.
        expandable: Whether each storage class allows volume expansion, by name.
    """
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
