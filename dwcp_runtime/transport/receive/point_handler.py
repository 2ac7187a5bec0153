"""What a receiver asks whoever keeps the recovery points of machines. They have a folder of their own, in
which nothing else is put; transfers know no more of them."""

from __future__ import annotations

from pathlib import Path
from typing import Protocol

from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.target_name import RECOVERY_POINTS_DIR, reserved_for_points_message
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Open, Unpack


class PointHandler(Protocol):
    """Keeps what one peer brings to `folder`, which a receiver serves. What isn't his is a DwcpError
    `bad-name`."""

    def check_size(self, sent_name: str, size: int) -> None:
        """Raise DwcpError `limit` if the part is too large. Called before any of its content is received."""

    def name(self, directory: Path, sent_name: str) -> str:
        """The name here of a part that was `sent` under another one. Blocks. OSError."""

    def stage(self, directory: Path, name: str) -> Path:
        """Where the part grows: the path of its files without their suffixes."""

    def target(self, directory: Path, name: str, done: Path) -> TargetFile:
        """What it begins with, and what happens when it is whole."""

    def apply_retention(self, directory: Path, name: str) -> None:
        """Remove expired recovery points before anything is written for the part. Blocks."""

    def on_no_space(self, directory: Path, name: str) -> None:
        """Clean up after the part failed for lack of space and its stage was closed. Blocks."""


def handler_for(request: Open, handler: PointHandler | None) -> PointHandler | None:
    """The `keeper` if he has the say of what is opened. DwcpError `bad-name` if he would have it and there is
    none. The names of a bundle are looked at one by one."""
    if isinstance(request, Unpack) or request.name.partition("/")[0] != RECOVERY_POINTS_DIR:
        return None
    if handler is None:
        raise DwcpError(ErrorCode.BAD_NAME, reserved_for_points_message(request.name))
    return handler
