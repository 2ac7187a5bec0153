"""Serve authorized connections: dispatch each one by its first frame, and manage the running transfers."""

from __future__ import annotations

import asyncio
import hmac
import time
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from functools import partial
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
from dwcp_runtime.transport.query import renewal, sync_report
from dwcp_runtime.transport.receive import point_parts
from dwcp_runtime.transport.receive.budgets import DiskSpace, MemoryBudget
from dwcp_runtime.transport.receive.connection_reuse import is_bundle_in_series, wait_for_next
from dwcp_runtime.transport.receive.file_system import disk_error
from dwcp_runtime.transport.receive.image_indexer import ImageIndexer
from dwcp_runtime.transport.receive.incoming import IncomingTransfer, SharedResources, refuse_late_stream
from dwcp_runtime.transport.receive.point_handler import PointHandler, handler_for
from dwcp_runtime.transport.receive.resume import remove_stale
from dwcp_runtime.transport.receive.staging import INCOMING, BaselineChanges
from dwcp_runtime.transport.receive.stall_reporter import StallReporter
from dwcp_runtime.transport.receive.streams import WORKING_BUFFERS
from dwcp_runtime.transport.receive.volume_identity import VolumeIdentity
from dwcp_runtime.transport.receive.volume_monitor import VolumeMonitor
from dwcp_runtime.transport.target_name import RECOVERY_POINTS_DIR, components
from dwcp_runtime.transport.wire.capabilities import Capability, Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_decoder import Event, FrameArrived
from dwcp_runtime.transport.wire.frames import Ask, Attach, Call, Drain, Frame, Get, Open, Unpack
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK

MAX_TRANSFERS: Final = 64
"""The limit on concurrent transfers. Further senders get a retryable `busy` error."""

_MAX_FINISHED_TRANSFERS: Final = 256
"""The number of finished transfers whose progress can still be queried."""

_CLEANUP_INTERVAL_SECONDS: Final = 3600.0

OnGet = Callable[[FrameConnection, Get | Call, str], Awaitable[None]]
"""Serves a download connection until it ends. The third argument is the peer's name."""


OnAsk = Callable[[FrameConnection, Ask, str], Awaitable[None]]
"""Responds to the ASK request that starts a connection."""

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
    return False


