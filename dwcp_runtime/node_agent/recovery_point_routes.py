"""The part of the admin port that is about copies of machines, and how all of them are started.

What is in a machine is for those who may change something, too: definitions and disks.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from http import HTTPStatus
from itertools import islice
from pathlib import Path
from typing import Annotated, Any, Final, TypeVar

import msgspec
from aiohttp import web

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
from dwcp_runtime.node_agent.disk_checksums import DiskChecksums, Reading
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.recovery_point_watcher import coming_points
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import HttpError, bad_request, conflict, not_found
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.vms.recovery_points import drill_result, state_files, stored_vms, vm_metadata
from dwcp_runtime.vms.recovery_points import record as records
from dwcp_runtime.vms.recovery_points.identity import Marks
from dwcp_runtime.vms.recovery_points.lag_reason import Coming, double
from dwcp_runtime.vms.recovery_points.record import Disk, PointsError
from dwcp_runtime.vms.recovery_points.seal import use
from dwcp_runtime.vms.recovery_points.store_layout import (
    AWAITS_VERIFICATION,
    RECORD,
    THIN_SUFFIX,
    Point,
    disk_file,
    handles,
    machine,
    tag,
    thin_file,
)
from dwcp_runtime.vms.recovery_points.stored_vms import Machine
from dwcp_runtime.vms.recovery_points.thin_disk import ThinDisk
from dwcp_runtime.vms.recovery_points.vm_config import PATTERN

MOST_LISTED: Final = 501
"""Machines of one answer: one more than the API shows, which tells it whether any follow."""

MOST_DOWNLOADS: Final = 32
"""Disks that are sent at a time, each by a thread."""

USE_SECONDS: Final = 600.0
"""Between two notes that somebody still gets a disk."""

_T = TypeVar("_T")
_log = logs.logger("points")


class _Takeover(msgspec.Struct):
    by: str
    point: str | None = None
    start: Annotated[str, msgspec.Meta(pattern=rf"^{PATTERN}\Z")] | None = None
    script_issued: Annotated[datetime, msgspec.Meta(tz=True)] | None = None


class _Held(msgspec.Struct):
    by: str
    machines: Annotated[int, msgspec.Meta(ge=0)]
    answered: Annotated[int, msgspec.Meta(ge=0)]
    seconds: Annotated[float, msgspec.Meta(ge=0)]


class PointRoutes:
    """Copies in `folder`. `transfers` tells of those that others send here, `wanted` in which order machines
    start, `admit` raises for a request that may change nothing, `body` reads one within bounds. Belongs to
    one event loop. Close it."""

    def __init__(
        self,
        folder: Path,
        *,
        transfers: Callable[[], Iterable[Progress]],
        peers: Callable[[], Peers],
        wanted: Callable[[], Recovery],
        admit: Callable[[web.Request], None],
        body: Callable[[web.Request], Awaitable[bytes]],
    ) -> None:
        self._folder = folder
        self._transfers = transfers
        self._peers = peers
        self._wanted = wanted
        self._admit = admit
        self._body = body
        self._readings = DiskChecksums(folder)
        self._threads = ThreadPoolExecutor(MOST_DOWNLOADS, thread_name_prefix="disk")
        self._slots = asyncio.Semaphore(MOST_DOWNLOADS)

    def routes(self) -> list[web.RouteDef]:
        # By itself a name in a path has no braces for aiohttp, and that of a machine may have them.
        one = http_paths.DWCP_POINTS + "/{vm:[^/]+}"
        disk = one + "/{point}/{disk}"
        return [
            web.get(http_paths.DWCP_POINTS, self._list),
            web.get(one, self._show),
            web.delete(one, self._forget),
            web.post(one + "/takeover", self._take_over),
            web.delete(one + "/takeover", self._give_back),
            web.get(one + "/{point}", self._show_point),
            web.delete(one + "/{point}", self._delete_point),
            web.get(disk, self._disk),
            web.get(disk + "/sha256", self._sha256),
            web.get(http_paths.DWCP_RECOVERY, self._show_recovery),
            web.post(f"{http_paths.DWCP_RECOVERY}/drill", self._drill_held),
        ]

    async def close(self, _app: web.Application) -> None:
        self._readings.close()
        self._threads.shutdown(wait=False)

    async def _list(self, request: web.Request) -> web.Response:
        """Machines that have copies here, by name, 501 at a time: those after `?after=`."""
        coming = coming_points(self._transfers())
        found = await asyncio.to_thread(self._machines, request.query.get("after", ""), coming)
        held = await asyncio.to_thread(recovery_point_json.drill, self._folder)
        capacity = await asyncio.to_thread(capacity_report.capacity, self._folder)
        return web.json_response({"machines": found} | capacity | ({"drill": held} if held else {}))

    def _machines(self, after: str, coming: dict[str, Coming]) -> list[dict[str, Any]]:
        now = datetime.now(UTC)
        known = vm_metadata.read_all(self._folder)

        def describe(each: Machine) -> dict[str, Any]:
            summary = recovery_point_json.machine(each, coming.get(each.vm), self._double(each, known), now)
            return summary | capacity_report.retention(self._folder, each)

        return list(islice(self._entries(describe, after), MOST_LISTED))

    def _double(self, machine: Machine, known: Marks) -> str | None:
        peers = self._peers()
        return double(machine.vm, known, lambda owner: peers.owner(owner).names)

    async def _show(self, request: web.Request) -> web.Response:
        """One of them, with all its copies."""
        vm, now = await self._existing_vm(request), datetime.now(UTC)
        coming = coming_points(self._transfers()).get(vm)
        known = await asyncio.to_thread(vm_metadata.read_all, self._folder)

        def describe(found: Machine) -> dict[str, Any]:
            summary = recovery_point_json.machine(found, coming, self._double(found, known), now)
            return (
                summary
                | recovery_point_json.points(found, now)
                | capacity_report.retention(self._folder, found)
            )

        described = await asyncio.to_thread(confinement.entry, self._folder, vm, describe)
        if described is None:
            raise _no_such_vm(vm)
        held = await asyncio.to_thread(recovery_point_json.drill, self._folder)
        capacity = await asyncio.to_thread(capacity_report.capacity, self._folder)
        return web.json_response(described | capacity | ({"drill": held} if held else {}))

    async def _forget(self, request: web.Request) -> web.Response:
        """Forgets it: 204, or 409 while a copy is on its way."""
        self._admit(request)
        vm = await self._existing_vm(request)
        coming = coming_points(self._transfers()).get(vm)
        if coming is not None and coming.running:
            raise conflict(
                f"a recovery point of {vm!r} is being received",
                "stop `dwcp protect` on the VM's host first; otherwise the VM is replicated again",
            )
        await self._changed(lambda: stored_vms.forget(self._folder, vm))
        logs.event(_log, "recovery-points-deleted", vm=vm, remote=request.remote)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    async def _delete_point(self, request: web.Request) -> web.Response:
        """Delete one recovery point. Returns 409 for the last good one, and while its disks are in use."""
        self._admit(request)
        point = await self._found_point(request)
        await self._changed(
            lambda: stored_vms.delete_point(self._folder, point.vm, point.path.name),
            allowed="another recovery point",
        )
        logs.event(_log, "recovery-point-deleted", vm=point.vm, point=point.path.name, remote=request.remote)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    async def _take_over(self, request: web.Request) -> web.Response:
        """Notes who runs a copy: `{"by": "ann"}`, and `point` if it is not the newest."""
        self._admit(request)
        vm = (await self._found(request)).vm
        example = '{"by": "ann", "point": "20261222T062537.123Z"}; point is optional'
        asked = await self._said(request, _Takeover, example)
        now = datetime.now(UTC)
        takeover = await self._changed(
            lambda: stored_vms.take_over(
                self._folder,
                vm,
                by=asked.by,
                point=asked.point,
                start=asked.start,
                now=now,
                script_issued=asked.script_issued,
            )
        )
        logs.event(_log, "failover-committed", vm=vm, by=takeover.by, point=takeover.point)
        return web.json_response(recovery_point_json.takeover(takeover))

    async def _give_back(self, request: web.Request) -> web.Response:
        """Takes that back."""
        self._admit(request)
        vm = (await self._found(request)).vm
        await self._changed(lambda: stored_vms.give_back(self._folder, vm))
        logs.event(_log, "failover-reverted", vm=vm, remote=request.remote)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    async def _changed(
        self, change: Callable[[], Any], *, allowed: str = "one of the listed recovery points"
    ) -> Any:
        try:
            return await asyncio.to_thread(change)
        except PointsError as error:
            raise conflict(str(error), allowed) from None
        except OSError as error:
            words = f"cannot modify the recovery point directory: {error.strerror}"
            raise conflict(words, "make the directory writable for the agent") from None

    async def _show_point(self, request: web.Request) -> web.Response:
        """One copy, with the machine's definition."""
        self._admit(request)
        point = await self._found_point(request)
        starts = (await self._found(request)).starts_before(point)
        summary = await asyncio.to_thread(recovery_point_json.point, point, datetime.now(UTC))
        damage = await asyncio.to_thread(point.damage)
        return web.json_response(
            {
                **summary,
                "damage": damage,
                "record": json.loads(records.write(point.record)),
                "starts": starts,
            }
        )

    async def _disk(self, request: web.Request) -> web.StreamResponse:
        """A disk of it, or a range. At most 32 are sent at a time."""
        self._admit(request)
        if request.match_info["disk"].endswith(state_files.SUFFIX):
            return await self._state(request)
        point, disk, thin = await self._found_disk(request)
        name = disk_file(disk.name) if thin is None else thin_file(disk.name)
        headers = {"Content-Disposition": f'attachment; filename="{name}"'}
        known = await asyncio.to_thread(disk_checksums.known, point, disk, thin=thin is not None)
        if self._slots.locked():
            words = f"the limit of {MOST_DOWNLOADS} concurrent disk downloads has been reached"
            raise HttpError(HTTPStatus.SERVICE_UNAVAILABLE, words, "retry the request later", retry_after=30)
        # The room is free before the storage is waited for: a client asks for its next disk at once.
        async with _in_use(point), self._slots:
            try:
                return await file_response.respond(
                    request,
                    point.disk(disk.name),
                    tag=lambda _: disk.root if thin is None else tag(disk),
                    sha256=known,
                    threads=self._threads,
                    headers=headers,
                    thin=thin,
                )
            except (OSError, TimeoutError) as error:
                logs.event(_log, "disk-not-sent", vm=point.vm, disk=disk.name, error=str(error))
                raise ConnectionResetError from None

    async def _state(self, request: web.Request) -> web.Response:
        point, asked = await self._found_point(request), request.match_info["disk"]
        found = {state_files.state_file(each.name): each for each in point.record.state}
        if asked not in found:
            allowed = ", ".join(found) or "use a recovery point that has state files"
            raise not_found(f"{point.vm!r} has no {asked[:200]!r}", allowed)
        try:
            text = await asyncio.to_thread((point.path / RECORD).read_bytes)
            content = await asyncio.to_thread(state_files.content, text, found[asked])
        except (OSError, records.RecordError) as error:
            raise conflict(
                f"{asked} in recovery point {point.path.name} is damaged: {error}",
                "use another recovery point",
            ) from None
        headers = {"Content-Disposition": f'attachment; filename="{asked}"', "Cache-Control": "no-store"}
        return web.Response(body=content, headers=headers)

    async def _sha256(self, request: web.Request) -> web.Response:
        """What it is known by, or how much of it was read for that. `?reread=true` discards the cached
        checksum."""
        self._admit(request)
        point, disk, thin = await self._found_disk(request)
        async with _in_use(point):
            if request.query.get("reread") == "true":
                await self._readings.discard(point, disk)
            found = await self._readings.sha256(point, disk, thin=thin is not None)
        if isinstance(found, Reading) and found.error is not None:
            words = f"disk {disk.name} in recovery point {point.path.name} is damaged: {found.error}"
            raise conflict(words, "use another recovery point")
        size = disk.size if thin is None else thin.size
        known, done = (None, found.done) if isinstance(found, Reading) else (found, size)
        return web.json_response({"disk": disk.name, "size": size, "done": done, "sha256": known})

    async def _show_recovery(self, request: web.Request) -> web.Response:
        """The order in which [a failover](../guides/vm-failover.md) starts the VMs."""
        # The mark of a start is for nobody who may only look.
        self._admit(request)
        return web.json_response(await asyncio.to_thread(self._recovery))

    def _recovery(self) -> dict[str, Any]:
        now, wanted = datetime.now(UTC), self._wanted()
        told = self._entries(lambda each: recovery_point_json.in_order(each, wanted, now))
        machines = sorted(told, key=lambda each: (each["group"], each["name"]))
        return {"machines": machines, "drill": recovery_point_json.drill(self._folder)}

    async def _drill_held(self, request: web.Request) -> web.Response:
        """Notes how a drill of all of them ended."""
        self._admit(request)
        example = '{"by": "ann", "machines": 3, "answered": 3, "seconds": 61.5}'
        facts = msgspec.structs.asdict(await self._said(request, _Held, example))
        at = datetime.now(UTC).replace(microsecond=0)
        await self._changed(lambda: drill_result.note(self._folder, at=at, **facts))
        logs.event(_log, "drill-of-all-machines", **facts)
        return web.json_response(recovery_point_json.drill(self._folder))

    async def _said(self, request: web.Request, of: type[_T], example: str) -> _T:
        """What the body says."""
        try:
            return msgspec.json.decode(await self._body(request), type=of)
        except msgspec.DecodeError as error:
            words = f"a JSON object such as {example}"
            raise bad_request(f"invalid request body: {error}", words) from None

    def _entries(
        self, describe: Callable[[Machine], dict[str, Any]], after: str = ""
    ) -> Iterator[dict[str, Any]]:
        """Describe the VMs in order of name. A VM that is deleted meanwhile is skipped."""
        names = (vm for vm in handles(self._folder) if vm > after)
        return filter(None, (confinement.entry(self._folder, vm, describe) for vm in names))

    async def _existing_vm(self, request: web.Request) -> str:
        """Return the requested VM's name without reading its data, which may be unreadable."""
        vm = request.match_info["vm"]
        with suppress(PointsError):
            if await asyncio.to_thread(machine(self._folder, vm).is_dir):
                return vm
        raise _no_such_vm(vm)

    async def _found(self, request: web.Request) -> Machine:
        vm = request.match_info["vm"]
        try:
            found = await asyncio.to_thread(stored_vms.find, self._folder, vm)
        except Exception as error:
            raise conflict(
                confinement.failure(vm, error), "another region that has a recovery point"
            ) from None
        if found is None:
            raise _no_such_vm(vm)
        return found

    async def _found_point(self, request: web.Request) -> Point:
        found, wanted = await self._found(request), request.match_info["point"]
        for point in found.points:
            if point.path.name == wanted:
                return point
        raise not_found(
            f"{found.vm!r} has no recovery point {wanted[:200]!r}; the retention policy may have removed it",
            f"a recovery point listed by GET {http_paths.DWCP_POINTS}/NAME",
        )

    async def _found_disk(self, request: web.Request) -> tuple[Point, Disk, ThinDisk | None]:
        """With its thin form where that is asked for."""
        point, asked = await self._found_point(request), request.match_info["disk"]
        name = asked.removesuffix(THIN_SUFFIX)
        disk = next((each for each in point.record.disks if each.name == name), None)
        if disk is None:
            raise not_found(
                f"{point.vm!r} has no disk {name[:200]!r}",
                ", ".join(each.name for each in point.record.disks),
            )
        if words := (await asyncio.to_thread(point.damage)).get(name):
            if words == AWAITS_VERIFICATION:
                words = f"disk {name} in recovery point {point.path.name} is {words}"
                raise conflict(words, "retry later, or use another recovery point")
            raise conflict(
                f"disk {name} in recovery point {point.path.name} is damaged: {words}",
                "use another recovery point",
            )
        if name == asked:
            return point, disk, None
        try:
            return point, disk, await asyncio.to_thread(thin_disks.layout, point, disk)
        except ValueError as error:
            words = (
                f"disk {name} in recovery point {point.path.name} cannot be served as a thin image: {error}"
            )
            raise conflict(words, f"download the raw disk {name} instead") from None


def _no_such_vm(vm: str) -> HttpError:
    return not_found(
        f"VM {vm[:200]!r} has no recovery points in this region",
        f"a VM listed by GET {http_paths.DWCP_POINTS}",
    )


@asynccontextmanager
async def _in_use(point: Point) -> AsyncIterator[None]:
    """Keep the point while somebody gets something of it, and a while longer."""

    async def note() -> None:
        while True:
            with suppress(OSError):
                await asyncio.to_thread(use, point.path)
            await asyncio.sleep(USE_SECONDS)

    noting = asyncio.create_task(note())
    try:
        yield
    finally:
        noting.cancel()
        with suppress(OSError):
            await asyncio.to_thread(use, point.path)
