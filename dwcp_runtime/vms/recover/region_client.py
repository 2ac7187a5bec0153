"""The region that has the copies, as its API tells of them and gives them."""

from __future__ import annotations

import asyncio
import errno
import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from http import HTTPStatus
from pathlib import Path
from typing import Annotated, Any, Final, Self, TypeAlias, TypeVar
from urllib.parse import urlencode

import aiohttp
import msgspec
from yarl import URL

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http.bodies import Time
from dwcp_runtime.api.http.client_response import MAX_LISTING_BYTES, body, why
from dwcp_runtime.api.models.recovery import Machine
from dwcp_runtime.api.models.vms import PLACE
from dwcp_runtime.api.replica_store import below
from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.transport.receive.file_system import write_around_zeros
from dwcp_runtime.vms.errors import (
    DamagedError,
    MachineError,
    NoRoomError,
    NotNowError,
    NotStartedError,
    RefusedError,
)
from dwcp_runtime.vms.hardware import Difference
from dwcp_runtime.vms.recover import vm_entries
from dwcp_runtime.vms.recover.sandbox_boot import LocalCopy
from dwcp_runtime.vms.recovery_points import record as records
from dwcp_runtime.vms.recovery_points.record import MOST_STATE_BYTES, Record, RecordError
from dwcp_runtime.vms.recovery_points.state_files import state_file
from dwcp_runtime.vms.recovery_points.store_layout import disk_file, thin_file
from dwcp_runtime.vms.start.targets import Place

SILENT_SECONDS: Final = 60.0

TRIES: Final = 9
"""Of each disk, without a byte more."""

PAUSE_SECONDS: Final = 5.0

_CHUNK: Final = 1 << 20
_REFUSED: Final = frozenset({HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN})
_NOT_THERE: Final = frozenset({HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT})

_T = TypeVar("_T")
_PointName: TypeAlias = Annotated[str, msgspec.Meta(pattern=rf"^{PLACE}$")]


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
class ListedPoint:
    """The fields of `api.vms.Point` that select a recovery point."""

    point: _PointName
    instant: Time
    arrived: Time
    age: float
    late: bool

    @property
    def as_of(self) -> datetime:
        """A snapshot precedes its arrival, even if the source host's clock was ahead."""
        return min(self.instant, self.arrived)


@dataclass(frozen=True, kw_only=True)
class History:
    """The fields of `api.vms.VmWithPoints` that select a recovery point."""

    points: tuple[ListedPoint, ...]
    damaged: Mapping[_PointName, str]
    why: str | None


@dataclass(frozen=True, kw_only=True)
class _WithRecord:
    record: dict[str, Any]


class _ConflictError(NotNowError):
    """The region responded with 409, as it does for a damaged file."""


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
        text = await self._read("GET", http_paths.API_RECOVERY)
        # Unlike msgspec, the standard parser accepts half of a surrogate pair in one VM's entry.
        with suppress(ValueError, RecursionError):
            match json.loads(text):
                case {"machines": [*entries]}:
                    return vm_entries.parse(entries)
        raise NotNowError(f"{self._url} did not respond like the NovaCron API: there is no list of VMs")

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

    async def history(self, vm: str) -> History:
        return await self._answer("GET", _path(vm), History)

    async def is_stopped(self, vm: str, point: str) -> bool:
        """Return whether the VM was shut off at this recovery point."""
        return (await self._answer("GET", _path(vm, point), _WithRecord)).record.get("stopped") is True

    async def reread(self, vm: str, point: str) -> None:
        """Make the replica store read the disks again, and wait until it has recorded any damage.

        Older regions ignore the request and answer from their cached checksums.
        """
        with suppress(NotNowError):
            await self._read("GET", f"{_path(vm, point)}/SHA256SUMS-qcow2.txt?reread=true")

    async def damage(self, vm: str, point: str) -> str | None:
        """Return the damage that the region knows of in a recovery point's disks or VM state."""
        if damage := (await self.history(vm)).damaged.get(point):
            return damage
        path, record = _path(vm, point), await self.record(vm, point)
        for disk in record.disks:
            # The store refuses a qcow2 image whose block checksums are lost, before any scrub records that.
            try:
                await self._read("HEAD", below(path, thin_file(disk.name)))
            except _ConflictError:
                return f"{disk.name}: its block checksums are missing or damaged"
            except NotNowError:
                # Older regions have no qcow2 images.
                continue
        try:
            await self._state(path, record)
        except DamagedError as error:
            return error.damage
        return None

    async def copy(
        self, vm: str, point: str, record: Record, folder: Path, got: Callable[[int], None]
    ) -> LocalCopy:
        """A copy with its disks in `folder`, checked. `got` hears of bytes that came."""
        path = _path(vm, point)
        try:
            sizes = await self._thin_sizes(path, record)
            if sizes is None:
                disks = await self._whole_disks(path, record, folder, got)
            else:
                disks = await self._thin_disks(path, record, sizes, folder, got)
        except _ConflictError:
            if damage := await self.damage(vm, point):
                raise DamagedError(point, damage) from None
            raise
        except DamagedError:
            await self.reread(vm, point)
            raise
        return LocalCopy(record=record, disks=disks, kept=await self._state(path, record))

    async def _state(self, path: str, record: Record) -> dict[str, bytes]:
        state = {}
        for each in record.state:
            try:
                content = await self._read("GET", below(path, state_file(each.name)), most=MOST_STATE_BYTES)
            except _ConflictError:
                raise _damaged(each.name, record) from None
            if hashlib.sha256(content).hexdigest() != each.sha256:
                raise _damaged(each.name, record)
            state[each.name] = content
        return state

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
        """Retry an interrupted request. The store keeps reading for a short time without a client."""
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
        if status == HTTPStatus.CONFLICT:
            return _ConflictError(words)
        return RefusedError(words) if status in _REFUSED else NotNowError(words)


def _path(vm: str, point: str | None = None) -> str:
    machine = below(http_paths.API_VMS, vm)
    return machine if point is None else below(f"{machine}/points", point)


def _damaged(what: str, record: Record) -> DamagedError:
    return DamagedError(record.place, f"{what}: its checksum does not match")


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
