"""Reconstruct the past health and the unfinished syncs of an Application from Argo CD's events. No I/O.

An Application's history has neither. Kubernetes keeps events for one hour by default, and the oldest expire
first. All times are RFC 3339 strings in UTC, which sort chronologically.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.hub.application import LiveApplication
from charts_py.hub.commits import COMMIT

_HEALTH_CHANGE: Final = re.compile(r"Updated health status: (?P<before>\w*) -> (?P<after>\w+)")
_SYNC_START: Final = re.compile(rf"[Ii]nitiated (automated )?sync to .*?(?P<commit>{COMMIT.pattern})")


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


def oldest_time(events: Sequence[Manifest]) -> str:
    """Return the time since which no event has expired, or "" if there are no events."""
    return min(map(_time, events), default="")


def health_timeline(application: LiveApplication, events: Sequence[Manifest]) -> list[Health]:
    """Return the longest sequence of health changes that leads to the present without a gap."""
    timeline: list[Health] = []
    for event in _in_order(events):
        match = _HEALTH_CHANGE.fullmatch(text(event, "message"))
        if match is None or (timeline and timeline[-1].status == match["after"]):
            continue  # Argo CD repeats an event if it has read the Application from an outdated cache.
        if not timeline:
            timeline = [Health(status=match["before"], since=oldest_time(events))]
        elif timeline[-1].status != match["before"]:
            timeline = []
        timeline.append(Health(status=match["after"], since=_time(event)))

    status, since = application.status("health", "status"), application.status("health", "lastTransitionTime")
    # The events are read after the Application, so they can be newer.
    if timeline and (timeline[-1].status == status or timeline[-1].since >= since):
        return timeline
    return [Health(status=status, since=since)] if since else []


def _in_order(events: Sequence[Manifest]) -> list[Manifest]:
    """Times have whole seconds. The name of an event ends with its time in nanoseconds."""
    return sorted(events, key=lambda event: (_time(event), text(event, "metadata", "name")))


def _time(event: Manifest) -> str:
    return text(event, "firstTimestamp")
