"""The first eight bytes that each side sends. They identify DWCP and the supported protocol versions."""

from __future__ import annotations

import struct
from typing import Final

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

MAGIC: Final = b"DWCP"
VERSION: Final = 1
"""The only version that this implementation supports."""

_LAYOUT: Final = struct.Struct(">4sBBH")
"""The magic bytes, the lowest and the highest supported version, and a reserved field that is 0."""

LOCAL_PREAMBLE: Final = _LAYOUT.pack(MAGIC, VERSION, VERSION, 0)


def could_be_dwcp(data: bytes | bytearray | memoryview) -> bool:
    """Return whether the bytes received so far can start a preamble. Only the first four are checked."""
    return MAGIC.startswith(bytes(data[: len(MAGIC)]))


def not_dwcp_error(start: bytes) -> DwcpError:
    """Return the error for a peer whose first bytes belong to another protocol."""
    return DwcpError(
        ErrorCode.NOT_DWCP,
        f"the peer's first bytes are {start!r} instead of {MAGIC!r}; check the host, the port, and whether "
        "both sides use TLS",
    )


def check(data: memoryview) -> None:
    """Raise `DwcpError` unless the peer's eight-byte preamble is valid and includes this side's version."""
    _, lowest, highest, reserved = _LAYOUT.unpack(data)
    peer_versions = str(lowest) if lowest == highest else f"{lowest} to {highest}"
    if reserved:
        raise DwcpError(ErrorCode.MALFORMED, f"preamble: the reserved field is {reserved}, expected 0")
    if not 1 <= lowest <= highest:
        raise DwcpError(ErrorCode.MALFORMED, f"preamble: {lowest}..{highest} is not a valid version range")
    if not lowest <= VERSION <= highest:
        older = "this side" if lowest > VERSION else "the peer"
        message = (
            f"this side supports protocol version {VERSION}, but the peer supports {peer_versions}; "
            f"upgrade {older}"
        )
        raise DwcpError(ErrorCode.VERSION, message)
