"""The side that is asked for files: it listens, and sends what it is asked for."""

from __future__ import annotations

import asyncio
import json
import secrets
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.transport.connection import socket_options
from dwcp_runtime.transport.connection.channel import Channel, timeout_error
from dwcp_runtime.transport.connection.dial import DIAL_TIMEOUT_SECONDS
from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.get.readable_file import readable_directory, readable_file
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.query import remote_listing
from dwcp_runtime.transport.query.remote_listing import json_chunks
from dwcp_runtime.transport.send.filters import Filters, parse_rules
from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Call, Get, Reply
from dwcp_runtime.transport.wire.limits import ID, MAX_LEVEL, MAX_STREAMS

MAX_DOWNLOADS: Final = 16
"""Files that are sent at a time; each has its own buffers and threads."""


class ReverseDialer:
    """Connections that the other side opens because it was asked to, for who is not the one that dials. Those
    that have not come yet, by the secret that each has to show."""

    def __init__(self) -> None:
        self._awaited: dict[bytes, asyncio.Future[Channel]] = {}

    async def dial(self, request: FrameConnection, plan: SocketOptions) -> Channel:
        """Ask by `request` for a connection, and wait until it is there. DwcpError."""
        token = secrets.token_bytes(ID)
        pending: asyncio.Future[Channel] = asyncio.get_running_loop().create_future()
        self._awaited[token] = pending
        try:
            async with asyncio.timeout(2 * DIAL_TIMEOUT_SECONDS):
                await request.send(Call(token=token))
                channel = await pending
        except BaseException as error:
            if pending.done() and not pending.cancelled():
                # It came in the moment in which this was given up.
                pending.result().close()
            if isinstance(error, TimeoutError):
                raise timeout_error(
                    f"waiting for another connection from {request.channel.peer}",
                    2 * DIAL_TIMEOUT_SECONDS,
                    "check whether a firewall or proxy limits the number of connections",
                ) from error
            raise
        finally:
            del self._awaited[token]
        socket_options.apply(channel.sock, plan)
        return channel

    async def accept(self, channel: Channel, token: bytes) -> None:
        """A connection that came, until it is closed by who asked for it. DwcpError if nobody did."""
        pending = self._awaited.get(token)
        if pending is None or pending.done():
            raise DwcpError(ErrorCode.UNKNOWN_TRANSFER, "no transfer is waiting for this connection")
        pending.set_result(channel)
        await channel.wait_closed()


class GetServer:
    """Sends the files of `folder` to whoever asks. `on_ended` is called with each last progress."""

    def __init__(self, root: Path, *, on_ended: Callable[[Progress], None]) -> None:
        self._root = root
        self._on_ended = on_ended
        self._dialer = ReverseDialer()
        self._running = 0
        self._stopping = asyncio.Event()
        self._idle = asyncio.Event()
        self._idle.set()

    async def serve(self, connection: FrameConnection, frame: Get | Call, peer: str) -> None:
        """See `OnGet`: a connection that asks for a file, or one that was asked for to send it."""
        if isinstance(frame, Call):
            await self._dialer.accept(connection.channel, frame.token)
            return
        async with self._download_slot():
            await self._send(connection, frame, peer)

    async def send_many(self, connection: FrameConnection, query: dict[str, Any], peer: str) -> None:
        """Send what is in a folder: the question `send` of ASK."""
        (name,) = query["send"]
        directory = await asyncio.to_thread(readable_directory, self._root, name)
        low, high = query.get("streams", (1, 64))
        sender = MultiFileSender(
            SendRequest(
                path=directory,
                name=directory.name,
                served_root=self._root.resolve(),
                is_download=True,
                peer=peer,
                streams=(max(1, min(int(low), MAX_STREAMS)), max(1, min(int(high), MAX_STREAMS))),
                level=max(0, min(int(query.get("level", 9)), MAX_LEVEL)),
                rate_limit=query.get("rate"),
                retry_timeout=float(query.get("patience", 60.0)),
            ),
            [(f"{directory}/", "")],
            archive=bool(query.get("archive")),
            checksum=bool(query.get("checksum")),
            filters=Filters(
                parse_rules((text, bool(includes)) for text, includes in query.get("patterns", ()))
            ),
            dry_run=bool(query.get("dry")),
            max_deletes=query.get("deletes"),
            dial=partial(self._dialer.dial, connection),
        )
        async with self._download_slot():
            await self._run(connection, sender, peer)
            progress = sender.progress()
            report = {
                "files": sender.files,
                "unchanged": sender.unchanged,
                "unchanged_by_time": sender.unchanged_by_time,
                "left_behind": sender.dropped_metadata,
                "wire": progress.wire,
                "size": progress.size,
                "itself": remote_listing.describe_entry(directory, name, directory.stat()),
            }
            changes = ((changed_name, change.value) for changed_name, change in sender.changes)
            refused = [
                (skipped.path.removeprefix(f"{directory}/"), skipped.reason) for skipped in sender.skipped
            ]
            end = json.dumps({"report": report, "end": True})
            for text in chain(json_chunks("changes", changes), json_chunks("refused", refused), [end]):
                await connection.send(Reply(body=text))

    @asynccontextmanager
    async def _download_slot(self) -> AsyncIterator[None]:
        """While something is sent. DwcpError where that can't begin now."""
        if self._stopping.is_set():
            raise _draining_error()
        if self._running >= MAX_DOWNLOADS:
            raise DwcpError(ErrorCode.BUSY, f"{MAX_DOWNLOADS} downloads are already running; try again later")
        self._running += 1
        self._idle.clear()
        try:
            yield
        finally:
            self._running -= 1
            if not self._running:
                self._idle.set()

    async def interrupt(self) -> None:
        """Send nothing more, and tell those who still get something to come back later."""
        self._stopping.set()
        await self._idle.wait()

    async def _send(self, connection: FrameConnection, frame: Get, peer: str) -> None:
        sender = Sender(
            SendRequest(
                path=await asyncio.to_thread(readable_file, self._root, frame.name),
                name=frame.name,
                served_root=self._root.resolve(),
                is_download=True,
                peer=peer,
                streams=(frame.min_streams, frame.max_streams),
                level=frame.level,
                rate_limit=frame.rate or None,
                retry_timeout=frame.timeout,
            ),
            dial=partial(self._dialer.dial, connection),
        )
        await self._run(connection, sender, peer)

    async def _run(self, connection: FrameConnection, sender: Sender | MultiFileSender, peer: str) -> None:
        """Run a sender to its end, or until who asked for it goes away. DwcpError."""
        loop = asyncio.get_running_loop()
        sending = loop.create_task(sender.run())
        client_gone = loop.create_task(_wait_for_disconnect(connection, peer))
        stopping = loop.create_task(self._stopping.wait())
        tasks: set[asyncio.Task[object]] = {sending, client_gone, stopping}
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if sending.done():
                if sender.error is not None:
                    raise sender.error
            elif client_gone.done():
                client_gone.result()
            else:
                # Said here, since all connections are cut soon after `interrupt` has returned.
                await connection.fail(_draining_error())
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            self._on_ended(sender.progress())


async def _wait_for_disconnect(connection: FrameConnection, peer: str) -> None:
    """Signs of life, until the DwcpError with which they end."""
    while await connection.next_frame() is not None:
        pass
    raise DwcpError(ErrorCode.CLOSED, f"{peer} disconnected before it had received the file")


def _draining_error() -> DwcpError:
    return DwcpError(ErrorCode.DRAINING, "this side is shutting down; run the same command later to resume")
