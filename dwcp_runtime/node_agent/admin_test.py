import asyncio
import json

import aiohttp
import pytest

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.node_agent import admin
from dwcp_runtime.node_agent.admin import MOST_BODY_BYTES, Phase
from dwcp_runtime.node_agent.admin_access import Access
from dwcp_runtime.process.http_port import PATIENCE_SECONDS
from dwcp_runtime.transport.progress import Progress, State
from tests.fakes.agent_admin import ORDER, opened
from tests.fakes.transfer_agent import ask

TOKEN = "0123456789abcdef"


async def test_the_probes_are_answered_at_the_contracts_paths_and_say_why_not(place):
    _, live, ready = ports.HEALTH_PATHS[names.DWCP]
    assert await place.ask("GET", live) == (200, {"status": "ok"})
    status, answer = await place.ask("GET", ready)
    assert (status, answer["phase"]) == (503, "starting")
    place.admin.phase = Phase.SERVING
    assert await place.ask("GET", ready) == (200, {"ready": True})
    place.admin.phase = Phase.DRAINING
    status, answer = await place.ask("GET", ready)
    assert (status, answer["phase"]) == (503, "draining")
    assert answer["reason"]


@pytest.fixture
def few_places(monkeypatch):
    monkeypatch.setattr(admin, "MOST_STRANGERS", 3)


async def test_idle_connections_take_no_more_than_their_number_and_give_it_back(few_places, place):
    idle = [await asyncio.open_connection("127.0.0.1", place.admin.port) for _ in range(3)]
    reader, writer = await asyncio.open_connection("127.0.0.1", place.admin.port)
    assert await reader.read() == b""
    writer.close()
    for _, one in idle:
        one.close()
        await one.wait_closed()
    assert (await place.ask("GET", "/healthz"))[0] == 200


async def test_a_host_with_very_many_connections_keeps_no_probe_out(few_places, place):
    port, other = place.admin.port, ("127.77.0.1", 0)
    idle = [await asyncio.open_connection("127.0.0.1", port, local_addr=other) for _ in range(5)]
    for _ in range(5):
        assert (await ask(port, "GET", "/healthz"))[0] == 200
    for _, one in idle:
        one.close()


@pytest.mark.parametrize(
    "beginning",
    [b"", b"GET /healthz HT", b"PUT /files/x HTTP/1.1\r\nHost: a\r\nContent-Length: 99\r\n\r\n{"],
)
async def test_requests_that_never_end_shut_the_port_for_nobody(few_places, place, beginning):
    place.access = Access(token=TOKEN)
    others = []
    for _ in range(300):
        reader, writer = await asyncio.open_connection("127.0.0.1", place.admin.port)
        writer.write(beginning)
        others.append((reader, writer))
    # Less than a silent connection or the rest of a body is waited for where nobody else wants its place.
    async with asyncio.timeout(8):
        while True:
            try:
                assert (await ask(place.admin.port, "GET", "/healthz"))[0] == 200
                break
            except (OSError, aiohttp.ClientError):
                await asyncio.sleep(0.05)
    for _, writer in others:
        writer.close()


async def test_a_crowd_ends_no_request_of_somebody_with_a_right(few_places, place):
    place.access = Access(token=TOKEN)
    reader, writer = await asyncio.open_connection("127.0.0.1", place.admin.port)
    head = f"PUT /files/x HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {TOKEN}\r\nContent-Length: 2\r\n\r\n"
    writer.write(f"{head}a".encode())
    await asyncio.sleep(PATIENCE_SECONDS)
    others = [await asyncio.open_connection("127.0.0.1", place.admin.port) for _ in range(9)]
    writer.write(b"b")
    assert b" 201 " in await reader.readline()
    for _, one in (*others, (reader, writer)):
        one.close()


async def test_who_is_refused_before_its_body_has_come_is_gone_soon(place):
    reader, writer = await asyncio.open_connection("127.0.0.1", place.admin.port)
    writer.write(b"POST /transfers HTTP/1.1\r\nHost: a\r\nOrigin: http://b\r\nContent-Length: 99\r\n\r\n{")
    assert b" 403 " in await reader.readline()
    async with asyncio.timeout(5):
        await reader.read()
    writer.close()


