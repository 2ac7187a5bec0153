"""Getting data out of a damaged recovery point through the API."""

import errno
import os
from dataclasses import replace

import pytest

from dwcp_runtime.node_agent import recovery_point_routes
from dwcp_runtime.vms.integrity import salvage
from dwcp_runtime.vms.recovery_points import vm_metadata
from dwcp_runtime.vms.recovery_points.seal import seal
from tests.fakes.bit_rot import fail_reads, flip_bit
from tests.fakes.point_store import BLOCK, PointStore
from tests.fakes.regional_api import ADMIN, READER
from tests.fakes.scrubbing import scrub

DATA = b"".join(letter.encode() * BLOCK for letter in "abcdef") + b"tail"
POINT = "/v1/vms/web-1/points/20261222T062537.123Z"
UUID = "11111111-2222-4333-8444-555555555555"


@pytest.fixture
def store(tmp_path):
    return PointStore(tmp_path)


@pytest.fixture
def image(store):
    return store.seal(disks={"vda": DATA, "vdb": b"intact"}) / "vda.raw"


async def download(api, file, **headers):
    headers["Authorization"] = f"Bearer {ADMIN.token}"
    async with api.client.get(f"{api.base}{POINT}/{file}", headers=headers) as response:
        return response.status, response.headers, await response.read()


async def bad_ranges(api):
    _, _, text = await api.request(f"{POINT}/BAD-RANGES.txt", token=ADMIN.token)
    return [line for line in text.splitlines() if ": read " not in line]


async def test_damaged_disk_is_sent_only_on_request_and_differs_only_in_the_listed_ranges(
    api, store, image, monkeypatch
):
    _, intact_headers, intact_thin = await download(api, "vda.qcow2")
    for block in (1, 2, 6):
        flip_bit(image, block * BLOCK)
    fail_reads(monkeypatch, image, 4 * BLOCK)
    scrub(store.directory)
    status, _, body = await download(api, "vda")
    assert (status, b"?damaged=true" in body) == (409, True)
    assert await bad_ranges(api) == [
        f"vda {BLOCK} {2 * BLOCK}",
        f"vda {4 * BLOCK} {BLOCK}",
        f"vda {6 * BLOCK} 4",
        f"# complete: {3 * BLOCK + 4} bytes are bad",
    ]
    expected = image.read_bytes().replace(b"e", b"\0")
    assert (await download(api, "vda?damaged=true"))[2] == expected
    assert (await download(api, "vda?damaged=true", Range="bytes=16000-"))[2] == expected[16000:]
    _, headers, thin = await download(api, "vda.qcow2?damaged=true")
    assert thin == intact_thin.replace(DATA, expected) != intact_thin
    assert headers["ETag"] != intact_headers["ETag"]


async def test_list_continues_over_several_requests_to_the_store(api, image, monkeypatch):
    monkeypatch.setattr(recovery_point_routes, "BAD_RANGES_SECONDS", 0)
    monkeypatch.setattr(salvage, "WINDOW_BYTES", 2 * BLOCK)
    for block in (0, 5):
        flip_bit(image, block * BLOCK)
    assert (await bad_ranges(api))[:-1] == [f"vda 0 {BLOCK}", f"vda {5 * BLOCK} {BLOCK}"]


async def test_truncated_disk_is_padded_and_missing_disk_is_refused(api, image):
    os.truncate(image, 5 * BLOCK)
    assert (await download(api, "vda?damaged=true"))[2] == DATA[: 5 * BLOCK] + bytes(BLOCK + 4)
    assert (await bad_ranges(api))[:-1] == [f"vda {5 * BLOCK} {BLOCK + 4}"]
    image.unlink()
    assert (await download(api, "vda?damaged=true"))[0] == 409
    assert (await bad_ranges(api))[:-1] == [f"vda 0 {len(DATA)}"]


async def test_list_is_incomplete_if_the_volume_fails(api, image, monkeypatch):
    fail_reads(monkeypatch, image, 0, errno.ESTALE)
    (line,) = await bad_ranges(api)
    assert line.startswith("# incomplete: ") and "Stale file handle" in line


@pytest.mark.usefixtures("image")
@pytest.mark.parametrize("file", ["BAD-RANGES.txt", "vda?damaged=true"])
async def test_reader_token_is_refused(api, file):
    assert (await api.request(f"{POINT}/{file}", token=READER.token))[0] == 403


async def test_vm_with_unreadable_identity_is_reported_and_starts_once(api, store):
    async def boot_order():
        _, _, body = await api.request("/v1/recovery", token=ADMIN.token)
        return [entry["name"] for entry in body["machines"]]

    def sync(minute, uuid):
        handle = store.expect(uuid=uuid)
        record, digests = store.stage(minute, handle, definition=f'["-uuid", "{uuid}"]')
        return seal(store.directory, handle, replace(record, vm="web-1"), digests).parent

    vm_dir = sync(0, UUID)
    for file in (vm_metadata.METADATA_FILE, vm_metadata.COPY_FILE):
        flip_bit(vm_dir / file, 20)
    _, _, body = await api.request("/v1/vms/web-1")
    assert "recovery-points/web-1/machine.json in the replica store is damaged" in body["problem"]
    sync(1, UUID.replace("1", "9"))
    assert await boot_order() == ["web-1", "web-1@99999999"]
    sync(2, UUID)
    # With its identity restored, it is the newest VM of that name on its host.
    assert await boot_order() == ["web-1@11111111"]
