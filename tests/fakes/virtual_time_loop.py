"""An event loop whose clock skips ahead to the next timer, so that tests of long delays finish at once."""

from __future__ import annotations

import asyncio
import selectors
from collections.abc import Coroutine
from typing import Any


class _Selector(selectors.DefaultSelector):
    skipped_seconds = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self.skipped_seconds += timeout or 0.0
        return super().select(0)


class _Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self._skipping_selector = _Selector()
        super().__init__(self._skipping_selector)

    def time(self) -> float:
        return 1000.0 + self._skipping_selector.skipped_seconds


def run[T](work: Coroutine[Any, Any, T]) -> T:
    """Run `work` in virtual time. It must wait only for timers, not for I/O."""
    with asyncio.Runner(loop_factory=_Loop) as runner:
        return runner.run(work)
