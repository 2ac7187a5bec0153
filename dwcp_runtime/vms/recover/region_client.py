"""A client for a region's API: lists VMs and recovery points, downloads disks and commits failovers."""

from __future__ import annotations

import asyncio
import errno
import hashlib
import json
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Annotated, Any, Final, Self
from urllib.parse import urlencode

import aiohttp
import msgspec
from yarl import URL

from charts_py.contract.access import http_paths
from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.process.http_client import (
    MAX_LISTING_BYTES,
    ResponseTooLargeError,
    child_path,
    describe_network_error,
    read_body,
)
from dwcp_runtime.process.json_time import Time
from dwcp_runtime.transport.receive.file_system import write_sparse
from dwcp_runtime.vms.errors import (
    CommitUnavailableError,
    DamagedPointError,
    InsufficientSpaceError,
    RetryableError,
    StartFailedError,
    TokenRejectedError,
    VmError,
)
from dwcp_runtime.vms.hardware import Difference
from dwcp_runtime.vms.recover import vm_entries
from dwcp_runtime.vms.recover.sandbox_boot import LocalPoint
from dwcp_runtime.vms.recovery_models import BootOrderVm
from dwcp_runtime.vms.recovery_points import record as records
from dwcp_runtime.vms.recovery_points.point_times import PointTimes
from dwcp_runtime.vms.recovery_points.record import MAX_STATE_BYTES, POINT_NAME_PATTERN, Record, RecordError
from dwcp_runtime.vms.recovery_points.state_files import state_file
from dwcp_runtime.vms.recovery_points.store_layout import INACCESSIBLE, disk_file, thin_file
from dwcp_runtime.vms.start import isolation
from dwcp_runtime.vms.start.api_requests import RETRY_DELAY_SECONDS
from dwcp_runtime.vms.start.start_script import UNVERIFIED_PREFIX
from dwcp_runtime.vms.start.targets import Hypervisor

_CHUNK: Final = 1 << 20
_AUTH_FAILURE_STATUSES: Final = frozenset({HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN})
_UNAVAILABLE_STATUSES: Final = frozenset({HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT})
_TRANSIENT_STATUSES: Final = frozenset({429, 502, 503, 504})

type _PointName = Annotated[str, msgspec.Meta(pattern=rf"^{POINT_NAME_PATTERN}$")]


@dataclass(frozen=True, kw_only=True)
class StartScript:
    """The region's script that starts a VM from a recovery point. The field names are those of the API."""

    point: str
    commands: str
    start: str
    """The failover ID that the script gives the VM."""
    differences: tuple[Difference, ...] = ()
    lost: tuple[str, ...] = ()
    """The parts of the source VM's configuration that are not restored."""

    @property
    def disconnected(self) -> tuple[str, ...]:
        """The entries of `lost` because of which the script disconnects a network interface."""
        return tuple(each for each in self.lost if each.startswith(isolation.LOST_PREFIX))


@dataclass(frozen=True, kw_only=True)
class ListedPoint:
    """The fields of `api.vms.Point` that select a recovery point."""

    point: _PointName
    instant: Time
    arrived: Time
    age: float
    late: bool
    started: Time | None = None

    @property
    def name(self) -> str:
        return self.point

    @property
    def diverged(self) -> bool:
        return self.late

    @property
    def times(self) -> PointTimes:
        return PointTimes(instant=self.instant, started=self.started, arrived=self.arrived)


@dataclass(frozen=True, kw_only=True)
class PointListing:
    """The fields of `api.vms.VmWithPoints` that select a recovery point."""

    points: tuple[ListedPoint, ...]
    damaged: Mapping[_PointName, str]
    why: str | None


@dataclass(frozen=True, kw_only=True)
class _WithRecord:
    record: dict[str, Any]


@dataclass(frozen=True, kw_only=True)
class _Response:
    head: aiohttp.ClientResponse
    body: bytes


class _ConflictError(RetryableError):
    """The region responded with 409, as it does for a damaged file."""


