"""Pair each removed object with the added object that replaces it under another name."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.contract.accessors import descendants
from charts_py.contract.manifest import ObjectId
from charts_py.review.model import Verdict

_MIN_SIMILARITY: Final = 0.5
"""The share of their values that two objects must have in common, as in Git's rename detection."""
_MAX_CANDIDATES: Final = 8
"""A value that more added objects have does not suggest a pair. This keeps the search linear."""
_HASH_SUFFIX: Final = re.compile(r"-(?=[a-z]*\d|[b-df-hkmt]{10}$)[a-z0-9]{8,10}$")
"""Matches the content hash that kustomize, or the path hash that cdk8s, appends to a name."""
_OWN_NAME: Final = "\0"

_Values = frozenset[tuple[str, str]]
"""The path and the text of each scalar in an object."""


def find_renames(verdicts: Sequence[Verdict]) -> dict[int, int]:
    """Return, for the index of each added object, the index of the removed object that it replaces."""
    groups: dict[tuple[object, ...], tuple[list[int], list[int]]] = {}
    for index, verdict in enumerate(verdicts):
        if (verdict.old is None or verdict.new is None) and not (verdict.no_longer_synced or verdict.moves):
            key = (
                verdict.object.group,
                verdict.object.kind,
                frozenset(verdict.clusters),
                verdict.kept_by_override,
            )
            removed, added = groups.setdefault(key, ([], []))
            (added if verdict.old is None else removed).append(index)
    renames: dict[int, int] = {}
    for removed, added in groups.values():
        if not (removed and added):
            continue
        paired = set()
        for _, old, new in sorted(_similar_pairs(verdicts, removed, added), key=lambda pair: -pair[0]):
            if old not in paired and new not in renames:
                renames[new] = old
                paired.add(old)
    return renames


def _similar_pairs(
    verdicts: Sequence[Verdict], removed: Sequence[int], added: Sequence[int]
) -> Iterator[tuple[float, int, int]]:
    """Yield a score and both indexes for each likely pair of objects."""
    values = {index: _values(verdicts[index]) for index in (*removed, *added)}
    added_by_clue: dict[object, list[int]] = {}
    for new in added:
        for clue in (*values[new], name_without_hash(verdicts[new].object)):
            added_by_clue.setdefault(clue, []).append(new)
    for old in removed:
        stem = name_without_hash(verdicts[old].object)
        candidates = Counter(added_by_clue.get(stem, [])[:_MAX_CANDIDATES])
        same_stem = list(candidates)
        for clue in sorted(values[old]):
            if len(added_by_clue.get(clue, ())) <= _MAX_CANDIDATES:
                candidates.update(added_by_clue.get(clue, ()))
        for new in dict.fromkeys((*same_stem, *dict(candidates.most_common(_MAX_CANDIDATES)))):
            score = _similarity(values[old], values[new]) + (new in same_stem)
            if score >= _MIN_SIMILARITY:
                yield score, old, new


def _similarity(old: _Values, new: _Values) -> float:
    return len(old & new) / max(len(old), len(new), 1)


def name_without_hash(identity: ObjectId) -> str:
    return f"{identity.namespace}/{_HASH_SUFFIX.sub('', identity.name)}"


def _values(verdict: Verdict) -> _Values:
    """Return the values outside `metadata`. A value that repeats the object's name survives a rename."""
    values = set()
    for steps, value in descendants(verdict.new or verdict.old or {}):
        if isinstance(value, dict | list) or steps[0] in ("apiVersion", "kind", "metadata"):
            continue
        path = ".".join(step for step in steps if isinstance(step, str))
        if value == verdict.object.name and path.endswith(("name", "Name", "app")):
            values.add((path, _OWN_NAME))
        else:
            values |= {(path, line) for line in str(value).split("\n")}
    return frozenset(values)