async def test_an_order_for_a_target_that_is_being_sent_to_names_the_running_transfer(place):
    key = await place.start()
    status, answer = await place.ask("POST", "/transfers", json=ORDER)
    assert status == 409
    assert f"/transfers/{key}" in answer["allowed"]
    assert len(place.engine.sent) == 1


async def test_a_transfer_is_started_shown_listed_and_cancelled(place, tmp_path):
    key = await place.start()
    assert place.headers["Location"] == f"/transfers/{key}"
    (sent,) = place.engine.sent
    assert (sent.order.path, sent.order.endpoint) == (tmp_path / "disk.img", "two:8888")
    status, shown = await place.ask("GET", f"/transfers/{key}")
    assert (status, shown["id"], shown["state"], shown["ratio"]) == (200, key, "running", 0.0)
    assert await place.ask("GET", "/transfers") == (200, {"transfers": [shown]})
    status, answer = await place.ask("DELETE", f"/transfers/{key}")
    assert status == 202
    await place.transfers.wait_idle()
    status, answer = await place.ask("DELETE", f"/transfers/{key}")
    assert (status, answer["state"]) == (200, "cancelled")


async def test_somebody_elses_transfer_is_cancelled_where_it_is_sent(place):
    place.engine.incoming.shown = [
        Progress(transfer="ab", name="n", peer="lab-2", direction="in", state=State.RUNNING)
    ]
    status, answer = await place.ask("DELETE", "/transfers/ab")
    assert (status, answer["error"]) == (
        409,
        "this is an incoming transfer, which only its sender can cancel",
    )


@pytest.mark.parametrize(
    ("method", "path", "options", "status"),
    [
        ("POST", "/transfers", {"data": b"{", "headers": {"Content-Type": "application/json"}}, 400),
        ("POST", "/transfers", {"json": {**ORDER, "peer": "lab-9"}}, 400),
        ("POST", "/transfers", {"json": {**ORDER, "path": "/etc/passwd"}}, 400),
        ("POST", "/transfers", {"json": {**ORDER, "name": "x" * MOST_BODY_BYTES}}, 413),
        ("POST", "/transfers", {"data": b"path=disk.img"}, 415),
        ("POST", "/transfers", {"json": ORDER, "headers": {"Origin": "http://evil.example"}}, 403),
        ("GET", "/transfers/none", {}, 404),
        ("DELETE", "/transfers/none", {}, 404),
        ("GET", "/transfers/none/events", {}, 404),
        ("GET", "/v1/transfers", {}, 404),
        ("PUT", "/transfers", {}, 405),
    ],
)
async def test_a_refusal_is_json_that_says_what_is_allowed(place, method, path, options, status):
    found, answer = await place.ask(method, path, **options)
    assert found == status
    assert answer.keys() == {"error", "allowed"}
    assert answer["error"] and answer["allowed"]
    assert place.engine.sent == []


async def test_whoever_leaves_in_the_middle_of_a_body_is_no_fault_of_the_agent(place, caplog):
    reader, writer = await asyncio.open_connection("127.0.0.1", place.admin.port)
    kind = "Content-Type: application/json\r\nContent-Length: 9\r\nExpect: 100-continue"
    writer.write(f"POST /transfers HTTP/1.1\r\nHost: a\r\n{kind}\r\n\r\n".encode())
    assert b"100" in await reader.readline()
    writer.transport.abort()
    assert caplog.messages == []


async def test_a_body_that_never_comes_is_given_up(place):
    reader, writer = await asyncio.open_connection("127.0.0.1", place.admin.port)
    writer.write(b"POST /transfers HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n")
    writer.write(b"Content-Length: 10\r\n\r\n{")
    assert b" 408 " in await reader.readline()
    writer.close()


async def test_looking_needs_no_token_and_changing_does(place):
    place.access = Access(token=TOKEN)
    for path in ("/healthz", "/metrics", "/links", "/transfers"):
        assert (await place.ask("GET", path))[0] == 200
    status, _ = await place.ask("POST", "/transfers", json=ORDER)
    assert (status, place.headers["WWW-Authenticate"]) == (401, "Bearer")
    status, _ = await place.ask("DELETE", "/transfers/none")
    assert status == 401
    headers = {"Authorization": f"Bearer {TOKEN}"}
    assert (await place.ask("POST", "/transfers", json=ORDER, headers=headers))[0] == 201


