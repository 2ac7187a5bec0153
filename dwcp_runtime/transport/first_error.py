"""The one error to report of several tasks that failed together."""

from __future__ import annotations

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


def first_error(group: BaseExceptionGroup[BaseException]) -> DwcpError:
    """The DwcpError that says most: one that cannot be retried before one that can, then the peer's before
    ours. `closed` comes last: when a task fails and closes the connection, the other tasks see only that."""
    errors = [as_dwcp_error(error) for error in group.exceptions]
    return min(
        errors, key=lambda error: (error.code is ErrorCode.CLOSED, error.retryable, not error.from_peer)
    )


def as_dwcp_error(error: BaseException) -> DwcpError:
    """The error itself if it is a DwcpError, of several the first, else `internal` with it as its cause."""
    if isinstance(error, DwcpError):
        return error
    if isinstance(error, BaseExceptionGroup):
        return first_error(error)
    internal = DwcpError(ErrorCode.INTERNAL, f"internal error: {error!r}")
    internal.__cause__ = error
    return internal
