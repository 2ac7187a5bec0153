"""Admin API routes for VM recovery points, failover records, the boot order and drill results.

Reading a VM's content (its definition and disks) requires the agent's token, as every change does.
"""

from __future__ import annotations

import asyncio
import json
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from http import HTTPStatus
from itertools import islice
from pathlib import Path
from typing import Annotated, Any, Final

import msgspec
from aiohttp import web

from charts_py.contract import path_checks
from charts_py.contract.access import http_paths
from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.node_agent import (
    capacity_report,
    confinement,
    disk_checksums,
    file_response,
    recovery_point_json,
    thin_disks,
)
from dwcp_runtime.node_agent.disk_checksums import ChecksumJob, DiskChecksums
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.recovery_point_watcher import sync_progress_by_vm
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import HttpError, bad_request, conflict, not_found
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.vms.integrity.salvage import find_bad_ranges
from dwcp_runtime.vms.recovery_points import (
    drill_result,
    pending_vms,
    reserve,
    state_files,
    stored_vms,
    vm_metadata,
)
from dwcp_runtime.vms.recovery_points import record as records
from dwcp_runtime.vms.recovery_points.identity import MetadataByHandle
from dwcp_runtime.vms.recovery_points.lag_reason import SyncProgress, explain_duplicate
from dwcp_runtime.vms.recovery_points.pending_vms import ListedVm
from dwcp_runtime.vms.recovery_points.record import Disk, PointsError
from dwcp_runtime.vms.recovery_points.replacement import find_replacement
from dwcp_runtime.vms.recovery_points.request_priority import serving_request
from dwcp_runtime.vms.recovery_points.seal import mark_in_use
from dwcp_runtime.vms.recovery_points.store_layout import (
    INACCESSIBLE,
    NOT_DAMAGE,
    RECORD_FILE,
    THIN_SUFFIX,
    StoredPoint,
    disk_file,
    thin_disk_etag,
    thin_file,
    vm_directory,
)
from dwcp_runtime.vms.recovery_points.stored_vms import StoredVm
from dwcp_runtime.vms.recovery_points.thin_disk import ThinDisk
from dwcp_runtime.vms.recovery_points.vm_config import FAILOVER_ID_PATTERN

MAX_LISTED_VMS: Final = 501
"""VMs per response: one more than the regional API shows, so that it can detect whether more follow."""

MAX_DOWNLOADS: Final = 32
"""Limit on concurrent disk downloads. Each uses a thread."""

MARK_IN_USE_INTERVAL_SECONDS: Final = 600.0
"""How often a recovery point is marked as in use while one of its disks is being downloaded."""

BAD_RANGES_SECONDS: Final = 2.0
"""How long one request searches a disk for bad ranges. The API then requests the next part."""

_log = logs.logger("points")


class _FailoverBody(msgspec.Struct):
    by: str
    point: str | None = None
    start: Annotated[str, msgspec.Meta(pattern=rf"^{FAILOVER_ID_PATTERN}\Z")] | None = None
    script_issued: Annotated[datetime, msgspec.Meta(tz=True)] | None = None


class _DrillBody(msgspec.Struct):
    by: str
    machines: Annotated[int, msgspec.Meta(ge=0)]
    answered: Annotated[int, msgspec.Meta(ge=0)]
    seconds: Annotated[float, msgspec.Meta(ge=0)]


