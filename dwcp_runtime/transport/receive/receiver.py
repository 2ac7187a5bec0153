"""The receiving end: takes authorised channels, finds out what they are for, and keeps the transfers
apart."""

from __future__ import annotations

import asyncio
import hmac
import time
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.inventory import DEFAULT_MAX_PAGES, Inventory
from dwcp_runtime.process import processors
from dwcp_runtime.transport import spans
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.frame_connection import (
    HANDSHAKE_TIMEOUT_SECONDS,
    FrameConnection,
    negotiate,
)
from dwcp_runtime.transport.first_error import as_dwcp_error
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.query import renewal
from dwcp_runtime.transport.receive import point_parts
from dwcp_runtime.transport.receive.budgets import DiskSpace, MemoryBudget
from dwcp_runtime.transport.receive.file_system import disk_error
from dwcp_runtime.transport.receive.image_indexer import ImageIndexer
from dwcp_runtime.transport.receive.incoming import IncomingTransfer, SharedResources
from dwcp_runtime.transport.receive.point_handler import PointHandler, handler_for
from dwcp_runtime.transport.receive.resume import remove_stale
from dwcp_runtime.transport.receive.staging import INCOMING, BaselineChanges
from dwcp_runtime.transport.receive.streams import WORKING_BUFFERS
from dwcp_runtime.transport.target_name import RECOVERY_POINTS_DIR, components
from dwcp_runtime.transport.wire.capabilities import Capability, Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived
from dwcp_runtime.transport.wire.frames import Ask, Attach, Call, Drain, Frame, Get, Open, Unpack
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK

MAX_TRANSFERS: Final = 64
"""Transfers that one receiver runs at a time; more are told to come back."""

_MAX_FINISHED_TRANSFERS: Final = 256
"""Ended transfers whose progress can still be asked for."""

_CLEANUP_INTERVAL_SECONDS: Final = 3600.0

OnGet = Callable[[FrameConnection, Get | Call, str], Awaitable[None]]
"""Serves a connection, to its end, by which the peer of that name wants to get a file."""


OnAsk = Callable[[FrameConnection, Ask, str], Awaitable[None]]
"""Answers a question by which a connection begins."""

_READ_DISABLED_MESSAGE: Final = (
    "read access is disabled; enable it with `dwcp receive --readable` (node agents never allow it)"
)


async def _refuse_ask(connection: FrameConnection, ask: Ask, peer: str) -> None:
    raise DwcpError(ErrorCode.UNAUTHORISED, _READ_DISABLED_MESSAGE)


async def _refuse_get(connection: FrameConnection, request: Get | Call, peer: str) -> None:
    raise DwcpError(
        ErrorCode.UNAUTHORISED,
        "downloads are disabled; enable them with `dwcp receive --readable` (node agents send files only "
        "when their HTTP API requests it)",
    )


def _is_recovery_point_frame(frame: Frame) -> bool:
    if isinstance(frame, Open) and not isinstance(frame, Unpack):
        return frame.name.startswith(f"{RECOVERY_POINTS_DIR}/")
    return isinstance(frame, Attach)


