import asyncio
from typing import Any

import pytest
from yarl import URL

from dwcp_runtime.api.http import bodies
from tests.fakes.regional_api import ADMIN, running_region
from tests.fakes.transfer_engine import FakeEngine

JOB_REQUEST = {"image": "vm/a b.img", "region": "lab-2"}


async def wait_for_state(api, path, state):
    """Poll the job until it is in `state`, and return it."""
    while (job := (await api.request(path))[2])["state"] != state:
        await asyncio.sleep(0.02)
    return job


async def test_replication_job_can_be_created_tracked_and_cancelled(tmp_path, etcd):
    async with running_region(tmp_path, etcd) as api:
        status, headers, created = await api.request("/v1/replications", "POST", ADMIN.token, JOB_REQUEST)
        assert (status, created["name"], created["direction"]) == (201, "vm/a b.img", "out")
        assert (created["state"], created["image"]) == ("connecting", JOB_REQUEST["image"])
        path = headers["Location"]
        assert path == f"/v1/replications/{created['id']}"
        running = await wait_for_state(api, path, "running")
        assert (await api.request("/v1/replications"))[2] == {"replications": [running], "error": None}
        _, _, text = await api.request("/v1/replications", Accept="text/plain")
        assert "vm/a b.img  to " in text
        assert (await api.request(path, "DELETE", ADMIN.token))[0] == 202
        await wait_for_state(api, path, "cancelled")
        while (response := await api.request(path, "DELETE", ADMIN.token))[0] != 200:
            await asyncio.sleep(0.02)
        assert (response[2]["state"], response[2]["code"]) == ("cancelled", "cancelled")
        assert response[2]["ended"] >= response[2]["ordered"]


async def test_requests_with_the_same_idempotency_key_create_one_job(tmp_path, etcd):
    async with running_region(tmp_path, etcd) as api:

        async def submit(key, request):
            return await api.request(
                "/v1/replications", "POST", ADMIN.token, request, **{"Idempotency-Key": key}
            )

        responses = await asyncio.gather(*(submit("a", JOB_REQUEST) for _ in range(5)))
        assert {(status, body["id"]) for status, _, body in responses} == {(201, responses[0][2]["id"])}
        await wait_for_state(api, responses[0][1]["Location"], "running")
        assert (await submit("a", JOB_REQUEST))[2] == responses[0][2]
        status, _, body = await submit("a", {**JOB_REQUEST, "name": "x"})
        assert (status, body["error"]) == (
            422,
            "Idempotency-Key: this key was already used for a different request",
        )
        status, _, body = await submit("b", JOB_REQUEST)
        assert (status, body["allowed"]) == (409, f"another name, or GET {responses[0][1]['Location']}")


@pytest.mark.slow
async def test_precondition_headers_are_passed_to_the_transfer(tmp_path, etcd):
    engine = FakeEngine()
    async with running_region(tmp_path, etcd, engine) as api:
        for name, headers, replaces in (
            ("a", {}, "older"),
            ("b", {"If-None-Match": "*"}, "nothing"),
            ("c", {"If-Match": "*"}, "anything"),
            ("d", {"If-Match": '"1f-2a-3b"'}, "1f-2a-3b"),
        ):
            request = {**JOB_REQUEST, "name": name}
            status, response_headers, _ = await api.request(
                "/v1/replications", "POST", ADMIN.token, request, **headers
            )
            assert status == 201
            await wait_for_state(api, response_headers["Location"], "running")
            assert engine.sent[-1].request.replaces == replaces


async def test_invalid_precondition_headers_are_rejected(tmp_path):
    async with running_region(tmp_path) as api:
        for headers in (
            {"If-None-Match": '"1f-2a-3b"'},
            {"If-Match": "1f-2a-3b"},
            {"If-Match": '"x"'},
            {"If-Match": "*", "If-None-Match": "*"},
        ):
            status, _, body = await api.request(
                "/v1/replications", "POST", ADMIN.token, JOB_REQUEST, **headers
            )
            assert status == 400, headers
            assert body["allowed"].startswith("one of If-None-Match: *")


