import asyncio
import json

import aiohttp
import pytest

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.node_agent import admin
from dwcp_runtime.node_agent.admin import MAX_BODY_BYTES, Phase
from dwcp_runtime.node_agent.admin_access import AccessPolicy
from dwcp_runtime.process.http_port import EVICTION_GRACE_SECONDS
from dwcp_runtime.transport.progress import Progress, State
from tests.fakes.agent_admin import TRANSFER_BODY, running_admin
from tests.fakes.transfer_agent import admin_request

TOKEN = "0123456789abcdef"


async def test_probes_use_contract_paths_and_readiness_reports_phase(server):
    _, live, ready = ports.HEALTH_PATHS[names.DWCP]
    assert await server.request("GET", live) == (200, {"status": "ok"})
    status, response = await server.request("GET", ready)
    assert (status, response["phase"]) == (503, "starting")
    server.admin.phase = Phase.SERVING
    assert await server.request("GET", ready) == (200, {"ready": True})
    server.admin.phase = Phase.DRAINING
    status, response = await server.request("GET", ready)
    assert (status, response["phase"]) == (503, "draining")
    assert response["reason"]


@pytest.fixture
def low_connection_limit(monkeypatch):
    monkeypatch.setattr(admin, "MAX_UNAUTHENTICATED_CONNECTIONS", 3)


async def test_idle_connections_are_limited_and_free_their_slots_on_close(low_connection_limit, server):
    idle = [await asyncio.open_connection("127.0.0.1", server.admin.port) for _ in range(3)]
    reader, writer = await asyncio.open_connection("127.0.0.1", server.admin.port)
    assert await reader.read() == b""
    writer.close()
    for _, connection in idle:
        connection.close()
        await connection.wait_closed()
    assert (await server.request("GET", "/healthz"))[0] == 200


async def test_connection_flood_from_one_host_does_not_block_probes(low_connection_limit, server):
    port, other = server.admin.port, ("127.77.0.1", 0)
    idle = [await asyncio.open_connection("127.0.0.1", port, local_addr=other) for _ in range(5)]
    for _ in range(5):
        assert (await admin_request(port, "GET", "/healthz"))[0] == 200
    for _, connection in idle:
        connection.close()


@pytest.mark.parametrize(
    "partial_request",
    [b"", b"GET /healthz HT", b"PUT /files/x HTTP/1.1\r\nHost: a\r\nContent-Length: 99\r\n\r\n{"],
)
async def test_unfinished_requests_do_not_block_other_clients(low_connection_limit, server, partial_request):
    server.access = AccessPolicy(token=TOKEN)
    others = []
    for _ in range(300):
        reader, writer = await asyncio.open_connection("127.0.0.1", server.admin.port)
        writer.write(partial_request)
        others.append((reader, writer))
    # This is shorter than the normal timeouts for an idle connection or an incomplete body.
    async with asyncio.timeout(8):
        while True:
            try:
                assert (await admin_request(server.admin.port, "GET", "/healthz"))[0] == 200
                break
            except (OSError, aiohttp.ClientError):
                await asyncio.sleep(0.05)
    for _, writer in others:
        writer.close()


async def test_connection_flood_does_not_evict_authenticated_request(low_connection_limit, server):
    server.access = AccessPolicy(token=TOKEN)
    reader, writer = await asyncio.open_connection("127.0.0.1", server.admin.port)
    head = f"PUT /files/x HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {TOKEN}\r\nContent-Length: 2\r\n\r\n"
    writer.write(f"{head}a".encode())
    await asyncio.sleep(EVICTION_GRACE_SECONDS)
    others = [await asyncio.open_connection("127.0.0.1", server.admin.port) for _ in range(9)]
    writer.write(b"b")
    assert b" 201 " in await reader.readline()
    for _, connection in (*others, (reader, writer)):
        connection.close()


async def test_connection_closes_soon_after_request_is_rejected_before_its_body(server):
    reader, writer = await asyncio.open_connection("127.0.0.1", server.admin.port)
    writer.write(b"POST /transfers HTTP/1.1\r\nHost: a\r\nOrigin: http://b\r\nContent-Length: 99\r\n\r\n{")
    assert b" 403 " in await reader.readline()
    async with asyncio.timeout(5):
        await reader.read()
    writer.close()


async def test_duplicate_transfer_request_returns_409_with_running_transfer(server):
    key = await server.start()
    status, response = await server.request("POST", "/transfers", json=TRANSFER_BODY)
    assert status == 409
    assert f"/transfers/{key}" in response["allowed"]
    assert len(server.engine.sent) == 1


