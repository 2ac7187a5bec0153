"""The region that has the copies, as its API tells of them and gives them."""

from __future__ import annotations

import asyncio
import errno
import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final, Self, TypeVar
from urllib.parse import urlencode

import aiohttp
import msgspec
from yarl import URL

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http_answer import MAX_LISTING_BYTES, body, why
from dwcp_runtime.api.recovery import Machine
from dwcp_runtime.api.store import below
from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.machines.errors import (
    MachineError,
    NoRoomError,
    NotNowError,
    NotStartedError,
    RefusedError,
)
from dwcp_runtime.machines.recover.trial import LocalCopy
from dwcp_runtime.machines.recovery_points import record as records
from dwcp_runtime.machines.recovery_points.folder import disk_file, thin_file
from dwcp_runtime.machines.recovery_points.record import MOST_STATE_BYTES, Record, RecordError
from dwcp_runtime.machines.recovery_points.state_files import state_file
from dwcp_runtime.machines.start.hardware import Difference
from dwcp_runtime.machines.start.start import Place
from dwcp_runtime.transport.receive.file_system import write_around_zeros

SILENT_SECONDS: Final = 60.0

TRIES: Final = 9
"""Of each disk, without a byte more."""

PAUSE_SECONDS: Final = 5.0

_CHUNK: Final = 1 << 20
_REFUSED: Final = frozenset({HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN})
_NOT_THERE: Final = frozenset({HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT})

_T = TypeVar("_T")


@dataclass(frozen=True, kw_only=True)
class Start:
    """What starts a machine."""

    point: str
    commands: str
    start: str
    """The mark that it gives the machine."""
    differences: tuple[Difference, ...] = ()
    lost: tuple[str, ...] = ()
    """What isn't taken over from the old host."""


@dataclass(frozen=True, kw_only=True)
class _Recovery:
    machines: tuple[Machine, ...]


