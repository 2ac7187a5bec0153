import asyncio
import hashlib
from base64 import b64encode
from contextlib import asynccontextmanager
from urllib.parse import quote

import pytest
from yarl import URL

from dwcp_runtime.api.replication.image_routes import MOST_LISTED
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, opened


async def test_the_images_of_a_region_are_listed_for_programs_and_for_people(tmp_path, place):
    (tmp_path / "vm42").mkdir()
    (tmp_path / "vm42" / "disk.img").write_bytes(bytes(2048))
    status, _, told = await place.ask("/v1/images")
    (image,) = told["images"]
    assert (status, image["name"], image["size"], told["next"]) == (200, "vm42/disk.img", 2048, None)
    assert image["modified"].endswith("Z")
    _, _, one = await place.ask("/v1/images/vm42/disk.img")
    assert {**one, "sha256": None} == image
    _, _, page = await place.ask("/v1/images", Accept="text/plain")
    assert page.splitlines()[0] == "Images: 1"
    assert page.splitlines()[2].split()[:3] == ["vm42/disk.img", "2", "KiB"]


async def test_very_many_images_come_page_by_page(tmp_path, place):
    names = sorted(f"é {number}.img" for number in range(MOST_LISTED + 1))
    for name in names:
        (tmp_path / name).touch()
    _, _, first = await place.ask("/v1/images")
    assert first["next"] == first["images"][-1]["name"] == names[-2]
    _, _, page = await place.ask("/v1/images", Accept="text/plain")
    path = page.split()[-1]
    _, _, last = await place.ask(path)
    assert [each["name"] for each in (*first["images"], *last["images"])] == names
    assert last["next"] is None


