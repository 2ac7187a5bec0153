"""What can go wrong between the agent and an etcd member, by what the caller may conclude from it."""

from __future__ import annotations

from typing import Final

_AMBIGUOUS_CODES: Final = frozenset({1, 2, 4, 13, 14})
"""gRPC's codes for cancelled, unknown, deadline exceeded, internal and unavailable. etcd answers with one of
them when it has proposed a change and doesn't know whether it was committed."""


class EtcdError(Exception):
    """A request to a member failed."""

    outcome_unknown: bool = False
    """Whether the change that it asked for may have taken effect, or may still do so."""


class UnreachableError(EtcdError):
    """No connection: the request was never sent."""


class NoResponseError(EtcdError):
    """The request was sent, and no whole answer came in time."""

    outcome_unknown = True


class RejectedError(EtcdError):
    """etcd refused. `code` is gRPC's, `message` etcd's own words."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.outcome_unknown = code in _AMBIGUOUS_CODES


class CompactedError(RejectedError):
    """The revision asked for is no longer kept. `oldest`: the first that is, 0 where etcd doesn't say."""

    def __init__(self, message: str, oldest: int) -> None:
        super().__init__(11, message)
        self.oldest = oldest


class LeaseEndedError(RejectedError):
    """There is no such lease, or no more."""

    def __init__(self, message: str) -> None:
        super().__init__(5, message)


class CorruptFileError(ValueError):
    """A file of etcd, its database or its log, is not as etcd leaves it."""
