"""Requests with unusual bytes or sizes get a 2xx or 4xx response, never an internal or gateway error."""

import asyncio
import json

import pytest

from tests.fakes.regional_api import ADMIN, running_region

LONG = "x" * 20_000
JOB_REQUEST = json.dumps({"image": "disk.img", "region": "lab-2"}).encode()
HEADERS = (
    *("Accept", "Authorization", "Content-Digest", "Content-Range", "Content-Type", "Expect", "Host"),
    *("Idempotency-Key", "If-Match", "If-None-Match", "If-Range", "Range", "Repr-Digest", "Sec-Fetch-Site"),
    *("traceparent", "User-Agent", "X-Forwarded-Email", "X-Forwarded-For", "X-Forwarded-Proto"),
)


async def first_response(api, line, headers=(), body=b""):
    """Send a request in Latin-1, as `http.client` does. Return the status and head of the first response."""
    fields = {
        "Host": "x",
        "Authorization": f"Bearer {ADMIN.token}",
        "Content-Length": len(body),
        **dict(headers),
    }
    head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
    reader, writer = await asyncio.open_connection("127.0.0.1", int(api.base.rpartition(":")[2]))
    writer.write(f"{line} HTTP/1.1\r\n{head}\r\n".encode("latin-1") + body)
    response = await reader.readuntil(b"\r\n\r\n")
    writer.close()
    return int(response.split()[1]), response.decode()


@pytest.mark.slow
async def test_latin_1_idempotency_key_creates_one_job(tmp_path, etcd):
    async with running_region(tmp_path, etcd, run_worker=False) as api:
        for _ in range(2):
            status, _ = await first_response(
                api, "POST /v1/replications", {"Idempotency-Key": "ü"}, JOB_REQUEST
            )
            assert status == 201
        assert len((await api.request("/v1/replications"))[2]["replications"]) == 1
        # Another key is another request, which conflicts with the first job.
        assert (await first_response(api, "POST /v1/replications", {"Idempotency-Key": "ý"}, JOB_REQUEST))[
            0
        ] == 409


async def test_latin_1_digest_is_rejected_and_not_ignored(api, tmp_path):
    assert (await first_response(api, "PUT /v1/images/a/content", {"Repr-Digest": "ü"}, b"x"))[0] == 400
    assert not (tmp_path / "a").exists()


@pytest.mark.slow
async def test_no_latin_1_or_long_header_causes_a_server_error(tmp_path, etcd):
    requests = (
        ("GET /v1/images/disk.img/content", b""),
        ("PUT /v1/images/new.img/content", b"x"),
        ("POST /v1/replications", JOB_REQUEST),
    )
    async with running_region(tmp_path, etcd, run_worker=False) as api:
        for name in HEADERS:
            for value in ("ü", LONG):
                for line, body in requests:
                    assert (await first_response(api, line, {name: value}, body))[0] < 500, (line, name)


@pytest.mark.slow
async def test_no_latin_1_or_long_name_causes_a_server_error(tmp_path, etcd):
    lines = (
        *(
            "GET /v1/vms/{}",
            "GET /v1/vms?after={}",
            "GET /v1/vms/a/start?point={}",
            "GET /v1/vms/a/points/{}/b",
        ),
        *("GET /v1/images?after={}", "GET /v1/images?prefix={}", "GET /v1/images/{}", "DELETE /v1/vms/{}"),
        *("PUT /v1/images/{}/content", "GET /v1/replications/{}", "DELETE /v1/replications/{}"),
        "DELETE /v1/schedules/{}",
    )
    async with running_region(tmp_path, etcd, run_worker=False) as api:
        for line in lines:
            for value in ("ü", "%ff", LONG, "." * 3000, "." * 256):
                assert (await first_response(api, line.format(value)))[0] < 500, (line, value[:9])
        assert (await first_response(api, f"GET /v1/vms?after={LONG}"))[0] == 400


async def test_announced_oversized_body_is_refused_without_100_continue(api):
    headers = {"Content-Length": 10**9, "Expect": "100-continue"}
    assert (await first_response(api, "POST /v1/replications", headers))[0] == 413
