"""The answer of `GET /v1/region`, made once for everybody who asks at about the same time."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import Representations
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.region.region_summary import ComponentStatuses, QueryFailure, runbook_url, summarize
from dwcp_runtime.api.region.status_collector import COMPONENT_TIMEOUT_SECONDS
from dwcp_runtime.api.replication.job_state import JobRecord, describe_failures
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_error import HttpError

CACHE_TTL_SECONDS: Final = 2.0
"""How long one answer serves. Every process of every pod asks the parts for itself, and only while it is
asked."""


class RegionStatusCache:
    """`ask` asks the parts, and `orders` consensus. `clocks` are those that were heard of."""

    def __init__(
        self,
        collect: Callable[[], Awaitable[ComponentStatuses]],
        list_jobs: Callable[[], Awaitable[Iterable[JobRecord]]],
        *,
        region: str,
        environment: str,
        clocks: Clocks,
    ) -> None:
        self._collect = collect
        self._list_jobs = list_jobs
        self._clocks = clocks
        self._region = region
        self._environment = environment
        self._cached: Representations | None = None
        self._expires_at = 0.0
        self._refresh_task: asyncio.Task[Representations] | None = None

    async def get(self) -> Representations:
        """The last one, or the next; whoever comes while that is made waits for it."""
        if self._cached is not None and time.monotonic() < self._expires_at:
            return self._cached
        if self._refresh_task is None:
            self._refresh_task = asyncio.create_task(self._refresh())
        # Whoever no longer waits must not end it for the others.
        return await asyncio.shield(self._refresh_task)

    async def _refresh(self) -> Representations:
        try:
            self._cached = await self._build()
            self._expires_at = time.monotonic() + CACHE_TTL_SECONDS
            return self._cached
        finally:
            self._refresh_task = None

    async def _build(self) -> Representations:
        seen_at = self._clocks.now_datetime().replace(microsecond=0)
        jobs_task = asyncio.create_task(self._jobs_or_empty())
        try:
            statuses = await self._collect()
            # Whoever asks about a region in trouble doesn't wait for orders that nobody can tell.
            jobs = () if isinstance(statuses.consensus, QueryFailure) else await jobs_task
        finally:
            jobs_task.cancel()
        status = summarize(statuses, region=self._region, environment=self._environment, seen_at=seen_at)
        failing = dict.fromkeys(describe_failures(jobs), runbook_url("copies-fail"))
        status = replace(
            status,
            problems=(*status.problems, *failing, *self._clocks.problems()),
            runbooks={**status.runbooks, **failing},
        )
        return Representations(status, text_format.format_region(status))

    async def _jobs_or_empty(self) -> Iterable[JobRecord]:
        try:
            async with asyncio.timeout(COMPONENT_TIMEOUT_SECONDS):
                return await self._list_jobs()
        except (HttpError, TimeoutError):
            # Consensus is away, which is a problem of its own.
            return ()
