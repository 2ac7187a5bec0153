"""Find signs that Argo CD cannot reach a cluster, whose health it then reports from its cache. No I/O."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mappings, text
from charts_py.hub.application import LiveApplication

_REFRESH_TIMEOUT: Final = timedelta(seconds=30)
"""A refresh takes a few seconds. If the network drops packets, it hangs without an error."""

_CONNECTION_ERROR: Final = re.compile(
    r"(live state|cluster version).*?"
    r"(?P<cause>dial tcp|i/o timeout|TLS handshake timeout|connection (lost|reset))",
    re.DOTALL,
)


def with_reachability(applications: Sequence[LiveApplication], now: datetime) -> list[LiveApplication]:
    """Mark the Applications whose refresh hangs, or whose cluster another Application failed to reach."""
    failed_at: dict[str, str] = {}
    for application in applications:
        if time := _connection_failed_at(application):
            failed_at[application.destination] = max(time, failed_at.get(application.destination, ""))

    result = []
    for application in applications:
        has_synced = application.status("operationState", "phase") == "Succeeded"
        reached_at = application.status("operationState", "finishedAt") if has_synced else ""
        is_unreachable = failed_at.get(application.destination, "") > reached_at
        since = _unanswered_since(application, now)
        result.append(replace(application, is_unreachable=is_unreachable, unanswered_since=since))
    return result


def connection_error(message: str) -> str:
    """Return the network error from a message about a failed connection to a cluster, and otherwise ""."""
    match = _CONNECTION_ERROR.search(message)
    # An API server that reports a webhook as unreachable has responded itself.
    if match is None or "webhook" in message:
        return ""
    return message[match.start("cause") :]


def _connection_failed_at(application: LiveApplication) -> str:
    for condition in mappings(application.manifest, "status", "conditions"):
        if connection_error(text(condition, "message")):
            return text(condition, "lastTransitionTime")
    return ""


def _unanswered_since(application: LiveApplication, now: datetime) -> str:
    requested_at = application.annotated_at(labels.REFRESH)
    if application.region and requested_at and now - datetime.fromisoformat(requested_at) > _REFRESH_TIMEOUT:
        return requested_at
    return ""
