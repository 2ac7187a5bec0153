"""Serve a file or disk, raw or thin, as an HTTP response with range support.

A worker thread sends it with sendfile(2), so the event loop neither copies the data nor waits for storage.
"""

from __future__ import annotations

import asyncio
import os
import select
import socket
from base64 import b64encode
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import Executor
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from types import MappingProxyType
from typing import Final

from aiohttp import web

from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.process.sendfile_socket import SEND_TIMEOUT_SECONDS, duplicate_socket
from dwcp_runtime.process.shield import shield
from dwcp_runtime.transport.connection.in_thread import discard_exception, in_thread
from dwcp_runtime.vms.integrity.salvage import read_with_zeros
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
    salvaged_size: int | None = None,
) -> web.StreamResponse:
    """Send the file, or the byte range that the request asks for (RFC 9110, section 14).

    `tag` computes the ETag from the status of the open file. `sha256` is the checksum of the whole file, if
    known. With `thin`, the disk is sent in its thin format, and the tag and checksum must describe that
    format. With `salvaged_size`, the file is a damaged disk of that size, and lost data is sent as zeros.

    Raises:
        HttpError: The range is not satisfiable.
        OSError: The client disconnected, or the file cannot be read.
        TimeoutError: The client stopped reading.
    """
    file = await asyncio.to_thread(os.open, path, os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
    try:
        status = os.fstat(file)
        size, etag = thin.size if thin else salvaged_size or status.st_size, f'"{tag(status)}"'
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
            if salvaged_size is not None:
                parts = _salvaged(path, parts)
            await _send(request, os.dup(file), parts, threads)
        await response.write_eof()
        return response
    finally:
        os.close(file)


def _salvaged(path: Path, parts: Iterable[bytes | RawExtent]) -> Iterator[bytes]:
    for part in parts:
        if isinstance(part, RawExtent):
            yield from read_with_zeros(path, part.offset, part.length)
        else:
            yield part


def repr_digest(sha256: str) -> str:
    """Format a `Repr-Digest` header (RFC 9530). It covers the whole file, even in a range response."""
    return f"sha-256=:{b64encode(bytes.fromhex(sha256)).decode()}:"


def _requested_range(request: web.Request, size: int, tag: str) -> tuple[int, int, bool]:
    """Return the start and end offsets to send, and whether they come from a Range header."""
    if request.headers.get("If-Range", tag) != tag:
        return 0, size, False
    try:
        requested = request.http_range
        begin, end, _ = requested.indices(size)
        if begin < end:
            return begin, end, requested.start is not None
    except ValueError:
        pass
    # Omit Content-Range. With it, curl before 8.5 reports a failure when it resumes a download that is
    # already complete.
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
        # Shielded from cancellation, because the thread must run to close its descriptors.
        await shield(sending)
    except BaseException:
        # The promised Content-Length can no longer be met. Closing the connection also stops the thread.
        transport.abort()
        with suppress(OSError):
            sock.shutdown(socket.SHUT_RDWR)
        sending.add_done_callback(discard_exception)
        raise


def _send_parts(file: int, sock: socket.socket, parts: Iterable[bytes | RawExtent]) -> None:
    """Send `parts`, which are bytes or extents of `file`, in order. Then close the file and the socket."""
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
