"""The interface through which a receiver delegates the storage of VM recovery points.

Recovery points have a reserved directory that accepts no other files. The transport knows nothing else about
them. A *part* is one file of a recovery point: a disk or the record.
"""

from __future__ import annotations

from pathlib import Path
from typing import Protocol

from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.target_name import RECOVERY_POINTS_DIR, reserved_for_points_message
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Open, Unpack


class PointHandler(Protocol):
    """Stores the recovery points that one peer sends to the receiver's `directory`.

    Methods raise `DwcpError` with `bad-name` for a name that does not belong to that peer.
    """

    def check_size(self, sent_name: str, size: int) -> None:
        """Raise `limit` if the part is too large. Called before any of its content is received."""

    def name(self, directory: Path, sent_name: str) -> str:
        """Return the local name for the part sent as `sent_name`. Blocks, and may raise `OSError`."""

    def stage(self, directory: Path, name: str) -> Path:
        """Return the path of the part's stage files, without their suffixes."""

    def target(self, directory: Path, name: str, done: Path) -> TargetFile:
        """Return the target that provides the part's initial content and publishes it when it is complete."""

    def apply_retention(self, directory: Path, name: str) -> None:
        """Remove expired recovery points before anything is written for the part. Blocks."""

    def on_no_space(self, directory: Path, name: str) -> None:
        """Clean up after the part failed for lack of space and its stage was closed. Blocks."""

    def on_closed(self, directory: Path, name: str, *, started: float, is_complete: bool) -> None:
        """Clean up after any other end of the part's transfer. `started` is a monotonic time. Blocks."""

    def on_sync_report(self, directory: Path, report: SyncReport) -> bool:
        """Record the report if the VM belongs to the peer. Blocks, and may raise `OSError`.

        Returns whether the peer has to send the VM's final recovery point again.
        """


def handler_for(request: Open, handler: PointHandler | None) -> PointHandler | None:
    """Return `handler` if the request is for a recovery point, and None otherwise.

    A bundle always gives None, because the names of its entries are checked individually.

    Raises:
        DwcpError: `bad-name` if the request is for a recovery point and there is no handler.
    """
    if isinstance(request, Unpack) or request.name.partition("/")[0] != RECOVERY_POINTS_DIR:
        return None
    if handler is None:
        raise DwcpError(ErrorCode.BAD_NAME, reserved_for_points_message(request.name))
    return handler
