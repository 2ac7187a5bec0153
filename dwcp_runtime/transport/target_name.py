"""Validate the name and size of a file to transfer.

A name must stay inside the receiver's directory, and the number of blocks must be small enough for both sides
to track.
"""

from __future__ import annotations

from typing import Final

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MAX_BLOCKS, MAX_NAME

RECEIVER_DIR: Final = ".dwcp"
"""The receiver's internal subdirectory, which holds stages, journals and the inventory."""

RECOVERY_POINTS_DIR: Final = "recovery-points"
"""The subdirectory for VM recovery points. Only a `PointHandler` may write to it."""

INVENTORY_DIR: Final = f"{RECEIVER_DIR}/inventory"
"""The subdirectory in which the receiver stores the page indexes of its disk images."""

MAX_COMPONENT_BYTES: Final = 255
"""Maximum length of one path component: NAME_MAX on Linux file systems."""

_ALLOWED: Final = (
    f"a relative path of at most {MAX_NAME} bytes, with components of at most {MAX_COMPONENT_BYTES} bytes "
    "and without `.`, `..` or control characters"
)


def reserved_for_points_message(name: str) -> str:
    """Return the error message for a name that only a `PointHandler` may use."""
    return (
        f"{name!r} is in {RECOVERY_POINTS_DIR}/, which is reserved for VM recovery points sent by "
        "`dwcp protect`; use another name"
    )


def no_space_advice(name: str) -> str:
    """Return advice for the user when there is not enough disk space for the file `name`."""
    if name.startswith(f"{RECOVERY_POINTS_DIR}/"):
        return (
            "Lower `--keep`, shorten the replica store's retention policy, delete recovery points or "
            "enlarge its volume"
        )
    return "Free some space and send it again"


def components(name: str, *, stored: bool = False) -> tuple[str, ...]:
    """Validate a name relative to the receiver's directory, and split it into path components.

    Set `stored` for an existing file, whose name may contain control characters. New names may not.

    Raises:
        DwcpError: `bad-name` if the name is invalid, could point outside the directory, or is in the
            receiver's internal subdirectory.
    """
    parts = tuple(name.split("/"))
    for part in parts:
        # Check for unusable characters first, because a lone surrogate cannot be encoded.
        usable = part.isprintable() or (stored and _can_be_stored(part))
        if part in ("", ".", "..") or not usable or len(part.encode()) > MAX_COMPONENT_BYTES:
            raise DwcpError(
                ErrorCode.BAD_NAME, f"{name!r} is not a valid destination name; expected {_ALLOWED}"
            )
    if len(name.encode()) > MAX_NAME:
        raise DwcpError(
            ErrorCode.BAD_NAME, f"the name is too long ({len(name.encode())} bytes); expected {_ALLOWED}"
        )
    if parts[0] == RECEIVER_DIR:
        raise DwcpError(
            ErrorCode.BAD_NAME, f"{name!r} is in {RECEIVER_DIR}/, which is reserved for the receiver"
        )
    return parts


def _can_be_stored(part: str) -> bool:
    return "\0" not in part and not any("\ud800" <= character <= "\udfff" for character in part)


def check_size(name: str, *, size: int, block_size: int) -> None:
    """Raise DwcpError `limit` if the file has more blocks than either side can track."""
    blocks = -(-size // block_size)
    if blocks > MAX_BLOCKS:
        raise DwcpError(
            ErrorCode.LIMIT,
            f"{name} is too large: its {size} bytes need {blocks} blocks of {block_size} bytes, and the "
            f"limit is {MAX_BLOCKS} blocks; split it into several files",
        )
