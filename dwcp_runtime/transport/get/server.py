"""The server side of downloads: accepts requests for files and directories, and sends them."""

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
from dwcp_runtime.transport.path_confinement import ServedDirectory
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
"""Maximum number of concurrent downloads. Each has its own buffers and threads."""


class ReverseDialer:
    """Obtains connections by asking the peer to open them, for a side that cannot dial the peer itself.

    Pending connections are identified by a secret token that each one must present.
    """

    def __init__(self) -> None:
        self._awaited: dict[bytes, asyncio.Future[Channel]] = {}

    async def dial(self, request: FrameConnection, plan: SocketOptions) -> Channel:
        """Send a CALL frame on `request`, and wait for the peer to connect.

        Raises:
            DwcpError: The request connection failed, or the peer did not connect in time.
        """
        token = secrets.token_bytes(ID)
        pending: asyncio.Future[Channel] = asyncio.get_running_loop().create_future()
        self._awaited[token] = pending
        try:
            async with asyncio.timeout(2 * DIAL_TIMEOUT_SECONDS):
                await request.send(Call(token=token))
                channel = await pending
        except BaseException as error:
            if pending.done() and not pending.cancelled():
                # The connection arrived just as the wait was abandoned.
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
        """Hand an incoming connection to the `dial` call that requested it, and wait until it is closed.

        Raises:
            DwcpError: No call is waiting for this token.
        """
        pending = self._awaited.get(token)
        if pending is None or pending.done():
            raise DwcpError(ErrorCode.UNKNOWN_TRANSFER, "no transfer is waiting for this connection")
        pending.set_result(channel)
        await channel.wait_closed()


class GetServer:
    """Serves downloads of the files in `root`.

    `on_ended` is called with the final progress of each download.
    """

    def __init__(self, root: Path, *, on_ended: Callable[[Progress], None]) -> None:
        self._root = root
        self._on_ended = on_ended
        self._dialer = ReverseDialer()
        self._running = 0
        self._stopping = asyncio.Event()
        self._idle = asyncio.Event()
        self._idle.set()

    async def serve(self, connection: FrameConnection, frame: Get | Call, peer: str) -> None:
        """Serve a connection that requests a file (GET), or one that this server requested (CALL).

        See `OnGet`.
        """
        if isinstance(frame, Call):
            await self._dialer.accept(connection.channel, frame.token)
            return
        async with self._download_slot():
            await self._send(connection, frame, peer)

    async def send_many(self, connection: FrameConnection, query: dict[str, Any], peer: str) -> None:
        """Send the contents of a directory in response to a `send` query."""
        (name,) = query["send"]
        directory = await asyncio.to_thread(readable_directory, self._root, name)
        itself = await asyncio.to_thread(
            lambda: remote_listing.describe_entry(directory, name, directory.stat())
        )
        low, high = query.get("streams", (1, 64))
        sender = MultiFileSender(
            SendRequest(
                path=directory,
                name=directory.name,
                boundary=ServedDirectory(self._root.resolve(), directory),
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
                "wire": progress.wire,
                "size": progress.size,
                "itself": itself,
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
        """Hold one of the download slots. Raise DwcpError if none is free or the server is shutting down."""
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
        """Stop all downloads, and tell their clients to retry later."""
        self._stopping.set()
        await self._idle.wait()

    async def _send(self, connection: FrameConnection, frame: Get, peer: str) -> None:
        sender = Sender(
            SendRequest(
                path=await asyncio.to_thread(readable_file, self._root, frame.name),
                name=frame.name,
                boundary=ServedDirectory(self._root.resolve()),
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
        """Run a sender until it finishes or the client disconnects. Raise DwcpError if the download fails."""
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
                # Send the error now, because all connections are closed soon after `interrupt` returns.
                await connection.fail(_draining_error())
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            self._on_ended(sender.progress())


async def _wait_for_disconnect(connection: FrameConnection, peer: str) -> None:
    """Consume keepalive frames until the connection ends, and then raise DwcpError."""
    while await connection.next_frame() is not None:
        pass
    raise DwcpError(ErrorCode.CLOSED, f"{peer} disconnected before it had received the file")


def _draining_error() -> DwcpError:
    return DwcpError(ErrorCode.DRAINING, "this side is shutting down; run the same command later to resume")
