"""Convert the replica store's report on its links to other regions into entries of the region's status."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

MAX_MESSAGE_LENGTH: Final = 300

_RELATIVE_TOLERANCE: Final = 0.25
_RTT_TOLERANCE_MICROSECONDS: Final = 1000
_LOSS_TOLERANCE_PER_MILLE: Final = 5
"""A measurement is rewritten only if it changes by more than both the relative and the absolute tolerance."""


def parse_links(document: bytes) -> list[dict[str, Any]]:
    """Parse an agent's response to `GET /links` into status entries.

    Raises:
        ValueError: The document is not a valid link report.
    """
    response = json.loads(document)
    try:
        return [_status_entry(each) for each in response["links"]]
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError(f"invalid link report: {error!r}") from None


def stabilize_links(
    previous: Iterable[Mapping[str, Any]], current: Sequence[Mapping[str, Any]]
) -> list[dict[str, Any]]:
    """Return the current links, but keep previous measurements that changed little, to avoid status writes.

    An idle link reports no packet loss, so it keeps its last value.
    """
    previous_by_region = {each["region"]: each for each in previous}
    return [_stabilize_link(previous_by_region.get(each["region"], {}), each) for each in current]


def unknown_links(previous: Iterable[Mapping[str, Any]], message: str) -> list[dict[str, Any]]:
    """Return the previous links with only a message, for use while the replica store is not responding."""
    return [{"region": each["region"], "message": message} for each in previous]


def _status_entry(link: Mapping[str, Any]) -> dict[str, Any]:
    rtt, loss, reached = link.get("path_rtt"), link.get("loss"), link.get("reached")
    entry = {
        "region": str(link["region"]),
        "connected": reached,
        "message": str(link.get("reached_reason") or "")[:MAX_MESSAGE_LENGTH] if reached is False else None,
        "roundTripMicroseconds": None if rtt is None else round(rtt * 1e6),
        "lossPerMille": None if loss is None else round(loss * 1e3),
    }
    return {key: value for key, value in entry.items() if value is not None}


def _stabilize_link(previous: Mapping[str, Any], current: Mapping[str, Any]) -> dict[str, Any]:
    result = dict(current)
    for key, tolerance in (
        ("roundTripMicroseconds", _RTT_TOLERANCE_MICROSECONDS),
        ("lossPerMille", _LOSS_TOLERANCE_PER_MILLE),
    ):
        old = previous.get(key)
        if old is None:
            continue
        if key not in current:
            if key == "lossPerMille":
                result[key] = old
        elif abs(current[key] - old) <= max(tolerance, _RELATIVE_TOLERANCE * old):
            result[key] = old
    return result
