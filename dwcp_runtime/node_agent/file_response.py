"""A disk as an answer, raw or thin: from the file to the connection by the kernel, in a thread. The event
loop neither copies it nor waits for the storage."""

from __future__ import annotations

import asyncio
import os
import select
import socket
from base64 import b64encode
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Executor
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from types import MappingProxyType
from typing import Final

from aiohttp import web

from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.process.sendfile_socket import SEND_TIMEOUT_SECONDS, duplicate_socket
from dwcp_runtime.transport.connection.in_thread import discard_exception, in_thread
from dwcp_runtime.vms.recovery_points.thin_disk import RawExtent, ThinDisk

_SENDFILE_BYTES: Final = 4 << 20


async def send_file(
    request: web.Request,
    path: Path,
    *,
    tag: Callable[[os.stat_result], str],
    sha256: str | None,
    threads: Executor,
    headers: Mapping[str, str] = MappingProxyType({}),
    thin: ThinDisk | None = None,
) -> web.StreamResponse:
    """Send the file, or the range of it that the request asks for (RFC 9110, 14). `tag` gives what stands for
    the content of the open file, `sha256` is that of all of it if it is known. `thin` gives it another form,
    to which both belong then. Raises HttpError, and OSError or TimeoutError where the client goes or reads
    nothing."""
    file = await asyncio.to_thread(os.open, path, os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
    try:
        status = os.fstat(file)
        size, etag = thin.size if thin else status.st_size, f'"{tag(status)}"'
        begin, end, is_partial = _requested_range(request, size, etag)
        response = web.StreamResponse(status=HTTPStatus.PARTIAL_CONTENT if is_partial else HTTPStatus.OK)
        response.headers.update({"Accept-Ranges": "bytes", "ETag": etag, **headers})
        if sha256 is not None:
            response.headers["Repr-Digest"] = repr_digest(sha256)
        if is_partial:
            response.headers["Content-Range"] = f"bytes {begin}-{end - 1}/{size}"
        response.content_type = "application/octet-stream"
        response.content_length = end - begin
        await response.prepare(request)
        if request.method == "GET":
            parts = thin.parts(begin, end) if thin else [RawExtent(begin, end - begin)]
            await _send(request, os.dup(file), parts, threads)
        await response.write_eof()
        return response
    finally:
        os.close(file)


def repr_digest(sha256: str) -> str:
    """As RFC 9530 has it: of the whole file, whatever part of it is sent."""
    return f"sha-256=:{b64encode(bytes.fromhex(sha256)).decode()}:"


def _requested_range(request: web.Request, size: int, tag: str) -> tuple[int, int, bool]:
    """Where to begin and to end, and whether that is what the client asked for."""
    if request.headers.get("If-Range", tag) != tag:
        return 0, size, False
    try:
        requested = request.http_range
        begin, end, _ = requested.indices(size)
        if begin < end:
            return begin, end, requested.start is not None
    except ValueError:
        pass
    # Without Content-Range: by that, curl before 8.5 takes a download that goes on and is whole for a failed
    # one.
    raise HttpError(
        HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE,
        f"the requested range is not satisfiable; the file has {size} bytes",
        "a single range within the file, such as `Range: bytes=1000-`",
    )


async def _send(
    request: web.Request, file: int, parts: Iterable[bytes | RawExtent], threads: Executor
) -> None:
    transport = request.transport
    try:
        if transport is None:
            raise ConnectionResetError("the client disconnected")
        sock = await duplicate_socket(transport)
    except BaseException:
        os.close(file)
        raise
    sending = in_thread(threads, _send_parts, file, sock, parts)
    try:
        # Not cancelled itself: the thread closes what it was given.
        await asyncio.shield(sending)
    except BaseException:
        # What has been said of the length isn't true any more. This ends the thread, too.
        transport.abort()
        with suppress(OSError):
            sock.shutdown(socket.SHUT_RDWR)
        sending.add_done_callback(discard_exception)
        raise


def _send_parts(file: int, sock: socket.socket, parts: Iterable[bytes | RawExtent]) -> None:
    """Send what is given and stretches of an open file, one after the other, and close both."""
    try:
        poller = select.poll()
        poller.register(sock, select.POLLOUT)
        for part in parts:
            length = part.length if isinstance(part, RawExtent) else len(part)
            done = 0
            while done < length:
                try:
                    done += _send_some(file, sock, part, done)
                except BlockingIOError:
                    if not poller.poll(SEND_TIMEOUT_SECONDS * 1000):
                        raise TimeoutError("the client stopped reading") from None
    finally:
        os.close(file)
        sock.close()


def _send_some(file: int, sock: socket.socket, part: bytes | RawExtent, done: int) -> int:
    if not isinstance(part, RawExtent):
        return sock.send(memoryview(part)[done:])
    sent = os.sendfile(sock.fileno(), file, part.offset + done, min(part.length - done, _SENDFILE_BYTES))
    if not sent:
        raise OSError("unexpected end of file")
    return sent
