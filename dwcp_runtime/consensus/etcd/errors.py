"""Errors from requests to an etcd member, grouped by what the caller can conclude from them."""

from __future__ import annotations

from typing import Final

_AMBIGUOUS_CODES: Final = frozenset({1, 2, 4, 13, 14})
"""The gRPC codes CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, INTERNAL and UNAVAILABLE. etcd returns one of them
when it has proposed a change and does not know whether it was committed.
"""


class EtcdError(Exception):
    """A request to a member failed."""

    outcome_unknown: bool = False
    """Whether the requested change may have taken effect, or may still do so."""


class UnreachableError(EtcdError):
    """The connection failed, so the request was never sent."""


class NoResponseError(EtcdError):
    """The request was sent, but no complete response arrived in time."""

    outcome_unknown = True


class RejectedError(EtcdError):
    """etcd rejected the request. `code` is the gRPC status code, and `message` is etcd's error text."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.outcome_unknown = code in _AMBIGUOUS_CODES


class CompactedError(RejectedError):
    """The requested revision has been compacted. `oldest` is the oldest available one, or 0 if unknown."""

    def __init__(self, message: str, oldest: int) -> None:
        super().__init__(11, message)
        self.oldest = oldest


class LeaseEndedError(RejectedError):
    """The lease has expired, was revoked or never existed."""

    def __init__(self, message: str) -> None:
        super().__init__(5, message)


class CorruptFileError(ValueError):
    """etcd's database or write-ahead log is corrupt."""