async def test_a_draining_agent_says_to_come_back(place):
    place.transfers.drain()
    status, answer = await place.ask("POST", "/transfers", json=ORDER)
    assert (status, place.headers["Retry-After"]) == (503, "5")
    assert "draining" in answer["error"]


def events(raw):
    return [dict(line.split(": ", 1) for line in block.splitlines()) for block in raw.split("\n\n") if block]


async def test_events_tell_the_progress_until_the_end(place):
    key = await place.start()
    async with place.client.get(f"/transfers/{key}/events") as answer:
        assert answer.content_type == "text/event-stream"
        first = (await answer.content.readuntil(b"\n\n")).decode()
        place.engine.sent[0].moves(durable=5)
        place.engine.sent[0].end()
        rest = (await answer.content.read()).decode()
    seen = events(first + rest)
    assert [(each["id"], each["event"]) for each in seen] == [("1", "progress"), ("2", "progress")]
    data = [json.loads(each["data"]) for each in seen]
    assert [(each["state"], each["durable"]) for each in data] == [("running", 0), ("done", 5)]
    assert data[0]["id"] == key


async def test_a_client_that_comes_back_after_the_end_is_told_to_stay_away(place):
    key = await place.start()
    place.engine.sent[0].end()
    await place.transfers.wait_idle()
    status, _ = await place.ask("GET", f"/transfers/{key}/events", headers={"Last-Event-ID": "2"})
    assert status == 204
    status, text = await place.ask("GET", f"/transfers/{key}/events")
    assert (status, len(events(text))) == (200, 1)


async def test_followers_are_bounded_and_their_places_come_free(place):
    key = await place.start()
    async with place.client.get(f"/transfers/{key}/events") as answer:
        await answer.content.readuntil(b"\n\n")
        status, refusal = await place.ask("GET", f"/transfers/{key}/events")
        assert status == 503
        assert "too many" in refusal["error"]
        place.engine.sent[0].end()
        await answer.content.read()
    while (status := (await place.ask("GET", f"/transfers/{key}/events"))[0]) == 503:
        pass
    assert status == 200


async def test_a_fault_in_a_handler_is_an_answer_without_a_trace(place):
    def broken(_order):
        raise RuntimeError("hunter2")

    place.engine.send = broken
    status, answer = await place.ask("POST", "/transfers", json=ORDER)
    assert status == 500
    assert "hunter2" not in json.dumps(answer)
    assert (await place.ask("GET", "/healthz"))[0] == 200


async def test_a_web_page_that_leads_its_name_here_reads_nothing(place):
    hosts = {"localhost:9101": 200, "10.0.0.7:9101": 200, "novacron-dwcp-network": 200, "page.example": 421}
    for host, status in hosts.items():
        for path in ("/files", "/healthz"):
            found, answer = await place.ask("GET", path, headers={"Host": host})
            assert found == status, host
    assert "--allow-host" in answer["allowed"]


ONCE = "/transfers/0123456789abcdef-1"


async def test_an_id_is_one_transfer_however_often_it_is_ordered(tmp_path):
    async with opened(tmp_path) as place:
        assert (await place.ask("PUT", f"{ONCE}?check", json=ORDER))[0] == 204
        answers = await asyncio.gather(*(place.ask("PUT", ONCE, json=ORDER) for _ in range(5)))
        assert sorted(status for status, _ in answers) == [200, 200, 200, 200, 201]
        (sent,) = place.engine.sent
        sent.end()
        await place.transfers.wait_idle()
        (tmp_path / "disk.img").unlink()
        assert (await place.ask("PUT", ONCE, json=ORDER))[1]["state"] == "done"
    async with opened(tmp_path) as after_a_restart:
        status, entry = await after_a_restart.ask("PUT", ONCE, json=ORDER)
        assert (status, entry["state"], after_a_restart.engine.sent) == (200, "done", [])


async def test_an_id_that_was_cancelled_before_it_began_never_begins(place):
    assert (await place.ask("DELETE", ONCE))[1]["state"] == "cancelled"
    status, entry = await place.ask("PUT", ONCE, json=ORDER)
    assert (status, entry["state"], place.engine.sent) == (200, "cancelled", [])


async def test_an_id_is_a_name_and_no_path(place):
    for key in ("..%2Fx", "x", "0123456789abcdef"):
        status, told = await place.ask("PUT", f"/transfers/{key}", json=ORDER)
        assert (status, told["error"][:4]) == (400, "id: ")