async def test_images_are_chosen_by_how_their_names_begin_and_counted_by_the_client(tmp_path, place):
    for name in ("a/1", "vm/1", "vm/2", "vm4/1", "vm42", "vn"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()

    async def names(query):
        return [each["name"] for each in (await place.ask(f"/v1/images?{query}"))[2]["images"]]

    assert await names("prefix=vm") == ["vm/1", "vm/2", "vm4/1", "vm42"]
    assert await names("prefix=vm/") == ["vm/1", "vm/2"]
    assert await names("prefix=vm42") == ["vm42"]
    assert await names("prefix=x") == []
    _, _, page = await place.ask("/v1/images?prefix=vm&limit=3", Accept="text/plain")
    assert page.split()[-1] == "/v1/images?prefix=vm&limit=3&after=vm4%2F1"
    assert await names(page.split()[-1].partition("?")[2]) == ["vm42"]
    for limit in ("0", "501", "x"):
        status, _, told = await place.ask(f"/v1/images?limit={limit}")
        assert (status, told["error"][:7]) == (400, "limit: ")


async def test_every_name_that_a_file_can_have_is_found_and_removed(tmp_path, place):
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
        _, _, told = await place.ask("/v1/images")
        assert [each["name"] for each in told["images"]] == [name]
        for path in (f"/v1/images/{quote(name)}", f"/v1/images/{quote(name, safe='')}"):
            assert (await place.ask(path))[2]["name"] == name
        assert (await place.ask(path, "DELETE", ADMIN.token))[0] == 204, name
        assert not (tmp_path / name).exists()


@pytest.fixture
@asynccontextmanager
async def sending(tmp_path):
    """A region whose store sends an image."""
    (tmp_path / "disk.img").touch()
    async with node_agent(tmp_path, "disk.img") as store, opened(store) as place:
        yield place


async def test_a_name_never_becomes_another_request(sending):
    _, _, told = await sending.ask("/v1/replications")
    (running,) = told["replications"]
    for name in (
        f"../transfers/{running['id']}",
        f"..%2Ftransfers%2F{running['id']}",
        "..",
        "%2E%2E",
        "/",
        "",
    ):
        status, _, told = await sending.ask(f"/v1/images/{name}", "DELETE", ADMIN.token)
        assert status == 404, told
    assert (await sending.ask(f"/v1/replications/{running['id']}"))[2]["state"] == "running"


async def test_an_image_that_is_not_there_or_is_being_sent_is_refused_in_the_words_of_the_api(sending):
    for method in ("GET", "DELETE"):
        assert (await sending.ask("/v1/images/x", method, ADMIN.token))[::2] == (
            404,
            {
                "error": "image: 'x' does not exist or cannot be read",
                "allowed": "an image listed by GET /v1/images",
            },
        )
    status, _, told = await sending.ask("/v1/images/disk.img", "DELETE", ADMIN.token)
    assert (status, told["error"]) == (409, "'disk.img' is being sent")
    path = told["allowed"].split()[-1]
    assert (await sending.ask(path))[2]["name"] == "disk.img"


async def test_an_image_is_put_checked_and_taken_out_again_in_parts(tmp_path, place):
    content = bytes(range(256)) * 9000
    sha256 = hashlib.sha256(content)
    digest = f"sha-256=:{b64encode(sha256.digest()).decode()}:"
    url, admin = f"{place.base}/v1/images/vm/disk.img/content", {"Authorization": f"Bearer {ADMIN.token}"}

    async def put(body, **headers):
        given = {key.replace("_", "-"): value for key, value in headers.items()}
        async with place.client.put(url, data=body, headers={**admin, **given}) as answer:
            return answer.status, answer.headers

    assert (await put(content, Repr_Digest=digest.replace(digest[10], "/", 1)))[0] == 400
    assert list(tmp_path.glob("vm")) == list(tmp_path.glob(".dwcp/uploads/*")) == []
    status, told = await put(content, Repr_Digest=digest, If_None_Match="*")
    assert (status, told["Repr-Digest"]) == (201, digest)
    assert (tmp_path / "vm" / "disk.img").read_bytes() == content
    _, _, known = await place.ask("/v1/images/vm/disk.img")
    assert (known["sha256"], f'"{known["tag"]}"') == (sha256.hexdigest(), told["ETag"])

    assert (await put(b"old", If_None_Match="*"))[0] == 412
    assert (await put(b"old", If_Match='"another"'))[0] == 412
    async with place.client.get(url, headers={**admin, "Range": "bytes=1000-"}) as answer:
        assert (answer.status, await answer.read()) == (206, content[1000:])
        assert answer.headers["Repr-Digest"] == digest
    async with place.client.head(url, headers=admin) as answer:
        assert (answer.status, answer.headers["Content-Length"]) == (200, str(len(content)))
    assert (await place.ask("/v1/images/vm/disk.img/content"))[0] == 403
    assert (await put(b"new", If_Match=told["ETag"]))[0] == 204
    assert (tmp_path / "vm" / "disk.img").read_bytes() == b"new"
    assert (await place.ask("/v1/images/x/content", "GET", ADMIN.token))[0] == 404


async def test_an_image_that_is_called_content_is_still_told_of(tmp_path, place):
    (tmp_path / "vm").mkdir()
    (tmp_path / "vm" / "content").write_bytes(b"x")
    assert (await place.ask("/v1/images/vm/content"))[2]["name"] == "vm/content"
    assert (await place.ask("/v1/images/vm/content/content", "GET", ADMIN.token))[2] == "x"


async def test_the_sha256_of_an_image_is_read_when_somebody_asks(tmp_path, place):
    (tmp_path / "disk.img").write_bytes(b"x")
    while (found := (await place.ask("/v1/images/disk.img"))[2]["sha256"]) is None:
        await asyncio.sleep(0.02)
    assert found == hashlib.sha256(b"x").hexdigest()
    (tmp_path / "disk.img").write_bytes(b"other")
    assert (await place.ask("/v1/images/disk.img"))[2]["sha256"] is None


@pytest.mark.parametrize("length", ["Content-Length: 100", "Transfer-Encoding: chunked"])
async def test_of_an_image_that_is_cut_off_nothing_stays(tmp_path, caplog, length, place):
    _, writer = await asyncio.open_connection("127.0.0.1", URL(place.base).port)
    head = f"PUT /v1/images/disk.img/content HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {ADMIN.token}"
    writer.write(f"{head}\r\n{length}\r\n\r\n5\r\nbegun\r\n".encode())
    while not list(tmp_path.glob(".dwcp/uploads/*")):
        await asyncio.sleep(0.02)
    writer.close()
    while list(tmp_path.glob(".dwcp/uploads/*")):
        await asyncio.sleep(0.02)
    assert (await place.ask("/v1/images"))[2]["images"] == []
    assert "fault" not in caplog.text
    assert "Traceback" not in caplog.text
