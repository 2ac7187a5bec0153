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
from dwcp_runtime.transport.connection.channel import Channel, timed_out
from dwcp_runtime.transport.connection.dial import DIAL_SECONDS
from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.get.readable_file import readable_file, readable_folder
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.query import remote_listing
from dwcp_runtime.transport.query.remote_listing import packed
from dwcp_runtime.transport.send.filters import Filters, rules
from dwcp_runtime.transport.send.multi_file_sender import ManySender
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Call, Get, Told
from dwcp_runtime.transport.wire.limits import ID, MAX_LEVEL, MAX_STREAMS

MOST_GETS: Final = 16
"""Files that are sent at a time; each has its own buffers and threads."""


class CalledConnections:
    """Connections that the other side opens because it was asked to, for who is not the one that dials. Those
    that have not come yet, by the secret that each has to show."""

    def __init__(self) -> None:
        self._awaited: dict[bytes, asyncio.Future[Channel]] = {}

    async def dial(self, request: FrameConnection, plan: SocketPlan) -> Channel:
        """Ask by `request` for a connection, and wait until it is there. DwcpError."""
        token = secrets.token_bytes(ID)
        coming: asyncio.Future[Channel] = asyncio.get_running_loop().create_future()
        self._awaited[token] = coming
        try:
            async with asyncio.timeout(2 * DIAL_SECONDS):
                await request.send(Call(token=token))
                channel = await coming
        except BaseException as error:
            if coming.done() and not coming.cancelled():
                # It came in the moment in which this was given up.
                coming.result().close()
            if isinstance(error, TimeoutError):
                raise timed_out(
                    f"waiting for another connection from {request.channel.peer}",
                    2 * DIAL_SECONDS,
                    "check whether a firewall or proxy limits the number of connections",
                ) from error
            raise
        finally:
            del self._awaited[token]
        socket_options.apply(channel.sock, plan)
        return channel

    async def take(self, channel: Channel, token: bytes) -> None:
        """A connection that came, until it is closed by who asked for it. DwcpError if nobody did."""
        coming = self._awaited.get(token)
        if coming is None or coming.done():
            raise DwcpError(ErrorCode.UNKNOWN_TRANSFER, "no transfer is waiting for this connection")
        coming.set_result(channel)
        await channel.wait_closed()


class GetServer:
    """Sends the files of `folder` to whoever asks. `on_ended` is called with each last progress."""

    def __init__(self, folder: Path, *, on_ended: Callable[[Progress], None]) -> None:
        self._folder = folder
        self._on_ended = on_ended
        self._called = CalledConnections()
        self._running = 0
        self._stopping = asyncio.Event()
        self._idle = asyncio.Event()
        self._idle.set()

    async def serve(self, connection: FrameConnection, wish: Get | Call, peer: str) -> None:
        """See `OnGet`: a connection that asks for a file, or one that was asked for to send it."""
        if isinstance(wish, Call):
            await self._called.take(connection.channel, wish.token)
            return
        async with self._turn():
            await self._send(connection, wish, peer)

    async def send_many(self, connection: FrameConnection, question: dict[str, Any], peer: str) -> None:
        """Send what is in a folder: the question `send` of ASK."""
        (name,) = question["send"]
        folder = await asyncio.to_thread(readable_folder, self._folder, name)
        low, high = question.get("streams", (1, 64))
        sender = ManySender(
            SendRequest(
                path=folder,
                name=folder.name,
                within=self._folder.resolve(),
                was_asked_for=True,
                peer=peer,
                streams=(max(1, min(int(low), MAX_STREAMS)), max(1, min(int(high), MAX_STREAMS))),
                level=max(0, min(int(question.get("level", 9)), MAX_LEVEL)),
                rate_limit=question.get("rate"),
                patience=float(question.get("patience", 60.0)),
            ),
            [(f"{folder}/", "")],
            archive=bool(question.get("archive")),
            checksum=bool(question.get("checksum")),
            filters=Filters(rules((text, bool(includes)) for text, includes in question.get("patterns", ()))),
            dry=bool(question.get("dry")),
            deletes=question.get("deletes"),
            dial=partial(self._called.dial, connection),
        )
        async with self._turn():
            await self._run(connection, sender, peer)
            progress = sender.progress()
            report = {
                "files": sender.files,
                "unchanged": sender.unchanged,
                "unchanged_by_time": sender.unchanged_by_time,
                "left_behind": sender.left_behind,
                "wire": progress.wire,
                "size": progress.size,
                "itself": remote_listing.entry(folder, name, folder.stat()),
            }
            changes = ((its_name, change.value) for its_name, change in sender.changes)
            refused = [(left.path.removeprefix(f"{folder}/"), left.reason) for left in sender.left]
            end = json.dumps({"report": report, "end": True})
            for words in chain(packed("changes", changes), packed("refused", refused), [end]):
                await connection.send(Told(words=words))

    @asynccontextmanager
    async def _turn(self) -> AsyncIterator[None]:
        """While something is sent. DwcpError where that can't begin now."""
        if self._stopping.is_set():
            raise _stopping()
        if self._running >= MOST_GETS:
            raise DwcpError(ErrorCode.BUSY, f"{MOST_GETS} downloads are already running; try again later")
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

    async def _send(self, connection: FrameConnection, wanted: Get, peer: str) -> None:
        sender = Sender(
            SendRequest(
                path=await asyncio.to_thread(readable_file, self._folder, wanted.name),
                name=wanted.name,
                within=self._folder.resolve(),
                was_asked_for=True,
                peer=peer,
                streams=(wanted.least_streams, wanted.most_streams),
                level=wanted.level,
                rate_limit=wanted.rate or None,
                patience=wanted.patience,
            ),
            dial=partial(self._called.dial, connection),
        )
        await self._run(connection, sender, peer)

    async def _run(self, connection: FrameConnection, sender: Sender | ManySender, peer: str) -> None:
        """Run a sender to its end, or until who asked for it goes away. DwcpError."""
        loop = asyncio.get_running_loop()
        sending = loop.create_task(sender.run())
        asker_gone = loop.create_task(_wait_for_end(connection, peer))
        stopping = loop.create_task(self._stopping.wait())
        tasks: set[asyncio.Task[object]] = {sending, asker_gone, stopping}
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if sending.done():
                if sender.error is not None:
                    raise sender.error
            elif asker_gone.done():
                asker_gone.result()
            else:
                # Said here, since all connections are cut soon after `interrupt` has returned.
                await connection.fail(_stopping())
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            self._on_ended(sender.progress())


async def _wait_for_end(connection: FrameConnection, peer: str) -> None:
    """Signs of life, until the DwcpError with which they end."""
    while await connection.next_frame() is not None:
        pass
    raise DwcpError(ErrorCode.CLOSED, f"{peer} disconnected before it had received the file")


def _stopping() -> DwcpError:
    return DwcpError(ErrorCode.DRAINING, "this side is shutting down; run the same command later to resume")
