import io
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import numpy as np
import pytest

from charts_py.contract.processes import agent_memory
from dwcp_runtime.encoding import inventory as inventory_module
from dwcp_runtime.encoding import page_index
from dwcp_runtime.encoding.baseline import BaselineFile
from dwcp_runtime.encoding.block_digest import digest, root
from dwcp_runtime.encoding.conftest import peak_memory
from dwcp_runtime.encoding.encoded import CorruptDataError
from dwcp_runtime.encoding.inventory import Inventory
from dwcp_runtime.encoding.pages import PAGE, fingerprints

_FIXED_OVERHEAD_BYTES = (56 << 10) + io.DEFAULT_BUFFER_SIZE
"""Allowance for memory that does not grow with the page count, which matters in small tests."""


def page(letter):
    return bytes(PAGE) if letter == "0" else random.Random(letter).randbytes(PAGE)


def image(letters, tail=b""):
    return b"".join(map(page, letters)) + tail


def prints(letters):
    return fingerprints(memoryview(image(letters)))


@pytest.fixture
def images(tmp_path):
    directory = tmp_path / "images"
    directory.mkdir()
    return directory


@pytest.fixture
def open_inventory(images, tmp_path):
    def create(**kwargs):
        return Inventory(images, tmp_path / "state", **kwargs)

    return create


def write_image(path, letters, tail=b""):
    path.write_bytes(image(letters, tail))
    return path


def read(inventory, locations, count, first=0):
    into = bytearray(count * PAGE)
    return bytes(into) if inventory.read(locations, first, memoryview(into)) else None


def test_pages_are_found_in_any_image_and_read_in_query_order(images, open_inventory):
    inventory = open_inventory()
    inventory.add(write_image(images / "one", "abc0d", b"tail"))
    inventory.add(write_image(images / "two", "xyz"))
    # Pages of zeros are not stored.
    assert inventory.pages == 7
    assert inventory.lookup(prints("0"))[0] == b"\x00"
    bitmap, locations = inventory.lookup(prints("yzqdab"))
    assert bitmap == bytes([0b111011])
    assert read(inventory, locations, 2) == image("yz")
    assert read(inventory, locations, 3, first=3) == image("dab")
    assert read(inventory, locations, 3) is None
    assert read(inventory, locations, 7) is None


def test_inventory_survives_restart_without_rereading_images(images, open_inventory, monkeypatch):
    open_inventory().add(write_image(images / "one", "abc"))
    monkeypatch.setattr(page_index, "build", lambda *args, **kwargs: pytest.fail("an image was read"))
    reopened = open_inventory()
    reopened.ensure_indexed(images / "one")
    bitmap, locations = reopened.lookup(prints("cb"))
    assert bitmap == b"\x03"
    assert read(reopened, locations, 2) == image("cb")
    assert list(reopened.unindexed()) == []


def test_corrupt_index_is_deleted_and_image_is_unindexed_again(images, tmp_path, open_inventory):
    one = write_image(images / "one", "abc")
    open_inventory().add(one)
    (index_path,) = (tmp_path / "state").iterdir()
    os.truncate(index_path, index_path.stat().st_size - 5)
    reopened = open_inventory()
    assert reopened.pages == 0
    assert not index_path.exists()
    assert list(reopened.unindexed()) == [one]
    reopened.add(one)
    assert reopened.lookup(prints("abc"))[0] == b"\x07"


def test_index_load_detects_every_truncation_and_flipped_byte(images, tmp_path):
    with BaselineFile(write_image(images / "one", "ab")) as file:
        page_index.save(file.index(), "one", tmp_path / "kept")
    content = (tmp_path / "kept").read_bytes()
    for at in range(len(content)):
        for damaged in (content[:at], content[:at] + bytes([content[at] ^ 0x10]) + content[at + 1 :]):
            (tmp_path / "kept").write_bytes(damaged)
            with pytest.raises(CorruptDataError):
                page_index.load(tmp_path / "kept")