class RegionClient:
    """A session with a region's API. `vm` is the region's name for a VM. Every method may raise VmError."""

    def __init__(self, url: str, token: str, *, retry_delay: float = RETRY_DELAY_SECONDS) -> None:
        self._url = url.rstrip("/")
        self._retry_delay = retry_delay
        self._retry_until: float | None = 0.0
        """When to stop repeating failed requests, or None if none has failed since the last progress.

        All VMs share it, so they do not wait for a lost region one after another. It starts in the past, so
        a wrong URL is reported at once.
        """
        self.is_read_only = False
        """Whether the replica store's volume was read-only at `list_vms`. Older regions do not report it."""
        self._session = aiohttp.ClientSession(
            headers={"User-Agent": "dwcp", "Authorization": f"Bearer {token}"},
            timeout=aiohttp.ClientTimeout(
                total=None, connect=http_paths.STALL_SECONDS, sock_read=http_paths.STALL_SECONDS
            ),
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._session.close()

    async def list_vms(self) -> tuple[BootOrderVm, ...]:
        text = await self._read("GET", http_paths.API_RECOVERY)
        # Unlike msgspec, the standard parser accepts half of a surrogate pair in one VM's entry.
        with suppress(ValueError, RecursionError):
            match json.loads(text):
                case {"machines": [*entries], **others}:
                    self.is_read_only = others.get("read_only") is True
                    return vm_entries.parse(entries)
        raise RetryableError(f"{self._url} did not respond like the NovaCron API: there is no list of VMs")

    async def get_start_script(self, vm: str, point: str, overrides: Mapping[str, str]) -> StartScript:
        """Return the script that starts the recovery point under libvirt."""
        query = urlencode({"for": Hypervisor.LIBVIRT, "point": point, **overrides})
        return await self._request_json("GET", f"{_path(vm)}/start?{query}", StartScript)

    async def commit_failover(self, vm: str, point: str | None, failover_id: str) -> None:
        """Record that the instance with this failover ID is the active one.

        Repeating this changes nothing.
        """
        payload = {"point": point, "start": failover_id}
        try:
            await self._request_json("POST", f"{_path(vm)}/takeover", dict[str, Any], payload)
        except _ConflictError:
            raise
        except RetryableError as error:
            raise CommitUnavailableError(str(error)) from None

    async def report_drill(self, *, vm_count: int, booted_count: int, seconds: float) -> None:
        payload = {"machines": vm_count, "answered": booted_count, "seconds": round(seconds, 1)}
        await self._request_json("POST", f"{http_paths.API_RECOVERY}/drill", dict[str, Any], payload)

    async def record(self, vm: str, point: str) -> Record:
        response = await self._request_json("GET", _path(vm, point), dict[str, Any])
        try:
            return records.read(json.dumps(response["record"]).encode())
        except (KeyError, RecordError) as error:
            raise StartFailedError(f"cannot read the recovery point of {vm}: {error}") from None

    async def qcow2_size(self, vm: str, point: str, record: Record) -> int:
        """Return the download size of all disks in bytes."""
        sizes = await self._qcow2_sizes(_path(vm, point), record)
        if sizes is None:
            raise RetryableError(
                f"the region does not offer recovery point {point} of {vm} as qcow2. Upgrade the region, "
                "or wait for the next recovery point"
            )
        return sum(sizes)

    async def _qcow2_sizes(self, path: str, record: Record) -> list[int] | None:
        """Return the size of each disk as qcow2, or None if the region does not offer that format.

        Older regions never offer it, and newer ones cannot if the recovery point's block digests are lost.
        """
        lengths = [
            await self._content_length(child_path(path, thin_file(disk.name))) for disk in record.disks
        ]
        sizes = [each for each in lengths if each is not None]
        return sizes if len(sizes) == len(lengths) else None

    async def list_points(self, vm: str) -> PointListing:
        return await self._request_json("GET", _path(vm), PointListing)

    async def is_stopped(self, vm: str, point: str) -> bool:
        """Return whether the VM was shut off at this recovery point."""
        return (await self._request_json("GET", _path(vm, point), _WithRecord)).record.get("stopped") is True

    async def reread(self, vm: str, point: str) -> None:
        """Make the replica store read the disks again, and wait until it has recorded any damage.

        Older regions ignore the request and answer from their cached checksums.
        """
        with suppress(RetryableError):
            await self._read("GET", f"{_path(vm, point)}/SHA256SUMS-qcow2.txt?reread=true")

    async def damage(self, vm: str, point: str) -> str | None:
        """Return the damage that the region knows of in a recovery point's disks or VM state."""
        damage = (await self.list_points(vm)).damaged.get(point)
        if damage and INACCESSIBLE in damage:
            raise RetryableError(f"cannot read recovery point {point} ({damage})")
        if damage:
            return damage
        path, record = _path(vm, point), await self.record(vm, point)
        for disk in record.disks:
            # The store refuses a qcow2 image whose block checksums are lost, before any scrub records that.
            try:
                await self._read("HEAD", child_path(path, thin_file(disk.name)))
            except _ConflictError:
                return f"{disk.name}: its block checksums are missing or damaged"
            except RetryableError:
                # Older regions have no qcow2 images.
                continue
        try:
            await self._download_firmware_state(path, record)
        except DamagedPointError as error:
            return error.damage
        return None

    async def download(
        self, vm: str, point: str, record: Record, directory: Path, on_progress: Callable[[int], None]
    ) -> LocalPoint:
        """Download a recovery point into `directory` and verify it.

        `on_progress` receives counts of bytes.
        """
        path = _path(vm, point)
        try:
            sizes = await self._qcow2_sizes(path, record)
            if sizes is None:
                disks = await self._download_raw_disks(path, record, directory, on_progress)
            else:
                disks = await self._download_qcow2_disks(path, record, sizes, directory, on_progress)
        except _ConflictError:
            if damage := await self.damage(vm, point):
                raise DamagedPointError(point, damage) from None
            raise
        except DamagedPointError:
            await self.reread(vm, point)
            raise
        return LocalPoint(
            record=record, disks=disks, firmware_state=await self._download_firmware_state(path, record)
        )

    async def _download_firmware_state(self, path: str, record: Record) -> dict[str, bytes]:
        state = {}
        for entry in record.state:
            try:
                content = await self._read(
                    "GET", child_path(path, state_file(entry.name)), max_bytes=MAX_STATE_BYTES
                )
            except _ConflictError:
                raise _checksum_error(entry.name, record) from None
            if hashlib.sha256(content).hexdigest() != entry.sha256:
                raise _checksum_error(entry.name, record)
            state[entry.name] = content
        return state

    async def _download_qcow2_disks(
        self,
        path: str,
        record: Record,
        sizes: Sequence[int],
        directory: Path,
        on_progress: Callable[[int], None],
    ) -> dict[str, Path]:
        checksums_path = f"{path}/SHA256SUMS-qcow2.txt"
        disks = {disk.name: directory / thin_file(disk.name) for disk in record.disks}
        # Have the store compute the checksums during the download. This request may be interrupted.
        prefetch = asyncio.ensure_future(self._read("GET", checksums_path))
        try:
            for file, size in zip(disks.values(), sizes, strict=True):
                await self._download_file(child_path(path, file.name), file, size, on_progress)
        finally:
            prefetch.cancel()
            await asyncio.gather(prefetch, return_exceptions=True)
        sums = (await self._read("GET", checksums_path)).decode().splitlines()
        for line in sums:
            if line.startswith(UNVERIFIED_PREFIX):
                raise RetryableError(line.removeprefix("# "))
        for name, file in disks.items():
            if f"{await asyncio.to_thread(_sha256, file)}  {file.name}" not in sums:
                raise _checksum_error(name, record)
        return disks

    async def _download_raw_disks(
        self, path: str, record: Record, directory: Path, on_progress: Callable[[int], None]
    ) -> dict[str, Path]:
        disks = {disk.name: directory / disk_file(disk.name) for disk in record.disks}
        for disk in record.disks:
            await self._download_file(child_path(path, disk.name), disks[disk.name], disk.size, on_progress)
            digests = await asyncio.to_thread(file_digests, disks[disk.name], disk.block_size)
            if not disk.matches_digests(digests):
                raise _checksum_error(disk.name, record)
        return disks

    async def _request_json[T](
        self, method: str, path: str, response_type: type[T], payload: object = None
    ) -> T:
        text = await self._read(method, path, payload)
        try:
            return msgspec.json.decode(text, type=response_type)
        except msgspec.DecodeError as error:
            raise RetryableError(f"{self._url} did not respond like the NovaCron API: {error}") from None

    async def _read(
        self, method: str, path: str, payload: object = None, *, max_bytes: int = MAX_LISTING_BYTES
    ) -> bytes:
        response = await self._exchange(method, path, payload, max_bytes=max_bytes)
        if response.head.status != HTTPStatus.OK:
            raise self._response_error(response.head, response.body)
        return response.body

    async def _content_length(self, path: str) -> int | None:
        """Return the size of a file, or None if it is not available."""
        head = (await self._exchange("HEAD", path)).head
        if head.status in _UNAVAILABLE_STATUSES and _is_api_error(head):
            return None
        if head.status == HTTPStatus.OK and head.content_length is not None:
            return head.content_length
        raise self._response_error(head, b"")

    async def _exchange(
        self, method: str, path: str, payload: object = None, *, max_bytes: int = MAX_LISTING_BYTES
    ) -> _Response:
        """Send a request, and repeat it after a temporary failure. All requests of this client allow that."""
        last_received = 0
        while True:
            head = None
            try:
                async with self._request(method, path, json=payload) as head:
                    response = _Response(head=head, body=await read_body(head, max_bytes))
            except ResponseTooLargeError as error:
                raise self._unreachable_error(error) from None
            except (aiohttp.ClientError, TimeoutError, OSError) as error:
                # A checksum list reports progress for as long as the replica store reads the disks.
                received = 0 if head is None or head.status != HTTPStatus.OK else head.content.total_bytes
                if received not in (0, last_received):
                    last_received = received
                    self._note_progress()
                if not await self._wait_to_retry():
                    raise self._unreachable_error(error) from None
                continue
            if not _is_temporary(head):
                self._note_progress()
                return response
            if not await self._wait_to_retry():
                return response

    def _note_progress(self) -> None:
        self._retry_until = None

    async def _wait_to_retry(self) -> bool:
        """Pause after a failure. Return False instead if the region has made no progress for too long."""
        now = time.monotonic()
        if self._retry_until is None:
            self._retry_until = now + http_paths.RETRY_SECONDS
        if now >= self._retry_until:
            return False
        await asyncio.sleep(self._retry_delay)
        return True

    async def _download_file(
        self, path: str, into: Path, size: int, on_progress: Callable[[int], None]
    ) -> None:
        """Download a file, and resume with a range request if the transfer stalls or is interrupted."""
        done = 0
        with into.open("wb") as file:
            file.truncate(size)
            while done < size:
                try:
                    range_header = {"Range": f"bytes={done}-"} if done else {}
                    async with self._request("GET", path, headers=range_header) as response:
                        if response.status in _TRANSIENT_STATUSES:
                            # Behind a gateway, a server that restarts causes a response, not a network error.
                            refusal = self._response_error(response, await read_body(response))
                            raise aiohttp.ClientConnectionError(str(refusal))
                        if response.status != (HTTPStatus.PARTIAL_CONTENT if done else HTTPStatus.OK):
                            raise self._response_error(response, await read_body(response))
                        async for chunk in response.content.iter_chunked(_CHUNK):
                            await asyncio.to_thread(write_sparse, file.fileno(), memoryview(chunk), done)
                            done += len(chunk)
                            self._note_progress()
                            on_progress(len(chunk))
                except (aiohttp.ClientError, TimeoutError, ConnectionError) as error:
                    if not await self._wait_to_retry():
                        raise RetryableError(f"cannot download {into.name}: {_describe(error)}") from None
                except OSError as error:
                    full = error.errno in (errno.ENOSPC, errno.EDQUOT)
                    advice = (
                        "use --scratch to choose a directory with more free space"
                        if full
                        else "use --scratch to choose another directory"
                    )
                    raise InsufficientSpaceError(
                        f"cannot write {into.name} to {into.parent}: {describe_network_error(error)}; "
                        f"{advice}"
                    ) from None

    def _request(self, method: str, path: str, **options: Any) -> Any:
        # Mark the URL as encoded, or segments such as `..` would be resolved. A redirect would receive the
        # token.
        url = URL(f"{self._url}{path}", encoded=True)
        return self._session.request(method, url, allow_redirects=False, **options)

    def _unreachable_error(self, error: Exception) -> RetryableError:
        return RetryableError(f"cannot reach {self._url}: {_describe(error)}")

    def _response_error(self, response: aiohttp.ClientResponse, text: bytes) -> VmError:
        status = response.status
        try:
            refusal = json.loads(text)
            message = f"{refusal['error']}; allowed: {refusal['allowed']}"
        except (ValueError, TypeError, KeyError):
            message = (
                f"{self._url} responded with HTTP {status}. Check that it is the URL of the NovaCron API"
            )
        if status == HTTPStatus.CONFLICT and _is_api_error(response):
            return _ConflictError(message)
        return TokenRejectedError(message) if status in _AUTH_FAILURE_STATUSES else RetryableError(message)


def _is_api_error(response: aiohttp.ClientResponse) -> bool:
    """Distinguish the API's errors from a proxy's. This also works for HEAD, which returns no body."""
    return response.content_type == "application/json"


def _is_temporary(response: aiohttp.ClientResponse) -> bool:
    """Return whether a proxy could not reach the API, or the API itself asks for a retry."""
    if response.status not in _TRANSIENT_STATUSES:
        return False
    return not _is_api_error(response) or "Retry-After" in response.headers


def _describe(error: Exception) -> str:
    if isinstance(error, aiohttp.ServerTimeoutError):
        return f"nothing arrived for {http_paths.STALL_SECONDS:g} s"
    return describe_network_error(error)


def _path(vm: str, point: str | None = None) -> str:
    vm_path = child_path(http_paths.API_VMS, vm)
    return vm_path if point is None else child_path(f"{vm_path}/points", point)


def _checksum_error(name: str, record: Record) -> DamagedPointError:
    return DamagedPointError(record.point_name, f"{name}: its checksum does not match")


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
