"""The interface between replication and the hypervisors: a point-in-time view of all disks of a VM.

A view is read while the VM keeps running. Each hypervisor implements `ReplicationSource`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from datetime import datetime
from typing import Protocol, runtime_checkable

from dwcp_runtime.vms.protect.nbd import Extent


class DiskReader(Protocol):
    """Reads one disk. It has the interface of `nbd.Connection` and raises the same errors."""

    size: int

    def read(self, offset: int, into: memoryview) -> None: ...

    def status(self, context: str, start: int, length: int) -> Iterable[Extent]: ...


@dataclass(frozen=True, kw_only=True)
class DiskView:
    """One disk of a point-in-time view."""

    name: str
    """The disk's name in the record of the recovery point."""
    connections: tuple[DiskReader, ...]
    """Readers of the point-in-time content. The source closes them when the view ends."""
    dirty_context: str | None
    """The NBD context with the writes since the requested checkpoint. None if they are unknown."""
    supports_bitmaps: bool = True
    encrypted: bool = False
    """True if the file or device on the host is encrypted. The view has the plaintext that the guest sees."""


@dataclass(frozen=True, kw_only=True)
class FirmwareState:
    """The state that a VM has besides its disks: UEFI variables and TPM state."""

    contents: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    """The secret contents, keyed by the names in `recovery_points.state_files`."""
    missing: tuple[str, ...] = ()
    """The state that exists but cannot be read, each entry with its reason."""


@dataclass(frozen=True, kw_only=True)
class PointInTimeView:
    """All disks of a VM as of one point in time, with the metadata for a recovery point."""

    timestamp: datetime
    """No disk is older than this time, which is in UTC."""
    uuid: str | None
    """The hypervisor's identifier for the VM, which is independent of its name. None if there is none."""
    disks: tuple[DiskView, ...]
    hypervisor: str
    definition: str
    """`hypervisor` and `definition` are copied to the record of the recovery point."""
    not_frozen_reason: str | None
    """Why the guest's file systems were not quiesced for the view. None if they were."""
    wait_for_abort: Callable[[], Awaitable[str]]
    """Returns, with the reason, when the view must end before it has been read completely."""
    checkpoint_id: str | None = None
    """The checkpoint that tracks the writes from now on, if the hypervisor chooses its name."""
    firmware_state: FirmwareState = FirmwareState()
    display_password: bool = False
    """True if one of the VM's displays requires a password."""
    stopped: bool = False
    autostart: bool | None = None
    """`stopped` and `autostart` are copied to the record of the recovery point."""
    check_unchanged: Callable[[], Awaitable[None]] | None = None
    """Set if the disks are read directly instead of from a snapshot. It raises RetryableError if they may
    have changed since the view began. Such a view starts no dirty bitmap."""


class ReplicationSource(Protocol):
    """A VM that can be replicated."""

    def view(self, checkpoint_id: str, *, since: str | None) -> AbstractAsyncContextManager[PointInTimeView]:
        """Provide a view of all disks as of now, for the duration of the context.

        Writes from now on are tracked under `checkpoint_id`, and the view reports the writes since the
        checkpoint `since`. All older checkpoints for the same receiver are deleted.

        Raises:
            RetryableError: The VM cannot be viewed at the moment.
            PermanentError: The VM's configuration or its host does not support views.
        """


@runtime_checkable
class IdentifiableSource(Protocol):
    """A `ReplicationSource` that knows the VM's UUID even if it cannot provide a view."""

    async def read_uuid(self) -> str | None:
        """Return the UUID that a view would have now. Raises VmError or OSError."""
