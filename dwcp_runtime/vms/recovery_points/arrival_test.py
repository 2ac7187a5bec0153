import asyncio
import os
from contextlib import closing
from datetime import UTC, datetime, timedelta

import pytest

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.encoding.digest_table import UNKNOWN, DigestTable
from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive.staging import Staging
from dwcp_runtime.transport.send.file_source import Source
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import ErrorCode
from dwcp_runtime.transport.wire.frames import Open
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points import record, reflink
from dwcp_runtime.vms.recovery_points.arrival import PointKeeper
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.store_layout import name_to_send, newest, points
from tests.fakes.transfer_ends import image, random_bytes, receiving, until

BLOCKS = 20
NOON = datetime(2026, 12, 22, 12, tzinfo=UTC)


class ChangedDisk(Source):
    """Tells the digests of an earlier copy, but those of the blocks that were written to since."""

    def __init__(self, path, known, changed):
        super().__init__(path)
        self.known, self.changed, self.were_read = known.copy(), changed, set()

    def known_digests(self, block_size):
        for index in self.changed:
            self.known.fill(index, 1, UNKNOWN)
        return self.known

    def read(self, offset, into):
        self.were_read.add(offset // MIN_BLOCK)
        super().read(offset, into)


class Machine:
    """A machine with one disk whose points go to `ends`."""

    def __init__(self, ends, folder):
        self.ends, self.digests, self.points = ends, None, 0
        self.path, self.text = folder / "vda", folder / "record"
        image(self.path, BLOCKS * MIN_BLOCK + 5)

    def write(self, block, seed=7, size=MIN_BLOCK):
        with self.path.open("r+b") as file:
            file.seek(block * MIN_BLOCK)
            file.write(random_bytes(size, seed=seed))

    async def send_disk(self, changed=(), level=0, **request):
        self.disk = None

        def opened():
            self.disk = ChangedDisk(self.path, self.digests, changed) if self.digests else Source(self.path)
            return self.disk

        sender = self.ends.sender(
            None, name_to_send("web-1", "vda"), source=opened, needs=Capability.POINTS, level=level, **request
        )
        done = await sender.run()
        self.digests = sender.digests
        return done

    async def send_record(self, *, digests=None):
        self.points += 1
        size = self.path.stat().st_size
        whole = (digests or self.digests).root(size, MIN_BLOCK).hex()
        found = record.Record(
            vm="web-1",
            instant=NOON + timedelta(minutes=self.points),
            host="kvm-1",
            hypervisor="qemu",
            definition="[]",
            frozen=False,
            keep=24,
            disks=(record.Disk(name="vda", size=size, block_size=MIN_BLOCK, root=whole),),
        )
        self.text.write_bytes(record.write(found))
        return await self.ends.send(self.text, name_to_send("web-1", None))

    @property
    def arrived(self):
        return newest(self.ends.folder, "web-1").disk("vda")

    async def copy(self, **how):
        """A whole point, which has what the disk has. How the disk was sent."""
        done = await self.send_disk(**how)
        assert done.state is State.DONE
        assert (await self.send_record()).state is State.DONE
        assert self.arrived.read_bytes() == self.path.read_bytes()
        return done


@pytest.fixture(params=["shared", "copied"])
def cloning(request, monkeypatch, tmp_path):
    """With blocks that two files share, where the tests' folder can have them, and always without."""
    if request.param == "copied":
        # What a file system says that can't.
        monkeypatch.setattr(reflink, "_FICLONE", 0)


async def test_a_further_point_brings_only_the_blocks_that_changed(ends, tmp_path, cloning):
    vm = Machine(ends, tmp_path)
    await vm.send_disk()
    assert newest(ends.folder, "web-1") is None
    await vm.send_record()
    first = vm.arrived
    before = first.read_bytes()
    vm.write(3)
    done = await vm.copy(changed={3, 4})
    assert done.durable - done.resumed == MIN_BLOCK
    assert vm.disk.were_read == {3, 4}
    assert first.read_bytes() == before != vm.arrived.read_bytes()


async def test_a_disk_that_was_sent_for_a_point_that_never_was_is_where_the_next_one_begins(ends, tmp_path):
    vm = Machine(ends, tmp_path)
    await vm.send_disk()
    vm.write(0)
    done = await vm.copy(changed={0})
    assert done.durable - done.resumed == MIN_BLOCK


async def test_a_disk_that_grew_keeps_what_it_had(ends, tmp_path, cloning):
    vm = Machine(ends, tmp_path)
    await vm.copy()
    with vm.path.open("ab") as file:
        file.write(random_bytes(3 * MIN_BLOCK, seed=3))
    vm.digests = None
    done = await vm.copy()
    # The block that was the last and short one is another now.
    assert done.durable - done.resumed == 3 * MIN_BLOCK + 5


async def test_modified_block_of_the_base_is_sent_again(ends, tmp_path):
    vm = Machine(ends, tmp_path)
    await vm.copy()
    with vm.arrived.open("r+b") as file:
        file.write(b"a person started the machine from it")
    assert (await vm.copy()).resumed == (BLOCKS - 1) * MIN_BLOCK + 5


async def test_a_record_of_other_disks_makes_no_point(ends, tmp_path):
    vm = Machine(ends, tmp_path)
    await vm.send_disk()
    done = await vm.send_record(digests=DigestTable(vm.digests.count))
    assert (done.code, "vda" in done.error) == (ErrorCode.ROOT_MISMATCH.label, True)
    assert newest(ends.folder, "web-1") is None


async def test_a_record_that_comes_again_finds_its_point(ends, tmp_path):
    """As after a connection that was lost before the sender had heard of the end."""
    vm = Machine(ends, tmp_path)
    await vm.copy()
    os.utime(vm.text)
    assert (await ends.send(vm.text, name_to_send("web-1", None))).state is State.DONE
    assert vm.arrived.read_bytes() == vm.path.read_bytes()


@pytest.mark.slow
async def test_two_hosts_that_send_a_machine_at_once_mix_no_copies(ends, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda file: None)

    async def send_many(number):
        folder = tmp_path / f"{number}"
        folder.mkdir()
        vm = Machine(ends, folder)
        vm.points = 100 * number
        for block in range(8):
            vm.write(block, seed=vm.points)
            await vm.send_disk()
            await vm.send_record()

    await asyncio.gather(send_many(0), send_many(1))
    assert points(ends.folder, "web-1")
    for point in points(ends.folder, "web-1"):
        (disk,) = point.record.disks
        assert disk.consists_of(file_digests(point.disk("vda"), MIN_BLOCK))


async def test_a_host_that_takes_hours_holds_up_no_other_one_with_the_same_machine(ends, tmp_path):
    """As an old one that came back, and has much to send by a slow line."""
    hosts = ("old", "new")
    vms = []
    for host in hosts:
        (tmp_path / host).mkdir()
        vms.append(Machine(ends, tmp_path / host))
    old, new = vms
    ends.owner = owner_of("old", hosts, [hosts])
    slow = asyncio.create_task(old.send_disk(rate_limit=MIN_BLOCK))
    await until(lambda: ends.receiver.progress())
    ends.owner = owner_of("new", hosts, [hosts])
    new.write(0)
    await new.copy()
    assert not slow.done()
    slow.cancel()


@pytest.mark.parametrize("name", ["recovery-points/mine", "recovery-points/web-1/next/notes.txt"])
async def test_nothing_else_is_stored_among_the_points(ends, tmp_path, name):
    done = await ends.send(image(tmp_path / "disk.img", 5), name)
    assert done.code == ErrorCode.BAD_NAME.label
    assert not ends.published()


async def test_who_may_bring_points_only_stores_no_file_and_no_folder(tmp_path):
    async with receiving(tmp_path / "there", only_points=True) as ends:
        vm = Machine(ends, tmp_path)
        await vm.copy()
        for is_bundle in (False, True):
            done = await ends.send(image(tmp_path / "disk.img", 5), "disk.img", is_bundle=is_bundle)
            assert done.code == ErrorCode.UNAUTHORISED.label
        assert {name.split("/")[0] for name in ends.published()} == {"recovery-points"}


def test_a_part_that_a_released_version_has_begun_goes_on(tmp_path):
    """It had one stage for all who bring the same machine."""
    name, block = name_to_send("web-1", "vda"), random_bytes(MIN_BLOCK)
    wanted = Open(transfer=b"t" * 16, name=name, size=3 * MIN_BLOCK, block_size=MIN_BLOCK, mode=0o600)
    with closing(Staging.open(tmp_path, wanted, keeper=PointKeeper(None))) as before:
        before.store(0, memoryview(block), digest(block))
        before.sync()
    keeper = PointKeeper(owner_of("kvm-1", ["kvm-1"], ()))
    with closing(Staging.open(tmp_path, wanted, keeper=keeper)) as after:
        assert after.block_map.durable_blocks == 1
