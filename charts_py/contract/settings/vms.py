"""Settings for replicating the KubeVirt VMs in a region's cluster to another region."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from charts_py.contract.durations import duration_seconds
from charts_py.contract.schema.patterns import DNS_LABEL, DNS_NAME, PERIOD, REGION_NAME
from charts_py.contract.schema.setting import optional, setting, settings_class


@settings_class
class VmSelector:
    """Selects KubeVirt VMs by namespace and labels."""

    namespace: str = setting("Namespace of the VMs to replicate.", pattern=DNS_LABEL, max_length=63)
    labels: Mapping[str, str] | None = optional(
        "Labels that a VM must have to be replicated.", "all VMs in the namespace", max_length=63, implied={}
    )

    def selects(self, namespace: str, labels: Mapping[str, str]) -> bool:
        return namespace == self.namespace and (self.labels or {}).items() <= labels.items()


@settings_class
class ProtectedVms:
    """A set of KubeVirt VMs to replicate to another region."""

    select: VmSelector = setting("Namespace and labels of the VMs to replicate.")
    to: str = setting("Target region that stores the recovery points.", pattern=REGION_NAME, max_length=31)
    every: str = setting(
        "Replication interval, such as `15m`, `4h` or `1d`, measured between the starts of two syncs. It "
        "determines the RPO.",
        default="15m",
        pattern=PERIOD,
        max_length=5,
    )
    snapshot_class: str | None = optional(
        "VolumeSnapshotClass for the snapshots of the VMs' disks. Its `deletionPolicy` must be `Delete`, or "
        "every sync leaves a snapshot behind.",
        "the default class of the disks' CSI driver",
        pattern=DNS_NAME,
        max_length=253,
    )

    @property
    def seconds(self) -> int:
        return int(duration_seconds(self.every))


def matching_entry(
    entries: Sequence[ProtectedVms], namespace: str, labels: Mapping[str, str]
) -> ProtectedVms | None:
    """Return the first entry that selects a VM, or None if the VM is not replicated."""
    return next((each for each in entries if each.select.selects(namespace, labels)), None)


@dataclass(frozen=True, kw_only=True)
class ProtectedVMSpec:
    """A KubeVirt VM that is replicated to another region. The operator creates one ProtectedVM per VM."""

    uid: str = setting(
        "UID of the VM. It distinguishes the VM from a later one with the same name.", max_length=63
    )
    to: str = setting("Target region that stores the recovery points.", pattern=REGION_NAME, max_length=31)
