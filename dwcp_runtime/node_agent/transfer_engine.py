"""Connect the agent to the transport layer.

There is one sender per outgoing request, and one receiver for all incoming transfers.
"""

from __future__ import annotations

import asyncio
import logging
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
from charts_py.contract.settings.rates import RateSchedule
from dwcp_runtime.encoding.shared_indexes import SHARED
from dwcp_runtime.node_agent.stream_pool import StreamPool
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.process import logs
from dwcp_runtime.process.tls_context import TlsContexts
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.receive.receiver import Receiver
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.send.steering import MAX_BLOCK_SECONDS
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK
from dwcp_runtime.vms.recovery_points import failed_attempt, retention

MIN_TRANSFER_RATE: Final = int(8 * DEFAULT_BLOCK / MAX_BLOCK_SECONDS) + 1
"""The lowest rate, in bits per second, at which a transfer sends each block before it times out."""

TlsContextsProvider = Callable[[], TlsContexts]
"""Called for every connection, so that renewed certificates take effect."""


class TransferNotAcceptedError(Exception):
    """The request is valid, but the transfer cannot start now."""


class TransferEngine:
    """Creates senders and owns the receiver, which stores files in `root`.

    Requires a running event loop. If `contexts` is None, TLS is disabled.
    """

    def __init__(self, config: AgentConfig, root: Path, contexts: TlsContextsProvider | None) -> None:
        self._config = config
        self._contexts = contexts
        self._root = root.resolve()
        self.incoming = Receiver(
            root,
            streams=config.amst.max_streams,
            on_ended=self._on_incoming_finished,
            on_stall=self._log_stall,
        )
        self._failures = ThreadPoolExecutor(1, thread_name_prefix="failed-attempts")
        """One thread, so that failures are recorded in the order in which they happened."""
        retention.set_policy(self._root, config.history or History())
        self._pool = StreamPool(config.amst.max_streams)
        self._sequence = count()
        SHARED.max_pages = agent_memory.BASELINE_PAGES

    def _on_incoming_finished(self, final_progress: Progress) -> None:
        if final_progress.error is not None:
            self._failures.submit(failed_attempt.record, self._root, final_progress)
        log_finished(final_progress.transfer, final_progress)

    def _log_stall(self, is_stalled: bool) -> None:
        log, data = logs.logger("transfers"), str(self._root)
        if is_stalled:
            consequence = "nothing can be received; check the volume's disk or its file server"
            logs.event(log, "volume-stalled", level=logging.ERROR, data=data, consequence=consequence)
        else:
            logs.event(log, "volume-recovered", data=data)

    def send(self, request: TransferRequest) -> OutgoingTransfer:
        """Return a transfer that is ready to run with the current settings.

        Raises:
            TransferNotAcceptedError: No stream is free, or each transfer's share of the bandwidth would be
                too small.
        """
        key = f"{next(self._sequence)} {request.name}"
        total_rate = self._total_rate_limit()
        if total_rate is not None and self._pool.transfers >= max(1, total_rate // MIN_TRANSFER_RATE):
            raise TransferNotAcceptedError(
                f"the bandwidth limit of {total_rate} bit/s (networking.agentRateLimit or rateByTime) is too "
                f"low for more than {self._pool.transfers} concurrent transfers; wait for one to finish, "
                "or cancel one"
            )
        if not self._pool.join(key):
            raise TransferNotAcceptedError(
                f"all {self._config.amst.max_streams} streams (amst.maxStreams) are in use by running "
                "transfers; wait for one to finish, or cancel one"
            )
        send_request = SendRequest(
            path=request.path,
            name=request.name,
            peer=request.region or request.endpoint,
            streams=(1, self._config.amst.max_streams),
            lossy_start_streams=self._config.amst.min_streams,
            level=self._config.hde.compression_level,
            rate_limit=self._config.networking.rate_limit,
            baseline=request.baseline,
            source_name=os.path.relpath(request.path, self._root),
            replaces=request.replaces,
        )
        nodelay = self._config.networking.tcp_nodelay

        async def connect(plan: SocketOptions) -> Channel:
            return await self._dial(request, replace(plan, nodelay=nodelay))

        sender = Sender(
            send_request,
            dial=connect,
            available=partial(self._pool.share, key),
            on_demand=partial(self._pool.set_demand, key),
            share=self._rate_per_transfer,
        )
        return OutgoingTransfer(sender, partial(self._pool.leave, key))

    def _total_rate_limit(self) -> int | None:
        """Return the current limit for all transfers combined in bits per second, or None if unlimited."""
        networking = self._config.networking
        by_time = networking.rate_by_time and RateSchedule.parse(networking.rate_by_time).rate_at(
            datetime.now(UTC)
        )
        return min((each for each in (networking.agent_rate_limit, by_time) if each), default=None)

    def _rate_per_transfer(self) -> int | None:
        """Return each running transfer's share of the total limit in bit/s, or None if there is no limit."""
        total_rate = self._total_rate_limit()
        return None if total_rate is None else total_rate // max(1, self._pool.transfers)

    def configure(self, config: AgentConfig) -> None:
        """Apply new settings to future transfers. Running transfers keep theirs."""
        self._config = config
        self.incoming.streams = config.amst.max_streams
        self._pool.resize(config.amst.max_streams)
        retention.set_policy(self._root, config.history or History())

    async def _dial(self, request: TransferRequest, plan: SocketOptions) -> Channel:
        host, _, port = request.endpoint.rpartition(":")
        contexts = self._contexts() if self._contexts is not None else None
        return await dial(host, int(port), contexts=contexts, expected=request.names, plan=plan)


class OutgoingTransfer:
    """A sender that can be cancelled or stopped at any time: before, during or after its run."""

    def __init__(self, sender: Sender, on_finished: Callable[[], None]) -> None:
        self._sender = sender
        self._on_finished = on_finished
        self._task: asyncio.Task[Progress] | None = None
        self._stopped = False

    def progress(self) -> Progress:
        progress = self._sender.progress()
        # The sender's clock starts with `run`.
        return progress if self._task is not None else replace(progress, elapsed=0.0)

    async def run(self) -> Progress:
        self._task = asyncio.ensure_future(self._sender.run())
        if self._stopped:
            # Defer the cancellation, because a task that never started would not record its final state.
            asyncio.get_running_loop().call_soon(self._task.cancel)
        try:
            await asyncio.wait([self._task])
        finally:
            self._on_finished()
            self._task.cancel()
        if not self._task.cancelled() and (fault := self._task.exception()) is not None:
            raise fault
        return self._sender.progress()

    def cancel(self) -> None:
        """Cancel the transfer and notify the peer, which discards the partial file."""
        self._sender.cancel()

    def stop(self) -> None:
        """Stop the transfer, so that the same request can resume it later."""
        self._stopped = True
        if self._task is not None:
            self._task.cancel()


def log_finished(key: str, final_progress: Progress) -> None:
    """Log the final state of an outgoing or incoming transfer. `key` is its ID in the agent's list."""
    logs.event(
        logs.logger("transfers"),
        "transfer-ended",
        id=key,
        direction=final_progress.direction,
        name=final_progress.name,
        peer=final_progress.peer,
        state=final_progress.state.value,
        code=final_progress.code,
        error=final_progress.error,
        seconds=round(final_progress.elapsed, 3),
        size=final_progress.size,
        wire=final_progress.wire,
    )
