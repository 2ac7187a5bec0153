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
from dwcp_runtime.transport.connection.frame_connection import GREETING_SECONDS, FrameConnection, greet
from dwcp_runtime.transport.first_error import as_dwcp_error
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.query import renewal
from dwcp_runtime.transport.receive import point_parts
from dwcp_runtime.transport.receive.budgets import DiskSpace, MemoryBudget
from dwcp_runtime.transport.receive.file_system import disk_error
from dwcp_runtime.transport.receive.image_indexer import KnownImages
from dwcp_runtime.transport.receive.incoming import IncomingTransfer, Shared
from dwcp_runtime.transport.receive.point_handler import Keeper, keeper_of
from dwcp_runtime.transport.receive.resume import remove_stale
from dwcp_runtime.transport.receive.staging import INCOMING, Since
from dwcp_runtime.transport.receive.streams import WORKING_BUFFERS
from dwcp_runtime.transport.target_name import POINTS, components
from dwcp_runtime.transport.wire.capabilities import Capability, Offer
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived
from dwcp_runtime.transport.wire.frames import Ask, Attach, Call, Drain, Frame, Get, Open, Unpack
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK

MOST_TRANSFERS: Final = 64
"""Transfers that one receiver runs at a time; more are told to come back."""

_MOST_REMEMBERED: Final = 256
"""Ended transfers whose progress can still be asked for."""

_CLEAN_SECONDS: Final = 3600.0

OnGet = Callable[[FrameConnection, Get | Call, str], Awaitable[None]]
"""Serves a connection, to its end, by which the peer of that name wants to get a file."""


OnAsk = Callable[[FrameConnection, Ask, str], Awaitable[None]]
"""Answers a question by which a connection begins."""

_NOT_READABLE: Final = (
    "read access is disabled; enable it with `dwcp receive --readable` (node agents never allow it)"
)


async def _refuse_ask(connection: FrameConnection, ask: Ask, peer: str) -> None:
    raise DwcpError(ErrorCode.UNAUTHORISED, _NOT_READABLE)


async def _refuse_get(connection: FrameConnection, wish: Get | Call, peer: str) -> None:
    raise DwcpError(
        ErrorCode.UNAUTHORISED,
        "downloads are disabled; enable them with `dwcp receive --readable` (node agents send files only "
        "when their HTTP API requests it)",
    )


