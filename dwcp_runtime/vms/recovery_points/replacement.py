"""Recognize a VM that was deleted and rebuilt under the same name, so that no failover starts it.

Both VMs are listed, because their UUIDs differ. One replaces the other only if the same host sent them.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType

from dwcp_runtime.vms.recovery_points import history, vm_metadata
from dwcp_runtime.vms.recovery_points.identity import MetadataByHandle, VmMetadata
from dwcp_runtime.vms.recovery_points.pending_vms import ListedVm, PendingVm
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint


@dataclass(frozen=True, kw_only=True)
class Replacement:
    """The stored or pending VM that has taken over the name of a stored VM."""

    handle: str
    is_certain: bool
    """False if it has no recovery point yet, or if the two clocks disagree about which VM came later."""

    def __str__(self) -> str:
        if self.is_certain:
            return (
                f"superseded by {self.handle!r}, a newer VM with the same name on the same host, which a "
                "failover starts instead; delete this entry when you no longer need its recovery points"
            )
        return (
            f"possibly superseded by {self.handle!r}, which has the same name and another UUID, so a "
            "failover does not start this VM; delete the entry of the VM that no longer exists"
        )


def find_replacement(
    store_dir: Path,
    handle: str,
    all_metadata: MetadataByHandle,
    pending: Mapping[str, ListedVm] = MappingProxyType({}),
) -> Replacement | None:
    """Return the VM that has or may have replaced this one. Raises OSError."""
    own = all_metadata.get(handle)
    if own is None:
        return None
    namesakes = [
        other
        for other, metadata in all_metadata.items()
        if metadata is not None
        and metadata.name == own.name
        and metadata.owner == own.owner
        and metadata.uuid != own.uuid
    ]
    pending_namesakes = {name: each.vm for name, each in pending.items() if each.vm.name == own.name}
    points = _recent_points(store_dir, handle) if namesakes or pending_namesakes else []
    if not points:
        return None
    replacements = [_compare(store_dir, points[-1], other, own.owner) for other in namesakes]
    replacements += [
        Replacement(handle=name, is_certain=False)
        for name, vm in pending_namesakes.items()
        if _is_pending_successor(vm, own, points[-1])
    ]
    return max(filter(None, replacements), key=lambda each: each.is_certain, default=None)


def _is_pending_successor(vm: PendingVm, own: VmMetadata, last: StoredPoint) -> bool:
    """Return whether the host that sent `last` has since begun to report another VM under the same name."""
    is_same_host = vm.owner == own.owner and (vm.owner is not None or vm.host == last.record.host)
    return is_same_host and vm.uuid not in (None, own.uuid) and vm.since > last.sealed.arrived


def _compare(store_dir: Path, last: StoredPoint, other: str, owner: str | None) -> Replacement | None:
    """Return the VM `other` if it came after the recovery point `last`."""
    points = _recent_points(store_dir, other)
    if not points:
        is_later = vm_metadata.changed_at(store_dir, other) > last.sealed.arrived
        return Replacement(handle=other, is_certain=False) if is_later else None
    if points[-1].record.host != last.record.host:
        return None
    # Plain QEMU can run two VMs with one name, and unauthenticated hosts can have one host name. The recovery
    # points of the two VMs then alternate.
    both_may_run = last.record.hypervisor == "qemu" or owner is None
    rival = (history.read_first(store_dir, other) or points[0]) if both_may_run else points[-1]
    is_later_by_store = rival.sealed.arrived > last.sealed.arrived
    is_later_by_host = rival.record.instant > last.record.instant
    if is_later_by_store or is_later_by_host:
        return Replacement(handle=other, is_certain=is_later_by_store and is_later_by_host)
    return None


def _recent_points(store_dir: Path, handle: str) -> list[StoredPoint]:
    return [point for point in history.read_recent(store_dir, handle).points if not point.diverged]
