"""The SHA-256 of a machine's disks as `sha256sum -c` reads them, and how far that is, while they are read."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Final

from aiohttp import web
from msgspec import Struct

from dwcp_runtime.api.http.bodies import TEXT
from dwcp_runtime.api.models.text_format import format_progress
from dwcp_runtime.api.models.vms import Point
from dwcp_runtime.api.replica_store import ReplicaStoreClient, child_path
from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.vms.recovery_points.store_layout import THIN_SUFFIX, disk_file, thin_file

POLL_INTERVAL_SECONDS: Final = 2.0

_INVALID_CHECKSUM: Final = "0" * 64
"""The SHA-256 of nothing that anybody has: a check must fail where there is none to tell."""


class _ChecksumProgress(Struct, frozen=True, kw_only=True):
    size: int
    done: int
    sha256: str | None


class ChecksumResponse(web.StreamResponse):
    """They are sent as they come."""

    def __init__(self, lines: AsyncIterator[str]) -> None:
        super().__init__(headers={"Content-Type": f"{TEXT}; charset=utf-8"})
        self._lines = lines

    async def write_eof(self, data: bytes = b"") -> None:
        async for line in self._lines:
            await self.write(line.encode())
        await super().write_eof()


async def checksum_response(
    store: ReplicaStoreClient, point_path: str, *, thin: bool, reread: bool = False
) -> ChecksumResponse:
    """Those of the recovery point that the store has at this path, of its raw disks or of the thin ones.
    Raises HttpError where it has none. With `reread`, the store does not answer from its cache."""
    _, recovery_point = await store.request("GET", point_path, Point)
    names = [thin_file(disk.name) if thin else disk.name for disk in recovery_point.disks]
    # All begin to be read.
    initial = [await _poll_checksum(store, point_path, name, reread=reread) for name in names]
    return ChecksumResponse(_lines(store, point_path, dict(zip(names, initial, strict=True))))


async def _lines(
    store: ReplicaStoreClient, point_path: str, disks: dict[str, _ChecksumProgress | str]
) -> AsyncIterator[str]:
    for name, progress in disks.items():
        while isinstance(progress, _ChecksumProgress) and progress.sha256 is None:
            yield f"# {name}: read {format_progress(progress.done, progress.size)}\n"
            await asyncio.sleep(POLL_INTERVAL_SECONDS)
            progress = await _poll_checksum(store, point_path, name)
        if isinstance(progress, str):
            yield f"# {progress}\n"
        file = name if name.endswith(THIN_SUFFIX) else disk_file(name)
        yield f"{progress.sha256 if isinstance(progress, _ChecksumProgress) else _INVALID_CHECKSUM}  {file}\n"


async def _poll_checksum(
    store: ReplicaStoreClient, point_path: str, disk: str, *, reread: bool = False
) -> _ChecksumProgress | str:
    """How far it is, or why there will be nothing."""
    try:
        query = {"reread": "true"} if reread else None
        return (
            await store.request(
                "GET", f"{child_path(point_path, disk)}/sha256", _ChecksumProgress, query=query
            )
        )[1]
    except HttpError as error:
        return str(error)