def _may_bring_points(frame: Frame) -> bool:
    if isinstance(frame, Open) and not isinstance(frame, Unpack):
        return frame.name.startswith(f"{POINTS}/")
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
        folder: Path,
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
        folder = folder.resolve()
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
        self._ended: deque[Progress] = deque(maxlen=_MOST_REMEMBERED)
        self._draining = False
        self._idle = asyncio.Event()
        self._idle.set()
        self._budget = MemoryBudget(
            lambda: (self.streams + WORKING_BUFFERS) * DEFAULT_BLOCK, transfers=MOST_TRANSFERS
        )
        self._threads = ThreadPoolExecutor(max_workers=processors.usable() + 2, thread_name_prefix="receive")
        self._images = KnownImages(
            folder, max_pages=max_pages, busy=lambda: bool(self._running), inventory=inventory
        )
        self._shared = Shared(
            folder=folder,
            threads=self._threads,
            # There are more threads than bursts: the others store what comes by other streams.
            bursts=asyncio.Semaphore(processors.usable()),
            images=self._images,
            space=DiskSpace(folder),
            write_devices=write_devices,
            super_user=super_user,
        )
        self._cleaning = asyncio.get_running_loop().create_task(self._clean())

    def progress(self) -> Sequence[Progress]:
        return [incoming.progress() for incoming in self._running.values()] + list(self._ended)

    async def serve(
        self,
        channel: Channel,
        peer: str,
        *,
        welcomed: Callable[[], None] = lambda: None,
        only_points: bool = False,
        keeper: Keeper | None = None,
    ) -> None:
        """One connection to its end. With `only_points` it may bring recovery points of machines and nothing
        else. `keeper` keeps those; without one none may come. Raises the DwcpError that ended it, after
        the peer was told."""
        connection: FrameConnection | None = None
        until = asyncio.get_running_loop().time() + GREETING_SECONDS
        try:
            agreement = await greet(channel, self._offered(only_points), initiator=False)
            connection = FrameConnection(channel, agreement, Lane.UNDECIDED)
            await self._dispatch(connection, peer, welcomed, until, only_points=only_points, keeper=keeper)
            await channel.shut()
        except Exception as raised:
            error = as_dwcp_error(raised)
            if connection is not None:
                await connection.fail(error)
            else:
                # Not closed at once: for bytes that nobody has read the kernel would reset the connection,
                # and the peer would not read why it ended.
                await channel.shut()
            raise error from error.__cause__
        finally:
            channel.close()

    def _offered(self, is_host: bool) -> Offer:
        if is_host and self.on_renewal is not None:
            return self._offer
        return replace(self._offer, capabilities=self._offer.capabilities & ~Capability.RENEWAL)

    async def refuse(self, channel: Channel, error: DwcpError) -> None:
        """Tell a peer that may not come in why, in the protocol's words, and nothing else."""
        with suppress(DwcpError):
            await greet(channel, self._offer, initiator=False, refusal=error)
        await channel.shut()

    async def _dispatch(
        self,
        connection: FrameConnection,
        peer: str,
        welcomed: Callable[[], None],
        until: float,
        *,
        only_points: bool,
        keeper: Keeper | None,
    ) -> None:
        try:
            async with asyncio.timeout_at(until):
                event = await connection.receive()
        except TimeoutError as error:
            raise DwcpError(
                ErrorCode.TIMEOUT, f"neither OPEN nor ATTACH arrived within {GREETING_SECONDS:g} s"
            ) from error
        if event is None:
            return
        welcomed()
        match event:
            case FrameArrived(frame=Ask() as ask) if (
                only_points and self.on_renewal is not None and renewal.is_question(ask)
            ):
                await self.on_renewal(connection, ask, peer)
            case FrameArrived(frame=frame) if only_points and not _may_bring_points(frame):
                raise DwcpError(
                    ErrorCode.UNAUTHORISED,
                    f"{peer} is authorized only to replicate its VMs with `dwcp protect`",
                )
            case FrameArrived(frame=Open() as wanted) if self._store_as is None and point_parts.is_part(
                connection, wanted
            ):
                part: Open | None = wanted
                while part is not None:
                    since = await point_parts.begin(connection, part)
                    await self._open(connection, part, peer, keeper, since)
                    part = await point_parts.following(connection)
            case FrameArrived(frame=Open() as wanted):
                await self._open(connection, wanted, peer, keeper)
            case FrameArrived(stream=number, frame=Attach() as attach):
                connection.stream = number
                await self._attach(connection, attach)
            case FrameArrived(frame=Get() | Call() as wish):
                await self.on_get(connection, wish, peer)
            case FrameArrived(frame=Ask() as ask):
                await self.on_ask(connection, ask, peer)
            case _:
                raise DwcpError(ErrorCode.MALFORMED, "the first frame after HELLO must be OPEN or ATTACH")

    async def _open(
        self,
        connection: FrameConnection,
        wanted: Open,
        peer: str,
        keeper: Keeper | None,
        since: Since | None = None,
    ) -> None:
        if self._store_as is not None:
            wanted = replace(wanted, name=self._store_as)
        # Before it is in any list: a name may be made to do harm where it is shown.
        components(wanted.name)
        if kept_by := keeper_of(wanted, keeper):
            kept_by.check_size(wanted.name, wanted.size)
            try:
                name = await asyncio.to_thread(kept_by.name, self._shared.folder, wanted.name)
            except OSError as error:
                raise disk_error(error, wanted.name) from error
            wanted = replace(wanted, name=name)
        while (old := self._running.get(wanted.transfer)) is not None:
            # The sender has come back by a new connection, before this side has noticed that the old one is
            # lost. If several connections wait here, the one that came last gets the transfer.
            old.supersede()
            await connection.with_pings(old.ended.wait())
        # From here to its entry in `_running` nothing is waited for: two would believe that they are alone.
        if self._draining:
            await connection.send(Drain())
            return
        if len(self._running) >= MOST_TRANSFERS:
            raise DwcpError(
                ErrorCode.BUSY, f"{MOST_TRANSFERS} transfers are already running; try again later"
            )
        quota = self._budget.join(wanted.block_size)
        if quota is None:
            raise DwcpError(
                ErrorCode.BUSY, "running transfers are using all of the receiver's memory; try again later"
            )
        streams = min(self.streams, connection.agreement.max_streams)
        incoming = IncomingTransfer(
            self._shared,
            connection,
            wanted,
            peer=peer,
            streams=streams,
            quota=quota,
            since=since,
            keeper=keeper,
        )
        self._running[wanted.transfer] = incoming
        self._idle.clear()
        try:
            await incoming.run()
        finally:
            if self._running.get(wanted.transfer) is incoming:
                del self._running[wanted.transfer]
            if incoming.published is not None:
                self._images.arrived(incoming.published)
            final = incoming.progress()
            self._ended.append(final)
            spans.received(final, incoming.sender)
            if not self._running:
                self._idle.set()
            # The transfer has ended as it has, also where `on_ended` fails, as with a full disk.
            with suppress(Exception):
                self._on_ended(final)

    async def _attach(self, connection: FrameConnection, attach: Attach) -> None:
        incoming = self._running.get(attach.transfer)
        if incoming is None or not hmac.compare_digest(incoming.token, attach.token):
            raise DwcpError(ErrorCode.UNKNOWN_TRANSFER, "no running transfer has this ID and token")
        await incoming.stream(connection)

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

    async def _clean(self) -> None:
        """Now and every hour, remove what nobody goes on with."""
        while True:
            with suppress(OSError):
                await asyncio.to_thread(remove_stale, self._shared.folder / INCOMING, time.time())
            await asyncio.sleep(_CLEAN_SECONDS)

    def close(self) -> None:
        self._images.close()
        self._cleaning.cancel()
        self._threads.shutdown(wait=False)
