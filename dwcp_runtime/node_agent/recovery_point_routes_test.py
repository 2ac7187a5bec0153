import asyncio
import json
from contextlib import asynccontextmanager
from urllib.parse import quote
from uuid import UUID

import pytest

from dwcp_runtime.node_agent import file_response, recovery_point_routes
from dwcp_runtime.node_agent.admin_access import AccessPolicy
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.recovery_points import failed_attempt, store_layout
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.store_layout import RECORD_FILE, list_handles
from tests.fakes.agent_admin import running_admin

POINT = "20261222T062537.123Z"
TOKEN = "0123456789abcdef"


@pytest.fixture
@asynccontextmanager
async def server(tmp_path):
    async with running_admin(tmp_path) as harness:
        harness.access = AccessPolicy(token=TOKEN)
        harness.client.headers["Authorization"] = f"Bearer {TOKEN}"
        yield harness


def set_incoming(server, name, **fields):
    """Make the fake engine report one incoming transfer."""
    server.engine.incoming.shown = [
        Progress(
            **{"transfer": "1", "name": name, "peer": "host-1", "direction": "in", "size": 100, **fields}
        )
    ]


async def test_vm_is_listed_during_initial_sync_and_cannot_be_deleted_until_it_stops(server, store):
    store.expect()
    set_incoming(server, "recovery-points/web-1/next/vda.raw", state=State.RUNNING, durable=43)
    _, response = await server.request("GET", "/points")
    (web,) = response["machines"]
    assert (web["newest"], web["why"]) == (
        None,
        "the next recovery point is in progress: received 43 % of vda",
    )
    status, response = await server.request("DELETE", "/points/web-1")
    assert (status, response["error"]) == (409, "a recovery point of 'web-1' is being received")
    set_incoming(server, "recovery-points/web-1/next/vda.raw", state=State.FAILED, error="the disk is full")
    _, response = await server.request("GET", "/points/web-1")
    assert response["why"] == "the last sync failed: the disk is full"
    assert (await server.request("DELETE", "/points/web-1"))[0] == 204
    assert (await server.request("GET", "/points"))[1]["machines"] == []


@pytest.fixture
def single_download_slot(monkeypatch):
    monkeypatch.setattr(recovery_point_routes, "MAX_DOWNLOADS", 1)


