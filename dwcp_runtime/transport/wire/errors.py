"""The typed errors of DWCP: one exception for what this side found and for what the peer reported, and those
after which a caller goes on in another way."""

from __future__ import annotations

from enum import IntEnum


class ErrorCode(IntEnum):
    """Why a connection or a transfer ended. The numbers go over the wire and never change their meaning."""

    NOT_DWCP = 1
    """The first bytes are those of another protocol."""
    VERSION = 2
    """There is no common version."""
    MALFORMED = 3
    """A frame breaks the protocol."""
    OVERSIZED = 4
    """A length is above its limit."""
    CORRUPT = 5
    """The tag of a frame does not fit: bytes were changed or lost on the way."""
    TIMEOUT = 6
    """The peer was silent for too long."""
    UNAUTHORISED = 7
    """This peer is not on the list."""
    BUSY = 8
    """No room for another connection or transfer now, or somebody else sends this one."""
    BAD_NAME = 9
    """The receiver does not allow this name."""
    NO_SPACE = 10
    """The receiver's disk is full."""
    IO = 11
    """A file could not be read or written."""
    UNKNOWN_TRANSFER = 12
    """There is no transfer with this id and token."""
    SOURCE_CHANGED = 13
    """The file changed while it was sent."""
    ROOT_MISMATCH = 14
    """What arrived is not what was sent."""
    DRAINING = 15
    """The receiver goes away."""
    CANCELLED = 16
    LIMIT = 17
    """More streams or blocks than allowed."""
    INTERNAL = 18
    """A mistake in an agent."""
    CLOSED = 19
    """The connection ended within a frame, or before its purpose was served."""
    PRECONDITION = 20
    """What lies there must not be replaced, says the sender."""

    @property
    def label(self) -> str:
        """The name that logs, metrics and `--json` show, such as `no-space`."""
        return self.name.lower().replace("_", "-")


RETRYABLE_CODES = frozenset(
    {
        ErrorCode.CORRUPT,
        ErrorCode.TIMEOUT,
        ErrorCode.BUSY,
        # The receiver was started again and forgot the token: OPEN gives a new one.
        ErrorCode.UNKNOWN_TRANSFER,
        ErrorCode.DRAINING,
        ErrorCode.CLOSED,
    }
)
"""Codes after which a new connection may bring the same transfer further, unless the error says otherwise."""


class DwcpError(Exception):
    """What went wrong, where, what is allowed, what to do.

    `retryable` says whether a new connection may bring the same transfer further. `from_peer` is true for
    what arrived in an ERROR frame; everything else is the same on both sides.
    """

    def __init__(
        self, code: ErrorCode, message: str, *, retryable: bool | None = None, from_peer: bool = False
    ) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.retryable = code in RETRYABLE_CODES if retryable is None else retryable
        self.from_peer = from_peer

    @property
    def display_message(self) -> str:
        """The message for people, marked where it is the peer's: its "this side" is the other one."""
        return f"the peer reports: {self.message}" if self.from_peer else self.message

    def __str__(self) -> str:
        return f"{self.code.label}: {self.display_message}"


class UnsupportedByPeerError(DwcpError):
    """The receiver is of an older version, and doesn't know what is needed."""


class BundlesUnsupportedError(DwcpError):
    """The receiver is of an older version, which takes one file at a time."""

    def __init__(self, peer: str) -> None:
        super().__init__(ErrorCode.VERSION, f"{peer} accepts only one file at a time; upgrade it")
