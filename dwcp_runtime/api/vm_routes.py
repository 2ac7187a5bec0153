"""`/v1/vms` and `/v1/recovery`: the machines that are copied to this region, and how they are started."""

from __future__ import annotations

from http import HTTPStatus
from types import NoneType
from typing import Final, TypeVar

from aiohttp import web
from msgspec import Struct, structs

from charts_py.contract.access import http_paths
from dwcp_runtime.api import copy_right, pages, start
from dwcp_runtime.api.bodies import TEXT, Forms, as_json
from dwcp_runtime.api.guard import CALLER
from dwcp_runtime.api.recovery import Drill, DrillEnded, Recovery
from dwcp_runtime.api.region_summary import runbook
from dwcp_runtime.api.routes import BINARY, GONE, Answer, Routes
from dwcp_runtime.api.sha256_sums import sums
from dwcp_runtime.api.start import Start, StoredPoint
from dwcp_runtime.api.store import Store, below
from dwcp_runtime.api.vms import PointWithRecord, Started, Stored, Takeover, Vm, Vms, VmWithPoints
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import conflict

MOST_LISTED: Final = 500
"""Machines of one answer. The store tells of one more, which shows whether any follow."""

_ONE: Final = http_paths.API_VMS + "/{name}"
_TAKEOVER: Final = _ONE + "/takeover"
_POINT: Final = _ONE + "/points/{point}"
_SUMS: Final = Answer(kinds=(TEXT,))
_DISK: Final = Answer(kinds=(BINARY,), words="The disk. `Repr-Digest` has its SHA-256 once that is known.")
_Vm = TypeVar("_Vm", bound=Vm)
_log = logs.logger("api")


class After(Struct, frozen=True, kw_only=True):
    after: str = ""