async def test_transfer_can_be_started_fetched_listed_and_cancelled(server, tmp_path):
    key = await server.start()
    assert server.headers["Location"] == f"/transfers/{key}"
    (sent,) = server.engine.sent
    assert (sent.request.path, sent.request.endpoint) == (tmp_path / "disk.img", "two:8888")
    status, entry = await server.request("GET", f"/transfers/{key}")
    assert (status, entry["id"], entry["state"], entry["ratio"]) == (200, key, "running", 0.0)
    assert await server.request("GET", "/transfers") == (200, {"transfers": [entry]})
    status, response = await server.request("DELETE", f"/transfers/{key}")
    assert status == 202
    await server.transfers.wait_idle()
    status, response = await server.request("DELETE", f"/transfers/{key}")
    assert (status, response["state"]) == (200, "cancelled")


async def test_incoming_transfer_cannot_be_cancelled_by_receiver(server):
    server.engine.incoming.shown = [
        Progress(transfer="ab", name="n", peer="lab-2", direction="in", state=State.RUNNING)
    ]
    status, response = await server.request("DELETE", "/transfers/ab")
    assert (status, response["error"]) == (
        409,
        "this is an incoming transfer, which only its sender can cancel",
    )


@pytest.mark.parametrize(
    ("method", "path", "options", "status"),
    [
        ("POST", "/transfers", {"data": b"{", "headers": {"Content-Type": "application/json"}}, 400),
        ("POST", "/transfers", {"json": {**TRANSFER_BODY, "peer": "lab-9"}}, 400),
        ("POST", "/transfers", {"json": {**TRANSFER_BODY, "path": "/etc/passwd"}}, 400),
        ("POST", "/transfers", {"json": {**TRANSFER_BODY, "name": "x" * MAX_BODY_BYTES}}, 413),
        ("POST", "/transfers", {"data": b"path=disk.img"}, 415),
        ("POST", "/transfers", {"json": TRANSFER_BODY, "headers": {"Origin": "http://evil.example"}}, 403),
        ("GET", "/transfers/none", {}, 404),
        ("DELETE", "/transfers/none", {}, 404),
        ("GET", "/transfers/none/events", {}, 404),
        ("GET", "/v1/transfers", {}, 404),
        ("PUT", "/transfers", {}, 405),
    ],
)
async def test_error_response_is_json_with_error_and_allowed(server, method, path, options, status):
    actual_status, response = await server.request(method, path, **options)
    assert actual_status == status
    assert response.keys() == {"error", "allowed"}
    assert response["error"] and response["allowed"]
    assert server.engine.sent == []


async def test_client_disconnect_during_body_is_not_logged_as_fault(server, caplog):
    reader, writer = await asyncio.open_connection("127.0.0.1", server.admin.port)
    headers = "Content-Type: application/json\r\nContent-Length: 9\r\nExpect: 100-continue"
    writer.write(f"POST /transfers HTTP/1.1\r\nHost: a\r\n{headers}\r\n\r\n".encode())
    assert b"100" in await reader.readline()
    writer.transport.abort()
    assert caplog.messages == []


async def test_incomplete_body_times_out_with_408(server):
    reader, writer = await asyncio.open_connection("127.0.0.1", server.admin.port)
    writer.write(b"POST /transfers HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n")
    writer.write(b"Content-Length: 10\r\n\r\n{")
    assert b" 408 " in await reader.readline()
    writer.close()


async def test_token_is_required_for_changes_but_not_for_reads(server):
    server.access = AccessPolicy(token=TOKEN)
    for path in ("/healthz", "/metrics", "/links", "/transfers"):
        assert (await server.request("GET", path))[0] == 200
    status, _ = await server.request("POST", "/transfers", json=TRANSFER_BODY)
    assert (status, server.headers["WWW-Authenticate"]) == (401, "Bearer")
    status, _ = await server.request("DELETE", "/transfers/none")
    assert status == 401
    headers = {"Authorization": f"Bearer {TOKEN}"}
    assert (await server.request("POST", "/transfers", json=TRANSFER_BODY, headers=headers))[0] == 201


async def test_draining_agent_returns_503_with_retry_after(server):
    server.transfers.drain()
    status, response = await server.request("POST", "/transfers", json=TRANSFER_BODY)
    assert (status, server.headers["Retry-After"]) == (503, "5")
    assert "draining" in response["error"]