class RecoveryPointRoutes:
    """The handlers for `/points` and `/recovery`. Use them from one event loop, and call `close` when done.

    Args:
        directory: The data directory that holds the recovery points.
        transfers: Returns the progress of transfers, including incoming recovery points.
        peers: Returns the current allow list.
        recovery_settings: Returns the settings that define the boot order.
        authorize: Raises HttpError for an unauthorized request.
        read_body: Reads a request body within the size and time limits.
    """

    def __init__(
        self,
        directory: Path,
        *,
        transfers: Callable[[], Iterable[Progress]],
        peers: Callable[[], Peers],
        recovery_settings: Callable[[], Recovery],
        authorize: Callable[[web.Request], None],
        read_body: Callable[[web.Request], Awaitable[bytes]],
    ) -> None:
        self._directory = directory
        self._transfers = transfers
        self._peers = peers
        self._recovery_settings = recovery_settings
        self._authorize = authorize
        self._read_body = read_body
        self._checksums = DiskChecksums(directory)
        self._threads = ThreadPoolExecutor(MAX_DOWNLOADS, thread_name_prefix="disk")
        # Threads of their own, because syncs can occupy all shared ones after a restart.
        self._list_thread = ThreadPoolExecutor(1, thread_name_prefix="vm-list")
        self._boot_order_thread = ThreadPoolExecutor(1, thread_name_prefix="boot-order")
        self._slots = asyncio.Semaphore(MAX_DOWNLOADS)

    def routes(self) -> list[web.RouteDef]:
        # aiohttp's default pattern for a path variable excludes braces, but a VM name may contain them.
        vm_path = http_paths.DWCP_RECOVERY_POINTS + "/{vm:[^/]+}"
        disk = vm_path + "/{point}/{disk}"
        return [
            web.get(http_paths.DWCP_RECOVERY_POINTS, self._list),
            web.get(vm_path, self._show),
            web.delete(vm_path, self._delete_vm),
            web.post(vm_path + "/takeover", self._commit_failover),
            web.delete(vm_path + "/takeover", self._revert_failover),
            web.get(vm_path + "/{point}", self._show_point),
            web.delete(vm_path + "/{point}", self._delete_point),
            web.get(disk, self._download_disk),
            web.get(disk + "/sha256", self._sha256),
            web.get(disk + "/bad-ranges", self._bad_ranges),
            web.get(http_paths.DWCP_RECOVERY, self._show_recovery),
            web.post(f"{http_paths.DWCP_RECOVERY}/drill", self._record_drill),
        ]

    async def close(self, _app: web.Application) -> None:
        self._checksums.close()
        for threads in (self._threads, self._list_thread, self._boot_order_thread):
            threads.shutdown(wait=False)

    async def _list(self, request: web.Request) -> web.Response:
        """List the VMs in the replica store by name, 501 per page, starting after `?after=`."""
        progress = sync_progress_by_vm(self._transfers())
        loop, after = asyncio.get_running_loop(), request.query.get("after", "")
        return web.json_response(
            await loop.run_in_executor(self._list_thread, self._list_vms, after, progress)
        )

    @serving_request()
    def _list_vms(self, after: str, progress: dict[str, SyncProgress]) -> dict[str, Any]:
        now = datetime.now(UTC)
        metadata = vm_metadata.read_all(self._directory)
        pending = pending_vms.by_listed_name(self._directory, metadata)

        def describe(stored_vm: StoredVm) -> dict[str, Any]:
            return self._summary(stored_vm, progress.get(stored_vm.vm), metadata, pending, now)

        entries = list(islice(self._entries(describe, metadata, pending, after), MAX_LISTED_VMS))
        last_drill = recovery_point_json.describe_drill(self._directory)
        capacity = capacity_report.capacity(self._directory)
        return {"machines": entries} | capacity | ({"drill": last_drill} if last_drill else {})

    def _summary(
        self,
        stored_vm: StoredVm,
        progress: SyncProgress | None,
        metadata: MetadataByHandle,
        pending: Mapping[str, ListedVm],
        now: datetime,
    ) -> dict[str, Any]:
        peers = self._peers()
        duplicate = None
        if stored_vm.vm in metadata:
            duplicate = explain_duplicate(stored_vm.vm, metadata, lambda owner: peers.owner(owner).names)
        replacement = find_replacement(self._directory, stored_vm.vm, metadata, pending)
        summary = recovery_point_json.describe_vm(stored_vm, progress, duplicate, replacement, now)
        return summary | capacity_report.retention(self._directory, stored_vm)

    async def _show(self, request: web.Request) -> web.Response:
        """Describe one VM and, unless `?points=false`, all its recovery points."""
        vm, now = request.match_info["vm"], datetime.now(UTC)
        pending = await self._locate_vm(vm)
        all_points = request.query.get("points") != "false"
        progress = sync_progress_by_vm(self._transfers()).get(vm)
        metadata = await asyncio.to_thread(vm_metadata.read_all, self._directory)
        all_pending = await asyncio.to_thread(pending_vms.by_listed_name, self._directory, metadata)

        def describe(stored_vm: StoredVm) -> dict[str, Any]:
            points = recovery_point_json.describe_points(stored_vm, now) if all_points else {}
            return self._summary(stored_vm, progress, metadata, all_pending, now) | points

        described = await asyncio.to_thread(self._entry, vm, pending, describe, all_points=all_points)
        if described is None:
            raise _no_such_vm(vm)
        last_drill = await asyncio.to_thread(recovery_point_json.describe_drill, self._directory)
        capacity = await asyncio.to_thread(capacity_report.capacity, self._directory)
        return web.json_response(described | capacity | ({"drill": last_drill} if last_drill else {}))

    async def _delete_vm(self, request: web.Request) -> web.Response:
        """Delete a VM and all its recovery points.

        Returns 204, or 409 while a recovery point is being received.
        """
        self._authorize(request)
        vm = request.match_info["vm"]
        pending = await self._locate_vm(vm)
        await self._modify(lambda: pending_vms.keep_listed_names(self._directory))
        if pending is not None:
            await self._modify(lambda: pending_vms.remove(pending))
            logs.event(_log, "pending-vm-deleted", vm=vm, remote=request.remote)
            return web.Response(status=HTTPStatus.NO_CONTENT)
        progress = sync_progress_by_vm(self._transfers()).get(vm)
        if progress is not None and progress.running:
            raise conflict(
                f"a recovery point of {vm!r} is being received",
                "stop `dwcp protect` on the VM's host first; otherwise the VM is replicated again",
            )
        await self._modify(lambda: stored_vms.delete_vm(self._directory, vm))
        logs.event(_log, "recovery-points-deleted", vm=vm, remote=request.remote)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    async def _delete_point(self, request: web.Request) -> web.Response:
        """Delete one recovery point. Returns 409 for the last good one, and while its disks are in use."""
        self._authorize(request)
        point = await self._load_point(request)
        await self._modify(
            lambda: stored_vms.delete_point(self._directory, point.vm, point.path.name),
            allowed="another recovery point",
        )
        logs.event(_log, "recovery-point-deleted", vm=point.vm, point=point.path.name, remote=request.remote)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    async def _commit_failover(self, request: web.Request) -> web.Response:
        """Commit a failover.

        The body is `{"by": "ann"}`, plus `point` for a recovery point other than the newest.
        """
        self._authorize(request)
        vm = (await self._load_vm(request)).vm
        example = '{"by": "ann", "point": "20261222T062537.123Z"}; point is optional'
        body = await self._decode_body(request, _FailoverBody, example)
        now = datetime.now(UTC)
        committed = await self._modify(
            lambda: stored_vms.commit_failover(
                self._directory,
                vm,
                by=body.by,
                point=body.point,
                start=body.start,
                now=now,
                script_issued=body.script_issued,
            )
        )
        logs.event(_log, "failover-committed", vm=vm, by=committed.by, point=committed.point)
        return web.json_response(recovery_point_json.describe_failover(committed))

    async def _revert_failover(self, request: web.Request) -> web.Response:
        """Revert a committed failover."""
        self._authorize(request)
        vm = (await self._load_vm(request)).vm
        await self._modify(lambda: stored_vms.undo_failover(self._directory, vm))
        logs.event(_log, "failover-reverted", vm=vm, remote=request.remote)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    async def _modify(
        self, change: Callable[[], Any], *, allowed: str = "one of the listed recovery points"
    ) -> Any:
        try:
            return await asyncio.to_thread(reserve.write_record, self._directory, change)
        except PointsError as error:
            raise conflict(str(error), allowed) from None
        except OSError as error:
            message = f"cannot modify the recovery point directory: {error.strerror}"
            # A status other than 409 shows that the change was not refused, but could not be stored.
            raise HttpError(
                HTTPStatus.INSUFFICIENT_STORAGE, message, "make the directory writable for the agent"
            ) from None

    async def _show_point(self, request: web.Request) -> web.Response:
        """Describe one recovery point, including the VM's definition."""
        self._authorize(request)
        point = await self._load_point(request)
        starts = (await self._load_vm(request)).inherited_failover_ids(point)
        summary = await asyncio.to_thread(recovery_point_json.describe_point, point, datetime.now(UTC))
        damage = await asyncio.to_thread(point.damage)
        return web.json_response(
            {
                **summary,
                "damage": damage,
                "record": json.loads(records.write(point.record)),
                "starts": starts,
            }
        )

    async def _download_disk(self, request: web.Request) -> web.StreamResponse:
        """Download a disk, or a byte range of it.

        At most 32 downloads run at a time. A damaged disk needs `?damaged=true`.
        """
        self._authorize(request)
        if request.match_info["disk"].endswith(state_files.SUFFIX):
            return await self._download_state_file(request)
        salvage = request.query.get("damaged") == "true"
        point, disk, thin = await self._load_disk(request, allow_damage=salvage)
        etag = disk.root if thin is None else thin_disk_etag(disk)
        name = disk_file(disk.name) if thin is None else thin_file(disk.name)
        headers = {"Content-Disposition": f'attachment; filename="{name}"'}
        checksum = await asyncio.to_thread(disk_checksums.cached_sha256, point, disk, thin=thin is not None)
        if self._slots.locked():
            message = f"the limit of {MAX_DOWNLOADS} concurrent disk downloads has been reached"
            raise HttpError(
                HTTPStatus.SERVICE_UNAVAILABLE, message, "retry the request later", retry_after=30
            )
        # Release the slot before `_in_use` waits for storage, because a client requests its next disk
        # immediately.
        async with _in_use(point), self._slots:
            try:
                return await file_response.send_file(
                    request,
                    point.disk(disk.name),
                    # A repair changes the content of a damaged disk.
                    tag=lambda status: f"{etag}-damaged-{status.st_mtime_ns}" if salvage else etag,
                    sha256=None if salvage else checksum,
                    threads=self._threads,
                    headers=headers,
                    thin=thin,
                    salvaged_size=disk.size if salvage else None,
                )
            except (OSError, TimeoutError) as error:
                logs.event(_log, "disk-not-sent", vm=point.vm, disk=disk.name, error=str(error))
                raise ConnectionResetError from None

    async def _download_state_file(self, request: web.Request) -> web.Response:
        point, file_name = await self._load_point(request), request.match_info["disk"]
        by_name = {state_files.state_file(each.name): each for each in point.record.state}
        if file_name not in by_name:
            allowed = ", ".join(by_name) or "use a recovery point that has state files"
            raise not_found(f"{point.vm!r} has no {file_name[:200]!r}", allowed)
        try:
            text = await asyncio.to_thread((point.path / RECORD_FILE).read_bytes)
            content = await asyncio.to_thread(state_files.extract_state_file, text, by_name[file_name])
        except OSError as error:
            raise _read_failed(file_name, point, error) from None
        except records.RecordError as error:
            raise conflict(
                f"{file_name} in recovery point {point.path.name} is damaged: {error}",
                "use another recovery point",
            ) from None
        headers = {"Content-Disposition": f'attachment; filename="{file_name}"', "Cache-Control": "no-store"}
        return web.Response(body=content, headers=headers)

    async def _sha256(self, request: web.Request) -> web.Response:
        """Return a disk's SHA-256, or the progress of computing it.

        `?first=true` marks a client's first poll. `?reread=true` discards the cached checksum.
        """
        self._authorize(request)
        point, disk, thin = await self._load_disk(request)
        async with _in_use(point):
            if request.query.get("reread") == "true":
                await self._checksums.discard(point, disk)
            result = await self._checksums.sha256(
                point, disk, thin=thin is not None, is_first_poll=request.query.get("first") == "true"
            )
        if isinstance(result, ChecksumJob) and result.error is not None:
            raise _read_failed(f"disk {disk.name}", point, OSError(result.error))
        if isinstance(result, ChecksumJob) and result.damage is not None:
            message = f"disk {disk.name} in recovery point {point.path.name} is damaged: {result.damage}"
            raise conflict(message, "use another recovery point")
        size = disk.size if thin is None else thin.size
        checksum, done = (None, result.done) if isinstance(result, ChecksumJob) else (result, size)
        return web.json_response({"disk": disk.name, "size": size, "done": done, "sha256": checksum})

    async def _bad_ranges(self, request: web.Request) -> web.Response:
        """Search a disk for bad ranges from the offset `?start=` on. The next request starts at `done`."""
        self._authorize(request)
        point = await self._load_point(request)
        disk, start = _find_disk(point, request.match_info["disk"]), request.query.get("start", "0")
        if not start.isdecimal() or len(start) > len(str(disk.size)):
            raise bad_request(f"invalid start {start[:50]!r}", f"an offset from 0 to {disk.size}")
        async with _in_use(point):
            try:
                ranges, done = await asyncio.to_thread(
                    find_bad_ranges, point, disk, int(start), seconds=BAD_RANGES_SECONDS
                )
            except OSError as error:
                raise _read_failed(f"disk {disk.name}", point, error) from None
        return web.json_response({"ranges": ranges, "done": done})

    async def _show_recovery(self, request: web.Request) -> web.Response:
        """Return the order in which [a failover](../guides/vm-failover.md) starts the VMs."""
        # The response includes failover IDs, which read-only clients must not see.
        self._authorize(request)
        progress = sync_progress_by_vm(self._transfers())
        loop = asyncio.get_running_loop()
        return web.json_response(
            await loop.run_in_executor(self._boot_order_thread, self._boot_order, progress)
        )

    @serving_request()
    def _boot_order(self, progress: dict[str, SyncProgress]) -> dict[str, Any]:
        now, settings = datetime.now(UTC), self._recovery_settings()
        metadata, ordered = vm_metadata.read_all(self._directory), []
        pending = pending_vms.by_listed_name(self._directory, metadata)
        superseded = set()

        def describe(stored_vm: StoredVm) -> dict[str, Any]:
            entry = recovery_point_json.describe_boot_order(
                stored_vm, progress.get(stored_vm.vm), settings, now
            )
            replacement = find_replacement(self._directory, stored_vm.vm, metadata, pending)
            if replacement is None:
                return entry
            if replacement.is_certain:
                superseded.add(stored_vm.vm)
            return entry | {"point": None, "age": None, "is_latest": False, "why": str(replacement)}

        for entry in self._entries(describe, metadata, pending):
            if entry["name"] in superseded:
                continue
            # A VM that is stored twice because its metadata is unreadable must start only once.
            if entry["takeover"] or vm_metadata.successor(self._directory, entry["name"], metadata) is None:
                ordered.append(entry)
        ordered.sort(key=lambda entry: (entry["group"], entry["name"]))
        return {
            "machines": ordered,
            "drill": recovery_point_json.describe_drill(self._directory),
            "read_only": not os.access(self._directory, os.W_OK),
        }

    async def _record_drill(self, request: web.Request) -> web.Response:
        """Record the result of a drill (test failover) of all VMs."""
        self._authorize(request)
        example = '{"by": "ann", "machines": 3, "answered": 3, "seconds": 61.5}'
        fields = msgspec.structs.asdict(await self._decode_body(request, _DrillBody, example))
        at = datetime.now(UTC).replace(microsecond=0)
        await self._modify(lambda: drill_result.save(self._directory, at=at, **fields))
        logs.event(_log, "drill-of-all-machines", **fields)
        return web.json_response(recovery_point_json.describe_drill(self._directory))

    async def _decode_body[T](self, request: web.Request, body_type: type[T], example: str) -> T:
        """Decode the JSON request body as `body_type`. `example` is shown if the body is invalid."""
        try:
            return msgspec.json.decode(await self._read_body(request), type=body_type)
        except msgspec.DecodeError as error:
            message = f"a JSON object such as {example}"
            raise bad_request(f"invalid request body: {error}", message) from None

    def _entries(
        self,
        describe: Callable[[StoredVm], dict[str, Any]],
        metadata: MetadataByHandle,
        pending: Mapping[str, ListedVm],
        after: str = "",
    ) -> Iterator[dict[str, Any]]:
        """Describe the stored and pending VMs in order of name. A VM that is deleted meanwhile is skipped."""
        names = sorted(vm for vm in (*metadata, *pending) if vm > after)
        return filter(None, (self._entry(vm, pending.get(vm), describe) for vm in names))

    def _entry(
        self,
        vm: str,
        pending: ListedVm | None,
        describe: Callable[[StoredVm], dict[str, Any]],
        *,
        all_points: bool = False,
    ) -> dict[str, Any] | None:
        if pending is not None:
            return describe(stored_vms.from_pending(vm, pending.vm)) | {"problem": None}
        return confinement.entry(self._directory, vm, describe, all_points=all_points)

    async def _locate_vm(self, vm: str) -> ListedVm | None:
        """Return the pending VM with this name, or None if it is a stored one. Otherwise raise HttpError.

        The VM's data is not read, because it may be unreadable.
        """
        with suppress(PointsError):
            if await asyncio.to_thread(path_checks.is_dir, vm_directory(self._directory, vm)):
                return None
        all_metadata = await asyncio.to_thread(vm_metadata.read_all, self._directory)
        pending = await asyncio.to_thread(pending_vms.by_listed_name, self._directory, all_metadata)
        if vm in pending:
            return pending[vm]
        for handle, metadata in all_metadata.items():
            if metadata is not None and metadata.name == vm:
                raise not_found(f"VM {vm!r} is stored under the name {handle!r}", "that name in the path")
        raise _no_such_vm(vm)

    async def _load_vm(self, request: web.Request) -> StoredVm:
        vm = request.match_info["vm"]
        try:
            stored_vm = await asyncio.to_thread(stored_vms.summarize_vm, self._directory, vm)
        except Exception as error:
            if confinement.is_volume_error(error):
                raise
            raise conflict(
                confinement.failure(vm, error), "another region that has a recovery point"
            ) from None
        if stored_vm is None:
            raise _no_such_vm(vm)
        return stored_vm

    async def _load_point(self, request: web.Request) -> StoredPoint:
        stored_vm, point_name = await self._load_vm(request), request.match_info["point"]
        point = await asyncio.to_thread(stored_vms.find_point, self._directory, stored_vm.vm, point_name)
        if point is not None:
            return point
        raise not_found(
            f"{stored_vm.vm!r} has no recovery point {point_name[:200]!r}; "
            "the retention policy may have removed it",
            f"a recovery point listed by GET {http_paths.DWCP_RECOVERY_POINTS}/NAME",
        )

    async def _load_disk(
        self, request: web.Request, *, allow_damage: bool = False
    ) -> tuple[StoredPoint, Disk, ThinDisk | None]:
        """Return the requested recovery point and disk, and the disk's thin layout if it was requested."""
        point, requested = await self._load_point(request), request.match_info["disk"]
        name = requested.removesuffix(THIN_SUFFIX)
        disk = _find_disk(point, name)
        problem = (await asyncio.to_thread(point.damage)).get(name)
        subject = f"disk {name} in recovery point {point.path.name}"
        if problem == INACCESSIBLE:
            # Start scripts take 409 to mean damage.
            raise HttpError(
                HTTPStatus.SERVICE_UNAVAILABLE, f"{subject} is {problem}", confinement.VOLUME_ADVICE
            )
        if problem in NOT_DAMAGE and not allow_damage:
            raise conflict(f"{subject} is {problem}", "retry later, or use another recovery point")
        if problem is not None and not await asyncio.to_thread(os.path.isfile, point.disk(name)):
            raise conflict(f"{subject} is damaged: {problem}", "use another recovery point")
        if problem is not None and not allow_damage:
            raise conflict(
                f"{subject} is damaged: {problem}",
                "use another recovery point, or add ?damaged=true to download the disk with its damage",
            )
        if name == requested:
            return point, disk, None
        try:
            return point, disk, await asyncio.to_thread(thin_disks.layout, point, disk)
        except OSError as error:
            raise _read_failed(subject, point, error) from None
        except ValueError as error:
            message = (
                f"disk {name} in recovery point {point.path.name} cannot be served as a thin image: {error}"
            )
            raise conflict(message, f"download the raw disk {name} instead") from None


