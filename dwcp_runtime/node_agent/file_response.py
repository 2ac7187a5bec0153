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
from dwcp_runtime.process.sendfile_socket import PATIENCE_SECONDS, own_socket
from dwcp_runtime.transport.connection.in_thread import drop_failure, in_thread
from dwcp_runtime.vms.recovery_points.thin_disk import Stretch, ThinDisk

_PORTION: Final = 4 << 20


async def respond(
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
        found = os.fstat(file)
        size, known_by = thin.size if thin else found.st_size, f'"{tag(found)}"'
        begin, end, is_part = _range(request, size, known_by)
        response = web.StreamResponse(status=HTTPStatus.PARTIAL_CONTENT if is_part else HTTPStatus.OK)
        response.headers.update({"Accept-Ranges": "bytes", "ETag": known_by, **headers})
        if sha256 is not None:
            response.headers["Repr-Digest"] = repr_digest(sha256)
        if is_part:
            response.headers["Content-Range"] = f"bytes {begin}-{end - 1}/{size}"
        response.content_type = "application/octet-stream"
        response.content_length = end - begin
        await response.prepare(request)
        if request.method == "GET":
            parts = thin.parts(begin, end) if thin else [Stretch(begin, end - begin)]
            await _send(request, os.dup(file), parts, threads)
        await response.write_eof()
        return response
    finally:
        os.close(file)


def repr_digest(sha256: str) -> str:
    """As RFC 9530 has it: of the whole file, whatever part of it is sent."""
    return f"sha-256=:{b64encode(bytes.fromhex(sha256)).decode()}:"


def _range(request: web.Request, size: int, tag: str) -> tuple[int, int, bool]:
    """Where to begin and to end, and whether that is what the client asked for."""
    if request.headers.get("If-Range", tag) != tag:
        return 0, size, False
    try:
        asked = request.http_range
        begin, end, _ = asked.indices(size)
        if begin < end:
            return begin, end, asked.start is not None
    except ValueError:
        pass
    # Without Content-Range: by that, curl before 8.5 takes a download that goes on and is whole for a failed
    # one.
    raise HttpError(
        HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE,
        f"the requested range is not satisfiable; the file has {size} bytes",
        "a single range within the file, such as `Range: bytes=1000-`",
    )


async def _send(request: web.Request, file: int, parts: Iterable[bytes | Stretch], threads: Executor) -> None:
    transport = request.transport
    try:
        if transport is None:
            raise ConnectionResetError("the client disconnected")
        to = await own_socket(transport)
    except BaseException:
        os.close(file)
        raise
    sending = in_thread(threads, _send_parts, file, to, parts)
    try:
        # Not cancelled itself: the thread closes what it was given.
        await asyncio.shield(sending)
    except BaseException:
        # What has been said of the length isn't true any more. This ends the thread, too.
        transport.abort()
        with suppress(OSError):
            to.shutdown(socket.SHUT_RDWR)
        sending.add_done_callback(drop_failure)
        raise


def _send_parts(file: int, to: socket.socket, parts: Iterable[bytes | Stretch]) -> None:
    """Send what is given and stretches of an open file, one after the other, and close both."""
    try:
        ready = select.poll()
        ready.register(to, select.POLLOUT)
        for part in parts:
            length = part.length if isinstance(part, Stretch) else len(part)
            done = 0
            while done < length:
                try:
                    done += _send_some(file, to, part, done)
                except BlockingIOError:
                    if not ready.poll(PATIENCE_SECONDS * 1000):
                        raise TimeoutError("the client stopped reading") from None
    finally:
        os.close(file)
        to.close()


def _send_some(file: int, to: socket.socket, part: bytes | Stretch, done: int) -> int:
    if not isinstance(part, Stretch):
        return to.send(memoryview(part)[done:])
    sent = os.sendfile(to.fileno(), file, part.offset + done, min(part.length - done, _PORTION))
    if not sent:
        raise OSError("unexpected end of file")
    return sent
