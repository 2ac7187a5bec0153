"""Whether the leader answers what the own member asks it.

A follower may hear its leader while nothing that it says arrives there, as behind a firewall that closes one
direction. Its etcd then names the leader as ever, and every read and write waits in vain. So the agent reads
something itself, again and again, that only the leader can confirm.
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
"""How long a leader that has answered may leave the member without an answer. An election is mostly over
earlier, and the new leader answers what was asked of the former one."""

FIRST_RESPONSE_TIMEOUT_SECONDS: Final = 1.0
"""How long to wait for the first answer. A member that has just got a leader is not called ready before."""


class LeaderProbe:
    """Of one member. Belongs to one event loop."""

    def __init__(self, etcd: EtcdClient, *, clock: Callable[[], float] = time.monotonic) -> None:
        self._etcd = etcd
        self._clock = clock
        self._responded = asyncio.Event()
        self._request: asyncio.Task[None] | None = None
        self._pending_since: float | None = None

    def reset(self) -> None:
        """Call it while the member has no leader, or leads."""
        self._responded.clear()

    async def is_responsive(self) -> bool:
        """Whether the leader has answered lately. It asks again, and waits for no answer but the first: call
        it every second or so."""
        now = self._clock()
        since = self._pending_since = now if self._pending_since is None else self._pending_since
        if self._request is None or self._request.done():
            self._request = asyncio.get_running_loop().create_task(self._probe())
        if not self._responded.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(self._responded.wait(), FIRST_RESPONSE_TIMEOUT_SECONDS)
            return self._responded.is_set()
        if now - since >= RESPONSE_TIMEOUT_SECONDS:
            self._responded.clear()
        return self._responded.is_set()

    async def _probe(self) -> None:
        with suppress(EtcdError):
            await self._etcd.range(cluster_keys.EPOCH)
            self._pending_since = None
            self._responded.set()
