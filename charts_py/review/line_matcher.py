"""Match the lines of two texts in nearly linear time. No I/O."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from difflib import Match, SequenceMatcher
from typing import Final

from charts_py.contract.grouping import group_by

_MAX_EXACT_LINES: Final = 300
"""difflib searches a section again after each match, so a longer section is split first."""
_MAX_SPLITS: Final = 16
"""How often a section is split again. A section that is still too long then counts as replaced."""

_Pair = tuple[int, int]
"""The indexes of a line in the old and in the new text."""


class LineMatcher(SequenceMatcher[str]):
    """A `SequenceMatcher` that splits long texts at their rarest common lines, as a patience diff does."""

    def __init__(self, old: Sequence[str], new: Sequence[str]) -> None:
        super().__init__()
        self._old, self._new = old, new

    def get_matching_blocks(self) -> list[Match]:
        blocks: list[Match] = []
        for block in self._blocks(range(len(self._old)), range(len(self._new)), _MAX_SPLITS):
            last = blocks[-1] if blocks else None
            if last and (last.a + last.size, last.b + last.size) == (block.a, block.b):
                blocks[-1] = Match(last.a, last.b, last.size + block.size)
            elif block.size:
                blocks.append(block)
        return [*blocks, Match(len(self._old), len(self._new), 0)]

    def _blocks(self, old: range, new: range, splits: int) -> Iterator[Match]:
        """Yield the equal runs of a section in order. Some are empty."""
        before, after = self._old[old.start : old.stop], self._new[new.start : new.stop]
        if before == after:
            yield Match(old.start, new.start, len(old))
            return
        if max(len(old), len(new)) <= _MAX_EXACT_LINES:
            for block in SequenceMatcher(None, before, after, autojunk=False).get_matching_blocks():
                yield Match(old.start + block.a, new.start + block.b, block.size)
            return

        head = _common_length(before, after)
        tail = _common_length(before[head:][::-1], after[head:][::-1])
        old_rest, new_rest = old[head : len(old) - tail], new[head : len(new) - tail]
        yield Match(old.start, new.start, head)
        if splits and (head or tail):
            yield from self._blocks(old_rest, new_rest, splits)
        elif splits:
            yield from self._split(old, new, splits - 1)
        yield Match(old.stop - tail, new.stop - tail, tail)

    def _split(self, old: range, new: range, splits: int) -> Iterator[Match]:
        anchors = _longest_ascending(self._rarest_pairs(old, new))
        if not anchors:
            return
        old_start, new_start = old.start, new.start
        for old_index, new_index in anchors:
            yield from self._blocks(range(old_start, old_index), range(new_start, new_index), splits)
            yield Match(old_index, new_index, 1)
            old_start, new_start = old_index + 1, new_index + 1
        yield from self._blocks(range(old_start, old.stop), range(new_start, new.stop), splits)

    def _rarest_pairs(self, old: range, new: range) -> list[_Pair]:
        """Pair the occurrences of the least frequent common lines, which usually occur once on each side."""
        before, after = group_by(old, self._old.__getitem__), group_by(new, self._new.__getitem__)
        counts = {line: max(len(before[line]), len(after[line])) for line in before if line in after}
        lowest = min(counts.values(), default=0)
        rarest = (line for line, count in counts.items() if count == lowest)
        return sorted(pair for line in rarest for pair in zip(before[line], after[line], strict=False))


def _common_length(first: Sequence[str], second: Sequence[str]) -> int:
    pairs = enumerate(zip(first, second, strict=False))
    return next((index for index, (left, right) in pairs if left != right), min(len(first), len(second)))


def _longest_ascending(pairs: Sequence[_Pair]) -> list[_Pair]:
    """Return the most of these sorted pairs whose new indexes ascend too."""
    ends: list[_Pair] = []  # For each length, the last pair of the chain that ends earliest.
    previous: dict[_Pair, _Pair | None] = {}
    for pair in pairs:
        length = bisect_left(ends, pair[1], key=lambda end: end[1])
        previous[pair] = ends[length - 1] if length else None
        ends[length : length + 1] = [pair]

    chain = []
    link = ends[-1] if ends else None
    while link is not None:
        chain.append(link)
        link = previous[link]
    return chain[::-1]
