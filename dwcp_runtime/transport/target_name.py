"""What a receiver takes: names that never leave its folder, and sizes whose blocks both ends can remember."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MAX_BLOCKS, MAX_NAME

RECEIVER_DIR: Final = ".dwcp"
"""The receiver's own folder below the one it serves: stages, journals, inventory."""

RECOVERY_POINTS_DIR: Final = "recovery-points"
"""The folder of the copies of machines, which only a `PointHandler` puts there."""

INVENTORY_DIR: Final = f"{RECEIVER_DIR}/inventory"
"""Where it keeps the indexes of its images."""

MAX_COMPONENT_BYTES: Final = 255
"""Bytes of one path component: NAME_MAX of Linux file systems."""

_ALLOWED: Final = (
    f"a relative path of at most {MAX_NAME} bytes, with components of at most {MAX_COMPONENT_BYTES} bytes "
    "and without `.`, `..` or control characters"
)


def reserved_for_points_message(name: str) -> str:
    """Why a name is refused that nobody but a `PointHandler` may use."""
    return (
        f"{name!r} is in {RECOVERY_POINTS_DIR}/, which is reserved for VM recovery points sent by `dwcp protect`; use "
        "another name"
    )


def no_space_advice(name: str) -> str:
    """What to do when there is no space for the file `name`."""
    if name.startswith(f"{RECOVERY_POINTS_DIR}/"):
        return "Lower `--keep`, delete recovery points or enlarge the replica store's volume"
    return "Free some space and send it again"


def components(name: str, *, stored: bool = False) -> tuple[str, ...]:
    """Relative to the folder that the receiver serves. DwcpError `bad-name` for what could lie outside of it
    or in the receiver's own. A file that is `stored` may have control characters in its name, which no new
    one gets."""
    parts = tuple(name.split("/"))
    for part in parts:
        # What can't be used goes first: half of a surrogate pair can't be encoded.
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
    """DwcpError `limit` for a file of more blocks than either end remembers."""
    blocks = -(-size // block_size)
    if blocks > MAX_BLOCKS:
        raise DwcpError(
            ErrorCode.LIMIT,
            f"{name} is too large: its {size} bytes need {blocks} blocks of {block_size} bytes, and the "
            f"limit is {MAX_BLOCKS} blocks; split it into several files",
        )
