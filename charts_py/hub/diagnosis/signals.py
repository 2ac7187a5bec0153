"""Read conditions and events. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest


def condition(item: Manifest, name: str, status: str) -> Mapping[str, Any]:
    """Return the condition of this type if it has this status, and otherwise an empty mapping."""
    for entry in mappings(item, "status", "conditions"):
        if entry.get("type") == name and entry.get("status") == status:
            return entry
    return {}


def event_time(event: Manifest) -> str:
    return (
        text(event, "series", "lastObservedTime") or text(event, "lastTimestamp") or text(event, "eventTime")
    )


def best_event(events: Iterable[Manifest]) -> Manifest:
    """Return the latest event, preferring warnings that report more than a timeout. It can be empty."""

    def rank(event: Manifest) -> tuple[bool, bool, str]:
        names_a_cause = "timed out waiting" not in text(event, "message")
        return event.get("type") == "Warning", names_a_cause, event_time(event)

    return max(events, key=rank, default={})