def _find_disk(point: StoredPoint, name: str) -> Disk:
    disks = {disk.name: disk for disk in point.record.disks}
    if name not in disks:
        raise not_found(f"{point.vm!r} has no disk {name[:200]!r}", ", ".join(disks))
    return disks[name]


def _read_failed(subject: str, point: StoredPoint, error: OSError) -> HttpError:
    return HttpError(
        HTTPStatus.SERVICE_UNAVAILABLE,
        f"cannot read {subject} in recovery point {point.path.name}: {error.strerror or error}",
        confinement.VOLUME_ADVICE,
    )


def _no_such_vm(vm: str) -> HttpError:
    return not_found(
        f"VM {vm[:200]!r} has no recovery points in this region",
        f"a VM listed by GET {http_paths.DWCP_RECOVERY_POINTS}",
    )


@asynccontextmanager
async def _in_use(point: StoredPoint) -> AsyncIterator[None]:
    """Protect the recovery point from deletion while the context is active, and for a while afterward."""

    async def keep_marking() -> None:
        while True:
            with suppress(OSError):
                await asyncio.to_thread(mark_in_use, point.path)
            await asyncio.sleep(MARK_IN_USE_INTERVAL_SECONDS)

    marker = asyncio.create_task(keep_marking())
    try:
        yield
    finally:
        marker.cancel()
        with suppress(OSError):
            await asyncio.to_thread(mark_in_use, point.path)
