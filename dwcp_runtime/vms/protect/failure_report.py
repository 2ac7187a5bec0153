"""Decides which failed syncs a host reports to the replica store. No I/O."""

from __future__ import annotations

from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.errors import NoPointDueError, UnreadableWhileOffError, VmUnavailableError
from dwcp_runtime.vms.recovery_points.limits import printable_message


def announcement(*, vm: str, uuid: str | None) -> SyncReport:
    """Return the report that makes the replica store list a VM before any of its data arrives."""
    return SyncReport(vm=vm, uuid=uuid, error=None)


def report_for(error: Exception, *, vm: str, uuid: str | None, is_first: bool) -> SyncReport | None:
    """Return the report for a sync that raised `error`, or None if the store has nothing to learn from it.

    `is_first` is true until a sync of the VM from this host has succeeded.
    """
    is_off = isinstance(error, UnreadableWhileOffError)
    if isinstance(error, VmUnavailableError) and not is_off:
        if not is_first or isinstance(error, NoPointDueError):
            return None
        # The VM may be running, and replicating, on another host. Without a UUID, the report affects no
        # stored VM.
        return SyncReport(vm=vm, uuid=None, error=printable_message(str(error)), off=True)
    message = str(error)
    if isinstance(error, DwcpError):
        # The store records a failed transfer itself. It refuses an oversized record before one opens, and
        # also a new VM that it cannot store.
        if not is_first and error.code is not (ErrorCode.LIMIT if error.from_peer else ErrorCode.INTERNAL):
            return None
        message = error.message
    return SyncReport(vm=vm, uuid=uuid, error=printable_message(message), off=is_off)
