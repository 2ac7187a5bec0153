import asyncio
import os
import socket
from contextlib import asynccontextmanager

import pytest

from dwcp_runtime.api.vms import sha256_sums
from dwcp_runtime.node_agent import recovery_point_routes
from dwcp_runtime.vms.errors import NotNowError, NotStartedError, RefusedError
from dwcp_runtime.vms.recover.region_client import Region
from dwcp_runtime.vms.recovery_points.store_layout import blocks_file
from tests.dwcp.proxy import proxied
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, READER, opened

DATA = os.urandom(16 << 20)
DISKS = {"vda": DATA + bytes(20 << 20), "vdb": b"data"}


@pytest.fixture
@asynccontextmanager
async def region(tmp_path, monkeypatch):
    """The API of a region, and its store."""
    folder = tmp_path / "store"
    folder.mkdir()
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.05)
    async with node_agent(folder) as store, opened(store) as place:
        yield place.base, PointStore(folder)


@pytest.fixture
def get(tmp_path):
    """Gets the newest copy."""

    async def newest(url, *, token=ADMIN.token):
        (tmp_path / "here").mkdir(exist_ok=True)
        async with Region(url, token, pause=0) as region:
            point = (await region.history("web-1")).points[-1].point
            record = await region.record("web-1", point)
            return await region.copy("web-1", point, record, tmp_path / "here", lambda count: None)

    return newest


@pytest.mark.slow
async def test_the_newest_copy_comes_with_all_that_its_host_wrote_and_without_zeros(region, get):
    url, store = region
    kept = {"nvram": bytes(540_672), "tpm": b"a key"}
    store.seal(definition='["-m", "64"]', disks=DISKS, kept=kept)
    found = await get(url)
    assert (found.record.definition, found.kept) == ('["-m", "64"]', kept)
    thin = {name: path.read_bytes() for name, path in found.disks.items()}
    assert DATA in thin["vda"] and DISKS["vdb"] in thin["vdb"]
    assert len(thin["vda"]) < len(DATA) + (1 << 20)


@pytest.mark.parametrize("region_is_older", [True, False])
async def test_where_no_disk_can_come_without_zeros_they_come_whole(
    region, get, monkeypatch, region_is_older
):
    url, store = region
    point = store.seal(disks=DISKS)
    if region_is_older:
        monkeypatch.setattr(recovery_point_routes, "THIN_SUFFIX", ".unknown")
    else:
        (point / blocks_file("vdb")).unlink()
    found = await get(url)
    assert {name: path.read_bytes() for name, path in found.disks.items()} == DISKS
    assert found.disks["vda"].stat().st_blocks * 512 < len(DATA) + (1 << 20)


@pytest.mark.slow
async def test_a_disk_that_is_cut_goes_on_where_it_was(region, get):
    url, store = region
    store.seal(disks=DISKS)
    async with proxied(int(url.rpartition(":")[2])) as proxy:
        cutting = asyncio.create_task(cut_once(proxy))
        found = await get(f"http://127.0.0.1:{proxy.port}")
        await cutting
        assert DATA in found.disks["vda"].read_bytes()
        assert sum(each.down for each in proxy.passages) < 1.9 * len(DATA)


async def test_a_check_that_is_cut_is_asked_for_again(region, get, monkeypatch):
    url, store = region
    store.seal()
    read, asked = Region._read, []

    async def cut_twice(self, method, path, *more, **how):
        asked.append(path.rpartition("/")[2])
        if asked.count("SHA256SUMS-qcow2.txt") in (1, 2) and asked[-1] == "SHA256SUMS-qcow2.txt":
            raise NotNowError("it was cut")
        return await read(self, method, path, *more, **how)

    monkeypatch.setattr(Region, "_read", cut_twice)
    assert set((await get(url)).disks) == {"vda", "vdb"}


async def cut_once(proxy):
    while not (long := [each for each in proxy.open() if each.down > 8 << 20]):
        await asyncio.sleep(0)
    long[0].cut()


async def test_what_cannot_be_got_says_why(region, get):
    url, store = region
    with pytest.raises(NotNowError, match="VM 'web-1' has no recovery points"):
        await get(url)
    store.seal()
    with pytest.raises(RefusedError, match="has the reader role, which cannot access VM data"):
        await get(url, token=READER.token)
    with socket.socket() as deaf, pytest.raises(NotNowError, match=r"cannot reach .*: connection refused"):
        deaf.bind(("127.0.0.1", 0))
        await get(f"http://127.0.0.1:{deaf.getsockname()[1]}")


async def test_a_disk_that_is_not_what_the_host_had_sent_is_no_copy(region, get):
    url, store = region
    disk = store.seal() / "vda.raw"
    before = disk.stat()
    disk.write_bytes(b"x" * before.st_size)
    # As a disk does it that loses what it has.
    os.utime(disk, ns=(before.st_atime_ns, before.st_mtime_ns))
    with pytest.raises(NotStartedError, match=r"recovery point .* is damaged: vda: "):
        await get(url)
