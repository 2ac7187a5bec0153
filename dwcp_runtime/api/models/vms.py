"""The request and response models of `/v1/vms`.

The responses are decoded from those of the replica store. The class names and docstrings are published in the
OpenAPI document. Durations are in seconds and sizes in bytes.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any

from msgspec import Meta, Struct

from dwcp_runtime.process.json_time import Time
from dwcp_runtime.vms.recovery_models import Drill
from dwcp_runtime.vms.recovery_points.record import POINT_NAME_PATTERN
from dwcp_runtime.vms.recovery_points.vm_config import FAILOVER_ID_PATTERN


class Disk(Struct, frozen=True, kw_only=True):
    """A complete raw disk image in a recovery point."""

    name: str
    size: int
    sha256: str | None
    """The SHA-256 checksum in hexadecimal. Null until a client has requested `SHA256SUMS.txt`."""
    encrypted: bool = False
    """True if the disk was encrypted on the source host. The replica is not encrypted."""


class Point(Struct, frozen=True, kw_only=True):
    """A verified recovery point: all disks of a VM at one point in time."""

    point: str
    """The name of the recovery point, derived from its timestamp."""
    instant: Time
    """When the snapshot was taken, by the source host's clock."""
    age: float
    """Seconds since the snapshot was taken. For the latest recovery point, this is the actual RPO."""
    started: Time | None = None
    """When the transfer of its last disk began, by this region's clock. Null if that was not recorded."""
    arrived: Time
    """When the recovery point became complete in this region."""
    verified: Time | None = None
    """All data of the recovery point has been verified at or after this time. Null until then."""
    host: str
    """The host on which the VM ran."""
    hypervisor: str
    """`libvirt`, `qemu`, `proxmox` or `kubevirt`."""
    frozen: bool
    """True if the guest file systems were quiesced. Otherwise, the recovery point is crash-consistent."""
    not_frozen_why: str | None
    every: int | None
    """The replication interval in seconds, which is the target RPO. Null if the host did not report one."""
    keep: int
    """The number of most recent recovery points to keep."""
    late: bool
    """True if the recovery point has diverged: the old source sent it after a failover."""
    disks: tuple[Disk, ...]
    state: tuple[str, ...] = ()
    """Additional VM state in the recovery point: `nvram` (UEFI variables) and `tpm` (TPM state)."""
    left_out: tuple[str, ...] = ()
    """The VM's disks that are not in this recovery point."""
    stopped: bool = False
    """True if the VM was shut off. No further recovery point is due until it runs again."""


class PointWithRecord(Point, frozen=True, kw_only=True):
    """A recovery point with the full record that the source host sent."""

    record: Mapping[str, Any]
    """The record, including the VM configuration and the digest of each disk. `dwcp drill` reads it."""


class Takeover(Struct, frozen=True, kw_only=True):
    """A committed failover of the VM."""

    at: Time
    by: str
    """The name of the token that committed the failover."""
    point: str
    """The recovery point from which the VM was started."""


class Capacity(Struct, frozen=True, kw_only=True):
    """The space on the replica store's volume, in bytes."""

    used: int
    free: int


class Retention(Struct, frozen=True, kw_only=True):
    """An upper bound for the space that a VM's recovery points need on a file system without reflinks."""

    point_bytes: int
    """The space that the latest recovery point takes."""
    keep: int
    """The number of recovery points that the source host asks for."""
    history: int
    """The number of additional recovery points that the replica store's retention policy can keep."""
    required_bytes: int
    """The space for all of them, and for the one that is arriving."""
    available_bytes: int
    """The free space, plus the space that this VM takes now. Other VMs can grow into it too."""
    fits: bool
    summary: str = ""
    """The same in one sentence, with a remedy if the retention does not fit."""


class Vm(Struct, frozen=True, kw_only=True):
    """A VM that is replicated to this region."""

    name: str
    """The VM's name in API paths. It is unique even if several hosts have VMs with the same name."""
    called: str | None = None
    """The VM's name on its host."""
    owner: str | None = None
    """The name in the certificate of the source host. Null if the receiver does not require certificates."""
    uuid: str | None = None
    """The VM's UUID on its hypervisor. Null if the host did not report one."""
    region: str = ""
    """The region that holds the recovery points."""
    newest: Point | None
    """The latest recovery point, which a failover uses by default. Null if there is none."""
    why: str | None
    """The reason why the VM has no recovery point, why its latest one is overdue, or why the last sync
    failed."""
    superseded_by: str | None = None
    """The VM that has taken over this VM's name on its host. A failover script for this VM needs `point`."""
    takeover: Takeover | None
    """The committed failover. Null if the VM has not been failed over."""
    complete: int
    """The number of complete recovery points."""
    late: int
    """The number of diverged recovery points that the old source has sent since the failover."""
    damaged_points: int = 0
    """The number of damaged recovery points."""
    unchecked_points: int = 0
    """The number of older recovery points that the replica store has not read since it started. Until it has,
    they count as undamaged, and `verified` and `retention` are null."""
    verified: Time | None = None
    """All data in the undamaged recovery points has been verified at or after this time. Null until then."""
    problem: str | None = None
    """What is wrong with the VM's stored data, such as an unreadable record. `why` includes it. Other VMs are
    not affected."""
    retention: Retention | None = None
    """What retention will cost. Null if the file system has reflinks, or if no recovery point is due."""
    remarks: tuple[str, ...] = ()
    """Notes for operators, one sentence each. They include `why`."""
    runbook: str | None = None
    """The URL of the runbook for the VM's problem. Null if it has none."""


class VmWithPoints(Vm, frozen=True, kw_only=True):
    """A VM with all its recovery points."""

    points: tuple[Point, ...]
    """All recovery points in order of arrival, including diverged ones."""
    damaged: Mapping[str, str]
    """The recovery points that cannot be used for a failover, each with the reason: it is damaged, or it
    awaits verification after a restore."""
    capacity: Capacity | None = None
    """The space on the replica store's volume. Null if it is unknown."""
    drill: Drill | None = None
    """The last test failover of all VMs. Null if none has run."""


class StoredVms(Struct, frozen=True, kw_only=True):
    """The replica store's list of VMs."""

    machines: tuple[Vm, ...]
    capacity: Capacity | None = None
    drill: Drill | None = None


class Vms(Struct, frozen=True, kw_only=True):
    """A page of up to 500 VMs, sorted by name."""

    vms: tuple[Vm, ...]
    next: str | None
    """The value to pass as `after` to get the next page. Null on the last page."""
    capacity: Capacity | None = None
    """The space on the replica store's volume. Null if it is unknown."""
    drill: Drill | None = None
    """The last test failover of all VMs. Null if none has run."""


class Started(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A request to commit a failover."""

    point: Annotated[str, Meta(pattern=POINT_NAME_PATTERN)] | None = None
    """The recovery point from which the VM was started. Defaults to the latest one."""
    start: Annotated[str, Meta(pattern=rf"^{FAILOVER_ID_PATTERN}$")] | None = None
    """The failover ID that the failover script gave the VM. It identifies the new instance's recovery
    points."""