@pytest.mark.parametrize("change", ["written to", "shorter", "replaced"])
def test_modified_image_still_provides_its_unchanged_pages(images, open_inventory, change):
    inventory = open_inventory()
    one = write_image(images / "one", "abc")
    inventory.add(one)
    _, before = inventory.lookup(prints("abc"))
    remaining = "ab" if change == "shorter" else "abq"
    if change == "replaced":
        write_image(images / "new", remaining).replace(one)
    else:
        write_image(one, remaining)
    os.utime(one, ns=(1, 1))
    assert read(inventory, before, 3) is None
    assert read(inventory, before, 2) == image("ab")
    bitmap, now = inventory.lookup(prints("cba"))
    assert bitmap == b"\x06"
    assert read(inventory, now, 2, first=1) == image("ba")
    reopened = open_inventory()
    assert reopened.lookup(prints("abc"))[0] == b"\x03"
    assert list(inventory.unindexed()) == list(reopened.unindexed()) == [one]


def test_image_modified_during_indexing_provides_pages_but_is_not_a_baseline(images, open_inventory):
    inventory = open_inventory()
    one = write_image(images / "one", "abc")
    root_of_torn = root(3 * PAGE, 1 << 20, digest(image("abc")))
    inventory.add(one, on_progress=lambda read: os.utime(one, ns=(1, 1)))
    assert inventory.lookup(prints("abcd"))[0] == b"\x07"
    assert inventory.find(root_of_torn) is None
    assert list(inventory.unindexed()) == [one]


def test_continuously_growing_image_provides_its_original_pages(images, open_inventory, monkeypatch):
    inventory = open_inventory()
    one = write_image(images / "one", "abc")
    fstat = os.fstat

    def growing(descriptor):
        status = fstat(descriptor)
        with one.open("ab") as file:
            file.write(bytes(1 << 20))
        return status

    monkeypatch.setattr(os, "fstat", growing)
    inventory.add(one)
    assert inventory.lookup(prints("abcd"))[0] == b"\x07"


@pytest.mark.parametrize("change", ["deleted", "a link"])
def test_deleted_image_provides_no_pages(images, open_inventory, change):
    inventory = open_inventory()
    one = write_image(images / "one", "abc")
    inventory.add(one)
    _, before = inventory.lookup(prints("abc"))
    if change == "deleted":
        one.unlink()
    else:
        one.rename(images / ".hidden")
        one.symlink_to(images / ".hidden")
        os.utime(images / ".hidden", ns=(1, 1))
    assert read(inventory, before, 3) is None
    assert inventory.lookup(prints("abc"))[0] == b"\x00"
    inventory.prune()
    assert inventory.pages == 0


def test_prune_does_not_wait_for_indexing_lock_if_no_image_was_deleted(open_inventory, indexing):
    open_inventory().prune(on_progress=lambda done: pytest.fail("it waits"))


@pytest.mark.parametrize("slow", ["save", "load"])
def test_lookup_is_not_blocked_while_a_replaced_image_is_indexed(images, open_inventory, monkeypatch, slow):
    inventory = open_inventory()
    inventory.add(write_image(images / "one", "abc"))
    inventory.add(write_image(images / "two", "cde"))
    results = []
    original = getattr(page_index, slow)

    def look_up():
        bitmap, locations = inventory.lookup(prints("abcde"))
        results.append((bitmap, read(inventory, locations, 2)))

    def look_up_then_call(*args):
        reader = threading.Thread(target=look_up)
        reader.start()
        reader.join(10)
        assert results, "a lookup waits"
        return original(*args)

    monkeypatch.setattr(page_index, slow, look_up_then_call)
    write_image(images / "new", "xyz").replace(images / "two")
    inventory.add(images / "two")
    assert results[0] == (b"\x03", image("ab"))
    assert inventory.lookup(prints("abcxyz"))[0] == b"\x3f"
    assert inventory.pages == 6


def test_lookup_is_not_blocked_while_prune_reassigns_pages(images, open_inventory, block_calls):
    inventory = open_inventory()
    for name, letters in (("one", "abc"), ("two", "bcd"), ("three", "cd")):
        inventory.add(write_image(images / name, letters))
    loads, resume = block_calls(page_index, "load")
    (images / "three").unlink()
    pruner = threading.Thread(target=inventory.prune)
    pruner.start()
    assert inventory.lookup(prints("abcd"))[0] == b"\x03"
    resume.set()
    pruner.join()
    assert inventory.lookup(prints("abcd"))[0] == b"\x0f"
    # Two images have the page. The more recently used one provides it, so the other index is not loaded.
    assert len(loads) == 1


