import asyncio
import hashlib
from base64 import b64encode
from contextlib import asynccontextmanager
from urllib.parse import quote

import pytest
from yarl import URL

from dwcp_runtime.api.replication.image_routes import MAX_PAGE_SIZE
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, running_api


async def test_images_are_listed_as_json_and_plain_text(tmp_path, api):
    (tmp_path / "vm42").mkdir()
    (tmp_path / "vm42" / "disk.img").write_bytes(bytes(2048))
    status, _, body = await api.request("/v1/images")
    (image,) = body["images"]
    assert (status, image["name"], image["size"], body["next"]) == (200, "vm42/disk.img", 2048, None)
    assert image["modified"].endswith("Z")
    _, _, detail = await api.request("/v1/images/vm42/disk.img")
    assert {**detail, "sha256": None} == image
    _, _, text = await api.request("/v1/images", Accept="text/plain")
    assert text.splitlines()[0] == "Images: 1"
    assert text.splitlines()[2].split()[:3] == ["vm42/disk.img", "2", "KiB"]


async def test_image_list_is_paginated(tmp_path, api):
    names = sorted(f"é {number}.img" for number in range(MAX_PAGE_SIZE + 1))
    for name in names:
        (tmp_path / name).touch()
    _, _, first = await api.request("/v1/images")
    assert first["next"] == first["images"][-1]["name"] == names[-2]
    _, _, text = await api.request("/v1/images", Accept="text/plain")
    path = text.split()[-1]
    _, _, last = await api.request(path)
    assert [each["name"] for each in (*first["images"], *last["images"])] == names
    assert last["next"] is None


