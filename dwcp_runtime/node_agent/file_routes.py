"""Admin API routes that list, download, upload and delete files in the data directory."""

from __future__ import annotations

import asyncio
import hashlib
import os
import re
import secrets
import time
from base64 import b64decode
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from aiohttp import web

from charts_py.contract import path_checks
from charts_py.contract.access import http_paths
from dwcp_runtime.node_agent import file_response
from dwcp_runtime.node_agent.data_directory import DataDirectory
from dwcp_runtime.node_agent.file_checksums import FileChecksums
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import HttpError, bad_request, conflict
from dwcp_runtime.transport.file_version import tag
from dwcp_runtime.transport.receive.file_system import open_directory
from dwcp_runtime.transport.receive.remover import rename_into_place
from dwcp_runtime.transport.receive.replace_guard import RENAME_LOCK
from dwcp_runtime.transport.target_name import RECEIVER_DIR, components
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR

MAX_CONCURRENT_FILES: Final = 16
"""Limit on concurrent uploads and downloads. Each uses a thread."""

UPLOAD_IDLE_TIMEOUT_SECONDS: Final = 2.0 * http_paths.STALL_SECONDS
"""How long an uploading client may send no data."""

UPLOAD_SYNC_BYTES: Final = 32 << 20
"""An upload is flushed to storage in steps of this size. A single flush at the end could take so long that
the client would consider the upload stalled.
"""

PARTIAL_UPLOAD_RETENTION_SECONDS: Final = 24 * 3600.0
"""How long to keep a partial upload that a killed agent left behind."""

_INVALID_DESTINATION: Final = (
    "the name resolves through a symlink, refers to a directory, or would exclude VMs from the backup",
    "use another name",
)
_UPLOAD_DIR: Final = f"{RECEIVER_DIR}/uploads"
_DIGEST: Final = re.compile(r"sha-256=:([A-Za-z0-9+/]{43}=):")
_log = logs.logger("files")