class Receiver:
    """Stores what senders send below `folder`, with `store_as` all under that name. `streams` is what a
    transfer that begins may have at most; may be changed at any time. Without an `inventory` it learns what
    is in `folder`.

    Memory: one block for each of `streams` and `WORKING_BUFFERS` more for all transfers together, and one for
    each worker thread.
    """

    def __init__(
        self,
        directory: Path,
        *,
        offer: Offer | None = None,
        store_as: str | None = None,
        inventory: Inventory | None = None,
        streams: int = 512,
        on_ended: Callable[[Progress], None] = lambda progress: None,
        max_pages: int = DEFAULT_MAX_PAGES,
        write_devices: bool = False,
        super_user: bool = False,
    ) -> None:
        # Below it no link is followed; the folder itself may be one.
        directory = directory.resolve()
        self._offer = offer or Offer()
        self._store_as = store_as
        self.streams = streams
        self._on_ended = on_ended
        self.on_get: OnGet = _refuse_get
        """Serves those who want to get files; may be changed at any time."""
        self.on_ask: OnAsk = _refuse_ask
        """Answers those who ask what is here; may be changed at any time."""
        self.on_renewal: OnAsk | None = None
        """Answers hosts that ask for their next certificate, with `only_points`; set before anybody comes."""
        self._running: dict[bytes, IncomingTransfer] = {}
        self._ended: deque[Progress] = deque(maxlen=_MAX_FINISHED_TRANSFERS)
        self._draining = False
        self._idle = asyncio.Event()
        self._idle.set()
        self._budget = MemoryBudget(
            lambda: (self.streams + WORKING_BUFFERS) * DEFAULT_BLOCK, transfers=MAX_TRANSFERS
        )
        self._threads = ThreadPoolExecutor(max_workers=processors.usable() + 2, thread_name_prefix="receive")
        self._images = ImageIndexer(
            directory, max_pages=max_pages, busy=lambda: bool(self._running), inventory=inventory
        )
        self._shared = SharedResources(
            directory=directory,
            threads=self._threads,
            # There are more threads than bursts: the others store what comes by other streams.
            bursts=asyncio.Semaphore(processors.usable()),
            images=self._images,
            space=DiskSpace(directory),
            write_devices=write_devices,
            super_user=super_user,
        )
        self._cleanup_task = asyncio.get_running_loop().create_task(self._cleanup_loop())

    def progress(self) -> Sequence[Progress]:
        return [incoming.progress() for incoming in self._running.values()] + list(self._ended)

    async def serve(
        self,
        channel: Channel,
        peer: str,
        *,
        on_established: Callable[[], None] = lambda: None,
        only_points: bool = False,
        point_handler: PointHandler | None = None,
    ) -> None:
        """One connection to its end. With `only_points` it may bring recovery points of machines and nothing
        else. `keeper` keeps those; without one none may come. Raises the DwcpError that ended it, after
        the peer was told."""
        connection: FrameConnection | None = None
        deadline = asyncio.get_running_loop().time() + HANDSHAKE_TIMEOUT_SECONDS
        try:
            agreement = await negotiate(channel, self._offer_for(only_points), initiator=False)
            connection = FrameConnection(channel, agreement, ConnectionRole.UNDECIDED)
            await self._dispatch(
                connection,
                peer,
                on_established,
                deadline,
                only_points=only_points,
                point_handler=point_handler,
            )
            await channel.close_gracefully()
        except Exception as raised:
            error = as_dwcp_error(raised)
            if connection is not None:
                await connection.fail(error)
            else:
                # Not closed at once: for bytes that nobody has read the kernel would reset the connection,
                # and the peer would not read why it ended.
                await channel.close_gracefully()
            raise error from error.__cause__
        finally:
            channel.close()

    def _offer_for(self, is_host: bool) -> Offer:
        if is_host and self.on_renewal is not None:
            return self._offer
        return replace(self._offer, capabilities=self._offer.capabilities & ~Capability.RENEWAL)

    async def refuse(self, channel: Channel, error: DwcpError) -> None:
        """Tell a peer that may not come in why, in the protocol's words, and nothing else."""
        with suppress(DwcpError):
            await negotiate(channel, self._offer, initiator=False, refusal=error)
        await channel.close_gracefully()

    async def _dispatch(
        self,
        connection: FrameConnection,
        peer: str,
        on_established: Callable[[], None],
        deadline: float,
        *,
        only_points: bool,
        point_handler: PointHandler | None,
    ) -> None:
        try:
            async with asyncio.timeout_at(deadline):
                event = await connection.receive()
        except TimeoutError as error:
            raise DwcpError(
                ErrorCode.TIMEOUT, f"neither OPEN nor ATTACH arrived within {HANDSHAKE_TIMEOUT_SECONDS:g} s"
            ) from error
        if event is None:
            return
        on_established()
        match event:
            case FrameArrived(frame=Ask() as ask) if (
                only_points and self.on_renewal is not None and renewal.is_renewal_request(ask)
            ):
                await self.on_renewal(connection, ask, peer)
            case FrameArrived(frame=frame) if only_points and not _is_recovery_point_frame(frame):
                raise DwcpError(
                    ErrorCode.UNAUTHORISED,
                    f"{peer} is authorized only to replicate its VMs with `dwcp protect`",
                )
            case FrameArrived(frame=Open() as request) if self._store_as is None and point_parts.is_part(
                connection, request
            ):
                part: Open | None = request
                while part is not None:
                    changes = await point_parts.begin(connection, part)
                    await self._run_transfer(connection, part, peer, point_handler, changes)
                    part = await point_parts.wait_for_next(connection)
            case FrameArrived(frame=Open() as request):
                await self._run_transfer(connection, request, peer, point_handler)
            case FrameArrived(stream=stream, frame=Attach() as attach):
                connection.stream = stream
                await self._attach(connection, attach)
            case FrameArrived(frame=Get() | Call() as download):
                await self.on_get(connection, download, peer)
            case FrameArrived(frame=Ask() as ask):
                await self.on_ask(connection, ask, peer)
            case _:
                raise DwcpError(ErrorCode.MALFORMED, "the first frame after HELLO must be OPEN or ATTACH")

    async def _run_transfer(
        self,
        connection: FrameConnection,
        request: Open,
        peer: str,
        point_handler: PointHandler | None,
        changes: BaselineChanges | None = None,
    ) -> None:
        if self._store_as is not None:
            request = replace(request, name=self._store_as)
        # Before it is in any list: a name may be made to do harm where it is shown.
        components(request.name)
        if handler := handler_for(request, point_handler):
            handler.check_size(request.name, request.size)
            try:
                name = await asyncio.to_thread(handler.name, self._shared.directory, request.name)
            except OSError as error:
                raise disk_error(error, request.name) from error
            request = replace(request, name=name)
        while (old := self._running.get(request.transfer)) is not None:
            # The sender has come back by a new connection, before this side has noticed that the old one is
            # lost. If several connections wait here, the one that came last gets the transfer.
            old.supersede()
            await connection.with_pings(old.ended.wait())
        # From here to its entry in `_running` nothing is waited for: two would believe that they are alone.
        if self._draining:
            await connection.send(Drain())
            return
        if len(self._running) >= MAX_TRANSFERS:
            raise DwcpError(ErrorCode.BUSY, f"{MAX_TRANSFERS} transfers are already running; try again later")
        quota = self._budget.admit(request.block_size)
        if quota is None:
            raise DwcpError(
                ErrorCode.BUSY, "running transfers are using all of the receiver's memory; try again later"
            )
        streams = min(self.streams, connection.agreement.max_streams)
        incoming = IncomingTransfer(
            self._shared,
            connection,
            request,
            peer=peer,
            streams=streams,
            quota=quota,
            changes=changes,
            point_handler=point_handler,
        )
        self._running[request.transfer] = incoming
        self._idle.clear()
        try:
            await incoming.run()
        finally:
            if self._running.get(request.transfer) is incoming:
                del self._running[request.transfer]
            if incoming.published is not None:
                self._images.enqueue_received(incoming.published)
            final = incoming.progress()
            self._ended.append(final)
            spans.record_received(final, incoming.trace_context)
            if not self._running:
                self._idle.set()
            # The transfer has ended as it has, also where `on_ended` fails, as with a full disk.
            with suppress(Exception):
                self._on_ended(final)

    async def _attach(self, connection: FrameConnection, attach: Attach) -> None:
        incoming = self._running.get(attach.transfer)
        if incoming is None or not hmac.compare_digest(incoming.token, attach.token):
            raise DwcpError(ErrorCode.UNKNOWN_TRANSFER, "no running transfer has this ID and token")
        await incoming.serve_stream(connection)

    def drain(self) -> None:
        """Begin nothing new; what runs goes on to its end."""
        self._draining = True

    async def wait_idle(self) -> None:
        await self._idle.wait()

    async def interrupt(self) -> None:
        """Tell the senders of what still runs to come back later, and keep what they sent."""
        for incoming in list(self._running.values()):
            await incoming.interrupt()
        await self._idle.wait()

    async def _cleanup_loop(self) -> None:
        """Now and every hour, remove what nobody goes on with."""
        while True:
            with suppress(OSError):
                await asyncio.to_thread(remove_stale, self._shared.directory / INCOMING, time.time())
            await asyncio.sleep(_CLEANUP_INTERVAL_SECONDS)

    def close(self) -> None:
        self._images.close()
        self._cleanup_task.cancel()
        self._threads.shutdown(wait=False)
