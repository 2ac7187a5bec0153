import asyncio
import shutil
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.send import connections
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import ALL, Capability, Offer
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.errors import NotNowError
from dwcp_runtime.vms.protect.nbd import ALLOCATION, DIRTY, Extent, NbdError
from dwcp_runtime.vms.protect.point_in_time import Kept, View, ViewedDisk
from dwcp_runtime.vms.protect.protector import SAY_AGAIN_SECONDS, Protection, Protector, Reports, Schedule
from dwcp_runtime.vms.recovery_points import state_files
from dwcp_runtime.vms.recovery_points.store_layout import POINTS, RECORD, newest, points
from dwcp_runtime.vms.recovery_points.stored_vms import take_over
from tests.fakes.transfer_ends import random_bytes, receiving

BLOCKS = 20
CHANGES = "changes"


class Shown:
    """A disk as it was, in the place of a connection to QEMU."""

    def __init__(self, machine, content, written):
        self.machine, self.content, self.written = machine, content, written
        self.size = len(content)

    def read(self, offset, into):
        if offset // MIN_BLOCK == self.machine.breaks_at:
            raise NbdError("the scratch file is full")
        self.machine.were_read.add(offset // MIN_BLOCK)
        into[:] = self.content[offset : offset + len(into)]

    def status(self, context, start, length):
        if context == ALLOCATION:
            yield Extent(start, length, 0)
        else:
            for block in sorted(self.written):
                yield Extent(block * MIN_BLOCK, min(MIN_BLOCK, self.size - block * MIN_BLOCK), DIRTY)


class Machine:
    """Disks of random bytes, and lists of what was written since each mark."""

    def __init__(self, uuid=None, **disks):
        self.uuid = uuid
        self.disks = {name: bytearray(random_bytes(size)) for name, size in disks.items()}
        self.marks = {}
        self.were_read = set()
        self.views = 0
        self.breaks_at = None
        self.off = False
        self.kept = Kept()

    def write(self, disk, block):
        self.disks[disk][block * MIN_BLOCK] ^= 1
        for written in self.marks.values():
            written.setdefault(disk, set()).add(block)

    @asynccontextmanager
    async def view(self, mark, *, since):
        if self.off:
            raise NotNowError("the machine is off")
        self.views += 1
        self.were_read = set()
        known = self.marks.get(since)
        self.marks = {mark: {}} | ({since: known} if known is not None else {})
        shown = [
            ViewedDisk(
                name=name,
                connections=(Shown(self, bytes(content), (known or {}).get(name, set())),),
                changes=CHANGES if known is not None else None,
            )
            for name, content in self.disks.items()
        ]
        yield View(
            uuid=self.uuid,
            instant=datetime.now(UTC),
            disks=tuple(shown),
            hypervisor="qemu",
            definition="[]",
            not_frozen_why=None,
            given_up=asyncio.Event().wait,
            kept=self.kept,
        )


QUIET = Reports(begun=lambda view, memory: None, copied=lambda copied: None, held_up=lambda why, pause: None)


def protector(machine, ends, tmp_path, *, vm="web-1", keep=3, reports=QUIET, dial=None, **request):
    return Protector(
        machine,
        Protection(vm=vm, host="kvm-1", every_seconds=60, keep=keep),
        SendRequest(
            **{
                "name": "web-1",
                "peer": "there",
                "needs": Capability.POINTS,
                "block_size": MIN_BLOCK,
                "patience": 1,
                "level": 0,
                **request,
            }
        ),
        dial=dial or ends.dial,
        memory=tmp_path / "memory",
        reports=reports,
    )


async def copy(machine, ends, tmp_path, **how):
    """One whole copy, which has what the disks have."""
    copied = await protector(machine, ends, tmp_path, **how).copy()
    for disk, content in machine.disks.items():
        assert newest(ends.folder, "web-1").disk(disk).read_bytes() == content
    return copied


async def test_what_the_machine_keeps_beside_its_disks_arrives_with_them(ends, tmp_path):
    machine = Machine(vda=MIN_BLOCK)
    machine.kept = Kept(contents={"tpm": b"a key", "nvram": bytes(540_672)})
    await copy(machine, ends, tmp_path)
    found = newest(ends.folder, "web-1")
    text = found.path / RECORD
    assert text.stat().st_mode & 0o777 == 0o600
    assert {
        each.name: state_files.content(text.read_bytes(), each) for each in found.record.state
    } == machine.kept.contents


async def test_after_the_first_copy_only_what_was_written_is_read(ends, tmp_path):
    machine = Machine(vda=BLOCKS * MIN_BLOCK + 5, vdb=MIN_BLOCK)
    await copy(machine, ends, tmp_path)
    assert machine.were_read == set(range(BLOCKS + 1))
    machine.write("vda", 7)
    machine.write("vda", BLOCKS)
    # What is remembered outlives the process.
    copied = await copy(machine, ends, tmp_path)
    # Block 0 is the slice that checks changed block tracking.
    assert machine.were_read == {0, 7, BLOCKS}
    assert copied.written == MIN_BLOCK + 5


async def test_a_machine_that_took_the_name_of_another_one_has_nothing_from_its_memory(tmp_path):
    async with receiving(tmp_path / "there", offer=Offer(capabilities=ALL & ~Capability.UUID)) as ends:
        old = Machine(uuid="5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11", vda=BLOCKS * MIN_BLOCK)
        await copy(old, ends, tmp_path)
        # Its disk was made of the other one's, with the list of changes that is on it.
        new = Machine(uuid="c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04")
        new.disks, new.marks = {"vda": bytearray(random_bytes(BLOCKS * MIN_BLOCK, seed=2))}, old.marks
        await copy(new, ends, tmp_path)


async def test_when_the_list_of_changes_is_lost_all_is_compared_and_little_sent(ends, tmp_path):
    machine = Machine(vda=BLOCKS * MIN_BLOCK)
    await copy(machine, ends, tmp_path)
    machine.marks = {}
    machine.write("vda", 3)
    copied = await copy(machine, ends, tmp_path)
    assert machine.were_read == set(range(BLOCKS))
    assert copied.progress.wire < 2 * MIN_BLOCK


async def test_what_a_broken_copy_has_read_is_not_read_again(ends, tmp_path):
    machine = Machine(vda=BLOCKS * MIN_BLOCK)
    machine.breaks_at = BLOCKS - 1
    with pytest.raises(NotNowError, match="the scratch file is full"):
        await copy(machine, ends, tmp_path)
    assert newest(ends.folder, "web-1") is None
    machine.breaks_at = None
    machine.write("vda", 2)
    await copy(machine, ends, tmp_path)
    assert {2, BLOCKS - 1} <= machine.were_read
    assert len(machine.were_read) < BLOCKS


async def test_a_disk_that_came_since_is_in_the_next_copy(ends, tmp_path):
    machine = Machine(vda=BLOCKS * MIN_BLOCK)
    await copy(machine, ends, tmp_path)
    machine.disks["vdb"] = bytearray(random_bytes(3 * MIN_BLOCK, seed=5))
    await copy(machine, ends, tmp_path)


async def test_a_machine_is_left_alone_while_nobody_would_take_a_copy(tmp_path):
    async def nobody(plan):
        raise DwcpError(ErrorCode.CLOSED, "nobody listens there")

    old = Offer(capabilities=ALL & ~Capability.POINTS)
    async with receiving(tmp_path / "there", offer=old) as ends:
        machine = Machine(vda=MIN_BLOCK)
        with pytest.raises(DwcpError, match="cannot store recovery points; upgrade it"):
            await copy(machine, ends, tmp_path)
        with pytest.raises(DwcpError, match="nobody listens there"):
            await copy(machine, ends, tmp_path, dial=nobody)
        assert machine.views == 0


async def test_it_waits_for_a_machine_that_is_off_and_says_so_once(ends, tmp_path, monkeypatch):
    monkeypatch.setattr("dwcp_runtime.vms.protect.protector.FIRST_PAUSE_SECONDS", 0.01)
    monkeypatch.setattr("dwcp_runtime.vms.protect.protector.LEAST_PAUSE_SECONDS", 0.01)
    machine, copied, held_up = Machine(vda=MIN_BLOCK), [], []
    reports = replace(QUIET, copied=copied.append, held_up=lambda why, pause: held_up.append(why))
    machine.off = True
    running = asyncio.ensure_future(protector(machine, ends, tmp_path, reports=reports).run(0.05))
    await asyncio.sleep(0.3)
    machine.off = False
    while len(copied) < 2:
        await asyncio.sleep(0.01)
    running.cancel()
    with suppress(asyncio.CancelledError):
        await running
    assert held_up == ["the machine is off"]


@pytest.mark.slow
async def test_a_copy_of_which_little_changed_needs_one_connection_and_no_list_of_blocks(ends, tmp_path):
    dialled = []

    async def counted(plan):
        dialled.append(await ends.dial(plan))
        return dialled[-1]

    machine = Machine(vda=200 * MIN_BLOCK + 5)
    await copy(machine, ends, tmp_path, dial=counted)
    dialled.clear()
    machine.write("vda", 7)
    await copy(machine, ends, tmp_path, dial=counted)
    (only,) = dialled
    # A list of 200 blocks alone has 4800 bytes.
    assert only.bytes_in < 2000


async def test_a_receiver_that_lost_its_copies_gets_all_of_the_machine_again(ends, tmp_path):
    machine = Machine(vda=BLOCKS * MIN_BLOCK, vdb=MIN_BLOCK)
    await copy(machine, ends, tmp_path)
    shutil.rmtree(ends.folder / POINTS)
    machine.write("vda", 7)
    await copy(machine, ends, tmp_path)


async def test_a_receiver_that_missed_a_copy_gets_what_changed_since_the_one_that_it_has(ends, tmp_path):
    machine = Machine(vda=BLOCKS * MIN_BLOCK)
    await copy(machine, ends, tmp_path)
    machine.write("vda", 7)
    machine.write("vda", 8)
    machine.breaks_at = 8
    with pytest.raises(NotNowError):
        await copy(machine, ends, tmp_path)
    machine.breaks_at = None
    machine.write("vda", 9)
    await copy(machine, ends, tmp_path)


async def test_a_view_that_takes_long_costs_a_connection_and_no_copy(ends, tmp_path, monkeypatch):
    monkeypatch.setattr(connections, "FRESH_SECONDS", 0.0)
    machine = Machine(vda=BLOCKS * MIN_BLOCK)
    await copy(machine, ends, tmp_path)
    machine.write("vda", 7)
    await copy(machine, ends, tmp_path)


async def test_of_a_block_only_the_page_is_sent_that_changed(ends, tmp_path):
    machine = Machine(vda=BLOCKS * MIN_BLOCK + 5)
    how = {"level": 3, "block_size": 4 * MIN_BLOCK}
    await copy(machine, ends, tmp_path, **how)
    for block in (5, 7, 8, BLOCKS - 1, BLOCKS):
        machine.write("vda", block)
    copied = await copy(machine, ends, tmp_path, **how)
    assert 4 * PAGE < copied.progress.wire < 5 * PAGE
    assert copied.progress.encoding_failures == 0


@pytest.mark.parametrize(("took", "pause"), [(4, 56), (59.5, 1), (600, 1)])
def test_copies_begin_in_equal_steps_and_never_overlap(took, pause):
    _, found = Schedule(every=60).copied(began=100, now=100 + took)
    assert found == pause


def test_after_failures_it_waits_longer_and_never_longer_than_between_two_copies():
    schedule, pauses = Schedule(every=60), []
    for _ in range(6):
        schedule, pause, _ = schedule.held_up("off", now=0)
        pauses.append(pause)
    assert pauses == [5, 10, 20, 40, 60, 60]


def test_what_holds_a_copy_up_is_said_once_until_it_changes_or_an_hour_is_over():
    schedule, said = Schedule(every=60), []
    for why, now in [
        ("off", 0),
        ("off", 60),
        ("full", 120),
        ("full", 180),
        ("full", 120 + SAY_AGAIN_SECONDS),
    ]:
        schedule, _, news = schedule.held_up(why, now=now)
        said.append(news)
    assert said == [True, False, True, False, True]


def test_a_copy_ends_what_was_held_up():
    schedule, _, _ = Schedule(every=60).held_up("off", now=0)
    schedule, _ = schedule.copied(began=5, now=6)
    _, pause, news = schedule.held_up("off", now=70)
    assert (pause, news) == (5, True)


async def test_a_host_hears_that_its_copy_is_not_the_newest_there(tmp_path):
    machine = Machine(vda=BLOCKS * MIN_BLOCK)
    async with receiving(tmp_path / "store") as ends:
        assert (await copy(machine, ends, tmp_path)).late is None
        take_over(ends.folder, "web-1", by="ann", point=None, now=datetime.now(UTC))
        assert "has failed over" in (await protector(machine, ends, tmp_path).copy()).late
        # A peer without the word for it isn't told, and its copy is there all the same.
        offer = Offer(capabilities=ALL & ~Capability.BUNDLES)
        assert (await protector(machine, ends, tmp_path, offer=offer).copy()).late is None
        assert [each.late for each in points(ends.folder, "web-1")] == [False, True, True]
