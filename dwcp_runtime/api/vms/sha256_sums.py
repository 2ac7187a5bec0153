"""Stream the SHA-256 checksums of a recovery point's disks in the format of `sha256sum -c`.

While the replica store is still reading a disk, comment lines report its progress.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from typing import Final

from aiohttp import web
from msgspec import Struct

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http.bodies import TEXT
from dwcp_runtime.api.http.problem import StoreUnreachableError
from dwcp_runtime.api.models.text_format import format_progress
from dwcp_runtime.api.models.vms import Point
from dwcp_runtime.api.replica_store import ReplicaStoreClient
from dwcp_runtime.process.http_client import child_path
from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.vms.recovery_points.store_layout import THIN_SUFFIX, disk_file, thin_file
from dwcp_runtime.vms.start.start_script import UNVERIFIED_PREFIX

POLL_INTERVAL_SECONDS: Final = 2.0

_INVALID_CHECKSUM: Final = "0" * 64
"""A checksum that matches no file, so that verification fails if the real one is unavailable."""

_DAMAGE: Final = " is damaged: "
"""The replica store's error has these words only if it has found bad data. Start scripts rely on them too."""


class _ChecksumProgress(Struct, frozen=True, kw_only=True):
    size: int
    done: int
    sha256: str | None


class ChecksumResponse(web.StreamResponse):
    """A response that sends each line as soon as it is available."""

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
    """Return the checksums of the recovery point at `point_path` in the replica store.

    `thin` selects the qcow2 images instead of the raw ones. With `reread`, the store bypasses its cache.

    Raises:
        HttpError: The replica store is unavailable, or does not have this recovery point.
    """
    _, recovery_point = await store.request("GET", point_path, Point)
    names = [thin_file(disk.name) if thin else disk.name for disk in recovery_point.disks]
    # Start the computation for all disks.
    query = {"first": "true", "reread": "true"} if reread else {"first": "true"}
    initial = await asyncio.gather(*(_poll_checksum(store, point_path, name, query) for name in names))
    return ChecksumResponse(_lines(store, point_path, dict(zip(names, initial, strict=True))))


async def _lines(
    store: ReplicaStoreClient, point_path: str, disks: dict[str, _ChecksumProgress | str]
) -> AsyncIterator[str]:
    responded_at = time.monotonic()
    for name, progress in disks.items():
        while isinstance(progress, _ChecksumProgress) and progress.sha256 is None:
            yield f"# {name}: read {format_progress(progress.done, progress.size)}\n"
            await asyncio.sleep(POLL_INTERVAL_SECONDS)
            try:
                progress = await _poll_checksum(store, point_path, name)
                responded_at = time.monotonic()
            except StoreUnreachableError as error:
                # The status has been sent, so the client cannot tell that it should repeat the request.
                if time.monotonic() - responded_at >= http_paths.RETRY_SECONDS:
                    progress = str(error)
        if isinstance(progress, str):
            yield f"# {progress}\n" if _DAMAGE in progress else f"{UNVERIFIED_PREFIX}{name}: {progress}\n"
        file = name if name.endswith(THIN_SUFFIX) else disk_file(name)
        yield f"{progress.sha256 if isinstance(progress, _ChecksumProgress) else _INVALID_CHECKSUM}  {file}\n"


async def _poll_checksum(
    store: ReplicaStoreClient, point_path: str, disk: str, query: dict[str, str] | None = None
) -> _ChecksumProgress | str:
    """Return the progress of a disk's checksum, or the reason why the replica store cannot compute it.

    Raises:
        StoreUnreachableError: The replica store did not respond.
    """
    try:
        return (
            await store.request(
                "GET", f"{child_path(point_path, disk)}/sha256", _ChecksumProgress, query=query
            )
        )[1]
    except StoreUnreachableError:
        raise
    except HttpError as error:
        return str(error)
