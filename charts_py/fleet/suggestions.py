"""Suggest the intended word for a misspelling, and our spelling for a setting of another tool."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from charts_py.inputs.positions import KeyPath

_MAX_WORD_LENGTH = 64
"""Longer words are not compared, because the time grows with the square of their length."""

_GRAFANA: Final = "for Grafana dashboards, write `dashboards: {}` directly under `defaults` or a region"
_JAEGER: Final = "for Jaeger, write `traces: {}` directly under `defaults` or a region"
_POSTGRESQL: Final = "write `postgresql: {configuration: {work_mem: 16MB}}`"
_REDIS: Final = "write `redis: {configuration: {maxmemory-policy: allkeys-lru}}`"
_OUR_SPELLING: Final[dict[KeyPath, str]] = {
    ("consensus", "rightsInMesh"): (
        "delete it, because consensus.rights always applies in a mesh. List each client's ServiceAccount "
        "there, with name and namespace"
    ),
    ("serviceMesh", "loadBalancer"): (
        "delete it. The ingress gateway now gets a public load balancer if api.host is set or any Gateway "
        "selects it, so read the upgrade notes if one of your Gateways must stay private"
    ),
    ("grafana",): _GRAFANA,
    ("monitoring", "grafana"): _GRAFANA,
    ("jaeger",): _JAEGER,
    ("monitoring", "jaeger"): _JAEGER,
    ("postgresql", "primary"): f"all instances share their settings, so omit this level and {_POSTGRESQL}",
    ("postgresql", "configuration"): _POSTGRESQL,
    ("redis", "master"): (
        f"all pods share their settings, so omit this level and {_REDIS}. To set the number of masters, "
        "use redis.masters"
    ),
    ("redis", "configuration"): _REDIS,
}
"""Hints by the path below a region, for removed keys and for what another tool spells differently."""


def spelling_hint(path: KeyPath) -> str | None:
    """Return how to write the rejected setting at this path of a fleet file, if the mistake is common."""
    match path:
        case ("defaults", *setting) | ("regions", _, *setting):
            if setting[:1] == ["addOns"] and setting[2:-1] == ["values"]:
                return "nest the Helm values under the name of their chart"
            return _OUR_SPELLING.get(tuple(setting))
        case _:
            return None


def closest_match(word: str, candidates: Iterable[str]) -> str | None:
    """Return the candidate with the fewest edits from `word`, or None if more than a third of it must change.

    An edit inserts, deletes or replaces a character, or swaps two adjacent ones. Case is ignored.
    """
    if not 0 < len(word) <= _MAX_WORD_LENGTH:
        return None
    best: str | None = None
    limit = max(1, len(word) // 3) + 1
    for candidate in candidates:
        if abs(len(candidate) - len(word)) >= limit:
            continue
        edits = _edit_distance(word.lower(), candidate.lower())
        if edits < limit:
            best, limit = candidate, edits
    return best


def _edit_distance(left: str, right: str) -> int:
    """Return the optimal string alignment distance between two strings."""
    second_last_row: list[int] = []
    last_row = list(range(len(right) + 1))
    for i, a in enumerate(left, start=1):
        row = [i]
        for j, b in enumerate(right, start=1):
            cost = min(last_row[j] + 1, row[j - 1] + 1, last_row[j - 1] + (a != b))
            if i > 1 and j > 1 and a == right[j - 2] and left[i - 2] == b:
                cost = min(cost, second_last_row[j - 2] + 1)
            row.append(cost)
        second_last_row, last_row = last_row, row
    return last_row[-1]
