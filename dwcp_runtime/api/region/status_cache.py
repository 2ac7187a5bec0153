"""The answer of `GET /v1/region`, made once for everybody who asks at about the same time."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import Forms
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.region.region_summary import Answers, NoAnswer, runbook, summary
from dwcp_runtime.api.region.status_collector import PART_SECONDS
from dwcp_runtime.api.replication.job_state import KeptReplication, problems
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_error import HttpError

SHARED_SECONDS: Final = 2.0
"""How long one answer serves. Every process of every pod asks the parts for itself, and only while it is
asked."""


class RegionAnswer:
    """`ask` asks the parts, and `orders` consensus. `clocks` are those that were heard of."""

    def __init__(
        self,
        ask: Callable[[], Awaitable[Answers]],
        orders: Callable[[], Awaitable[Iterable[KeptReplication]]],
        *,
        region: str,
        environment: str,
        clocks: Clocks,
    ) -> None:
        self._ask = ask
        self._orders = orders
        self._clocks = clocks
        self._region = region
        self._environment = environment
        self._last: Forms | None = None
        self._until = 0.0
        self._asking: asyncio.Task[Forms] | None = None

    async def get(self) -> Forms:
        """The last one, or the next; whoever comes while that is made waits for it."""
        if self._last is not None and time.monotonic() < self._until:
            return self._last
        if self._asking is None:
            self._asking = asyncio.create_task(self._renew())
        # Whoever no longer waits must not end it for the others.
        return await asyncio.shield(self._asking)

    async def _renew(self) -> Forms:
        try:
            self._last = await self._make()
            self._until = time.monotonic() + SHARED_SECONDS
            return self._last
        finally:
            self._asking = None

    async def _make(self) -> Forms:
        seen_at = self._clocks.moment().replace(microsecond=0)
        reading = asyncio.create_task(self._known_orders())
        try:
            answers = await self._ask()
            # Whoever asks about a region in trouble doesn't wait for orders that nobody can tell.
            orders = () if isinstance(answers.consensus, NoAnswer) else await reading
        finally:
            reading.cancel()
        now = summary(answers, region=self._region, environment=self._environment, seen_at=seen_at)
        failing = dict.fromkeys(problems(orders), runbook("copies-fail"))
        now = replace(
            now,
            problems=(*now.problems, *failing, *self._clocks.problems()),
            runbooks={**now.runbooks, **failing},
        )
        return Forms(now, text_format.region(now))

    async def _known_orders(self) -> Iterable[KeptReplication]:
        try:
            async with asyncio.timeout(PART_SECONDS):
                return await self._orders()
        except (HttpError, TimeoutError):
            # Consensus is away, which is a problem of its own.
            return ()
