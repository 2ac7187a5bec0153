"""The `/v1/vms` and `/v1/recovery` routes: replicated VMs, their recovery points, and failover."""

from __future__ import annotations

from http import HTTPStatus
from types import NoneType
from typing import Final

from aiohttp import web
from msgspec import Struct, structs

from charts_py.contract import runbooks
from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth import scoped_token
from dwcp_runtime.api.auth.guard import CALLER
from dwcp_runtime.api.http.bodies import TEXT, Representations, json_response
from dwcp_runtime.api.http.routes import BINARY, NO_CONTENT, ResponseSpec, Routes
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.models.vms import PointWithRecord, Started, StoredVms, Takeover, Vm, Vms, VmWithPoints
from dwcp_runtime.api.replica_store import ReplicaStoreClient
from dwcp_runtime.api.vms import failover_script
from dwcp_runtime.api.vms.bad_ranges import bad_ranges_response
from dwcp_runtime.api.vms.failover_script import Start, StoredPoint
from dwcp_runtime.api.vms.sha256_sums import checksum_response
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_client import child_path
from dwcp_runtime.process.http_error import conflict
from dwcp_runtime.vms.recovery_models import Drill, DrillReport, Recovery

MAX_PAGE_SIZE: Final = 500
"""VMs per page. The replica store returns one more, which shows whether another page follows."""

_VM_PATH: Final = http_paths.API_VMS + "/{name}"
_FAILOVER_PATH: Final = _VM_PATH + "/takeover"
_POINT_PATH: Final = _VM_PATH + "/points/{point}"
_CHECKSUMS_RESPONSE: Final = ResponseSpec(media_types=(TEXT,))
_DISK_RESPONSE: Final = ResponseSpec(
    media_types=(BINARY,),
    description="The disk image. `Repr-Digest` contains its SHA-256 checksum once that has been computed.",
)
_log = logs.logger("api")


class VmListQuery(Struct, frozen=True, kw_only=True):
    """The query parameters of `GET /v1/vms`."""

    after: str = ""


class ChecksumQuery(Struct, frozen=True, kw_only=True):
    """The query parameters of the checksum routes."""

    reread: bool = False


class DiskQuery(Struct, frozen=True, kw_only=True):
    """The query parameters of a disk download."""

    damaged: bool = False


def add_routes(routes: Routes, store: ReplicaStoreClient, region: str) -> None:
    """Register the routes in the order in which they are matched, and listed in the OpenAPI document."""
    _add_vm_routes(routes, store, region)
    _add_failover_commit_routes(routes, store)
    _add_recovery_point_routes(routes, store)
    _add_checksum_routes(routes, store)
    _add_failover_script_route(routes, store)
    _add_bad_ranges_route(routes, store)
    # `{disk}` also matches the names of the checksum and bad-range files, so it must come after them.
    _add_disk_route(routes, store)
    _add_site_failover_routes(routes, store)


def _add_vm_routes(routes: Routes, store: ReplicaStoreClient, region: str) -> None:
    @routes.add("GET", http_paths.API_VMS, ResponseSpec(model=Vms, media_types=(TEXT,)), query=VmListQuery)
    async def vms(request: web.BaseRequest, query: VmListQuery) -> web.Response:
        """List the replicated VMs.

        Each page has up to 500 VMs, sorted by name, with the latest recovery point of each. Use `after` to
        get the next page.
        """
        _, stored = await store.request(
            "GET", http_paths.DWCP_RECOVERY_POINTS, StoredVms, query={"after": query.after}
        )
        listed = tuple(_annotate(each, region) for each in stored.machines[:MAX_PAGE_SIZE])
        next_name = listed[-1].name if len(stored.machines) > MAX_PAGE_SIZE else None
        page = Vms(vms=listed, next=next_name, capacity=stored.capacity, drill=stored.drill)
        return Representations(page, text_format.format_vms(page)).negotiate(request)

    @routes.add("GET", _VM_PATH, ResponseSpec(model=VmWithPoints, media_types=(TEXT,)))
    async def vm(request: web.BaseRequest, name: str) -> web.Response:
        """Get a VM with all its recovery points."""
        _, stored = await store.request("GET", _store_path(name), VmWithPoints)
        annotated = _annotate(stored, region)
        return Representations(annotated, text_format.format_vm(annotated)).negotiate(request)

    @routes.add("DELETE", _VM_PATH, NO_CONTENT)
    async def forget_vm(request: web.BaseRequest, name: str) -> web.Response:
        """Delete all recovery points of a VM.

        Stop its replication first. Returns 409 while a recovery point is arriving.
        """
        await store.request("DELETE", _store_path(name), NoneType)
        logs.event(_log, "vm-forgotten", name=name, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)


