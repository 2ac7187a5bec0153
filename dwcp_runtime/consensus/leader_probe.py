"""Check that the leader responds to requests from the local member.

A follower can receive its leader's messages while its own never arrive, for example behind a firewall that
blocks one direction. Its etcd still reports the leader, but every read and write hangs. To detect this, the
agent repeatedly makes a linearizable read, which only the leader can confirm.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats import cluster_keys

RESPONSE_TIMEOUT_SECONDS: Final = 3.0
"""How long a previously responsive leader may take to respond. An election usually finishes sooner."""

FIRST_RESPONSE_TIMEOUT_SECONDS: Final = 1.0
"""How long to wait for a first or overdue response. A member that has just found a leader is not ready until
the first one arrives.
"""


class LeaderProbe:
    """Probes the leader through one member. Use it from a single event loop."""

    def __init__(self, etcd: EtcdClient, *, clock: Callable[[], float] = time.monotonic) -> None:
        self._etcd = etcd
        self._clock = clock
        self._responded = asyncio.Event()
        self._request: asyncio.Task[None] | None = None
        self._pending_since: float | None = None

    def reset(self) -> None:
        """Forget earlier responses. Call this while the member has no leader or is the leader."""
        self._responded.clear()

    async def is_responsive(self) -> bool:
        """Return whether the leader has responded recently, and start another probe.

        This waits only for a first or overdue response. Call it about once a second.
        """
        now = self._clock()
        since = self._pending_since = now if self._pending_since is None else self._pending_since
        if self._request is None or self._request.done():
            self._request = asyncio.get_running_loop().create_task(self._probe())
        if now - since >= RESPONSE_TIMEOUT_SECONDS:
            # The earlier probe may have failed only because the leader changed, so wait for the latest one.
            self._responded.clear()
        if not self._responded.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(self._responded.wait(), FIRST_RESPONSE_TIMEOUT_SECONDS)
        return self._responded.is_set()

    async def _probe(self) -> None:
        with suppress(EtcdError):
            await self._etcd.range(cluster_keys.EPOCH)
            self._pending_since = None
            self._responded.set()
