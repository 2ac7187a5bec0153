"""Build the response to `GET /v1/region` and cache it briefly, so that concurrent requests share it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

from msgspec.structs import replace

from charts_py.contract import runbooks
from dwcp_runtime.api.http.bodies import Representations
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.region.region_summary import ComponentStatuses, QueryFailure, summarize
from dwcp_runtime.api.region.status_collector import COMPONENT_TIMEOUT_SECONDS
from dwcp_runtime.api.replication.job_state import JobRecord, describe_failures
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.process.shield import shield

CACHE_TTL_SECONDS: Final = 2.0
"""How long a response is reused. Each process of each pod queries the components itself, and only on
demand.
"""


class RegionStatusCache:
    """Caches the region status and runs at most one refresh at a time.

    Args:
        collect: Queries the region's components.
        list_jobs: Reads the replication jobs from the consensus cluster.
        clocks: Reports clock skew between this server and the services that it has contacted.
    """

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
        """Return the cached response if it is fresh. Otherwise, start or join a refresh."""
        if self._cached is not None and time.monotonic() < self._expires_at:
            return self._cached
        if self._refresh_task is None:
            self._refresh_task = asyncio.create_task(self._refresh())
        # A cancelled request must not cancel the refresh for the others.
        return await shield(self._refresh_task)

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
            # If the consensus cluster is down, the jobs cannot be read, so do not delay the response for
            # them.
            jobs = () if isinstance(statuses.consensus, QueryFailure) else await jobs_task
        finally:
            jobs_task.cancel()
        status = summarize(statuses, region=self._region, environment=self._environment, seen_at=seen_at)
        failing = dict.fromkeys(describe_failures(jobs), runbooks.url("NovaCronCopiesFail"))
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
            # The consensus cluster is unavailable, which is reported as a separate problem.
            return ()
