"""Ready, Progressing and Degraded: what they say, and since when.

The three follow from the parts of a region. Argo CD's health check and `kubectl wait` read them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from dwcp_runtime.process.clocks import MAX_SKEW_SECONDS

PROGRESS_DEADLINE_SECONDS: Final = 900.0
"""After so long without being ready or getting further, something that is still changing counts as degraded.
A member that gets a whole store may take ten minutes."""

MAX_MESSAGE_LENGTH: Final = 1024
"""Of a message. The rest is in the parts."""

ALL_READY: Final = "AllReady"
"""The reason of a ready region of which nothing else is to be said."""


class ReconcileBlockedError(Exception):
    """Something can't be as things are. The message says what hinders it, for people."""

    def __init__(self, message: str, *, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason
        """A CamelCase word, where a condition tells of it."""


class Health(Enum):
    READY = "ready"
    PROGRESSING = "changing"
    """On its way by itself."""
    DEGRADED = "broken"
    """Somebody must look, or something that failed must come back."""


@dataclass(frozen=True)
class ComponentHealth:
    """One part of a region, such as its consensus members."""

    state: Health
    reason: str
    """A CamelCase word, for conditions."""
    message: str
    """For people. It changes only when the part does: every other text is one more write."""
    notable: bool = False
    """Whether people must hear of it although it is ready. Its reason is then that of a ready region."""


def format_time(timestamp: float) -> str:
    """As Kubernetes writes times: RFC 3339 in whole seconds."""
    return datetime.fromtimestamp(int(timestamp), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def parse_time(text: str) -> float:
    """The reverse of `stamp`, in seconds since 1970."""
    return datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def clamp_to_now(text: str, now: float) -> str:
    """A time that an object keeps; `now` for one that is yet to come, which a wrong clock has written."""
    return text if parse_time(text) <= now + MAX_SKEW_SECONDS else format_time(now)


def find_condition(status: Mapping[str, Any] | None, condition_type: str) -> Mapping[str, Any]:
    """That of a status; empty if it has none."""
    return next(
        (each for each in (status or {}).get("conditions") or () if each["type"] == condition_type), {}
    )


def is_condition_true(status: Mapping[str, Any] | None, condition_type: str) -> bool:
    return find_condition(status, condition_type).get("status") == "True"


def build_conditions(
    resource: Manifest, components: Sequence[ComponentHealth], now: float, *, last_progress: float = 0.0
) -> dict[str, Any]:
    """The part of an object's new status that all kinds have: for which spec it speaks, and the three
    conditions. `progressed`: when what changes last got further."""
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
        reason = notable[0].reason if notable else ALL_READY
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
    """In how many seconds a region that is still changing counts as degraded; None if it isn't changing."""
    if is_condition_true(status, "Ready") or is_condition_true(status, "Degraded"):
        return None
    since = parse_time(find_condition(status, "Ready")["lastTransitionTime"])
    return max(0.0, max(since, last_progress) + PROGRESS_DEADLINE_SECONDS - now)


def _join_messages(components: Sequence[ComponentHealth]) -> str:
    return "; ".join(component.message for component in components)
