"""The next portions of a listing, which are looked for while earlier ones are compared and sent."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Final

from dwcp_runtime.transport.send.listing import Portion

PORTIONS: Final = 4
"""So many are found while one question takes its round trips of 50 ms."""


class LookAhead:
    """`look` gives the portions in the order in which it is called, and None after the last. Close it."""

    def __init__(self, look: Callable[[], Awaitable[Portion | None]]) -> None:
        self._look = look
        self._coming = deque(asyncio.ensure_future(look()) for _ in range(PORTIONS))

    async def next(self, *, all_found: bool = False) -> Portion | None:
        """None at the end. With `all_found` it has those in it that follow and need not be waited for."""
        portion = await self._coming[0]
        if portion is not None:
            self._go_on()
            while all_found and self._coming[0].done() and (following := self._coming[0].result()):
                portion.join(following)
                self._go_on()
        return portion

    def _go_on(self) -> None:
        self._coming.popleft()
        self._coming.append(asyncio.ensure_future(self._look()))

    async def close(self) -> None:
        for each in self._coming:
            each.cancel()
        await asyncio.gather(*self._coming, return_exceptions=True)