def _add_failover_commit_routes(routes: Routes, store: ReplicaStoreClient) -> None:
    @routes.add("POST", _FAILOVER_PATH, ResponseSpec(model=Takeover), body=Started)
    async def take_over(request: web.BaseRequest, name: str, body: Started) -> web.Response:
        """Commit a failover.

        Recovery points that the old source sends from now on are stored separately as diverged. The request
        is idempotent.
        """
        by = request[CALLER].name
        scoped_token.check_point(request[CALLER], body.point)
        issued = request[CALLER].issued
        payload = {"by": by, "script_issued": issued and issued.isoformat(), **structs.asdict(body)}
        _, failover = await store.request(
            "POST", f"{_store_path(name)}/takeover", Takeover, json_body=payload
        )
        logs.event(_log, "vm-taken-over", name=name, by=by, point=failover.point)
        return json_response(failover)

    @routes.add("DELETE", _FAILOVER_PATH, NO_CONTENT)
    async def give_back(request: web.BaseRequest, name: str) -> web.Response:
        """Undo a failover commit. The next recovery point that arrives becomes the latest one."""
        await store.request("DELETE", f"{_store_path(name)}/takeover", NoneType)
        logs.event(_log, "vm-given-back", name=name, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)


def _add_recovery_point_routes(routes: Routes, store: ReplicaStoreClient) -> None:
    @routes.add("GET", _POINT_PATH, ResponseSpec(model=PointWithRecord))
    async def one_point(_request: web.BaseRequest, name: str, point: str) -> web.Response:
        """Get a recovery point with the VM configuration."""
        _, stored = await store.request("GET", child_path(_store_path(name), point), PointWithRecord)
        return json_response(stored)

    @routes.add("DELETE", _POINT_PATH, NO_CONTENT)
    async def delete_point(request: web.BaseRequest, name: str, point: str) -> web.Response:
        """Delete one recovery point.

        Returns 409 for the VM's last good recovery point, and for an hour after its disks were last read,
        because a failover may still need them.
        """
        await store.request("DELETE", child_path(_store_path(name), point), NoneType)
        logs.event(_log, "recovery-point-deleted", name=name, point=point, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)


def _add_checksum_routes(routes: Routes, store: ReplicaStoreClient) -> None:
    @routes.add("GET", f"{_POINT_PATH}/SHA256SUMS.txt", _CHECKSUMS_RESPONSE, query=ChecksumQuery)
    async def sha256_sums(
        _request: web.BaseRequest, name: str, point: str, query: ChecksumQuery
    ) -> web.StreamResponse:
        """Get the checksums of the raw disk images.

        The format is that of `sha256sum -c`. The first request waits while the disks are read, and reports
        progress in lines that start with `#`. After a checksum mismatch, set `reread` to verify the stored
        disks again, at most once a minute per disk.
        """
        return await checksum_response(
            store, child_path(_store_path(name), point), thin=False, reread=query.reread
        )

    @routes.add("GET", f"{_POINT_PATH}/SHA256SUMS-qcow2.txt", _CHECKSUMS_RESPONSE, query=ChecksumQuery)
    async def sha256_sums_of_thin_disks(
        _request: web.BaseRequest, name: str, point: str, query: ChecksumQuery
    ) -> web.StreamResponse:
        """Get the checksums of the qcow2 disk images.

        Only allocated blocks are read. `reread` works as for the raw images.
        """
        return await checksum_response(
            store, child_path(_store_path(name), point), thin=True, reread=query.reread
        )


