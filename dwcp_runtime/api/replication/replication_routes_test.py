import asyncio
from typing import Any

import pytest
from yarl import URL

from dwcp_runtime.api.http import bodies
from tests.fakes.regional_api import ADMIN, region
from tests.fakes.transfer_engine import FakeEngine

ORDER = {"image": "vm/a b.img", "region": "lab-2"}


async def until(place, path, state):
    """The copy as soon as it is in this state."""
    while (found := (await place.ask(path))[2])["state"] != state:
        await asyncio.sleep(0.02)
    return found


async def test_an_image_is_copied_to_another_region_and_the_copy_is_followed_and_cancelled(tmp_path, etcd):
    async with region(tmp_path, etcd) as place:
        status, headers, begun = await place.ask("/v1/replications", "POST", ADMIN.token, ORDER)
        assert (status, begun["name"], begun["direction"]) == (201, "vm/a b.img", "out")
        assert (begun["state"], begun["image"]) == ("connecting", ORDER["image"])
        path = headers["Location"]
        assert path == f"/v1/replications/{begun['id']}"
        running = await until(place, path, "running")
        assert (await place.ask("/v1/replications"))[2] == {"replications": [running], "error": None}
        _, _, page = await place.ask("/v1/replications", Accept="text/plain")
        assert "vm/a b.img  to " in page
        assert (await place.ask(path, "DELETE", ADMIN.token))[0] == 202
        await until(place, path, "cancelled")
        while (answer := await place.ask(path, "DELETE", ADMIN.token))[0] != 200:
            await asyncio.sleep(0.02)
        assert (answer[2]["state"], answer[2]["code"]) == ("cancelled", "cancelled")
        assert answer[2]["ended"] >= answer[2]["ordered"]


async def test_the_same_order_with_the_same_idempotency_key_is_one(tmp_path, etcd):
    async with region(tmp_path, etcd) as place:

        async def order(key, body):
            return await place.ask("/v1/replications", "POST", ADMIN.token, body, **{"Idempotency-Key": key})

        answers = await asyncio.gather(*(order("a", ORDER) for _ in range(5)))
        assert {(status, told["id"]) for status, _, told in answers} == {(201, answers[0][2]["id"])}
        await until(place, answers[0][1]["Location"], "running")
        assert (await order("a", ORDER))[2] == answers[0][2]
        status, _, told = await order("a", {**ORDER, "name": "x"})
        assert (status, told["error"]) == (
            422,
            "Idempotency-Key: this key was already used for a different request",
        )
        status, _, told = await order("b", ORDER)
        assert (status, told["allowed"]) == (409, f"another name, or GET {answers[0][1]['Location']}")


@pytest.mark.slow
async def test_an_order_guards_what_the_other_region_has_under_the_name(tmp_path, etcd):
    engine = FakeEngine()
    async with region(tmp_path, etcd, engine) as place:
        for name, headers, replaces in (
            ("a", {}, "older"),
            ("b", {"If-None-Match": "*"}, "nothing"),
            ("c", {"If-Match": "*"}, "anything"),
            ("d", {"If-Match": '"1f-2a-3b"'}, "1f-2a-3b"),
        ):
            order = {**ORDER, "name": name}
            status, found, _ = await place.ask("/v1/replications", "POST", ADMIN.token, order, **headers)
            assert status == 201
            await until(place, found["Location"], "running")
            assert engine.sent[-1].order.replaces == replaces


async def test_a_guard_that_cannot_be_kept_is_refused(tmp_path):
    async with region(tmp_path) as place:
        for headers in (
            {"If-None-Match": '"1f-2a-3b"'},
            {"If-Match": "1f-2a-3b"},
            {"If-Match": '"x"'},
            {"If-Match": "*", "If-None-Match": "*"},
        ):
            status, _, told = await place.ask("/v1/replications", "POST", ADMIN.token, ORDER, **headers)
            assert status == 400, headers
            assert told["allowed"].startswith("one of If-None-Match: *")


async def test_without_consensus_no_order_is_taken_and_what_the_store_does_is_still_told(tmp_path):
    async with region(tmp_path) as place:
        status, headers, told = await place.ask("/v1/replications", "POST", ADMIN.token, ORDER)
        assert (status, headers["Retry-After"]) == (503, "5")
        assert told["error"].startswith(
            "the region's consensus cluster cannot store replication jobs right now: "
        )
        status, _, told = await place.ask("/v1/replications")
        assert (status, told["replications"]) == (200, [])
        assert told["error"].startswith(
            "the region's consensus cluster cannot store replication jobs right now: "
        )
        page = (await place.ask("/v1/replications", Accept="text/plain"))[2]
        assert "Queued jobs are not shown: the region's consensus" in page
        assert (await place.ask("/v1/replications/0123456789abcdef"))[0] == 503


WRONG: list[tuple[Any, int, str, str]] = [
    ({**ORDER, "image": "x"}, 400, "image: 'x' does not exist", "an image listed by GET /v1/images"),
    ({**ORDER, "image": ""}, 400, "image: ", "a JSON object with image"),
    ({**ORDER, "baseline": "x"}, 400, "baseline: 'x' does not exist", "an image listed by GET /v1/images"),
    ({**ORDER, "image": "../x"}, 400, "name: '../x' is not a valid destination name", "the relative path"),
    ({**ORDER, "region": "lab-9"}, 400, "region: unknown peer 'lab-9'", "lab-2"),
    ({"image": "x"}, 400, "region: ", "a JSON object with image, region, name (optional)"),
    (
        {**ORDER, "until": "2020-01-01T00:00:00Z"},
        400,
        "until: this time is in the past",
        "a time in the future",
    ),
    ({**ORDER, "until": "2020-01-01T00:00Z"}, 400, "until: this time is in the past", "a time in the future"),
    ({**ORDER, "until": 1_577_836_800_000}, 400, "until: this time is in the past", "a time in the future"),
    ({**ORDER, "until": "2020-01-01"}, 400, "until: ", "a JSON object with image"),
    ({**ORDER, "base": "x"}, 400, "base: ", "a JSON object with image, region, name (optional)"),
    ([], 400, "", "a JSON object with image, region"),
    ({**ORDER, "name": "x" * (64 << 10)}, 413, "the request body is too large", "at most 65536 bytes"),
]


async def test_an_order_that_cannot_be_taken_says_which_field_is_wrong(tmp_path):
    async with region(tmp_path) as place:
        for order, status, error, allowed in WRONG:
            found, _, told = await place.ask("/v1/replications", "POST", ADMIN.token, order)
            assert found == status, order
            assert told["error"].startswith(error)
            assert told["allowed"].startswith(allowed), told


@pytest.mark.parametrize("stays", [True, False])
async def test_a_body_that_does_not_arrive_is_not_waited_for(tmp_path, monkeypatch, caplog, stays):
    monkeypatch.setattr(bodies, "SECONDS", 0.2)
    async with region(tmp_path) as place:
        reader, writer = await asyncio.open_connection("127.0.0.1", URL(place.base).port)
        head = f"POST /v1/replications HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {ADMIN.token}\r\n"
        writer.write(f"{head}Content-Length: 100\r\n\r\n{{".encode())
        if stays:
            assert b" 408 " in await reader.readline()
        writer.close()
        while not any(each.value for each in next(place.board.collect()).samples):
            await asyncio.sleep(0.01)
    assert "request-fault" not in caplog.text
