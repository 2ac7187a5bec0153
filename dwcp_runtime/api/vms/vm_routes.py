"""`/v1/vms` and `/v1/recovery`: the machines that are copied to this region, and how they are started."""

from __future__ import annotations

from http import HTTPStatus
from types import NoneType
from typing import Final, TypeVar

from aiohttp import web
from msgspec import Struct, structs

from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth import scoped_token
from dwcp_runtime.api.auth.guard import CALLER
from dwcp_runtime.api.http.bodies import TEXT, Forms, as_json
from dwcp_runtime.api.http.routes import BINARY, GONE, Answer, Routes
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.models.recovery import Drill, DrillEnded, Recovery
from dwcp_runtime.api.models.vms import PointWithRecord, Started, Stored, Takeover, Vm, Vms, VmWithPoints
from dwcp_runtime.api.region.region_summary import runbook
from dwcp_runtime.api.replica_store import Store, below
from dwcp_runtime.api.vms import failover_script
from dwcp_runtime.api.vms.failover_script import Start, StoredPoint
from dwcp_runtime.api.vms.sha256_sums import sums
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import conflict

MOST_LISTED: Final = 500
"""Machines of one answer. The store tells of one more, which shows whether any follow."""

_ONE: Final = http_paths.API_VMS + "/{name}"
_TAKEOVER: Final = _ONE + "/takeover"
_POINT: Final = _ONE + "/points/{point}"
_SUMS: Final = Answer(kinds=(TEXT,))
_DISK: Final = Answer(
    kinds=(BINARY,),
    words="The disk image. `Repr-Digest` contains its SHA-256 checksum once that has been computed.",
)
_Vm = TypeVar("_Vm", bound=Vm)
_log = logs.logger("api")


class After(Struct, frozen=True, kw_only=True):
    after: str = ""


class Reread(Struct, frozen=True, kw_only=True):
    reread: bool = False