def _add_failover_script_route(routes: Routes, store: ReplicaStoreClient) -> None:
    @routes.add(
        "GET",
        f"{_VM_PATH}/start",
        ResponseSpec(model=Start, media_types=(TEXT,)),
        query=failover_script.StartQuery,
    )
    async def how_to_start(
        request: web.BaseRequest, name: str, query: failover_script.StartQuery
    ) -> web.Response:
        """Generate a failover script.

        It uses the latest good recovery point unless you set `point`. If a newer one is damaged, the script
        starts the VM and exits with 8. Make sure that the source VM is off before you run it. `for` selects
        the target hypervisor. With `atOnce`, libvirt starts the VM before its disks are downloaded (instant
        recovery).
        """
        query.overrides()
        _, stored_vm = await store.request("GET", _store_path(name), Vm, query={"points": "false"})
        point, skipped = query.point, None
        if point is None:
            if stored_vm.newest is None:
                message = f"{name!r} has no recovery point to fail over to: {stored_vm.why}"
                raise conflict(message, "another region that has a recovery point")
            if stored_vm.superseded_by is not None:
                message = f"{name!r} is {stored_vm.why}"
                raise conflict(message, f"the VM {stored_vm.superseded_by!r}, or a recovery point in `point`")
            point = stored_vm.newest.point
            if stored_vm.damaged_points or stored_vm.problem:
                _, listing = await store.request("GET", _store_path(name), VmWithPoints)
                skipped = max((each for each in listing.damaged if each > point), default=None)
        _, stored_point = await store.request("GET", child_path(_store_path(name), point), StoredPoint)
        return failover_script.script_response(request, name, stored_vm, stored_point, query, skipped=skipped)


def _add_bad_ranges_route(routes: Routes, store: ReplicaStoreClient) -> None:
    @routes.add("GET", f"{_POINT_PATH}/BAD-RANGES.txt", _CHECKSUMS_RESPONSE)
    async def bad_ranges(_request: web.BaseRequest, name: str, point: str) -> web.StreamResponse:
        """List the bad ranges of a damaged recovery point.

        The store reads the disks for each request. Each line has a disk, an offset and a length in bytes.
        Lines that start with `#` report progress, and the last line of a full list starts with `# complete`.
        """
        return await bad_ranges_response(store, child_path(_store_path(name), point))


def _add_disk_route(routes: Routes, store: ReplicaStoreClient) -> None:
    @routes.add("GET", f"{_POINT_PATH}/{{disk}}", _DISK_RESPONSE, head=True, query=DiskQuery)
    async def disk(
        request: web.BaseRequest, name: str, point: str, disk: str, query: DiskQuery
    ) -> web.StreamResponse:
        """Download a disk of a recovery point.

        Range requests are supported. `vda` is the raw image, and `vda.qcow2` omits empty blocks.
        `nvram.state` and `tpm.state` are the UEFI variables and the TPM state.
        With `damaged`, a damaged disk is sent as it is, with zeros in place of unreadable data.
        """
        path = child_path(child_path(_store_path(name), point), disk)
        return await store.download(request, path, query={"damaged": "true"} if query.damaged else None)


def _add_site_failover_routes(routes: Routes, store: ReplicaStoreClient) -> None:
    @routes.add("GET", http_paths.API_RECOVERY, ResponseSpec(model=Recovery, media_types=(TEXT,)))
    async def recovery(request: web.BaseRequest) -> web.Response:
        """Get the boot order for a site failover.

        The order comes from the fleet file, and each VM is listed with its latest recovery point.
        """
        _, boot_order = await store.request("GET", http_paths.DWCP_RECOVERY, Recovery)
        return Representations(boot_order, text_format.format_boot_order(boot_order)).negotiate(request)

    @routes.add("POST", f"{http_paths.API_RECOVERY}/drill", ResponseSpec(model=Drill), body=DrillReport)
    async def drill_ended(request: web.BaseRequest, body: DrillReport) -> web.Response:
        """Report the result of a test failover of all VMs. The region keeps the last result."""
        payload = {"by": request[CALLER].name, **structs.asdict(body)}
        _, drill = await store.request("POST", f"{http_paths.DWCP_RECOVERY}/drill", Drill, json_body=payload)
        logs.event(_log, "drill-of-all-machines", **payload)
        return json_response(drill)


def _annotate[VmT: Vm](vm: VmT, region: str) -> VmT:
    """Add the fields that the replica store does not report: region, notes, runbook and retention summary."""
    alert = "NovaCronVmCopyMissing" if vm.newest is None else "NovaCronVmCopyLate" if vm.why else None
    if vm.damaged_points:
        alert = "NovaCronVmCopyDamaged"
    if (retention := vm.retention) is not None:
        summary = text_format.retention_summary(retention)
        vm = structs.replace(vm, retention=structs.replace(retention, summary=summary))
        if alert is None and not retention.fits:
            alert = "NovaCronVolumeSpace"
    return structs.replace(
        vm,
        region=region,
        remarks=tuple(text_format.remarks(vm)),
        runbook=None if alert is None else runbooks.url(alert),
    )


def _store_path(name: str) -> str:
    return child_path(http_paths.DWCP_RECOVERY_POINTS, name)
