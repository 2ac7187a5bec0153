"""The agent's engine: requests and settings into senders, and one receiver for what others send."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final

from charts_py.contract.processes import agent_memory
from charts_py.contract.settings.dwcp import AgentConfig, History
from charts_py.contract.settings.rates import RateByTime
from dwcp_runtime.encoding.shared_indexes import SHARED
from dwcp_runtime.node_agent.stream_pool import StreamPool
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.process import logs
from dwcp_runtime.process.tls_context import TlsContexts
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.file_version import OLDER
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.receive.receiver import Receiver
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.send.steering import BLOCK_SECONDS
from dwcp_runtime.transport.wire.capabilities import NONE, Capability
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK
from dwcp_runtime.vms.recovery_points import failed_attempt, retention

LEAST_RATE: Final = int(8 * DEFAULT_BLOCK / BLOCK_SECONDS) + 1
"""Bits per second by which a transfer sends its blocks in time."""

Contexts = Callable[[], TlsContexts]
"""Asked anew for every connection."""


class NotTakenError(Exception):
    """A transfer that is not started now. Nothing is wrong with the request itself."""


class TransferEngine:
    """Needs a running event loop. Files arrive in `root`; no `contexts` is no TLS."""

    def __init__(self, config: AgentConfig, root: Path, contexts: Contexts | None) -> None:
        self._config = config
        self._contexts = contexts
        self._root = root.resolve()
        self.incoming = Receiver(root, streams=config.amst.max_streams, on_ended=self._received)
        self._failures = ThreadPoolExecutor(1, thread_name_prefix="failed-attempts")
        """One thread, so that failures are recorded in the order in which they happened."""
        retention.tell(self._root, config.history or History())
        self._pool = StreamPool(config.amst.max_streams)
        self._sends = count()
        SHARED.most = agent_memory.BASELINE_PAGES

    def _received(self, last: Progress) -> None:
        if last.error is not None:
            self._failures.submit(failed_attempt.record, self._root, last)
        log_ended(last.transfer, last)

    def send(self, wanted: TransferRequest) -> Outgoing:
        """One that is ready to run, with the settings of this moment. Raises NotTakenError when every
        stream is some transfer's only one, or each part of the agent's rate would be too small."""
        key = f"{next(self._sends)} {wanted.name}"
        together = self._together()
        if together is not None and self._pool.transfers >= max(1, together // LEAST_RATE):
            raise NotTakenError(
                f"the bandwidth limit of {together} bit/s (networking.agentRateLimit or rateByTime) is too "
                f"low for more than {self._pool.transfers} concurrent transfers; wait for one to finish, "
                "or cancel one"
            )
        if not self._pool.join(key):
            raise NotTakenError(
                f"all {self._config.amst.max_streams} streams (amst.maxStreams) are in use by running "
                "transfers; wait for one to finish, or cancel one"
            )
        request = SendRequest(
            path=wanted.path,
            name=wanted.name,
            peer=wanted.region or wanted.endpoint,
            streams=(1, self._config.amst.max_streams),
            level=self._config.hde.compression_level,
            rate_limit=self._config.networking.rate_limit,
            baseline=wanted.baseline,
            own_name=os.path.relpath(wanted.path, self._root),
            replaces=wanted.replaces,
            # An older receiver replaces whatever is there.
            needs=NONE if wanted.replaces == OLDER else Capability.ORIGIN,
        )
        nodelay = self._config.networking.tcp_nodelay

        async def connect(plan: SocketPlan) -> Channel:
            return await self._dial(wanted, replace(plan, nodelay=nodelay))

        sender = Sender(
            request,
            dial=connect,
            available=partial(self._pool.share, key),
            wants=partial(self._pool.want, key),
            share=self._share,
        )
        return Outgoing(sender, partial(self._pool.leave, key))

    def _together(self) -> int | None:
        """Bits per second of all transfers now; None without a limit."""
        networking = self._config.networking
        by_time = networking.rate_by_time and RateByTime.of(networking.rate_by_time).at(datetime.now(UTC))
        return min((each for each in (networking.agent_rate_limit, by_time) if each), default=None)

    def _share(self) -> int | None:
        """Bits per second for each transfer that runs; None without a limit for all of them."""
        together = self._together()
        return None if together is None else together // max(1, self._pool.transfers)

    def configure(self, config: AgentConfig) -> None:
        """Settings for what begins from now on; running transfers keep theirs."""
        self._config = config
        self.incoming.streams = config.amst.max_streams
        self._pool.resize(config.amst.max_streams)
        retention.tell(self._root, config.history or History())

    async def _dial(self, wanted: TransferRequest, plan: SocketPlan) -> Channel:
        host, _, port = wanted.endpoint.rpartition(":")
        contexts = self._contexts() if self._contexts is not None else None
        return await dial(host, int(port), contexts=contexts, expected=wanted.names, plan=plan)


class Outgoing:
    """A sender that can be cancelled and stopped before, while and after it runs."""

    def __init__(self, sender: Sender, ended: Callable[[], None]) -> None:
        self._sender = sender
        self._ended = ended
        self._task: asyncio.Task[Progress] | None = None
        self._stopped = False

    def progress(self) -> Progress:
        progress = self._sender.progress()
        # The sender's clock starts with `run`.
        return progress if self._task is not None else replace(progress, elapsed=0.0)

    async def run(self) -> Progress:
        self._task = asyncio.ensure_future(self._sender.run())
        if self._stopped:
            # Not at once: a task that never began would not have noted that it ended.
            asyncio.get_running_loop().call_soon(self._task.cancel)
        try:
            await asyncio.wait([self._task])
        finally:
            self._ended()
            self._task.cancel()
        if not self._task.cancelled() and (fault := self._task.exception()) is not None:
            raise fault
        return self._sender.progress()

    def cancel(self) -> None:
        """Tell the peer, which drops what it has, and end."""
        self._sender.cancel()

    def stop(self) -> None:
        """End so that the same request goes on from there later."""
        self._stopped = True
        if self._task is not None:
            self._task.cancel()


def log_ended(key: str, last: Progress) -> None:
    """The last words of a transfer, an own one or one of others. `key`: its id in the agent's list."""
    logs.event(
        logs.logger("transfers"),
        "transfer-ended",
        id=key,
        direction=last.direction,
        name=last.name,
        peer=last.peer,
        state=last.state.value,
        code=last.code,
        error=last.error,
        seconds=round(last.elapsed, 3),
        size=last.size,
        wire=last.wire,
    )