def test_indexes_of_deleted_images_are_removed(images, tmp_path, open_inventory):
    inventory = open_inventory(max_pages=2)
    for name, letters in (("one", "ab"), ("two", "cd"), ("three", "abcd")):
        inventory.add(write_image(images / name, letters))
        (images / name).unlink()
    inventory.add(write_image(images / "four", "ef"))
    assert len(list((tmp_path / "state").iterdir())) == 1
    assert inventory.pages == 2


def test_least_recently_used_image_is_evicted_and_not_reindexed(images, open_inventory, monkeypatch):
    ticks = iter(range(0, 10**15, 10**12))
    monkeypatch.setattr(inventory_module, "time_ns", lambda: next(ticks))
    inventory = open_inventory(max_pages=8)
    for name, letters in (("one", "abc"), ("two", "def")):
        inventory.add(write_image(images / name, letters))
    inventory.lookup(prints("a"))
    inventory.add(write_image(images / "three", "ghij"))
    assert inventory.pages == 7
    assert inventory.lookup(prints("adg"))[0] == b"\x05"
    assert list(inventory.unindexed()) == []
    reopened = open_inventory(max_pages=8)
    assert reopened.pages == 7
    assert reopened.lookup(prints("adg"))[0] == b"\x05"


def test_baseline_is_found_by_root_only_while_unmodified(images, open_inventory):
    inventory = open_inventory()
    one = write_image(images / "one", "abc", b"tail")
    inventory.add(one)
    name = root(3 * PAGE + 4, 1 << 20, digest(one.read_bytes()))
    assert inventory.find(name) == one
    assert inventory.find(bytes(32)) is None
    one.write_bytes(b"other")
    assert inventory.find(name) is None


def test_hidden_files_symlinks_and_fifos_are_not_indexed(images, open_inventory):
    write_image(images / ".part", "a")
    (images / ".dwcp").mkdir()
    write_image(images / ".dwcp" / "x.part", "a")
    (images / "deep").mkdir()
    one = write_image(images / "deep" / "one", "a")
    (images / "link").symlink_to(one)
    os.mkfifo(images / "pipe")
    inventory = open_inventory()
    assert list(inventory.unindexed()) == [one]
    with pytest.raises(OSError, match="not a regular file"):
        inventory.add(images / "pipe")


def test_concurrent_lookups_and_additions_stay_consistent(images, open_inventory):
    inventory, stop = open_inventory(max_pages=40), threading.Event()
    letters = {name: [f"{name}{number}" for number in range(10)] for name in "abcdefgh"}

    def look_up():
        while not stop.is_set():
            for image_letters in letters.values():
                bitmap, locations = inventory.lookup(prints(image_letters))
                if bitmap == b"\xff\x03":
                    assert read(inventory, locations, 10) in (None, image(image_letters))

    with ThreadPoolExecutor(1) as threads:
        reader = threads.submit(look_up)
        for name in [*letters] * 5:
            inventory.add(write_image(images / name, letters[name]))
        stop.set()
        reader.result()
    assert inventory.pages <= 40


def test_page_index_finds_first_of_duplicate_pages_and_ignores_zero_pages():
    version = page_index.FileVersion(size=4 * PAGE, mtime_ns=0, inode=0)
    index = page_index.from_fingerprints(version, prints("bab0"), bytes(32))
    assert index.find(prints("ab0z")).tolist() == [1, 0, page_index.NOT_FOUND, page_index.NOT_FOUND]
    empty = page_index.from_fingerprints(version, np.empty(0, np.uint64), bytes(32))
    assert empty.find(prints("a")).tolist() == [page_index.NOT_FOUND]


def write_random_image(path, mebibytes, seed=0):
    """Write an image of distinct random pages. Images with a different size or seed share no pages."""
    source = random.Random(1000 * seed + mebibytes)
    with path.open("wb") as file:
        for _ in range(mebibytes):
            file.write(source.randbytes(1 << 20))
    return path


