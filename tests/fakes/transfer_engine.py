"""A fake transfer engine without network or disk I/O, which node agent tests control directly."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from charts_py.contract.settings.dwcp import AgentConfig
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.receive.volume_monitor import VolumeMonitor
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.receive.arrival import RecoveryPointHandler
from dwcp_runtime.vms.recovery_points.identity import Owner


class FakeOutgoing:
    """An outgoing transfer that runs until `end` is called. If `stubborn`, it ignores `cancel` and `stop`."""

    def __init__(self, request: TransferRequest, *, stubborn: bool = False) -> None:
        self.request = request
        self.stubborn = stubborn
        self.stopped = False
        self._fault: Exception | None = None
        self._ended = asyncio.Event()
        self._progress = Progress(
            transfer="00" * 16, name=request.name, peer=request.endpoint, direction="out", state=State.RUNNING
        )

    def progress(self) -> Progress:
        return self._progress

    def advance(self, **values: int) -> None:
        self._progress = replace(self._progress, **values)  # type: ignore[arg-type]  # only numbers are given

    async def run(self) -> Progress:
        """Wait for the transfer to end. After `crash`, raise, which a real transfer promises not to do."""
        await self._ended.wait()
        if self._fault is not None:
            raise self._fault
        return self._progress

    def cancel(self) -> None:
        if not self.stubborn:
            self.end(State.CANCELLED, code="cancelled")

    def stop(self) -> None:
        self.stopped = True
        if not self.stubborn:
            self.end(State.CANCELLED)

    def crash(self, fault: Exception) -> None:
        self._fault = fault
        self._ended.set()

    def end(self, state: State = State.DONE, *, code: str | None = None) -> None:
        self._progress = replace(self._progress, state=state, code=code)
        self._ended.set()


@dataclass(kw_only=True)
class FakeIncoming:
    """A receiver that reports the transfers in `shown`, and is idle while `idle` is set."""

    shown: list[Progress] = field(default_factory=list)
    idle: asyncio.Event = field(default_factory=asyncio.Event)
    drained: int = 0
    interrupted: int = 0
    closed: bool = False
    refused: list[DwcpError] = field(default_factory=list)
    served: list[str] = field(default_factory=list)
    owners: list[Owner | None] = field(default_factory=list)
    volume_monitor: VolumeMonitor = field(
        default_factory=lambda: VolumeMonitor(Path(os.devnull), lambda _: None)
    )

    def __post_init__(self) -> None:
        self.idle.set()

    def progress(self) -> Sequence[Progress]:
        return tuple(self.shown)

    async def serve(
        self,
        channel: Channel,
        peer: str,
        *,
        on_established: Callable[[], None],
        point_handler: RecoveryPointHandler,
        only_points: bool = False,
    ) -> None:
        """Send the peer's name, and then echo everything that arrives."""
        self.owners.append(point_handler.owner)
        self.served.append(f"{peer} with points only" if only_points else peer)
        await channel.send(peer.encode() + b"\n")
        view = memoryview(bytearray(4096))
        while count := await channel.read_some(view):
            on_established()
            await channel.send(bytes(view[:count]))

    async def refuse(self, channel: Channel, problem: DwcpError) -> None:
        self.refused.append(problem)

    async def interrupt(self) -> None:
        self.interrupted += 1
        self.idle.set()

    def drain(self) -> None:
        self.drained += 1

    async def wait_idle(self) -> None:
        await self.idle.wait()

    def close(self) -> None:
        self.closed = True


class FakeEngine:
    def __init__(self, *, stubborn: bool = False) -> None:
        self.incoming = FakeIncoming()
        self.sent: list[FakeOutgoing] = []
        self.configured: list[AgentConfig] = []
        self.stubborn = stubborn

    def send(self, order: TransferRequest) -> FakeOutgoing:
        self.sent.append(FakeOutgoing(order, stubborn=self.stubborn))
        return self.sent[-1]

    def configure(self, config: AgentConfig) -> None:
        self.configured.append(config)
