"""DWCP error codes and exceptions.

`DwcpError` covers both local failures and those that the peer reports.
"""

from __future__ import annotations

from enum import IntEnum


class ErrorCode(IntEnum):
    """Why a connection or a transfer failed. The numbers are wire values and never change their meaning."""

    NOT_DWCP = 1
    """The first bytes belong to another protocol."""
    VERSION = 2
    """The peers have no common version, or one lacks a required capability."""
    MALFORMED = 3
    """A frame violates the protocol."""
    OVERSIZED = 4
    """A length exceeds its limit."""
    CORRUPT = 5
    """A frame's checksum does not match: bytes were modified or lost in transit."""
    TIMEOUT = 6
    """The peer was silent for too long."""
    UNAUTHORISED = 7
    """The peer is not allowed to connect or to make this request."""
    BUSY = 8
    """The peer is at capacity, or another sender is sending the same file."""
    BAD_NAME = 9
    """The receiver does not allow this name."""
    NO_SPACE = 10
    """The receiver's disk is full."""
    IO = 11
    """A file could not be read or written."""
    UNKNOWN_TRANSFER = 12
    """No transfer has this ID and token."""
    SOURCE_CHANGED = 13
    """The file was modified while it was being sent."""
    ROOT_MISMATCH = 14
    """The received data differs from the sent data."""
    DRAINING = 15
    """The receiver is shutting down."""
    CANCELLED = 16
    LIMIT = 17
    """The transfer has more streams or blocks than allowed."""
    INTERNAL = 18
    """An agent hit a bug."""
    CLOSED = 19
    """The connection closed in the middle of a frame, or before its work was done."""
    PRECONDITION = 20
    """The existing file does not meet the sender's condition for replacing it."""

    @property
    def label(self) -> str:
        """The name that logs, metrics and `--json` show, such as `no-space`."""
        return self.name.lower().replace("_", "-")


RETRYABLE_CODES = frozenset(
    {
        ErrorCode.CORRUPT,
        ErrorCode.TIMEOUT,
        ErrorCode.BUSY,
        # The receiver restarted and lost the token. Another OPEN issues a new one.
        ErrorCode.UNKNOWN_TRANSFER,
        ErrorCode.DRAINING,
        ErrorCode.CLOSED,
    }
)
"""The codes that are retryable by default: a new connection may be able to resume the transfer."""


class DwcpError(Exception):
    """A connection or transfer failed. The message states the problem and, if possible, the remedy.

    Attributes:
        retryable: Whether a new connection may be able to resume the transfer.
        from_peer: Whether the error arrived in an ERROR frame. All other attributes are the same on both
            sides.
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
        """The message for users. A peer's message gets a prefix, since its "this side" means the peer."""
        return f"the peer reports: {self.message}" if self.from_peer else self.message

    def __str__(self) -> str:
        return f"{self.code.label}: {self.display_message}"