class Receiver:
    """Receives files into `directory`.

    All transfers together use one block of memory for each of `streams`, plus `WORKING_BUFFERS` blocks, plus
    one per worker thread.

    Args:
        store_as: Store every file under this name instead of the sender's.
        inventory: A fixed page inventory. By default, the receiver indexes the images in `directory`.
        streams: The stream limit for a new transfer. The attribute can be changed at any time.
        on_stall: Called with True when the volume stops responding, and with False when it responds again.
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
        on_stall: Callable[[bool], None] = lambda is_stalled: None,
        max_pages: int = DEFAULT_MAX_PAGES,
        write_devices: bool = False,
        super_user: bool = False,
    ) -> None:
        # The directory itself may be a symlink. Files below it are opened without following symlinks.
        directory = directory.resolve()
        self._offer = offer or Offer()
        self._store_as = store_as
        self._volume = VolumeIdentity(directory)
        self.volume_monitor = VolumeMonitor(directory, on_stall)
        self.streams = streams
        self._on_ended = on_ended
        self.on_get: OnGet = _refuse_get
        """Serves downloads (GET). Can be replaced at any time."""
        self.on_ask: OnAsk = _refuse_ask
        """Serves remote operations (ASK). Can be replaced at any time."""
        self.on_renewal: OnAsk | None = None
        """Serves certificate renewal requests on connections with `only_points`. Set it before serving
        any.
        """
        self._running: dict[bytes, IncomingTransfer] = {}
        self._ended: deque[Progress] = deque(maxlen=_MAX_FINISHED_TRANSFERS)
        self._ended_tokens: deque[bytes] = deque(maxlen=_MAX_FINISHED_TRANSFERS)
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
            # There are more threads than burst slots, so that some remain to store blocks from other streams.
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
        """Serve one connection until it ends.

        Args:
            on_established: Called when the peer's first request has arrived.
            only_points: Allow the peer to send only recovery points of VMs.
            point_handler: Stores recovery points. Without it, they are refused.

        Raises:
            DwcpError: The error that ended the connection, after it was sent to the peer.
        """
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
                # Linger. With unread bytes, the kernel would reset the connection before the peer could read
                # the error.
                await channel.close_gracefully()
            raise error from error.__cause__
        finally:
            channel.close()

    def _offer_for(self, is_host: bool) -> Offer:
        if is_host and self.on_renewal is not None:
            return self._offer
        return replace(self._offer, capabilities=self._offer.capabilities & ~Capability.RENEWAL)

    async def refuse(self, channel: Channel, error: DwcpError) -> None:
        """Send an unauthorized peer an ERROR frame with the reason, and nothing else."""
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
            case FrameArrived(stream=stream, frame=Attach() as attach):
                connection.stream = stream
                await self._attach(connection, attach)
            case FrameArrived(frame=Call() as call) if not only_points:
                await self.on_get(connection, call, peer)
            case _:
                stalls = StallReporter(connection, self.volume_monitor)
                with stalls.running():
                    await self._serve_request(
                        connection, event, peer, stalls, only_points=only_points, point_handler=point_handler
                    )

    async def _serve_request(
        self,
        connection: FrameConnection,
        event: Event,
        peer: str,
        stalls: StallReporter,
        *,
        only_points: bool,
        point_handler: PointHandler | None,
    ) -> None:
        """Serve a connection whose first frame is a request that needs the volume."""
        run_transfer = partial(self._run_transfer, connection, peer, stalls, point_handler)
        match event:
            case FrameArrived(frame=Ask() as ask) if (report := sync_report.parse(ask)) is not None:
                resend = point_handler is not None and await self._use_volume(
                    connection, partial(point_handler.on_sync_report, self._shared.directory, report)
                )
                await connection.send(sync_report.acknowledgement(resend=resend))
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
                    await run_transfer(part, changes)
                    part = await wait_for_next(connection, point_parts.is_part)
            case FrameArrived(frame=Open() as request) if is_bundle_in_series(connection, request):
                bundle: Open | None = request
                while bundle is not None:
                    # The decoder resets the role at every UNPACK.
                    connection.decoder.set_role(ConnectionRole.BUNDLES_FROM_SENDER)
                    await run_transfer(bundle)
                    bundle = None if self._draining else await wait_for_next(connection, is_bundle_in_series)
            case FrameArrived(frame=Open() as request):
                await run_transfer(request)
            case FrameArrived(frame=Get() as download):
                await self.on_get(connection, download, peer)
            case FrameArrived(frame=Ask() as ask):
                await self.on_ask(connection, ask, peer)
            case _:
                raise DwcpError(ErrorCode.MALFORMED, "the first frame after HELLO must be OPEN or ATTACH")

    async def _use_volume[T](self, connection: FrameConnection, work: Callable[[], T]) -> T:
        """Run `work` in a thread once the volume responds, unless the peer disconnects first.

        Otherwise, the requests of peers that have long given up would pile up while the volume hangs.
        """

        async def wait_and_run() -> T:
            await self.volume_monitor.wait_responding()
            return await asyncio.to_thread(work)

        return await connection.with_pings(wait_and_run())

    async def _run_transfer(
        self,
        connection: FrameConnection,
        peer: str,
        stalls: StallReporter,
        point_handler: PointHandler | None,
        request: Open,
        changes: BaselineChanges | None = None,
    ) -> None:
        if self._store_as is not None:
            request = replace(request, name=self._store_as)
        # Validate the name before it appears in any list, because it could be crafted to do harm when
        # displayed.
        components(request.name)
        handler = handler_for(request, point_handler)
        try:
            await self._use_volume(connection, self._volume.check)
            if handler is not None:
                handler.check_size(request.name, request.size)
                name = await self._use_volume(
                    connection, partial(handler.name, self._shared.directory, request.name)
                )
                request = replace(request, name=name)
        except OSError as error:
            raise disk_error(error, request.name) from error
        while (old := self._running.get(request.transfer)) is not None:
            # The sender has reconnected before this side noticed that the old connection is lost. If several
            # connections wait here, the last one gets the transfer.
            old.supersede()
            await connection.with_pings(old.ended.wait())
        # Do not await anything until the transfer is in `_running`, or two connections could both start it.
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
            on_progress=stalls.record_progress,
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
            self._ended_tokens.append(incoming.token)
            spans.record_received(final, incoming.trace_context)
            if not self._running:
                self._idle.set()
            # A failure of `on_ended`, such as on a full disk, must not change the result of the transfer.
            with suppress(Exception):
                self._on_ended(final)

    async def _attach(self, connection: FrameConnection, attach: Attach) -> None:
        incoming = self._running.get(attach.transfer)
        if incoming is not None and hmac.compare_digest(incoming.token, attach.token):
            await incoming.serve_stream(connection)
        elif attach.token in self._ended_tokens:
            await refuse_late_stream(connection)
        else:
            raise DwcpError(ErrorCode.UNKNOWN_TRANSFER, "no running transfer has this ID and token")

    def drain(self) -> None:
        """Refuse new transfers, and let the running ones finish."""
        self._draining = True

    async def wait_idle(self) -> None:
        await self._idle.wait()

    async def interrupt(self) -> None:
        """Stop all running transfers, keep their staged data, and ask their senders to retry later."""
        for incoming in list(self._running.values()):
            await incoming.interrupt()
        await self._idle.wait()

    async def _cleanup_loop(self) -> None:
        """Remove abandoned stages now and every hour."""
        while True:
            with suppress(OSError):
                await asyncio.to_thread(remove_stale, self._shared.directory / INCOMING, time.time())
            await asyncio.sleep(_CLEANUP_INTERVAL_SECONDS)

    def close(self) -> None:
        self._images.close()
        self.volume_monitor.close()
        self._cleanup_task.cancel()
        self._threads.shutdown(wait=False)
