"""Copies are made while another program works with the same machine, in an order that a seed draws."""

from __future__ import annotations

import filecmp
import random
import re
import time
from collections.abc import Sequence

from tests import sample
from tests.harness.processes import Process
from tests.harness.wait import until
from tests.vm.other_tool import OtherTool, RefusedError
from tests.vm.qemu_vm import Running
from tests.vm.site import Site, scenario

STEPS = 24
QUIET_EVERY = 8

REFUSALS = re.compile("is busy|Need a root block node|Permission conflict|is used as")
"""What QEMU says to others as long as a copy is made, as it does beside any job. They try again."""


@scenario("a killed copy leaves nothing in QEMU")
def nothing_is_left(site: Site) -> None:
    site.receive()
    images = site.images(mebibytes=64)
    machine = site.start(images, kernel_words="busy=20")
    machine.counts_on(beyond=5)
    other = OtherTool(machine, images[0], by_drive=False)
    protecting = site.protecting(machine, "--rate", "2M")
    site.arrives()
    assert _left(other)
    protecting.kill()
    until("QEMU is as before", lambda: not _left(other), seconds=30, seen=lambda: _left(other))
    machine.counts_on()


@scenario("copies are made beside others' jobs, snapshots and freezes", by_drive=False)
@scenario("the same where others name disks by their drives", by_drive=True)
def works_beside(site: Site, *, by_drive: bool) -> None:
    site.receive()
    chance = random.Random(sample.seed())
    print(f"drawn by a seed: {sample.SEED}={sample.seed()} draws the same", flush=True)
    images = site.images(mebibytes=32)
    machine = site.start(images, agent=True, drives=by_drive, kernel_words="pages=16 pause=0.2")
    other = OtherTool(machine, images[0], by_drive=by_drive)
    protecting = _protecting(site, machine)
    steps: list[str] = []
    try:
        for number in range(1, STEPS + 1):
            steps.append(_step(other, chance))
            time.sleep(chance.random() * 2)
            if chance.random() < 0.4:
                steps.append("dwcp is killed")
                protecting.kill()
                protecting = _protecting(site, machine)
            machine.process.assert_runs()
            if not other.is_frozen:
                machine.counts_on()
            if number % QUIET_EVERY == 0:
                steps.append("quiet")
                protecting.kill()
                _is_whole_when_quiet(site, machine, other)
                protecting = _protecting(site, machine)
    except Exception as error:
        raise AssertionError(f"after {', '.join(steps)}: {error}\n{protecting.log_end()}") from error


def _protecting(site: Site, machine: Running) -> Process:
    # Slow enough that most steps fall into a copy.
    return site.protecting(machine, "--every", "1", "--rate", "2M")


def _step(other: OtherTool, chance: random.Random) -> str:
    """What was done, in words."""
    if other.is_frozen:
        other.thaw()
        return "thaw"
    if other.works and chance.random() < 0.6:
        gently = chance.random() < 0.6
        other.end(gently=gently)
        return "the job is over" if gently else "the job is cancelled"
    begins = [other.freeze]
    if not other.works:
        begins += [other.backup, other.mirror, other.snapshot]
        begins += [other.commit, other.stream] if other.has_snapshots else []
    begin = chance.choice(begins)
    try:
        begin()
    except RefusedError as error:
        assert REFUSALS.search(str(error)), error
        other.was_refused_a_stream |= begin == other.stream
        return f"{begin.__name__} is refused"
    return begin.__name__


def _is_whole_when_quiet(site: Site, machine: Running, other: OtherTool) -> None:
    """A copy is made once nobody else works: it is the disk, and nothing of ours is left."""
    if other.is_frozen:
        other.thaw()
    if other.works:
        other.end(gently=True)
    machine.counts_on()
    with other.paused():
        site.protect(machine)
        content = other.content()
        copy = site.newest().disk("vda")
        assert filecmp.cmp(content, copy, shallow=False), "the copy isn't the disk"
    content.unlink()
    assert not (left := _left(other)), f"QEMU still has {', '.join(left)}"


def _left(other: OtherTool) -> Sequence[str]:
    """Nodes of ours that have to do with a disk. QEMU never frees others for which it refused a stream."""
    below = {
        each["node-name"]: each.get("parent", {}).get("node-name")
        for each in other.monitor.do("query-blockstats", query_nodes=True)
    }
    return [
        name
        for name, disk in below.items()
        if name.startswith("dwcp-") and (not other.was_refused_a_stream or (disk and "blank" not in disk))
    ]