def add(routes: Routes, store: Store, region: str) -> None:
    @routes.add("GET", http_paths.API_VMS, Answer(of=Vms, kinds=(TEXT,)), query=After)
    async def vms(request: web.BaseRequest, query: After) -> web.Response:
        """The machines that are copied here by name, at most 500 at a time, with the newest recovery point of
        each. `after` goes on behind that name."""
        _, told = await store.ask("GET", http_paths.DWCP_POINTS, Stored, query={"after": query.after})
        listed = tuple(_told(each, region) for each in told.machines[:MOST_LISTED])
        following = listed[-1].name if len(told.machines) > MOST_LISTED else None
        found = Vms(vms=listed, next=following, drill=told.drill)
        return Forms(found, pages.vms(found)).wanted(request)

    @routes.add("GET", _ONE, Answer(of=VmWithPoints, kinds=(TEXT,)))
    async def vm(request: web.BaseRequest, name: str) -> web.Response:
        """One machine with all its recovery points."""
        _, told = await store.ask("GET", _stored_as(name), VmWithPoints)
        found = _told(told, region)
        return Forms(found, pages.vm(found)).wanted(request)

    @routes.add("DELETE", _ONE, GONE)
    async def forget_vm(request: web.BaseRequest, name: str) -> web.Response:
        """Remove all recovery points of a machine that nobody protects any more. While one comes: 409."""
        await store.ask("DELETE", _stored_as(name), NoneType)
        logs.event(_log, "vm-forgotten", name=name, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    @routes.add("POST", _TAKEOVER, Answer(of=Takeover), body=Started)
    async def take_over(request: web.BaseRequest, name: str, body: Started) -> web.Response:
        """Say that a copy runs here now. What the old side sends from now on lies beside, and replaces
        nothing. Said again, it changes nothing."""
        by = request[CALLER].name
        copy_right.check_point(request[CALLER], body.point)
        told = {"by": by, **structs.asdict(body)}
        _, taken = await store.ask("POST", f"{_stored_as(name)}/takeover", Takeover, sent=told)
        logs.event(_log, "vm-taken-over", name=name, by=by, point=taken.point)
        return as_json(taken)

    @routes.add("DELETE", _TAKEOVER, GONE)
    async def give_back(request: web.BaseRequest, name: str) -> web.Response:
        """Say that no copy runs here any more: what the old side sends is the newest again."""
        await store.ask("DELETE", f"{_stored_as(name)}/takeover", NoneType)
        logs.event(_log, "vm-given-back", name=name, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    @routes.add("GET", _POINT, Answer(of=PointWithRecord))
    async def one_point(_request: web.BaseRequest, name: str, point: str) -> web.Response:
        """One recovery point with the machine's definition."""
        _, found = await store.ask("GET", below(_stored_as(name), point), PointWithRecord)
        return as_json(found)

    @routes.add("GET", f"{_POINT}/SHA256SUMS.txt", _SUMS)
    async def sha256_sums(_request: web.BaseRequest, name: str, point: str) -> web.StreamResponse:
        """The SHA-256 of each disk, for `sha256sum -c`. The first who asks waits while they are read: lines
        that begin with `#` tell how far that is."""
        return await sums(store, below(_stored_as(name), point), thin=False)

    @routes.add("GET", f"{_POINT}/SHA256SUMS-qcow2.txt", _SUMS)
    async def sha256_sums_of_thin_disks(
        _request: web.BaseRequest, name: str, point: str
    ) -> web.StreamResponse:
        """The same for the disks as qcow2. Only what has data is read."""
        return await sums(store, below(_stored_as(name), point), thin=True)

    @routes.add("GET", f"{_ONE}/start", Answer(of=Start, kinds=(TEXT,)), query=start.Asked)
    async def how_to_start(request: web.BaseRequest, name: str, query: start.Asked) -> web.Response:
        """What starts a machine from a recovery point, the newest unless you say another: files and commands
        for a person, who makes sure that the old machine is off. `for` is what is to run it. With `atOnce`,
        libvirt starts it before its disks are there."""
        query.wishes()
        point = query.point
        if point is None:
            _, machine = await store.ask("GET", _stored_as(name), VmWithPoints)
            if machine.newest is None:
                words = f"there is no copy of {name!r} to start it from: {machine.why}"
                raise conflict(words, "another region that has one")
            point = machine.newest.point
        _, found = await store.ask("GET", below(_stored_as(name), point), StoredPoint)
        return start.answer(request, name, found, query)

    @routes.add("GET", f"{_POINT}/{{disk}}", _DISK, head=True)
    async def disk(request: web.BaseRequest, name: str, point: str, disk: str) -> web.StreamResponse:
        """A disk of a recovery point, whole or a range of it: a download that was cut goes on. `vda` is raw,
        and `vda.qcow2` has only what isn't empty. What the copy has beside disks is called `nvram.state` and
        `tpm.state`."""
        return await store.download(request, below(below(_stored_as(name), point), disk))

    @routes.add("GET", http_paths.API_RECOVERY, Answer(of=Recovery, kinds=(TEXT,)))
    async def recovery(request: web.BaseRequest) -> web.Response:
        """The order in which `dwcp recover` starts the machines that are copied here, as the fleet file gives
        it, with the newest recovery point of each."""
        _, found = await store.ask("GET", http_paths.DWCP_RECOVERY, Recovery)
        return Forms(found, pages.recovery(found)).wanted(request)

    @routes.add("POST", f"{http_paths.API_RECOVERY}/drill", Answer(of=Drill), body=DrillEnded)
    async def drill_ended(request: web.BaseRequest, body: DrillEnded) -> web.Response:
        """Say how a drill of all machines ended. The region tells of the last one."""
        told = {"by": request[CALLER].name, **structs.asdict(body)}
        _, found = await store.ask("POST", f"{http_paths.DWCP_RECOVERY}/drill", Drill, sent=told)
        logs.event(_log, "drill-of-all-machines", **told)
        return as_json(found)


def _told(found: _Vm, region: str) -> _Vm:
    """With what the store doesn't say of it."""
    page = "vm-copy-missing" if found.newest is None else "vm-copy-late" if found.why else None
    return structs.replace(
        found,
        region=region,
        remarks=tuple(pages.remarks(found)),
        runbook=None if page is None else runbook(page),
    )


def _stored_as(name: str) -> str:
    return below(http_paths.DWCP_POINTS, name)
