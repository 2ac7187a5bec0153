import asyncio
import json
from urllib.parse import quote

import pytest

from dwcp_runtime.node_agent import file_response, recovery_point_routes
from dwcp_runtime.node_agent.admin_access import Access
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.vms.recovery_points.store_layout import RECORD, handles

POINT = "20261222T062537.123Z"


def coming(place, name, **fields):
    """Somebody sends this."""
    place.engine.incoming.shown = [
        Progress(
            **{"transfer": "1", "name": name, "peer": "host-1", "direction": "in", "size": 100, **fields}
        )
    ]


async def test_a_machine_whose_first_copy_is_on_its_way_is_listed_and_stays_known(place, store):
    store.expect()
    coming(place, "recovery-points/web-1/next/vda.raw", state=State.RUNNING, durable=43)
    _, told = await place.ask("GET", "/points")
    (web,) = told["machines"]
    assert (web["newest"], web["why"]) == (
        None,
        "the next recovery point is in progress: received 43 % of vda",
    )
    status, told = await place.ask("DELETE", "/points/web-1")
    assert (status, told["error"]) == (409, "a recovery point of 'web-1' is being received")
    coming(place, "recovery-points/web-1/next/vda.raw", state=State.FAILED, error="the disk is full")
    _, told = await place.ask("GET", "/points/web-1")
    assert told["why"] == "the last sync failed: the disk is full"
    assert (await place.ask("DELETE", "/points/web-1"))[0] == 204
    assert (await place.ask("GET", "/points"))[1]["machines"] == []


@pytest.fixture
def one_download(monkeypatch):
    monkeypatch.setattr(recovery_point_routes, "MOST_DOWNLOADS", 1)


@pytest.mark.slow
@pytest.mark.parametrize("goes_away", [True, False])
async def test_a_client_that_goes_away_or_reads_nothing_takes_no_room(
    one_download, monkeypatch, place, store, goes_away
):
    monkeypatch.setattr(file_response, "PATIENCE_SECONDS", 3600 if goes_away else 0.2)
    store.seal(disks={"vda": b"x" * (96 << 20)})
    path = f"/points/web-1/{POINT}/vda"
    reader, writer = await asyncio.open_connection("127.0.0.1", place.admin.port)
    writer.write(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    assert b"200 OK" in await reader.readline()
    if goes_away:
        status, told = await place.ask("GET", path)
        assert (status, told["error"]) == (503, "the limit of 1 concurrent disk downloads has been reached")
        writer.close()
    while (await place.ask("GET", path, headers={"Range": "bytes=0-9"}))[0] != 206:
        await asyncio.sleep(0.05)
    writer.close()


async def test_what_a_machine_keeps_beside_its_disks_is_got_by_name_alone(place, store):
    point = store.seal(kept={"tpm": b"a key"})
    assert await place.ask("GET", f"/points/web-1/{POINT}/tpm.state") == (200, "a key")
    _, told = await place.ask("GET", f"/points/web-1/{POINT}")
    assert (told["state"], "contents" in told["record"]) == (["tpm"], False)
    status, told = await place.ask("GET", f"/points/web-1/{POINT}/nvram.state")
    assert (status, told["allowed"]) == (404, "tpm.state")
    text = json.loads((point / RECORD).read_text())
    (point / RECORD).write_text(json.dumps(text | {"contents": {}}))
    status, told = await place.ask("GET", f"/points/web-1/{POINT}/tpm.state")
    assert (status, "is damaged" in told["error"]) == (409, True)


async def test_what_is_in_a_machine_is_for_whoever_may_change_something(place, store):
    store.seal()
    place.access = Access(token="0123456789abcdef")
    assert (await place.ask("GET", "/points/web-1"))[0] == 200
    for path in ("", "/vda", "/vda/sha256", "/tpm.state"):
        assert (await place.ask("GET", f"/points/web-1/{POINT}{path}"))[0] == 401
    assert (await place.ask("DELETE", "/points/web-1"))[0] == 401
    assert (await place.ask("POST", "/points/web-1/takeover", json={"by": "me"}))[0] == 401
    bearer = {"Authorization": "Bearer 0123456789abcdef"}
    status, told = await place.ask("GET", f"/points/web-1/{POINT}", headers=bearer)
    assert (status, told["record"]["definition"]) == (200, "[]")


async def test_a_copy_that_somebody_gets_stays_while_newer_ones_come(place, store):
    store.seal(0)
    assert (await place.ask("GET", f"/points/web-1/{POINT}/vda"))[0] == 200
    for minute in range(1, 4):
        store.seal(minute, keep=1)
    assert (await place.ask("GET", f"/points/web-1/{POINT}/vdb")) == (200, "data")


async def test_the_files_of_copies_are_no_images(place, store):
    store.seal()
    _, told = await place.ask("GET", "/files")
    assert [each["name"] for each in told["files"]] == ["disk.img"]
    for name in ("recovery-points", "./recovery-points", "%2E/recovery-points"):
        assert (await place.ask("DELETE", f"/files/{name}/web-1/{POINT}/vda.raw"))[0] == 404


@pytest.mark.parametrize("vm", ["web{1}", "{vm}", "50%", "a%2Fb", "a+b c", "ü?#;&=", ".hidden", "..."])
async def test_a_machine_of_any_name_that_the_store_takes_is_shown_sent_and_forgotten(place, store, vm):
    store.seal(vm=vm)
    there = f"/points/{quote(vm, safe='')}"
    for path in (there, f"{there}/{POINT}", f"{there}/{POINT}/vdb/sha256"):
        assert (await place.ask("GET", path))[0] == 200
    assert (await place.ask("POST", f"{there}/takeover", json={"by": "ann"}))[0] == 200
    assert (await place.ask("DELETE", there))[0] == 204
    assert handles(store.folder) == []
