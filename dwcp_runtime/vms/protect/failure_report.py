"""Decides which failed syncs a host reports to the replica store. No I/O."""

from __future__ import annotations

from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.errors import UnreadableWhileOffError, VmUnavailableError
from dwcp_runtime.vms.recovery_points.failed_attempt import printable_message


def report_for(error: Exception, *, vm: str, uuid: str | None) -> SyncReport | None:
    """Return the report for a sync that raised `error`, or None if the store has nothing to learn from it."""
    is_off = isinstance(error, UnreadableWhileOffError)
    if isinstance(error, VmUnavailableError) and not is_off:
        # The VM may be running, and replicating, on another host.
        return None
    message = str(error)
    if isinstance(error, DwcpError):
        # The store records a failed transfer itself. It refuses an oversized record before one opens.
        if error.code is not (ErrorCode.LIMIT if error.from_peer else ErrorCode.INTERNAL):
            return None
        message = error.message
    return SyncReport(vm=vm, uuid=uuid, error=printable_message(message), off=is_off)