@pytest.mark.slow
@pytest.mark.parametrize("disconnects", [True, False])
async def test_download_slot_is_freed_when_client_disconnects_or_stalls(
    single_download_slot, monkeypatch, server, store, disconnects
):
    monkeypatch.setattr(file_response, "SEND_TIMEOUT_SECONDS", 3600 if disconnects else 0.2)
    store.seal(disks={"vda": b"x" * (96 << 20)})
    path = f"/points/web-1/{POINT}/vda"
    reader, writer = await asyncio.open_connection("127.0.0.1", server.admin.port)
    writer.write(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {TOKEN}\r\n\r\n".encode())
    assert b"200 OK" in await reader.readline()
    if disconnects:
        status, response = await server.request("GET", path)
        assert (status, response["error"]) == (
            503,
            "the limit of 1 concurrent disk downloads has been reached",
        )
        writer.close()
    while (await server.request("GET", path, headers={"Range": "bytes=0-9"}))[0] != 206:
        await asyncio.sleep(0.05)
    writer.close()


async def test_vm_state_files_are_served_only_by_name_and_not_in_the_record(server, store):
    point = store.seal(firmware_state={"tpm": b"a key"})
    assert await server.request("GET", f"/points/web-1/{POINT}/tpm.state") == (200, "a key")
    _, response = await server.request("GET", f"/points/web-1/{POINT}")
    assert (response["state"], "contents" in response["record"]) == (["tpm"], False)
    status, response = await server.request("GET", f"/points/web-1/{POINT}/nvram.state")
    assert (status, response["allowed"]) == (404, "tpm.state")
    text = json.loads((point / RECORD_FILE).read_text())
    (point / RECORD_FILE).write_text(json.dumps(text | {"contents": {}}))
    status, response = await server.request("GET", f"/points/web-1/{POINT}/tpm.state")
    assert (status, "is damaged" in response["error"]) == (409, True)


@pytest.mark.parametrize(("token", "refusal"), [(TOKEN, 401), (None, 403)])
async def test_local_client_without_the_token_can_only_list_vms(server, store, token, refusal):
    store.seal()
    server.access = AccessPolicy(token=token)
    del server.client.headers["Authorization"]
    statuses = {}
    for route in server.admin.application.router.routes():
        if route.resource.canonical.startswith(("/points", "/recovery")) and route.method != "HEAD":
            path = route.resource.canonical.format(vm="web-1", point=POINT, disk="vda")
            statuses[route.method, path] = (await server.request(route.method, path))[0]
    assert ("GET", f"/points/web-1/{POINT}/vda") in statuses
    assert {request: status for request, status in statuses.items() if status != refusal} == {
        ("GET", "/points"): 200,
        ("GET", "/points/web-1"): 200,
    }


async def test_retention_keeps_recovery_point_that_is_being_downloaded(server, store):
    store.seal(0)
    assert (await server.request("GET", f"/points/web-1/{POINT}/vda"))[0] == 200
    for minute in range(1, 4):
        store.seal(minute, keep=1)
    assert (await server.request("GET", f"/points/web-1/{POINT}/vdb")) == (200, "data")


async def test_recovery_point_files_are_hidden_from_file_routes(server, store):
    store.seal()
    _, response = await server.request("GET", "/files")
    assert [each["name"] for each in response["files"]] == ["disk.img"]
    for name in ("recovery-points", "./recovery-points", "%2E/recovery-points"):
        assert (await server.request("DELETE", f"/files/{name}/web-1/{POINT}/vda.raw"))[0] == 404


@pytest.mark.parametrize("vm", ["web{1}", "{vm}", "50%", "a%2Fb", "a+b c", "ü?#;&=", ".hidden", "..."])
async def test_vm_with_special_characters_in_name_can_be_shown_failed_over_and_deleted(server, store, vm):
    store.seal(vm=vm)
    vm_path = f"/points/{quote(vm, safe='')}"
    for path in (vm_path, f"{vm_path}/{POINT}", f"{vm_path}/{POINT}/vdb/sha256"):
        assert (await server.request("GET", path))[0] == 200
    assert (await server.request("POST", f"{vm_path}/takeover", json={"by": "ann"}))[0] == 200
    assert (await server.request("DELETE", vm_path))[0] == 204
    assert list_handles(store.directory) == []


async def test_pending_vm_is_listed_with_its_failure_until_it_is_deleted(server, store):
    store.seal()
    report = SyncReport(vm="payroll", error="the snapshot failed")
    failed_attempt.record_report(store.directory, report, owner_of("kvm-1", (), ()), max_vms=9)
    reason = "the last sync failed on kvm-1: the snapshot failed"
    for path in ("/points", "/recovery"):
        payroll, web = (await server.request("GET", path))[1]["machines"]
        assert (payroll["name"], payroll["why"], web["name"]) == ("payroll", reason, "web-1")
    assert len((await server.request("GET", "/points?after=payroll"))[1]["machines"]) == 1
    _, shown = await server.request("GET", "/points/payroll")
    assert (shown["owner"], shown["newest"], shown["points"], shown["why"]) == ("kvm-1", None, [], reason)
    assert (await server.request("POST", "/points/payroll/takeover", json={"by": "ann"}))[0] == 404
    assert (await server.request("DELETE", "/points/payroll"))[0] == 204
    assert (await server.request("GET", "/points/payroll"))[0] == 404


async def test_listing_and_failover_requests_do_not_read_all_recovery_points(server, store, monkeypatch):
    store.seal()
    monkeypatch.delattr(store_layout, "_read_points")
    for path in ("/points", "/recovery"):
        assert (await server.request("GET", path))[1]["machines"][0]["problem"] is None
    assert (await server.request("GET", "/points/web-1?points=false"))[1]["newest"]["point"] == POINT
    for path in (POINT, f"{POINT}/vda"):
        assert (await server.request("GET", f"/points/web-1/{path}"))[0] == 200
    assert (await server.request("POST", "/points/web-1/takeover", json={"by": "ann"}))[0] == 200


async def test_pending_successor_blocks_the_failover_of_the_old_vm_until_it_is_deleted(server, store):
    owner = owner_of("kvm-1", (), ())
    store.seal(vm=store.expect("db", uuid=str(UUID(int=1)), owner=owner))
    report = SyncReport(vm="db", uuid=str(UUID(int=2)), error="the snapshot failed")
    failed_attempt.record_report(store.directory, report, owner, max_vms=9)
    assert (await server.request("GET", "/points"))[1]["machines"][0]["superseded_by"] == "db@kvm-1"
    assert (await server.request("GET", "/points/db"))[1]["superseded_by"] == "db@kvm-1"
    assert [each["point"] for each in (await server.request("GET", "/recovery"))[1]["machines"]] == [None] * 2
    assert (await server.request("GET", f"/points/db/{POINT}"))[0] == 200
    assert (await server.request("DELETE", "/points/db@kvm-1"))[0] == 204
    assert [each["point"] for each in (await server.request("GET", "/recovery"))[1]["machines"]] == [POINT]


async def test_repeated_deletion_spares_another_hosts_pending_namesake(server, store):
    store.seal(vm=store.expect("web", owner=owner_of("kvm-2", (), ())))
    report = SyncReport(vm="web", error="the snapshot failed")
    for status in (204, 404):
        failed_attempt.record_report(store.directory, report, owner_of("kvm-1", (), ()), max_vms=9)
        assert (await server.request("DELETE", "/points/web"))[0] == status
    assert (await server.request("GET", "/points/web@kvm-1"))[0] == 200
