"""Compute the Ready, Progressing and Degraded conditions of a custom resource from its components' health.

Argo CD's health check and `kubectl wait` read these conditions.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.process.clocks import MAX_SKEW_SECONDS

PROGRESS_DEADLINE_SECONDS: Final = 900.0
"""A resource that is not ready and makes no progress for this long is degraded. A new etcd member may need
ten minutes to receive a full database.
"""

MAX_MESSAGE_LENGTH: Final = 1024
"""Condition messages are truncated to this length. The components hold the full text."""


class ReconcileBlockedError(Exception):
    """Reconciliation cannot proceed in the current state. The message explains the cause to the user."""

    def __init__(self, message: str, *, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason
        """The CamelCase reason to use if the error is reported in a condition."""


class Health(Enum):
    READY = "ready"
    PROGRESSING = "changing"
    """Expected to become ready without intervention."""
    DEGRADED = "broken"
    """Needs an administrator, or a failed dependency has to recover."""


@dataclass(frozen=True)
class ComponentHealth:
    """The health of one component of a region, such as its etcd cluster."""

    state: Health
    reason: str
    """The CamelCase reason for the conditions."""
    message: str
    """Text for users. It must change only when the component does, because each change costs a status
    write.
    """
    notable: bool = False
    """Whether to report the component even though it is ready. Its reason then becomes the reason of a true
    Ready condition.
    """


def format_time(timestamp: float) -> str:
    """Format a Unix timestamp as Kubernetes does: RFC 3339 in whole seconds."""
    return datetime.fromtimestamp(int(timestamp), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def parse_time(text: str) -> float:
    """Parse an RFC 3339 time into a Unix timestamp."""
    return datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def clamp_to_now(text: str, now: float) -> str:
    """Return a stored time, or `now` if it is in the future, which means that a wrong clock wrote it."""
    return text if parse_time(text) <= now + MAX_SKEW_SECONDS else format_time(now)


def find_condition(status: Mapping[str, Any] | None, condition_type: str) -> Mapping[str, Any]:
    """Return the condition of the given type, or an empty mapping if the status has none."""
    return next(
        (each for each in (status or {}).get("conditions") or () if each["type"] == condition_type), {}
    )


def is_condition_true(status: Mapping[str, Any] | None, condition_type: str) -> bool:
    return find_condition(status, condition_type).get("status") == "True"


def build_conditions(
    resource: Manifest, components: Sequence[ComponentHealth], now: float, *, last_progress: float = 0.0
) -> dict[str, Any]:
    """Return the status fields that all kinds share: `observedGeneration` and the three conditions.

    Args:
        last_progress: Unix timestamp at which an ongoing change last made progress.
    """
    generation: int = resource["metadata"]["generation"]
    progressing_components = [component for component in components if component.state is Health.PROGRESSING]
    degraded_components = [component for component in components if component.state is Health.DEGRADED]
    not_ready = [*degraded_components, *progressing_components]
    notable = [component for component in components if component.notable]

    def make_condition(condition_type: str, is_true: bool, reason: str, message: str) -> dict[str, Any]:
        status, previous = (
            "True" if is_true else "False",
            find_condition(resource.get("status"), condition_type),
        )
        since = previous["lastTransitionTime"] if previous.get("status") == status else format_time(now)
        return {
            "type": condition_type,
            "status": status,
            "observedGeneration": generation,
            "lastTransitionTime": clamp_to_now(since, now),
            "reason": reason,
            "message": message[:MAX_MESSAGE_LENGTH],
        }

    if not_ready:
        ready = make_condition("Ready", False, not_ready[0].reason, _join_messages([*not_ready, *notable]))
    else:
        reason = notable[0].reason if notable else names.ALL_READY
        ready = make_condition(
            "Ready",
            True,
            reason,
            _join_messages([*notable, *(component for component in components if not component.notable)]),
        )
    overdue = (
        bool(not_ready)
        and now - max(parse_time(ready["lastTransitionTime"]), last_progress) >= PROGRESS_DEADLINE_SECONDS
    )
    if degraded_components:
        degraded = make_condition(
            "Degraded", True, degraded_components[0].reason, _join_messages(degraded_components)
        )
    elif overdue:
        overdue_message = (
            f"not ready since {ready['lastTransitionTime']}: {_join_messages(progressing_components)}"
        )
        degraded = make_condition("Degraded", True, progressing_components[0].reason, overdue_message)
    else:
        degraded = make_condition("Degraded", False, "NothingBroken", "no component is degraded")
    if progressing_components:
        progressing = make_condition(
            "Progressing", True, progressing_components[0].reason, _join_messages(progressing_components)
        )
    else:
        progressing = make_condition("Progressing", False, "NothingChanges", "no change is in progress")
    return {"observedGeneration": generation, "conditions": [ready, progressing, degraded]}


def seconds_until_degraded(
    status: Mapping[str, Any], now: float, *, last_progress: float = 0.0
) -> float | None:
    """Return the seconds until a progressing resource is degraded, or None if it is ready or degraded."""
    if is_condition_true(status, "Ready") or is_condition_true(status, "Degraded"):
        return None
    since = parse_time(find_condition(status, "Ready")["lastTransitionTime"])
    return max(0.0, max(since, last_progress) + PROGRESS_DEADLINE_SECONDS - now)


def _join_messages(components: Sequence[ComponentHealth]) -> str:
    return "; ".join(component.message for component in components)
