"""The SHA-256 of a machine's disks as `sha256sum -c` reads them, and how far that is, while they are read."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Final

from aiohttp import web
from msgspec import Struct

from dwcp_runtime.api.http.bodies import TEXT
from dwcp_runtime.api.models.text_format import done
from dwcp_runtime.api.models.vms import Point
from dwcp_runtime.api.replica_store import Store, below
from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.vms.recovery_points.store_layout import THIN_SUFFIX, disk_file, thin_file

LOOK_SECONDS: Final = 2.0

_NONE: Final = "0" * 64
"""The SHA-256 of nothing that anybody has: a check must fail where there is none to tell."""


class _Reading(Struct, frozen=True, kw_only=True):
    size: int
    done: int
    sha256: str | None


class Sums(web.StreamResponse):
    """They are sent as they come."""

    def __init__(self, lines: AsyncIterator[str]) -> None:
        super().__init__(headers={"Content-Type": f"{TEXT}; charset=utf-8"})
        self._lines = lines

    async def write_eof(self, data: bytes = b"") -> None:
        async for line in self._lines:
            await self.write(line.encode())
        await super().write_eof()


async def sums(store: Store, point: str, *, thin: bool, reread: bool = False) -> Sums:
    """Those of the recovery point that the store has at this path, of its raw disks or of the thin ones.
    Raises HttpError where it has none. With `reread`, the store does not answer from its cache."""
    _, found = await store.ask("GET", point, Point)
    names = [thin_file(disk.name) if thin else disk.name for disk in found.disks]
    # All begin to be read.
    first = [await _read(store, point, name, reread=reread) for name in names]
    return Sums(_lines(store, point, dict(zip(names, first, strict=True))))


async def _lines(store: Store, point: str, disks: dict[str, _Reading | str]) -> AsyncIterator[str]:
    for name, reading in disks.items():
        while isinstance(reading, _Reading) and reading.sha256 is None:
            yield f"# {name}: read {done(reading.done, reading.size)}\n"
            await asyncio.sleep(LOOK_SECONDS)
            reading = await _read(store, point, name)
        if isinstance(reading, str):
            yield f"# {reading}\n"
        file = name if name.endswith(THIN_SUFFIX) else disk_file(name)
        yield f"{reading.sha256 if isinstance(reading, _Reading) else _NONE}  {file}\n"


async def _read(store: Store, point: str, disk: str, *, reread: bool = False) -> _Reading | str:
    """How far it is, or why there will be nothing."""
    try:
        query = {"reread": "true"} if reread else None
        return (await store.ask("GET", f"{below(point, disk)}/sha256", _Reading, query=query))[1]
    except HttpError as error:
        return str(error)