def events(raw):
    return [dict(line.split(": ", 1) for line in block.splitlines()) for block in raw.split("\n\n") if block]


async def test_event_stream_reports_progress_until_transfer_finishes(server):
    key = await server.start()
    async with server.client.get(f"/transfers/{key}/events") as response:
        assert response.content_type == "text/event-stream"
        first = (await response.content.readuntil(b"\n\n")).decode()
        server.engine.sent[0].advance(durable=5)
        server.engine.sent[0].end()
        rest = (await response.content.read()).decode()
    received = events(first + rest)
    assert [(each["id"], each["event"]) for each in received] == [("1", "progress"), ("2", "progress")]
    data = [json.loads(each["data"]) for each in received]
    assert [(each["state"], each["durable"]) for each in data] == [("running", 0), ("done", 5)]
    assert data[0]["id"] == key


async def test_event_stream_reconnect_after_transfer_finished_returns_204(server):
    key = await server.start()
    server.engine.sent[0].end()
    await server.transfers.wait_idle()
    status, _ = await server.request("GET", f"/transfers/{key}/events", headers={"Last-Event-ID": "2"})
    assert status == 204
    status, text = await server.request("GET", f"/transfers/{key}/events")
    assert (status, len(events(text))) == (200, 1)


async def test_event_streams_are_limited_and_free_their_slots(server):
    key = await server.start()
    async with server.client.get(f"/transfers/{key}/events") as response:
        await response.content.readuntil(b"\n\n")
        status, rejection = await server.request("GET", f"/transfers/{key}/events")
        assert status == 503
        assert "too many" in rejection["error"]
        server.engine.sent[0].end()
        await response.content.read()
    while (status := (await server.request("GET", f"/transfers/{key}/events"))[0]) == 503:
        pass
    assert status == 200


async def test_handler_exception_returns_500_without_details(server):
    def broken(_order):
        raise RuntimeError("hunter2")

    server.engine.send = broken
    status, response = await server.request("POST", "/transfers", json=TRANSFER_BODY)
    assert status == 500
    assert "hunter2" not in json.dumps(response)
    assert (await server.request("GET", "/healthz"))[0] == 200


async def test_unknown_host_header_is_rejected_to_prevent_dns_rebinding(server):
    hosts = {"localhost:9101": 200, "10.0.0.7:9101": 200, "novacron-dwcp-network": 200, "page.example": 421}
    for host, status in hosts.items():
        for path in ("/files", "/healthz"):
            actual_status, response = await server.request("GET", path, headers={"Host": host})
            assert actual_status == status, host
    assert "--allow-host" in response["allowed"]


IDEMPOTENT_PATH = "/transfers/0123456789abcdef-1"


async def test_put_with_client_id_is_idempotent_across_restart(tmp_path):
    async with running_admin(tmp_path) as server:
        assert (await server.request("PUT", f"{IDEMPOTENT_PATH}?check", json=TRANSFER_BODY))[0] == 204
        responses = await asyncio.gather(
            *(server.request("PUT", IDEMPOTENT_PATH, json=TRANSFER_BODY) for _ in range(5))
        )
        assert sorted(status for status, _ in responses) == [200, 200, 200, 200, 201]
        (sent,) = server.engine.sent
        sent.end()
        await server.transfers.wait_idle()
        (tmp_path / "disk.img").unlink()
        assert (await server.request("PUT", IDEMPOTENT_PATH, json=TRANSFER_BODY))[1]["state"] == "done"
    async with running_admin(tmp_path) as restarted:
        status, entry = await restarted.request("PUT", IDEMPOTENT_PATH, json=TRANSFER_BODY)
        assert (status, entry["state"], restarted.engine.sent) == (200, "done", [])


async def test_client_id_cancelled_in_advance_never_starts(server):
    assert (await server.request("DELETE", IDEMPOTENT_PATH))[1]["state"] == "cancelled"
    status, entry = await server.request("PUT", IDEMPOTENT_PATH, json=TRANSFER_BODY)
    assert (status, entry["state"], server.engine.sent) == (200, "cancelled", [])


async def test_malformed_client_id_is_rejected(server):
    for key in ("..%2Fx", "x", "0123456789abcdef"):
        status, response = await server.request("PUT", f"/transfers/{key}", json=TRANSFER_BODY)
        assert (status, response["error"][:4]) == (400, "id: ")