@pytest.mark.slow
def test_indexing_memory_stays_within_per_page_budget_and_page_limit(images, open_inventory, monkeypatch):
    monkeypatch.setattr(page_index, "_SORT_BATCH_PAGES", 1 << 10)
    short, long = (
        peak_memory(partial(open_inventory().add, write_random_image(images / f"{size}", size)))
        for size in (4, 32)
    )
    assert long - short <= (28 << 8) * agent_memory.INDEXING_PAGE_BYTES

    # An image that exceeds the page limit costs only its block digests, and can still be found by its root.
    small = open_inventory(max_pages=4 << 8)
    assert peak_memory(partial(small.add, write_random_image(images / "64", 64))) - short <= 64 << 10
    assert small.pages == 4 << 8
    with BaselineFile(images / "64") as file:
        assert small.find(file.index().root) == images / "64"


@pytest.mark.slow
def test_startup_memory_depends_on_page_limit_not_on_total_index_size(images, open_inventory):
    for number in range(16):
        open_inventory(max_pages=4 << 8).add(write_random_image(images / f"{number}", 4, seed=number))
    peak = peak_memory(lambda: open_inventory(max_pages=4 << 8))
    held = agent_memory.INVENTORY_PAGE_BYTES + agent_memory.INDEXING_PAGE_BYTES
    assert peak <= (4 << 8) * held + _FIXED_OVERHEAD_BYTES
    assert open_inventory(max_pages=4 << 8).pages == 4 << 8


def test_startup_waits_for_indexing_lock_before_loading_an_index(images, open_inventory, request):
    open_inventory().add(write_image(images / "one", "abc"))
    release, inventories = request.getfixturevalue("indexing"), []
    opening = threading.Thread(target=lambda: inventories.append(open_inventory()))
    opening.start()
    opening.join(0.3)
    assert not inventories
    release.set()
    opening.join()
    assert inventories[0].pages == 3


def test_image_stays_unindexed_if_indexing_is_aborted(images, open_inventory):
    inventory = open_inventory()
    path = write_image(images / "one", "abc")

    def abort(read):
        raise InterruptedError(f"after {read} bytes")

    with pytest.raises(InterruptedError, match="after 0 bytes"):
        inventory.add(path, on_progress=abort)
    with pytest.raises(InterruptedError):
        inventory.unindexed(on_progress=abort)
    assert list(inventory.unindexed()) == [path]
    assert inventory.pages == 0


@pytest.mark.parametrize("fault", [ValueError, MemoryError, PermissionError])
def test_indexing_failure_is_logged_and_does_not_affect_other_images(
    images, open_inventory, monkeypatch, caplog, fault
):
    inventory = open_inventory()
    one, two = write_image(images / "one", "abc"), write_image(images / "two", "xyz")
    build = page_index.build

    def failing_build(descriptor, **options):
        if os.fstat(descriptor).st_ino == one.stat().st_ino:
            raise fault("not this one")
        return build(descriptor, **options)

    monkeypatch.setattr(page_index, "build", failing_build)
    for path in (one, two, images / "gone"):
        inventory.ensure_indexed(path)
    assert inventory.lookup(prints("ax"))[0] == b"\x02"
    (line,) = caplog.records
    assert line.getMessage() == "image-not-indexed"
    assert line.dwcp_fields["path"] == str(one)


def test_image_with_mtime_before_1970_stays_indexed_after_restart(images, open_inventory, caplog):
    old = write_image(images / "old", "abc")
    os.utime(old, ns=(0, -1))
    open_inventory().ensure_indexed(old)
    assert caplog.records == []
    reopened = open_inventory()
    assert list(reopened.unindexed()) == []
    assert reopened.pages == 3


def test_image_too_large_to_index_is_skipped_and_logged_once(images, open_inventory, monkeypatch, caplog):
    monkeypatch.setattr(page_index, "MAX_PAGES", 3)
    write_image(images / "large", "abc")
    small = write_image(images / "small", "ab", b"tail")
    inventory = open_inventory()
    assert list(inventory.unindexed()) == [small]
    assert list(inventory.unindexed()) == [small]
    assert [line.getMessage() for line in caplog.records] == ["image-too-large"]
    with pytest.raises(OSError, match=r"too large to index \(12288 bytes\); the limit is 12287"):
        inventory.add(images / "large")
