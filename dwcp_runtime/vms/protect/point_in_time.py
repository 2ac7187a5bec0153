"""All disks of a running machine as of one instant, to be read while the machine goes on."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from datetime import datetime
from typing import Protocol

from dwcp_runtime.vms.protect.nbd import Extent


class DiskReader(Protocol):
    """As `nbd.Connection`, whose errors it has."""

    size: int

    def read(self, offset: int, into: memoryview) -> None: ...

    def status(self, context: str, start: int, length: int) -> Iterable[Extent]: ...


@dataclass(frozen=True, kw_only=True)
class DiskView:
    name: str
    """As in the record of the recovery point."""
    connections: tuple[DiskReader, ...]
    """They read it as it was. The machine closes them when the view ends."""
    dirty_context: str | None
    """The NBD context of what was written since the mark that was asked for; None where that is not known."""
    supports_bitmaps: bool = True
    encrypted: bool = False
    """Whether the host's own file or device is. It is read as the guest sees it."""


@dataclass(frozen=True, kw_only=True)
class FirmwareState:
    """What the machine keeps beside its disks."""

    contents: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    """Secrets, by the names of `recovery_points.state_files`."""
    missing: tuple[str, ...] = ()
    """What it also keeps, and why that can't be read."""


@dataclass(frozen=True, kw_only=True)
class PointInTimeView:
    timestamp: datetime
    """No disk is older than this. UTC."""
    uuid: str | None
    """What the hypervisor knows the machine by, whatever people call it; None if it has no such thing."""
    disks: tuple[DiskView, ...]
    hypervisor: str
    definition: str
    """Both as in the record of the recovery point."""
    not_frozen_reason: str | None
    """Why the guest's file systems were not frozen at the instant; None if they were."""
    wait_for_abort: Callable[[], Awaitable[str]]
    """Returns when the view has to end before all was read, and says why."""
    checkpoint_id: str | None = None
    """Under which the hypervisor lists what is written from now on, where it calls that as it likes."""
    firmware_state: FirmwareState = FirmwareState()
    display_password: bool = False
    """Whether a display asks for one."""
    stopped: bool = False
    autostart: bool | None = None
    """Both as in the record of the recovery point."""
    check_unchanged: Callable[[], Awaitable[None]] | None = None
    """Set if the disks are read directly instead of from a snapshot. It raises NotNowError if they may have
    changed since the view began. Such a view starts no dirty bitmap."""


class ReplicationSource(Protocol):
    def view(self, checkpoint_id: str, *, since: str | None) -> AbstractAsyncContextManager[PointInTimeView]:
        """Show all disks as of now, for as long as the context lasts. What is written from now on is listed
        under `mark`, and the view tells what was written since the mark `since`. All older marks of this
        protection are dropped. NotNowError, NeverError."""
