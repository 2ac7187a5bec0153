"""Find the objects that a label selector may match, without trying all of them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain

from charts_py.contract.accessors import mappings, string_map, text, texts
from charts_py.contract.selectors import Selector


class LabelIndex[Value]:
    """Values by their labels. `selectors.Index` serves the opposite direction.

    Args:
        unindexed_key: A label that a value may have although `add` did not get it.
    """

    def __init__(self, unindexed_key: str | None = None) -> None:
        self._unindexed_key = unindexed_key
        self._values: list[Value] = []
        self._positions: dict[tuple[str, str], list[int]] = {}

    def add(self, labels: Mapping[str, str], value: Value) -> None:
        for label in labels.items():
            self._positions.setdefault(label, []).append(len(self._values))
        self._values.append(value)

    def candidates(self, selector: Selector) -> Sequence[Value]:
        """Return the values that meet the selector's narrowest requirement, in the order of `add`."""
        choices = []
        for key, allowed in _allowed_values(selector):
            if key != self._unindexed_key:
                choices.append([self._positions.get((key, value), ()) for value in allowed])
        if not choices:
            return self._values
        narrowest = min(choices, key=lambda position_lists: sum(map(len, position_lists)))
        return [self._values[position] for position in sorted(chain.from_iterable(narrowest))]


def _allowed_values(selector: Selector) -> Iterator[tuple[str, set[str]]]:
    """Yield each label that the selector requires, with the values that it accepts."""
    for key, value in string_map(selector, "matchLabels").items():
        yield key, {value}
    for requirement in mappings(selector, "matchExpressions"):
        if text(requirement, "operator") == "In":
            yield text(requirement, "key"), set(texts(requirement, "values"))