async def test_image_list_honors_prefix_and_limit(tmp_path, api):
    for name in ("a/1", "vm/1", "vm/2", "vm4/1", "vm42", "vn"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()

    async def names(query):
        return [each["name"] for each in (await api.request(f"/v1/images?{query}"))[2]["images"]]

    assert await names("prefix=vm") == ["vm/1", "vm/2", "vm4/1", "vm42"]
    assert await names("prefix=vm/") == ["vm/1", "vm/2"]
    assert await names("prefix=vm42") == ["vm42"]
    assert await names("prefix=x") == []
    _, _, text = await api.request("/v1/images?prefix=vm&limit=3", Accept="text/plain")
    assert text.split()[-1] == "/v1/images?prefix=vm&limit=3&after=vm4%2F1"
    assert await names(text.split()[-1].partition("?")[2]) == ["vm42"]
    for limit in ("0", "501", "x"):
        status, _, body = await api.request(f"/v1/images?limit={limit}")
        assert (status, body["error"][:7]) == (400, "limit: ")


async def test_image_with_special_characters_in_its_name_can_be_read_and_deleted(tmp_path, api):
    for name in (
        "a b.img",
        "100%.img",
        "a%2Fb.img",
        "vm/é/磁盘.img",
        "what?.img#1",
        "a+b&after=c",
        "...",
        "x/..y",
        "new\nline.img",
        "ends.img\n",
        "\x1b[31m\r.img",
    ):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
        _, _, body = await api.request("/v1/images")
        assert [each["name"] for each in body["images"]] == [name]
        for path in (f"/v1/images/{quote(name)}", f"/v1/images/{quote(name, safe='')}"):
            assert (await api.request(path))[2]["name"] == name
        assert (await api.request(path, "DELETE", ADMIN.token))[0] == 204, name
        assert not (tmp_path / name).exists()


@pytest.fixture
@asynccontextmanager
async def api_with_transfer(tmp_path):
    """An API server whose replica store is sending `disk.img`."""
    (tmp_path / "disk.img").touch()
    async with node_agent(tmp_path, "disk.img") as store, running_api(store) as api:
        yield api


async def test_image_name_cannot_traverse_to_another_store_path(api_with_transfer):
    _, _, body = await api_with_transfer.request("/v1/replications")
    (running,) = body["replications"]
    for name in (
        f"../transfers/{running['id']}",
        f"..%2Ftransfers%2F{running['id']}",
        "..",
        "%2E%2E",
        "/",
        "",
    ):
        status, _, body = await api_with_transfer.request(f"/v1/images/{name}", "DELETE", ADMIN.token)
        assert status == 404, body
    assert (await api_with_transfer.request(f"/v1/replications/{running['id']}"))[2]["state"] == "running"


async def test_errors_for_missing_or_busy_images_refer_to_api_paths(api_with_transfer):
    for method in ("GET", "DELETE"):
        assert (await api_with_transfer.request("/v1/images/x", method, ADMIN.token))[::2] == (
            404,
            {
                "error": "image: 'x' does not exist or cannot be read",
                "allowed": "an image listed by GET /v1/images",
            },
        )
    status, _, body = await api_with_transfer.request("/v1/images/disk.img", "DELETE", ADMIN.token)
    assert (status, body["error"]) == (409, "'disk.img' is being sent")
    path = body["allowed"].split()[-1]
    assert (await api_with_transfer.request(path))[2]["name"] == "disk.img"


async def test_image_upload_checks_digest_and_preconditions_and_download_supports_ranges(tmp_path, api):
    content = bytes(range(256)) * 9000
    sha256 = hashlib.sha256(content)
    digest = f"sha-256=:{b64encode(sha256.digest()).decode()}:"
    url, admin = f"{api.base}/v1/images/vm/disk.img/content", {"Authorization": f"Bearer {ADMIN.token}"}

    async def put(data, **headers):
        extra = {key.replace("_", "-"): value for key, value in headers.items()}
        async with api.client.put(url, data=data, headers={**admin, **extra}) as response:
            return response.status, response.headers

    assert (await put(content, Repr_Digest=digest.replace(digest[10], "/", 1)))[0] == 400
    assert list(tmp_path.glob("vm")) == list(tmp_path.glob(".dwcp/uploads/*")) == []
    status, response_headers = await put(content, Repr_Digest=digest, If_None_Match="*")
    assert (status, response_headers["Repr-Digest"]) == (201, digest)
    assert (tmp_path / "vm" / "disk.img").read_bytes() == content
    _, _, metadata = await api.request("/v1/images/vm/disk.img")
    assert (metadata["sha256"], f'"{metadata["tag"]}"') == (sha256.hexdigest(), response_headers["ETag"])

    assert (await put(b"old", If_None_Match="*"))[0] == 412
    assert (await put(b"old", If_Match='"another"'))[0] == 412
    async with api.client.get(url, headers={**admin, "Range": "bytes=1000-"}) as response:
        assert (response.status, await response.read()) == (206, content[1000:])
        assert response.headers["Repr-Digest"] == digest
    async with api.client.head(url, headers=admin) as response:
        assert (response.status, response.headers["Content-Length"]) == (200, str(len(content)))
    assert (await api.request("/v1/images/vm/disk.img/content"))[0] == 403
    assert (await put(b"new", If_Match=response_headers["ETag"]))[0] == 204
    assert (tmp_path / "vm" / "disk.img").read_bytes() == b"new"
    assert (await api.request("/v1/images/x/content", "GET", ADMIN.token))[0] == 404


async def test_image_named_content_returns_its_metadata(tmp_path, api):
    (tmp_path / "vm").mkdir()
    (tmp_path / "vm" / "content").write_bytes(b"x")
    assert (await api.request("/v1/images/vm/content"))[2]["name"] == "vm/content"
    assert (await api.request("/v1/images/vm/content/content", "GET", ADMIN.token))[2] == "x"


async def test_image_sha256_is_computed_on_request_and_reset_on_change(tmp_path, api):
    (tmp_path / "disk.img").write_bytes(b"x")
    while (checksum := (await api.request("/v1/images/disk.img"))[2]["sha256"]) is None:
        await asyncio.sleep(0.02)
    assert checksum == hashlib.sha256(b"x").hexdigest()
    (tmp_path / "disk.img").write_bytes(b"other")
    assert (await api.request("/v1/images/disk.img"))[2]["sha256"] is None


@pytest.mark.parametrize("length", ["Content-Length: 100", "Transfer-Encoding: chunked"])
async def test_interrupted_upload_leaves_no_partial_file(tmp_path, caplog, length, api):
    _, writer = await asyncio.open_connection("127.0.0.1", URL(api.base).port)
    head = f"PUT /v1/images/disk.img/content HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {ADMIN.token}"
    writer.write(f"{head}\r\n{length}\r\n\r\n5\r\nbegun\r\n".encode())
    while not list(tmp_path.glob(".dwcp/uploads/*")):
        await asyncio.sleep(0.02)
    writer.close()
    while list(tmp_path.glob(".dwcp/uploads/*")):
        await asyncio.sleep(0.02)
    assert (await api.request("/v1/images"))[2]["images"] == []
    assert "fault" not in caplog.text
    assert "Traceback" not in caplog.text


async def test_upload_of_unknown_length_replaces_an_image_only_on_request(tmp_path, api):
    async def pipe(content, **headers):
        async def chunks():
            yield content

        headers["Authorization"] = f"Bearer {ADMIN.token}"
        async with api.client.put(
            f"{api.base}/v1/images/db/content", data=chunks(), headers=headers
        ) as response:
            return response.status, (tmp_path / "db").read_bytes()

    assert await pipe(b"complete") == (201, b"complete")
    assert await pipe(b"comp") == (411, b"complete")
    for useless in ({"Repr-Digest": ""}, {"Content-Digest": ""}, {"If-None-Match": '"tag"'}):
        assert await pipe(b"comp", **useless) == (400, b"complete")
    assert await pipe(b"new", **{"If-Match": "*"}) == (204, b"new")