class FileRoutes:
    """The handlers for `/files`. Use them from one event loop, and call `close` when done.

    `sending` returns the URL path of the transfer that is currently sending a file, or None. `authorize`
    raises HttpError for an unauthorized request.
    """

    def __init__(
        self,
        data_dir: DataDirectory,
        *,
        sending: Callable[[Path], str | None],
        authorize: Callable[[web.Request], None],
    ) -> None:
        self._data_dir = data_dir
        self._sending = sending
        self._authorize = authorize
        self._checksums = FileChecksums(data_dir.root)
        self._threads = ThreadPoolExecutor(MAX_CONCURRENT_FILES, thread_name_prefix="file")
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_FILES)

    def routes(self) -> list[web.RouteDef]:
        # File names may contain line breaks.
        file_path = http_paths.DWCP_FILES + "/{name:(?s:.+)}"
        return [
            web.get(http_paths.DWCP_FILES, self._list),
            web.get(file_path, self._show),
            web.put(file_path, self._upload),
            web.delete(file_path, self._remove),
        ]

    async def close(self, _app: web.Application) -> None:
        self._checksums.close()
        self._threads.shutdown(wait=False)

    async def _list(self, request: web.Request) -> web.Response:
        """Lists the files in the data directory by name, 1000 per page.

        `?after=` continues a listing, and `?prefix=` filters it.
        """
        after, prefix = (request.query.get(key, "") for key in ("after", "prefix"))
        return web.json_response({"files": await asyncio.to_thread(self._describe_files, after, prefix)})

    def _describe_files(self, after: str, prefix: str) -> list[dict[str, Any]]:
        files = self._data_dir.files(after, prefix)
        return [{**each.as_json(), "sha256": self._checksums.cached(each.name, each.tag)} for each in files]

    async def _show(self, request: web.Request) -> web.StreamResponse:
        """Describes a file. With `?content`, downloads the file or a byte range of it."""
        content, name = "content" in request.query, request.match_info["name"]
        if content:
            self._authorize(request)
        file = await asyncio.to_thread(self._data_dir.file, name)
        sha256 = await asyncio.to_thread(self._checksums.cached, name, file.tag)
        if sha256 is None:
            self._checksums.compute_in_background(name, self._data_dir.root / name)
        if content:
            return await self._download(request, file.tag, sha256)
        return web.json_response({**file.as_json(), "sha256": sha256})

    async def _download(
        self, request: web.Request, expected_tag: str, sha256: str | None
    ) -> web.StreamResponse:
        name = request.match_info["name"]

        def verify_tag(status: os.stat_result) -> str:
            if tag(status) != expected_tag:
                raise conflict(f"{name!r} is being modified", "retry the request")
            return expected_tag

        self._check_slots()
        async with self._slots:
            try:
                return await file_response.send_file(
                    request, self._data_dir.root / name, tag=verify_tag, sha256=sha256, threads=self._threads
                )
            except (OSError, TimeoutError) as error:
                logs.event(_log, "file-not-sent", name=name, error=str(error))
                raise ConnectionResetError from None

    async def _remove(self, request: web.Request) -> web.Response:
        """Deletes a file. Returns 204, or 409 while the file is being sent."""
        self._authorize(request)
        name = request.match_info["name"]
        path = await asyncio.to_thread(self._data_dir.listed_path, name)
        self._check_not_being_sent(name, path)
        try:
            await asyncio.to_thread(path.unlink)
        except OSError as error:
            message = f"{name!r} cannot be removed: {error.strerror}"
            raise conflict(message, "make the directory writable for the agent") from None
        logs.event(_log, "file-removed", name=name, remote=request.remote)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    def _check_not_being_sent(self, name: str, path: Path) -> None:
        if (sending := self._sending(path)) is not None:
            raise conflict(
                f"{name!r} is being sent",
                f"wait for the transfer to finish, or cancel it with DELETE {sending}",
            )

    async def _upload(self, request: web.Request) -> web.Response:
        """Uploads the request body as a file. Returns 201 for a new file, or 204 if it replaced one."""
        self._authorize(request)
        name = request.match_info["name"]
        self._check_not_being_sent(name, self._data_dir.root.resolve() / name)
        try:
            parts = components(name)
        except DwcpError as error:
            raise bad_request(f"name: {error.message}", "a relative path") from None
        if await asyncio.to_thread(self._data_dir.is_in_recovery_points, name):
            raise bad_request(f"name: {POINTS_DIR}/ is reserved for VM recovery points", "use another name")
        if "Content-Range" in request.headers:
            raise bad_request("partial uploads are not supported", "upload the complete file")
        digest_header = request.headers.get("Repr-Digest") or request.headers.get("Content-Digest")
        expected_digest = None if digest_header is None else _DIGEST.search(digest_header)
        if digest_header is not None and expected_digest is None:
            raise bad_request("the digest header is invalid", "sha-256=:BASE64:")
        target = self._data_dir.root.joinpath(*parts)
        await asyncio.to_thread(self._check_preconditions, request, target)
        self._check_slots()
        async with self._slots:
            upload_path = self._data_dir.root / _UPLOAD_DIR / secrets.token_hex(8)
            try:
                checksum = await self._receive(request, upload_path)
                if expected_digest is not None and b64decode(expected_digest[1]) != bytes.fromhex(checksum):
                    raise bad_request(
                        f"checksum mismatch: the uploaded data has the SHA-256 {checksum}",
                        "upload the file again",
                    )
                replaces = await asyncio.to_thread(
                    self._commit_upload, request, upload_path, target, name, checksum
                )
            except OSError as error:
                status = HTTPStatus.INSUFFICIENT_STORAGE
                raise HttpError(
                    status,
                    f"{name!r} cannot be stored: {error.strerror}",
                    "free some disk space, then upload the file again",
                ) from None
            finally:
                with suppress(OSError):
                    await asyncio.to_thread(upload_path.unlink)
        logs.event(_log, "file-stored", name=name, sha256=checksum, remote=request.remote)
        headers = {"ETag": f'"{tag(target.lstat())}"', "Repr-Digest": file_response.repr_digest(checksum)}
        return web.Response(status=HTTPStatus.NO_CONTENT if replaces else HTTPStatus.CREATED, headers=headers)

    async def _receive(self, request: web.Request, upload_path: Path) -> str:
        await asyncio.to_thread(_prepare_upload_dir, upload_path.parent)
        hasher, count = hashlib.sha256(), 0

        def write(chunk: bytes) -> None:
            hasher.update(chunk)
            file.write(chunk)
            if count % UPLOAD_SYNC_BYTES < len(chunk):
                os.fdatasync(file.fileno())

        with upload_path.open("xb") as file:
            try:
                while True:
                    async with asyncio.timeout(UPLOAD_IDLE_TIMEOUT_SECONDS):
                        chunk = await request.content.read(1 << 20)
                    if not chunk:
                        break
                    count += len(chunk)
                    await asyncio.to_thread(write, chunk)
            except TimeoutError:
                raise HttpError(
                    HTTPStatus.REQUEST_TIMEOUT,
                    "timed out waiting for the rest of the file",
                    "upload the file again",
                ) from None
            file.flush()
            await asyncio.to_thread(os.fsync, file.fileno())
        if request.content_length not in (None, count):
            raise bad_request(
                f"the upload is incomplete: only {count} bytes arrived", "upload the file again"
            )
        return hasher.hexdigest()

    def _commit_upload(
        self, request: web.Request, upload_path: Path, target: Path, name: str, checksum: str
    ) -> bool:
        """Move a complete upload to its target. Return True if it replaced a file."""
        with RENAME_LOCK:
            replaces = self._check_preconditions(request, target)
            destination = self._data_dir.destination(target)
            if destination is None:
                raise conflict(*_INVALID_DESTINATION)
            directory_fd = open_directory(self._data_dir.root.resolve(), destination[:-1])
            try:
                rename_into_place(upload_path, destination[-1], directory_fd)
            finally:
                os.close(directory_fd)
        self._checksums.save(name, tag(target.lstat()), checksum)
        return replaces

    def _check_preconditions(self, request: web.Request, target: Path) -> bool:
        """Return True if the target exists.

        Raises HttpError if a precondition fails (RFC 9110, section 13).
        """
        if (
            self._data_dir.destination(target) is None
            or path_checks.is_symlink(target)
            or path_checks.is_dir(target)
        ):
            raise conflict(*_INVALID_DESTINATION)
        current = tag(target.lstat()) if path_checks.exists(target) else None
        if current is not None and request.headers.get("If-None-Match", "").strip() == "*":
            message = "a disk image with this name already exists"
            raise HttpError(
                HTTPStatus.PRECONDITION_FAILED,
                message,
                "use another name, or omit If-None-Match to replace the image",
            )
        if_match = request.headers.get("If-Match")
        if if_match is not None and (current is None or if_match.strip() not in ("*", f'"{current}"')):
            message = "the disk image no longer matches If-Match"
            raise HttpError(HTTPStatus.PRECONDITION_FAILED, message, "the ETag of the current image")
        return current is not None

    def _check_slots(self) -> None:
        if self._slots.locked():
            message = f"the limit of {MAX_CONCURRENT_FILES} concurrent uploads and downloads has been reached"
            raise HttpError(
                HTTPStatus.SERVICE_UNAVAILABLE, message, "retry the request later", retry_after=30
            )


def _prepare_upload_dir(directory: Path) -> None:
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    for path in list(directory.iterdir()):
        with suppress(OSError):
            if time.time() - path.stat().st_mtime > PARTIAL_UPLOAD_RETENTION_SECONDS:
                path.unlink()
