"""What a receiver knows of images that came into its folder, or changed there, while it runs."""

import asyncio
import os
import shutil
import time
from pathlib import Path

import pytest

from dwcp_runtime.encoding import page_index
from dwcp_runtime.encoding.inventory import Inventory
from dwcp_runtime.encoding.page_index import Version
from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import image_indexer
from dwcp_runtime.transport.receive.image_indexer import ReadingTurns
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, receiving, until

SIZE = 32 * MIN_BLOCK
FEW = 3 * PAGE
"""Bytes that a version takes that differs in one page."""


def with_another_page(path, at, old):
    """A copy of `old` at `path` whose page `at` is another one."""
    shutil.copyfile(old, path)
    with path.open("r+b") as file:
        file.seek(at * PAGE)
        file.write(os.urandom(PAGE))
    return path


async def ready(ends):
    """Until the receiver has looked at its folder for the first time, and waits for the next look."""
    await until(lambda: ends.receiver._images.inventory is not None)
    await until(lambda: ends.receiver._images._turns._seen is not None)


async def test_an_image_is_known_soon_also_where_lost_ones_take_long_to_look_after(tmp_path, monkeypatch):
    monkeypatch.setattr(image_indexer, "LOOK_SECONDS", 0.01)
    monkeypatch.setattr(image_indexer, "_LOOK_FACTOR", 10)
    looks = []

    def tidy(inventory, *, on_progress):
        looks.append(inventory)
        time.sleep(3 if len(looks) == 1 else 0)

    monkeypatch.setattr(Inventory, "tidy", tidy)
    async with receiving(tmp_path / "there") as ends, asyncio.timeout(20):
        await until(lambda: len(looks) > 1)
        image(ends.folder / "copied.img", SIZE)
        await until(lambda: ends.receiver._images.inventory.pages == SIZE // PAGE)


@pytest.mark.parametrize("way", ["the same name", "a baseline"])
async def test_an_image_that_was_copied_just_now_serves_the_transfer_that_needs_it(ends, tmp_path, way):
    old = image(tmp_path / "old.img", SIZE)
    new = with_another_page(tmp_path / "new.img", 77, old)
    await ready(ends)
    shutil.copyfile(old, ends.folder / "disk.img")
    if way == "a baseline":
        sent = await ends.send(new, "other.img", baseline=old)
    else:
        sent = await ends.send(new, "disk.img")
    assert (sent.state, sent.baseline_used) == (State.DONE, True if way == "a baseline" else None)
    assert sent.wire < FEW


async def test_an_image_that_its_vm_has_changed_is_not_read_again_to_serve(ends, tmp_path, monkeypatch):
    old = image(tmp_path / "old.img", SIZE)
    new = with_another_page(tmp_path / "new.img", 77, old)
    await ready(ends)
    await ends.send(old, "disk.img")
    await until(lambda: ends.receiver._images.inventory.pages == SIZE // PAGE)
    with_another_page(ends.folder / "disk.img", 300, old)
    # As if it were large.
    monkeypatch.setattr(image_indexer, "_QUICK_BYTES", 0)
    monkeypatch.setattr(page_index, "build", lambda *given, **named: pytest.fail("it was read"))
    assert (await ends.send(new, "disk.img")).wire < 2 * FEW


async def test_a_baseline_that_a_receiver_has_read_is_not_read_again_to_send(tmp_path, monkeypatch):
    async with receiving(tmp_path / "here") as here, receiving(tmp_path / "there") as there:
        old = image(here.folder / "old.img", SIZE)
        await there.send(old)
        for ends in (here, there):
            await until(lambda ends=ends: ends.receiver._images.inventory is not None)
            await until(lambda ends=ends: ends.receiver._images.inventory.pages == SIZE // PAGE)
        monkeypatch.setattr(page_index, "build", lambda *given, **named: pytest.fail("it was read"))
        sent = await there.send(with_another_page(tmp_path / "new.img", 77, old), baseline=old)
        assert sent.baseline_used
        assert sent.wire < FEW


@pytest.mark.slow
async def test_an_image_that_is_being_read_is_read_at_once_when_a_transfer_waits_for_it(
    ends, tmp_path, monkeypatch
):
    old = image(tmp_path / "old.img", 8 << 20)
    new = with_another_page(tmp_path / "new.img", 77, old)
    await ready(ends)
    # As if another transfer ran all the time: each block that is read is followed by a pause.
    monkeypatch.setattr(ends.receiver._images, "_busy", lambda: True)
    monkeypatch.setattr(image_indexer, "_WAY_FACTOR", 1e9)
    await ends.send(old, "disk.img")
    assert ends.receiver._images.inventory.pages == 0
    assert (await ends.send(new, "disk.img")).wire < FEW


async def test_a_transfer_does_not_wait_for_an_image_that_takes_long_to_read(ends, tmp_path, monkeypatch):
    monkeypatch.setattr(image_indexer, "QUICK_SECONDS", 0.1)
    ended = []

    def without_end(inventory, path, *, on_progress):
        try:
            while True:
                on_progress(0)
        except InterruptedError as error:
            ended.append(str(error))

    await ready(ends)
    monkeypatch.setattr(Inventory, "learn", without_end)
    image(ends.folder / "disk.img", SIZE)
    sent = await ends.send(image(tmp_path / "new.img", SIZE, seed=2), "disk.img")
    assert sent.state is State.DONE
    assert ended[0].startswith("indexing timed out")


ONE, TWO = Path("one"), Path("two")


def version(mtime, size=4096):
    return Version(size=size, mtime_ns=mtime, inode=1)


def test_at_first_all_are_due_and_later_what_no_longer_grows():
    turns = ReadingTurns()
    assert turns.due({ONE: version(1)}, 0) == [ONE]
    assert turns.due({TWO: version(2, size=4096)}, 5) == []
    assert turns.due({TWO: version(3, size=8192)}, 10) == []
    assert turns.due({TWO: version(4, size=8192)}, 15) == [TWO]


def test_an_image_that_is_written_to_all_the_time_is_read_for_a_small_share_of_it():
    turns, reading, now = ReadingTurns(), 0.0, 0.0
    while now < 10_000:
        if turns.due({ONE: version(now)}, now):
            turns.was_read(ONE, version(now), begin=now, end=now + 7)
            reading += 7
            now += 7
        now += 5
    assert 100 < reading < 210


def test_an_image_that_could_not_be_read_is_tried_again_when_it_has_changed():
    turns = ReadingTurns()
    turns.due({ONE: version(1)}, 0)
    turns.was_read(ONE, version(1), begin=0, end=0)
    assert turns.due({ONE: version(1)}, 1000) == []
    assert turns.due({ONE: version(2)}, 1001) == [ONE]
