"""Build the consensus API's responses, and translate etcd errors into HTTP errors with a remedy."""

from __future__ import annotations

from http import HTTPStatus
from typing import Any, Final

import msgspec
from aiohttp import web

from charts_py.contract.access import http_paths
from charts_py.contract.processes import commands
from dwcp_runtime.consensus.etcd.errors import CompactedError, EtcdError, LeaseEndedError, RejectedError
from dwcp_runtime.consensus_client.status import Condition, as_json
from dwcp_runtime.consensus_client.wire import REVISION_HEADER
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import HttpError, bad_request

NOT_DONE: Final = "not done"
"""The `outcome` of a request that changed nothing."""

_log = logs.logger("api")

_JSON_HEADERS: Final = {"Content-Type": "application/json", "Server": commands.RUNTIME}
_BINARY_HEADERS: Final = {"Content-Type": "application/octet-stream", "Server": commands.RUNTIME}

_CLIENT_ERROR_CODES: Final = frozenset({3, 11})
"""The gRPC codes INVALID_ARGUMENT and OUT_OF_RANGE. No other rejection of a read is the client's fault."""


def json_response(
    fields: dict[str, Any], *, status: HTTPStatus = HTTPStatus.OK, headers: dict[str, str] | None = None
) -> web.Response:
    body = msgspec.json.encode(fields) + b"\n"
    return web.Response(body=body, status=status, headers={**_JSON_HEADERS, **(headers or {})})


def value_response(data: bytes, headers: dict[str, str]) -> web.Response:
    """Return a key's value as raw bytes."""
    return web.Response(body=data, headers={**_BINARY_HEADERS, **headers})


def json_with_revision(fields: dict[str, Any], revision: int) -> web.Response:
    return json_response(fields, headers=revision_headers(revision))


def revision_headers(revision: int, tag: int | None = None) -> dict[str, str]:
    headers = {REVISION_HEADER: str(revision)}
    return headers if tag is None else {**headers, "ETag": f'"{tag}"'}


def unavailable(error: str, allowed: str = "retry the request", **extra: Any) -> HttpError:
    """Return a 503 error for a request that cannot be served at the moment."""
    return HttpError(HTTPStatus.SERVICE_UNAVAILABLE, error, allowed, **{"retry_after": 1, **extra})


def not_attempted(condition: Condition) -> HttpError:
    """Return the error for a request that was not sent to etcd because of `condition`."""
    runbook = f"see {condition.runbook}" if condition.runbook else "or try another member"
    allowed = f"retry the request later; {runbook}"
    return unavailable(condition.message, allowed, outcome=NOT_DONE, condition=as_json(condition))


def from_etcd_error(error: EtcdError, condition: Condition | None, *, writes: bool) -> HttpError:
    """Translate an etcd error. A write that may have taken effect is never reported as failed.

    Args:
        error: The timeout or rejection.
        condition: The member's known problem, if any.
        writes: Whether the request can change data.
    """
    extra: dict[str, Any]
    if isinstance(error, LeaseEndedError):
        message, allowed = (
            "the lease has expired or was revoked, and its keys were deleted",
            "create a new lease with POST ",
        )
        extra = {"outcome": NOT_DONE} if writes else {}
        return HttpError(HTTPStatus.GONE, message, allowed + http_paths.CONSENSUS_LEASES, **extra)
    if writes:
        extra = {} if condition is None else {"condition": as_json(condition)}
        if error.outcome_unknown:
            return HttpError(
                HTTPStatus.GATEWAY_TIMEOUT,
                f"the outcome of the write is unknown: {error}",
                "read the key to check, or retry the write with If-Match, which takes effect at most once",
                outcome="unknown",
                **extra,
            )
        return unavailable(f"not written: {error}", outcome=NOT_DONE, **extra)
    if isinstance(error, CompactedError):
        oldest = f"; the oldest available revision is {error.oldest}" if error.oldest else ""
        message = f"the requested revision has been compacted{oldest}"
        return HttpError(HTTPStatus.GONE, message, "read without a revision to get the current data")
    if isinstance(error, RejectedError) and error.code in _CLIENT_ERROR_CODES:
        return bad_request(f"etcd rejected the request: {error}", "correct the request and send it again")
    if condition is not None:
        return not_attempted(condition)
    return unavailable(f"the etcd cluster did not respond in time: {error}")


def internal_error(error: Exception, method: str, path: str) -> HttpError:
    """Log an unexpected exception and return a 500 error."""
    logs.fault(_log, "request-fault", error, method=method, path=path)
    return HttpError(
        HTTPStatus.INTERNAL_SERVER_ERROR,
        "internal error; see the agent's log for details",
        "read the current state, then retry the request",
        outcome="unknown",
    )
