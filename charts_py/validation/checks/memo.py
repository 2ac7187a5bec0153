"""Do the work for an object once, however many rules and clusters ask for it."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Any


class Memo:
    """The results of pure functions, by the identity of their first argument, which must never change.

    Regions share one dictionary for each manifest that they have in common.
    """

    def __init__(self) -> None:
        self._results: dict[tuple[Hashable, ...], tuple[object, Any]] = {}
        """Each result is stored with its subject, which prevents the reuse of the subject's `id`."""

    def call[Result](self, function: Callable[..., Result], subject: object, *arguments: Hashable) -> Result:
        """Return `function(subject, *arguments)`, which runs only the first time."""
        key = function, id(subject), *arguments
        entry = self._results.get(key)
        if entry is None:
            entry = self._results[key] = subject, function(subject, *arguments)
        result: Result = entry[1]
        return result
