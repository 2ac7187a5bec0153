"""The part of the admin port that is about the files in the data folder."""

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

from charts_py.contract.access import http_paths
from dwcp_runtime.node_agent import file_response
from dwcp_runtime.node_agent.data_directory import DataFolder
from dwcp_runtime.node_agent.file_checksums import FileChecksums
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import HttpError, bad_request, conflict
from dwcp_runtime.transport.file_version import tag
from dwcp_runtime.transport.receive.file_system import open_folder
from dwcp_runtime.transport.receive.remover import give_name
from dwcp_runtime.transport.receive.replace_guard import PLACING
from dwcp_runtime.transport.target_name import RECEIVER_FOLDER, components
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.recovery_points.store_layout import POINTS

MOST: Final = 16
"""Files that are taken out or put in at a time, each by a thread."""

PIECE_SECONDS: Final = 60.0
"""How long a client may send nothing."""

KEEP_SECONDS: Final = 24 * 3600.0
"""How long a part stays that an agent left when it was killed."""

_NO_PLACE: Final = "the name resolves through a symlink or refers to a directory", "use another name"
_COMING: Final = f"{RECEIVER_FOLDER}/uploads"
_DIGEST: Final = re.compile(r"sha-256=:([A-Za-z0-9+/]{43}=):")
_log = logs.logger("files")


