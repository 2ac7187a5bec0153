"""Reconstruct the past health and the unfinished syncs of an Application from Argo CD's events. No I/O.

An Application's history has neither. Kubernetes keeps events for one hour by default, and the oldest expire
first. All times are RFC 3339 strings in UTC, which sort chronologically.

The messages are not a stable interface. An event that this module cannot read is a gap in the record.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.hub.application import LiveApplication
from charts_py.hub.commits import COMMIT

_HEALTH_CHANGE: Final = re.compile(r"Updated health status: (?P<before>\w*) -> (?P<after>\w+)")
_SYNC_START: Final = re.compile(rf"[Ii]nitiated (automated )?sync to .*?(?P<commit>{COMMIT.pattern})")

_CONTROLLER: Final = "argocd-application-controller"
_STARTED, _COMPLETED = "OperationStarted", "OperationCompleted"

_REPEAT_WINDOW: Final = timedelta(seconds=10)
"""Argo CD reports a change again if it has read the Application from an outdated cache. A later report of
the same health means that the changes in between are missing.
"""


@dataclass(frozen=True, kw_only=True)
class Health:
    status: str
    since: str
    """The Application has had this status at least since this time."""


@dataclass(frozen=True, kw_only=True)
class Sync:
    commit: str
    started: str
    finished: str | None = None
    """None unless the sync has succeeded."""


def sync_starts(events: Sequence[Manifest]) -> list[Sync]:
    syncs = []
    for event in _in_order(events):
        if match := _SYNC_START.search(text(event, "message")):
            syncs.append(Sync(commit=match["commit"], started=_time(event)))
    return syncs


def sync_starts_known_since(events: Sequence[Manifest]) -> str:
    """Return the time after which `sync_starts` lacks no sync, or "" if there are no events."""
    times = [_oldest_time(events)]
    for event in events:
        if text(event, "reason") == _STARTED and not _SYNC_START.search(text(event, "message")):
            times.append(_time(event))
    return max(times)


def health_timeline(application: LiveApplication, events: Sequence[Manifest]) -> list[Health]:
    """Return the longest sequence of health changes that leads to the present without a gap."""
    timeline: list[Health] = []
    for event in _in_order(events):
        match = _HEALTH_CHANGE.match(text(event, "message"))
        if match is None:
            if _may_report_health(event):
                timeline = [Health(status="Unknown", since=_time(event))]
            continue

        change = Health(status=match["after"], since=_time(event))
        if not timeline:
            timeline = [Health(status=match["before"], since=_oldest_time(events)), change]
        elif timeline[-1].status == match["before"]:
            timeline.append(change)
        elif not _is_same_change(timeline[-1], change):
            timeline = [change]

    current = Health(
        status=application.status("health", "status"),
        since=application.status("health", "lastTransitionTime"),
    )
    # The events are read after the Application, so they can be newer.
    if timeline and (timeline[-1].since >= current.since or _is_same_change(timeline[-1], current)):
        return timeline
    return [current] if current.since else []


def _may_report_health(event: Manifest) -> bool:
    """Any event of the controller may report a health change, unless it is known to be about a sync."""
    if text(event, "source", "component") != _CONTROLLER or text(event, "reason") in (_STARTED, _COMPLETED):
        return False
    return not text(event, "message").startswith("Updated sync status:")


def _is_same_change(first: Health, second: Health) -> bool:
    delay = datetime.fromisoformat(second.since) - datetime.fromisoformat(first.since)
    return first.status == second.status and delay <= _REPEAT_WINDOW


def _oldest_time(events: Sequence[Manifest]) -> str:
    """Return the time since which no event has expired, or "" if there are no events."""
    return min(map(_time, events), default="")


def _in_order(events: Sequence[Manifest]) -> list[Manifest]:
    """Times have whole seconds. The name of an event ends with its time in nanoseconds."""
    return sorted(events, key=lambda event: (_time(event), text(event, "metadata", "name")))


def _time(event: Manifest) -> str:
    return text(event, "firstTimestamp")