class Region:
    """All methods raise MachineError. `vm` is what the region calls a machine."""

    def __init__(self, url: str, token: str, *, pause: float = PAUSE_SECONDS) -> None:
        self._url = url.rstrip("/")
        self._pause = pause
        self._session = aiohttp.ClientSession(
            headers={"User-Agent": "dwcp", "Authorization": f"Bearer {token}"},
            timeout=aiohttp.ClientTimeout(total=None, sock_connect=30, sock_read=SILENT_SECONDS),
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._session.close()

    async def machines(self) -> tuple[Machine, ...]:
        return (await self._answer("GET", http_paths.API_RECOVERY, _Recovery)).machines

    async def how_to_start(self, vm: str, point: str, wishes: Mapping[str, str]) -> Start:
        """Under libvirt."""
        query = urlencode({"for": Place.LIBVIRT, "point": point, **wishes})
        return await self._answer("GET", f"{_path(vm)}/start?{query}", Start)

    async def taken_over(self, vm: str, point: str | None, start: str) -> None:
        """Say that the machine with this mark runs. What was said before stays so."""
        await self._answer("POST", f"{_path(vm)}/takeover", dict[str, Any], {"point": point, "start": start})

    async def drill_ended(self, *, machines: int, answered: int, seconds: float) -> None:
        told = {"machines": machines, "answered": answered, "seconds": round(seconds, 1)}
        await self._answer("POST", f"{http_paths.API_RECOVERY}/drill", dict[str, Any], told)

    async def record(self, vm: str, point: str) -> Record:
        found = await self._answer("GET", _path(vm, point), dict[str, Any])
        try:
            return records.read(json.dumps(found["record"]).encode())
        except (KeyError, RecordError) as error:
            raise NotStartedError(f"cannot read the recovery point of {vm}: {error}") from None

    async def thin_size(self, vm: str, point: str, record: Record) -> int:
        """Bytes of all disks on their way here."""
        sizes = await self._thin_sizes(_path(vm, point), record)
        if sizes is None:
            raise NotNowError(
                f"the region does not offer recovery point {point} of {vm} as qcow2. Upgrade the region, "
                "or wait for the next recovery point"
            )
        return sum(sizes)

    async def _thin_sizes(self, path: str, record: Record) -> list[int] | None:
        """None where there are no such disks: regions of older releases have none, nor has a copy whose
        digests are lost."""
        found = [await self._length(below(path, thin_file(disk.name))) for disk in record.disks]
        sizes = [each for each in found if each is not None]
        return sizes if len(sizes) == len(found) else None

    async def newest(self, vm: str) -> tuple[str, Record]:
        """Which copy that is, and its record."""
        summary = await self._answer("GET", _path(vm), dict[str, Any])
        if summary["newest"] is None:
            raise NotNowError(f"{vm!r} has no complete recovery point: {summary['why']}")
        point = summary["newest"]["point"]
        return point, await self.record(vm, point)

    async def copy(
        self, vm: str, point: str, record: Record, folder: Path, got: Callable[[int], None]
    ) -> LocalCopy:
        """A copy with its disks in `folder`, checked. `got` hears of bytes that came."""
        path, kept = _path(vm, point), {}
        sizes = await self._thin_sizes(path, record)
        if sizes is None:
            disks = await self._whole_disks(path, record, folder, got)
        else:
            disks = await self._thin_disks(path, record, sizes, folder, got)
        for each in record.state:
            content = await self._read("GET", below(path, state_file(each.name)), most=MOST_STATE_BYTES)
            if hashlib.sha256(content).hexdigest() != each.sha256:
                raise _damaged(each.name, record)
            kept[each.name] = content
        return LocalCopy(record=record, disks=disks, kept=kept)

    async def _thin_disks(
        self, path: str, record: Record, sizes: Sequence[int], folder: Path, got: Callable[[int], None]
    ) -> dict[str, Path]:
        check = f"{path}/SHA256SUMS-qcow2.txt"
        disks = {disk.name: folder / thin_file(disk.name) for disk in record.disks}
        # The store reads the disks meanwhile, for the check at the end. This may be cut.
        reading = asyncio.ensure_future(self._read("GET", check))
        try:
            for file, size in zip(disks.values(), sizes, strict=True):
                await self._get(below(path, file.name), file, size, got)
        finally:
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)
        sums = await self._sums(check)
        for name, file in disks.items():
            if f"{await asyncio.to_thread(_sha256, file)}  {file.name}" not in sums:
                raise _damaged(name, record)
        return disks

    async def _sums(self, path: str) -> list[str]:
        """The store goes on reading where nobody waits any more, which may take hours."""
        tries = 1
        while True:
            try:
                return (await self._read("GET", path)).decode().splitlines()
            except NotNowError:
                if tries == TRIES:
                    raise
            tries += 1
            await asyncio.sleep(self._pause)

    async def _whole_disks(
        self, path: str, record: Record, folder: Path, got: Callable[[int], None]
    ) -> dict[str, Path]:
        disks = {disk.name: folder / disk_file(disk.name) for disk in record.disks}
        for disk in record.disks:
            await self._get(below(path, disk.name), disks[disk.name], disk.size, got)
            digests = await asyncio.to_thread(file_digests, disks[disk.name], disk.block_size)
            if not disk.consists_of(digests):
                raise _damaged(disk.name, record)
        return disks

    async def _answer(self, method: str, path: str, of: type[_T], sent: object = None) -> _T:
        text = await self._read(method, path, sent)
        try:
            return msgspec.json.decode(text, type=of)
        except msgspec.DecodeError as error:
            raise NotNowError(f"{self._url} did not respond like the NovaCron API: {error}") from None

    async def _read(
        self, method: str, path: str, sent: object = None, *, most: int = MAX_LISTING_BYTES
    ) -> bytes:
        try:
            async with self._asked(method, path, json=sent) as answer:
                text = await body(answer, most)
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise self._away(error) from None
        if answer.status != HTTPStatus.OK:
            raise self._refusal(answer.status, text)
        return text

    async def _length(self, path: str) -> int | None:
        """None where there is no such file."""
        try:
            async with self._asked("HEAD", path) as answer:
                length: int | None = answer.content_length
                if answer.status in _NOT_THERE:
                    return None
                if answer.status == HTTPStatus.OK and length is not None:
                    return length
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise self._away(error) from None
        raise self._refusal(answer.status, b"")

    async def _get(self, path: str, into: Path, size: int, got: Callable[[int], None]) -> None:
        """What is cut goes on where it was."""
        done, tries = 0, 0
        with into.open("wb") as file:
            file.truncate(size)
            while done < size:
                try:
                    rest = {"Range": f"bytes={done}-"} if done else {}
                    async with self._asked("GET", path, headers=rest) as answer:
                        if answer.status != (HTTPStatus.PARTIAL_CONTENT if done else HTTPStatus.OK):
                            raise self._refusal(answer.status, await body(answer))
                        async for chunk in answer.content.iter_chunked(_CHUNK):
                            await asyncio.to_thread(
                                write_around_zeros, file.fileno(), memoryview(chunk), done
                            )
                            done, tries = done + len(chunk), 0
                            got(len(chunk))
                except (aiohttp.ClientError, TimeoutError, ConnectionError) as error:
                    tries += 1
                    if tries == TRIES:
                        raise NotNowError(f"cannot download {into.name}: {why(error)}") from None
                    await asyncio.sleep(self._pause)
                except OSError as error:
                    full = error.errno in (errno.ENOSPC, errno.EDQUOT)
                    advice = (
                        "use --scratch to choose a directory with more free space"
                        if full
                        else "use --scratch to choose another directory"
                    )
                    raise NoRoomError(
                        f"cannot write {into.name} to {into.parent}: {why(error)}; {advice}"
                    ) from None

    def _asked(self, method: str, path: str, **how: Any) -> Any:
        # Already encoded: else parts such as `..` would be resolved. A redirection would get the token.
        url = URL(f"{self._url}{path}", encoded=True)
        return self._session.request(method, url, allow_redirects=False, **how)

    def _away(self, error: Exception) -> NotNowError:
        return NotNowError(f"cannot reach {self._url}: {why(error)}")

    def _refusal(self, status: int, text: bytes) -> MachineError:
        try:
            refusal = json.loads(text)
            words = f"{refusal['error']}; allowed: {refusal['allowed']}"
        except (ValueError, TypeError, KeyError):
            words = f"{self._url} responded with HTTP {status}. Check that it is the URL of the NovaCron API"
        return RefusedError(words) if status in _REFUSED else NotNowError(words)


def _path(vm: str, point: str | None = None) -> str:
    machine = below(http_paths.API_VMS, vm)
    return machine if point is None else below(f"{machine}/points", point)


def _damaged(what: str, record: Record) -> NotStartedError:
    return NotStartedError(f"{what} of recovery point {record.place} is damaged: its checksum does not match")


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