class FileRoutes:
    """`sending` gives the path of the transfer that sends a file just now, `admit` raises for a request that
    may change nothing. Belongs to one event loop. Close it."""

    def __init__(
        self,
        folder: DataFolder,
        *,
        sending: Callable[[Path], str | None],
        admit: Callable[[web.Request], None],
    ) -> None:
        self._folder = folder
        self._sending = sending
        self._admit = admit
        self._sums = FileChecksums(folder.root)
        self._threads = ThreadPoolExecutor(MOST, thread_name_prefix="file")
        self._slots = asyncio.Semaphore(MOST)

    def routes(self) -> list[web.RouteDef]:
        # Names may have line breaks in them.
        one = http_paths.DWCP_FILES + "/{name:(?s:.+)}"
        return [
            web.get(http_paths.DWCP_FILES, self._list),
            web.get(one, self._show),
            web.put(one, self._store),
            web.delete(one, self._remove),
        ]

    async def close(self, _app: web.Application) -> None:
        self._sums.close()
        self._threads.shutdown(wait=False)

    async def _list(self, request: web.Request) -> web.Response:
        """Lists the files in the data directory by name, 1000 per page. `?after=` continues a listing, and
        `?prefix=` filters it."""
        after, prefix = (request.query.get(key, "") for key in ("after", "prefix"))
        return web.json_response({"files": await asyncio.to_thread(self._listed, after, prefix)})

    def _listed(self, after: str, prefix: str) -> list[dict[str, Any]]:
        found = self._folder.files(after, prefix)
        return [{**each.as_json(), "sha256": self._sums.known(each.name, each.tag)} for each in found]

    async def _show(self, request: web.Request) -> web.StreamResponse:
        """Describes a file. With `?content`, downloads the file or a byte range of it."""
        content, name = "content" in request.query, request.match_info["name"]
        if content:
            self._admit(request)
        found = await asyncio.to_thread(self._folder.file, name)
        sha256 = await asyncio.to_thread(self._sums.known, name, found.tag)
        if sha256 is None:
            self._sums.read(name, self._folder.root / name)
        if content:
            return await self._take(request, found.tag, sha256)
        return web.json_response({**found.as_json(), "sha256": sha256})

    async def _take(self, request: web.Request, now: str, sha256: str | None) -> web.StreamResponse:
        name = request.match_info["name"]

        def unchanged(found: os.stat_result) -> str:
            if tag(found) != now:
                raise conflict(f"{name!r} is being modified", "retry the request")
            return now

        self._check_slots()
        async with self._slots:
            try:
                return await file_response.respond(
                    request, self._folder.root / name, tag=unchanged, sha256=sha256, threads=self._threads
                )
            except (OSError, TimeoutError) as error:
                logs.event(_log, "file-not-sent", name=name, error=str(error))
                raise ConnectionResetError from None

    async def _remove(self, request: web.Request) -> web.Response:
        """Deletes a file. Returns 204, or 409 while the file is being sent."""
        self._admit(request)
        name = request.match_info["name"]
        path = await asyncio.to_thread(self._folder.stored, name)
        self._check_not_sent(name, path)
        try:
            await asyncio.to_thread(path.unlink)
        except OSError as error:
            words = f"{name!r} cannot be removed: {error.strerror}"
            raise conflict(words, "make the directory writable for the agent") from None
        logs.event(_log, "file-removed", name=name, remote=request.remote)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    def _check_not_sent(self, name: str, path: Path) -> None:
        if (sending := self._sending(path)) is not None:
            raise conflict(
                f"{name!r} is being sent",
                f"wait for the transfer to finish, or cancel it with DELETE {sending}",
            )

    async def _store(self, request: web.Request) -> web.Response:
        """Uploads the request body as a file. Returns 201 for a new file, or 204 if it replaced one."""
        self._admit(request)
        name = request.match_info["name"]
        self._check_not_sent(name, self._folder.root.resolve() / name)
        try:
            parts = components(name)
        except DwcpError as error:
            raise bad_request(f"name: {error.message}", "a relative path") from None
        if parts[0] == POINTS:
            raise bad_request(f"name: {POINTS}/ is reserved for VM recovery points", "use another name")
        if "Content-Range" in request.headers:
            raise bad_request("partial uploads are not supported", "upload the complete file")
        given = request.headers.get("Repr-Digest") or request.headers.get("Content-Digest")
        wanted = None if given is None else _DIGEST.search(given)
        if given is not None and wanted is None:
            raise bad_request("the digest header is invalid", "sha-256=:BASE64:")
        target = self._folder.root.joinpath(*parts)
        await asyncio.to_thread(self._check, request, target)
        self._check_slots()
        async with self._slots:
            coming = self._folder.root / _COMING / secrets.token_hex(8)
            try:
                found = await self._receive(request, coming)
                if wanted is not None and b64decode(wanted[1]) != bytes.fromhex(found):
                    raise bad_request(
                        f"checksum mismatch: the uploaded data has the SHA-256 {found}",
                        "upload the file again",
                    )
                replaces = await asyncio.to_thread(self._place, request, coming, target, name, found)
            except OSError as error:
                full = HTTPStatus.INSUFFICIENT_STORAGE
                raise HttpError(
                    full,
                    f"{name!r} cannot be stored: {error.strerror}",
                    "free some disk space, then upload the file again",
                ) from None
            finally:
                with suppress(OSError):
                    await asyncio.to_thread(coming.unlink)
        logs.event(_log, "file-stored", name=name, sha256=found, remote=request.remote)
        headers = {"ETag": f'"{tag(target.lstat())}"', "Repr-Digest": file_response.repr_digest(found)}
        return web.Response(status=HTTPStatus.NO_CONTENT if replaces else HTTPStatus.CREATED, headers=headers)

    async def _receive(self, request: web.Request, coming: Path) -> str:
        await asyncio.to_thread(_prepare, coming.parent)
        found, count = hashlib.sha256(), 0

        def write(piece: bytes) -> None:
            found.update(piece)
            file.write(piece)

        with coming.open("xb") as file:
            try:
                while True:
                    async with asyncio.timeout(PIECE_SECONDS):
                        piece = await request.content.read(1 << 20)
                    if not piece:
                        break
                    count += len(piece)
                    await asyncio.to_thread(write, piece)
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
        return found.hexdigest()

    def _place(self, request: web.Request, coming: Path, target: Path, name: str, found: str) -> bool:
        """Whether it took the place of another one."""
        with PLACING:
            replaces = self._check(request, target)
            place = self._folder.place(target)
            if place is None:
                raise conflict(*_NO_PLACE)
            folder = open_folder(self._folder.root.resolve(), place[:-1])
            try:
                give_name(coming, place[-1], folder)
            finally:
                os.close(folder)
        self._sums.note(name, tag(target.lstat()), found)
        return replaces

    def _check(self, request: web.Request, target: Path) -> bool:
        """Whether a file is there. Raises HttpError where the client wants it otherwise (RFC 9110, 13)."""
        if self._folder.place(target) is None or target.is_symlink() or target.is_dir():
            raise conflict(*_NO_PLACE)
        current = tag(target.lstat()) if target.exists() else None
        if current is not None and request.headers.get("If-None-Match", "").strip() == "*":
            words = "a disk image with this name already exists"
            raise HttpError(
                HTTPStatus.PRECONDITION_FAILED,
                words,
                "use another name, or omit If-None-Match to replace the image",
            )
        only = request.headers.get("If-Match")
        if only is not None and (current is None or only.strip() not in ("*", f'"{current}"')):
            words = "the disk image no longer matches If-Match"
            raise HttpError(HTTPStatus.PRECONDITION_FAILED, words, "the ETag of the current image")
        return current is not None

    def _check_slots(self) -> None:
        if self._slots.locked():
            words = f"the limit of {MOST} concurrent uploads and downloads has been reached"
            raise HttpError(HTTPStatus.SERVICE_UNAVAILABLE, words, "retry the request later", retry_after=30)


def _prepare(folder: Path) -> None:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    for path in list(folder.iterdir()):
        with suppress(OSError):
            if time.time() - path.stat().st_mtime > KEEP_SECONDS:
                path.unlink()