async def test_without_consensus_jobs_are_rejected_but_transfers_are_still_listed(tmp_path):
    async with running_region(tmp_path) as api:
        status, headers, body = await api.request("/v1/replications", "POST", ADMIN.token, JOB_REQUEST)
        assert (status, headers["Retry-After"]) == (503, "5")
        assert body["error"].startswith(
            "the region's consensus cluster cannot store replication jobs right now: "
        )
        status, _, body = await api.request("/v1/replications")
        assert (status, body["replications"]) == (200, [])
        assert body["error"].startswith(
            "the region's consensus cluster cannot store replication jobs right now: "
        )
        text = (await api.request("/v1/replications", Accept="text/plain"))[2]
        assert "Queued jobs are not shown: the region's consensus" in text
        assert (await api.request("/v1/replications/0123456789abcdef"))[0] == 503


INVALID_REQUESTS: list[tuple[Any, int, str, str]] = [
    ({**JOB_REQUEST, "image": "x"}, 400, "image: 'x' does not exist", "an image listed by GET /v1/images"),
    ({**JOB_REQUEST, "image": ""}, 400, "image: ", "a JSON object with image"),
    (
        {**JOB_REQUEST, "baseline": "x"},
        400,
        "baseline: 'x' does not exist",
        "an image listed by GET /v1/images",
    ),
    (
        {**JOB_REQUEST, "image": "../x"},
        400,
        "name: '../x' is not a valid destination name",
        "the relative path",
    ),
    ({**JOB_REQUEST, "region": "lab-9"}, 400, "region: unknown peer 'lab-9'", "lab-2"),
    ({"image": "x"}, 400, "region: ", "a JSON object with image, region, name (optional)"),
    (
        {**JOB_REQUEST, "until": "2020-01-01T00:00:00Z"},
        400,
        "until: this time is in the past",
        "a time in the future",
    ),
    (
        {**JOB_REQUEST, "until": "2020-01-01T00:00Z"},
        400,
        "until: this time is in the past",
        "a time in the future",
    ),
    ({**JOB_REQUEST, "until": 4_102_444_800_000}, 400, "until: Timestamp is out of range", "a JSON object"),
    ({**JOB_REQUEST, "until": "2020-01-01"}, 400, "until: ", "a JSON object with image"),
    ({**JOB_REQUEST, "base": "x"}, 400, "base: ", "a JSON object with image, region, name (optional)"),
    ([], 400, "", "a JSON object with image, region"),
    ({**JOB_REQUEST, "name": "x" * (64 << 10)}, 413, "the request body is too large", "at most 65536 bytes"),
]


async def test_invalid_job_request_names_the_wrong_field(tmp_path):
    async with running_region(tmp_path) as api:
        for request, status, error, allowed in INVALID_REQUESTS:
            actual_status, _, body = await api.request("/v1/replications", "POST", ADMIN.token, request)
            assert actual_status == status, request
            assert body["error"].startswith(error)
            assert body["allowed"].startswith(allowed), body


@pytest.mark.parametrize("stays_connected", [True, False])
async def test_incomplete_body_times_out_without_an_internal_error(
    tmp_path, monkeypatch, caplog, stays_connected
):
    monkeypatch.setattr(bodies, "BODY_TIMEOUT_SECONDS", 0.2)
    async with running_region(tmp_path) as api:
        reader, writer = await asyncio.open_connection("127.0.0.1", URL(api.base).port)
        head = f"POST /v1/replications HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {ADMIN.token}\r\n"
        writer.write(f"{head}Content-Length: 100\r\n\r\n{{".encode())
        if stays_connected:
            assert b" 408 " in await reader.readline()
        writer.close()
        while not any(each.value for each in next(api.board.collect()).samples):
            await asyncio.sleep(0.01)
    assert "request-fault" not in caplog.text