def add(routes: Routes, store: Store, region: str) -> None:
    @routes.add("GET", http_paths.API_VMS, Answer(of=Vms, kinds=(TEXT,)), query=After)
    async def vms(request: web.BaseRequest, query: After) -> web.Response:
        """List the replicated VMs. Each page has up to 500 VMs, sorted by name, with the latest recovery
        point of each. Use `after` to get the next page."""
        _, told = await store.ask("GET", http_paths.DWCP_POINTS, Stored, query={"after": query.after})
        listed = tuple(_told(each, region) for each in told.machines[:MOST_LISTED])
        following = listed[-1].name if len(told.machines) > MOST_LISTED else None
        found = Vms(vms=listed, next=following, capacity=told.capacity, drill=told.drill)
        return Forms(found, text_format.vms(found)).wanted(request)

    @routes.add("GET", _ONE, Answer(of=VmWithPoints, kinds=(TEXT,)))
    async def vm(request: web.BaseRequest, name: str) -> web.Response:
        """Get a VM with all its recovery points."""
        _, told = await store.ask("GET", _stored_as(name), VmWithPoints)
        found = _told(told, region)
        return Forms(found, text_format.vm(found)).wanted(request)

    @routes.add("DELETE", _ONE, GONE)
    async def forget_vm(request: web.BaseRequest, name: str) -> web.Response:
        """Delete all recovery points of a VM. Stop its replication first. Returns 409 while a recovery point
        is arriving."""
        await store.ask("DELETE", _stored_as(name), NoneType)
        logs.event(_log, "vm-forgotten", name=name, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    @routes.add("POST", _TAKEOVER, Answer(of=Takeover), body=Started)
    async def take_over(request: web.BaseRequest, name: str, body: Started) -> web.Response:
        """Commit a failover. Recovery points that the old source sends from now on are stored separately as
        diverged. The request is idempotent."""
        by = request[CALLER].name
        scoped_token.check_point(request[CALLER], body.point)
        issued = request[CALLER].issued
        told = {"by": by, "script_issued": issued and issued.isoformat(), **structs.asdict(body)}
        _, taken = await store.ask("POST", f"{_stored_as(name)}/takeover", Takeover, sent=told)
        logs.event(_log, "vm-taken-over", name=name, by=by, point=taken.point)
        return as_json(taken)

    @routes.add("DELETE", _TAKEOVER, GONE)
    async def give_back(request: web.BaseRequest, name: str) -> web.Response:
        """Undo a failover commit. The next recovery point that arrives becomes the latest one."""
        await store.ask("DELETE", f"{_stored_as(name)}/takeover", NoneType)
        logs.event(_log, "vm-given-back", name=name, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    @routes.add("GET", _POINT, Answer(of=PointWithRecord))
    async def one_point(_request: web.BaseRequest, name: str, point: str) -> web.Response:
        """Get a recovery point with the VM configuration."""
        _, found = await store.ask("GET", below(_stored_as(name), point), PointWithRecord)
        return as_json(found)

    @routes.add("DELETE", _POINT, GONE)
    async def delete_point(request: web.BaseRequest, name: str, point: str) -> web.Response:
        """Delete one recovery point. Returns 409 for the VM's last good recovery point, and for an hour after
        its disks were last read, because a failover may still need them."""
        await store.ask("DELETE", below(_stored_as(name), point), NoneType)
        logs.event(_log, "recovery-point-deleted", name=name, point=point, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)

    @routes.add("GET", f"{_POINT}/SHA256SUMS.txt", _SUMS, query=Reread)
    async def sha256_sums(
        _request: web.BaseRequest, name: str, point: str, query: Reread
    ) -> web.StreamResponse:
        """Get the checksums of the raw disk images. The format is that of `sha256sum -c`. The first request
        waits while the disks are read, and reports progress in lines that start with `#`. After a
        checksum mismatch, set `reread` to verify the stored disks again, at most once a minute per disk."""
        return await sums(store, below(_stored_as(name), point), thin=False, reread=query.reread)

    @routes.add("GET", f"{_POINT}/SHA256SUMS-qcow2.txt", _SUMS, query=Reread)
    async def sha256_sums_of_thin_disks(
        _request: web.BaseRequest, name: str, point: str, query: Reread
    ) -> web.StreamResponse:
        """Get the checksums of the qcow2 disk images. Only allocated blocks are read. `reread` works as for
        the raw images."""
        return await sums(store, below(_stored_as(name), point), thin=True, reread=query.reread)

    @routes.add("GET", f"{_ONE}/start", Answer(of=Start, kinds=(TEXT,)), query=failover_script.Asked)
    async def how_to_start(request: web.BaseRequest, name: str, query: failover_script.Asked) -> web.Response:
        """Generate a failover script. It uses the latest recovery point unless you set `point`. Make sure
        that the source VM is off before you run it. `for` selects the target hypervisor. With `atOnce`,
        libvirt starts the VM before its disks are downloaded (instant recovery)."""
        query.wishes()
        point = query.point
        if point is None:
            _, machine = await store.ask("GET", _stored_as(name), Vm)
            if machine.newest is None:
                words = f"{name!r} has no recovery point to fail over to: {machine.why}"
                raise conflict(words, "another region that has a recovery point")
            point = machine.newest.point
        _, found = await store.ask("GET", below(_stored_as(name), point), StoredPoint)
        return failover_script.answer(request, name, found, query)

    @routes.add("GET", f"{_POINT}/{{disk}}", _DISK, head=True)
    async def disk(request: web.BaseRequest, name: str, point: str, disk: str) -> web.StreamResponse:
        """Download a disk of a recovery point. Range requests are supported. `vda` is the raw image, and
        `vda.qcow2` omits empty blocks. `nvram.state` and `tpm.state` are the UEFI variables and the TPM
        state."""
        return await store.download(request, below(below(_stored_as(name), point), disk))

    @routes.add("GET", http_paths.API_RECOVERY, Answer(of=Recovery, kinds=(TEXT,)))
    async def recovery(request: web.BaseRequest) -> web.Response:
        """Get the boot order for a site failover. The order comes from the fleet file, and each VM is listed
        with its latest recovery point."""
        _, found = await store.ask("GET", http_paths.DWCP_RECOVERY, Recovery)
        return Forms(found, text_format.recovery(found)).wanted(request)

    @routes.add("POST", f"{http_paths.API_RECOVERY}/drill", Answer(of=Drill), body=DrillEnded)
    async def drill_ended(request: web.BaseRequest, body: DrillEnded) -> web.Response:
        """Report the result of a test failover of all VMs. The region keeps the last result."""
        told = {"by": request[CALLER].name, **structs.asdict(body)}
        _, found = await store.ask("POST", f"{http_paths.DWCP_RECOVERY}/drill", Drill, sent=told)
        logs.event(_log, "drill-of-all-machines", **told)
        return as_json(found)


def _told(found: _Vm, region: str) -> _Vm:
    """With what the store doesn't say of it."""
    page = "vm-copy-missing" if found.newest is None else "vm-copy-late" if found.why else None
    if found.damaged_points:
        page = "vm-copy-damaged"
    if (retention := found.retention) is not None:
        summary = text_format.retention_summary(retention)
        found = structs.replace(found, retention=structs.replace(retention, summary=summary))
        if page is None and not retention.fits:
            page = "volume-space"
    return structs.replace(
        found,
        region=region,
        remarks=tuple(text_format.remarks(found)),
        runbook=None if page is None else runbook(page),
    )


def _stored_as(name: str) -> str:
    return below(http_paths.DWCP_POINTS, name)
