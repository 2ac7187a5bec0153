import asyncio
import errno
import itertools
import os
import shutil
import stat
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from dwcp_runtime.transport.bundle import LARGE_BYTES
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import unpack
from dwcp_runtime.transport.receive.bundle_paths import BundlePaths
from dwcp_runtime.transport.send.conftest import make_sender, start_transfer
from dwcp_runtime.transport.send.file_content import read_small_file
from dwcp_runtime.transport.send.listing import Listing
from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import SINGLE_FILE, Offer
from dwcp_runtime.transport.wire.errors import ErrorCode
from tests.fakes.transfer_ends import image, random_bytes, receiving
from tests.harness.wait import until


@pytest.fixture
def source_dir(tmp_path):
    (tmp_path / "here").mkdir()
    return tmp_path / "here"


@pytest.fixture
def source_tree(source_dir):
    """Create small files, one large file, an empty file and an empty directory."""
    (source_dir / "a/empty").mkdir(parents=True)
    for number in range(20):
        image(source_dir / "a" / f"{number}.txt", 1000 + number, seed=number)
    image(source_dir / "b.img", LARGE_BYTES + 1)
    (source_dir / "none").write_bytes(b"")
    return source_dir


async def send_tree(ends, directory, **options):
    """Send the directory, assert that the transfer succeeded, and return the sender."""
    sender = make_sender(ends, directory, **options)
    progress = await sender.run()
    assert (progress.state, progress.error) == (State.DONE, None)
    assert progress.durable == progress.size
    return sender


def contents(directory):
    return {
        path.relative_to(directory).as_posix(): path.read_bytes() if path.is_file() else None
        for path in directory.rglob("*")
    }


@pytest.mark.parametrize("archive", [False, True])
async def test_directory_arrives_complete_and_resend_transfers_only_changes(
    tmp_path, ends, source_tree, archive
):
    first = await send_tree(ends, source_tree, archive=archive)
    assert first.skipped == []
    assert contents(tmp_path / "there/there") == contents(source_tree)
    (source_tree / "a/3.txt").write_bytes(b"changed")
    again = await send_tree(ends, source_tree, archive=archive)
    assert contents(tmp_path / "there/there") == contents(source_tree)
    assert (again.files, again.unchanged) == (22, 21)
    assert again.progress().wire < 10_000
    assert not ends.reported


def change_keeping_size_and_mtime(path):
    """Change a file's content without changing its size or modification time."""
    before = path.stat()
    path.write_bytes(bytes(before.st_size - 1) + b"x")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


@pytest.mark.slow
async def test_change_with_same_size_and_mtime_is_detected_in_large_files_or_with_checksum(
    tmp_path, ends, source_tree
):
    first = await send_tree(ends, source_tree, archive=True)
    assert (first.unchanged, first.unchanged_by_time) == (0, 0)
    change_keeping_size_and_mtime(source_tree / "a/3.txt")
    change_keeping_size_and_mtime(source_tree / "b.img")
    again = await send_tree(ends, source_tree, archive=True)
    # The 20 exclude the large file and the empty file, which has no content to compare.
    assert (again.files, again.unchanged, again.unchanged_by_time) == (22, 21, 20)
    target_dir = tmp_path / "there/there"
    assert (target_dir / "b.img").read_bytes() == (source_tree / "b.img").read_bytes()
    assert (target_dir / "a/3.txt").read_bytes() != (source_tree / "a/3.txt").read_bytes()
    compared = await send_tree(ends, source_tree, archive=True, checksum=True)
    assert (compared.unchanged, compared.unchanged_by_time) == (21, 0)
    assert contents(target_dir) == contents(source_tree)
    assert {path.stat().st_mtime_ns for path in (target_dir / "a/3.txt", source_tree / "a/3.txt")} == {
        (source_tree / "a/3.txt").stat().st_mtime_ns
    }


async def test_identical_large_file_is_compared_and_not_rewritten(tmp_path, source_tree):
    target_dir = tmp_path / "there/there"
    shutil.copytree(source_tree, target_dir)
    async with receiving(tmp_path / "there") as ends:
        before = (target_dir / "b.img").stat().st_ino
        again = await send_tree(ends, source_tree, archive=True)
        assert contents(target_dir) == contents(source_tree)
        assert (target_dir / "b.img").stat().st_ino == before
        assert again.skipped == []


@pytest.mark.slow
async def test_file_overwritten_by_case_collision_is_reported(tmp_path, ends, source_tree, monkeypatch):
    find = BundlePaths.resolve
    source_dir = tmp_path / "here"
    (source_dir / "a/3.TXT").write_bytes(b"other")
    assert (await send_tree(ends, source_tree, archive=True)).skipped == []
    # Simulate a case-insensitive file system.
    monkeypatch.setattr(BundlePaths, "resolve", lambda self, name: find(self, name.lower()))
    sender = make_sender(ends, source_tree, archive=True, name="small", checksum=True)
    assert (await sender.run()).state is State.DONE
    (skipped,) = sender.skipped
    assert skipped.path in (str(source_dir / "a/3.txt"), str(source_dir / "a/3.TXT"))
    assert "the name collides with another file" in skipped.reason


async def test_large_file_modified_after_listing_gets_its_new_attributes(
    tmp_path, ends, source_tree, monkeypatch
):
    expand = Listing.expand

    def grow_and_expand(self, batch):
        with (source_tree / "b.img").open("ab") as growing:
            growing.write(b"more")
        return expand(self, batch)

    monkeypatch.setattr(Listing, "expand", grow_and_expand)
    sender = make_sender(ends, source_tree, archive=True)
    await sender.run()
    assert sender.skipped == []
    target_dir = tmp_path / "there/there/b.img"
    assert target_dir.stat().st_mtime_ns == (source_tree / "b.img").stat().st_mtime_ns
    assert target_dir.read_bytes() == (source_tree / "b.img").read_bytes()


def test_small_file_is_reread_after_a_torn_read(tmp_path, monkeypatch):
    path = tmp_path / "small"
    path.write_bytes(b"old old")
    before, read = path.stat(), os.pread
    contents = [b"old new", b"new new"]

    def torn(file, size, offset):
        # As with a write through mmap, the modification time does not change.
        return contents.pop(0) if contents else read(file, size, offset)

    monkeypatch.setattr(os, "pread", torn)
    status, content = read_small_file(str(path), follow=True)
    assert (status.st_mtime_ns, content) == (before.st_mtime_ns, b"old old")


@pytest.mark.slow
async def test_interrupted_directory_transfer_reports_durable_bytes_and_resumes(source_dir, ends):
    image(source_dir / "b.img", 2 * LARGE_BYTES)
    request = SendRequest(path=source_dir, name="photos", peer="test", level=0, rate_limit=40_000_000)
    slow = MultiFileSender(request, [(str(source_dir), "there")], archive=True, dial=ends.dial)
    running = await start_transfer(slow, 2 << 20)
    running.cancel()
    await asyncio.wait([running])
    interrupted = slow.progress()
    assert interrupted.state is State.CANCELLED
    assert interrupted.durable > 2 << 20
    again = await send_tree(ends, source_dir, archive=True)
    assert again.progress().resumed >= interrupted.durable


async def test_small_files_are_sent_in_one_bundle(ends, source_tree):
    await send_tree(ends, source_tree)
    # One transfer each for the query, the large file and all other files.
    await until(lambda: len(ends.ended) == 3)


async def test_bundle_is_rejected_up_front_without_space_for_both_bundle_and_files(
    source_dir, ends, monkeypatch
):
    for number in range(8):
        image(source_dir / f"{number}.img", 1 << 20, seed=number)
    free = []

    def statvfs_12_mib(path):
        taken = sum(each.stat().st_blocks for each in ends.directory.rglob("*.part"))
        free.append((12 << 20) - 512 * taken)
        return SimpleNamespace(f_bavail=free[-1] // 512, f_frsize=512)

    monkeypatch.setattr(os, "statvfs", statvfs_12_mib)
    sender = make_sender(ends, source_dir)
    assert (await sender.run()).state is State.FAILED
    assert sender.error.code is ErrorCode.NO_SPACE
    assert f"but the receiver's disk has {free[-1]} free" in sender.error.message
    assert ends.received_files() == {}


@pytest.mark.slow
async def test_bundle_target_directory_is_not_read_as_a_disk_image(tmp_path, source_tree, caplog):
    async with receiving(tmp_path / "there") as ends:
        for number in range(1, 5):
            # One of these bundles has about the same size as the directory itself.
            for more in range(4**number):
                (source_tree / f"a/{number}-{more}").write_bytes(b"")
            await send_tree(ends, source_tree)
    assert [line.dwcp_fields for line in caplog.records] == []


async def test_receiver_that_lacks_a_needed_capability_gets_nothing(tmp_path, source_tree):
    async with receiving(tmp_path / "there", offer=Offer(capabilities=SINGLE_FILE)) as ends:
        result = await make_sender(ends, source_tree, archive=True).run()
        assert (result.code, "BUNDLES" in result.error, ends.received_files()) == ("version", True, {})


async def test_constantly_changing_file_is_reported_but_a_deleted_one_is_not(
    tmp_path, ends, source_tree, monkeypatch
):
    read, writes = os.pread, itertools.count()

    def read_and_modify(file, size, offset):
        content = read(file, size, offset)
        (source_tree / "a/1.txt").write_text(f"{next(writes):01001}")
        (source_tree / "a/2.txt").unlink(missing_ok=True)
        return content

    monkeypatch.setattr(os, "pread", read_and_modify)
    sender = make_sender(ends, source_tree)
    assert (await sender.run()).state is State.DONE
    assert {skipped.path: skipped.reason for skipped in sender.skipped} == {
        str(source_tree / "a/1.txt"): "the file was modified while it was being read",
    }
    assert (tmp_path / "there/there/a/3.txt").read_bytes() == random_bytes(1003, seed=3)


async def test_mtime_after_2262_is_clamped_and_the_file_is_sent_only_once(tmp_path, source_dir, ends):
    (source_dir / "photo.jpg").write_bytes(b"small")
    os.utime(source_dir / "photo.jpg", (0, 10_413_792_000))
    if (source_dir / "photo.jpg").stat().st_mtime < 1e10:
        pytest.skip("this file system has no such time")
    assert (await send_tree(ends, source_dir, archive=True)).skipped == []
    assert (tmp_path / "there/there/photo.jpg").stat().st_mtime_ns == (1 << 63) - 1
    again = await send_tree(ends, source_dir, archive=True)
    assert (again.skipped, again.unchanged) == ([], 1)


async def test_non_printable_names_arrive_unchanged(tmp_path, source_dir, ends):
    names = [b"caf\xe9", b"new\nline"]
    for name in names:
        (source_dir / os.fsdecode(name)).write_bytes(b"small")
        (source_dir / os.fsdecode(name + b".img")).write_bytes(random_bytes(LARGE_BYTES))
    assert (await send_tree(ends, source_dir)).skipped == []
    assert contents(tmp_path / "there/there") == contents(source_dir)
    assert {path.name for path in (tmp_path / "there").iterdir()} == {".dwcp", "there"}


async def test_disk_failure_while_unpacking_publishes_no_file_and_retry_resends_nothing(
    tmp_path, ends, source_tree, monkeypatch
):
    with monkeypatch.context() as patched:
        # Create the directories first. Otherwise the query would create them, which also syncs.
        (tmp_path / "there/there/a/empty").mkdir(parents=True)
        patched.setattr(unpack, "sync_file_system", Mock(side_effect=OSError(errno.EIO, "broken")))
        failed = make_sender(ends, source_tree)
        assert (await failed.run()).state is State.FAILED
        assert failed.error.code is ErrorCode.IO
    assert set(ends.received_files()) == {"there/b.img"}
    again = await send_tree(ends, source_tree)
    assert again.progress().wire < 10_000
    assert contents(tmp_path / "there/there") == contents(source_tree)


async def test_symlinks_are_followed_and_loops_skipped_without_archive(tmp_path, source_dir, ends):
    (source_dir / "file").write_bytes(b"file")
    (source_dir / "file").chmod(0o604)
    (source_dir / "link").symlink_to("file")
    (source_dir / "circle").symlink_to(".")
    sender = await send_tree(ends, source_dir)
    assert [skipped.path for skipped in sender.skipped] == [str(source_dir / "circle")]
    copy = tmp_path / "there/there/link"
    assert not copy.is_symlink()
    assert copy.read_bytes() == b"file"
    assert stat.S_IMODE(copy.stat().st_mode) == 0o604


@pytest.mark.parametrize("kind", ["file", "folder"])
async def test_archive_replaces_a_symlink_without_touching_its_target(tmp_path, ends, kind):
    source_dir, target_dir = tmp_path / "here", tmp_path / "there/there"

    def make(path, seed):
        if kind == "folder":
            path.mkdir()
            (path / "file").write_bytes(bytes([seed]))
        else:
            image(path, LARGE_BYTES, seed=seed)

    source_dir.mkdir()
    make(source_dir / "v1", 1)
    (source_dir / "latest").symlink_to("v1")
    await send_tree(ends, source_dir, archive=True)
    assert (target_dir / "latest").is_symlink()
    (source_dir / "latest").unlink()
    make(source_dir / "latest", 2)
    assert (await send_tree(ends, source_dir, archive=True)).skipped == []
    assert contents(target_dir) == contents(source_dir)


async def test_destination_may_be_a_symlink_at_the_receiver(tmp_path, ends, source_tree):
    (tmp_path / "there/elsewhere").mkdir(parents=True)
    (tmp_path / "there/there").symlink_to("elsewhere")
    assert (await send_tree(ends, source_tree, archive=True)).skipped == []
    assert contents(tmp_path / "there/elsewhere") == contents(source_tree)


async def test_refused_file_counts_as_neither_unchanged_nor_durable(tmp_path, ends, source_tree):
    await send_tree(ends, source_tree)
    (tmp_path / "there/there/a/3.txt").unlink()
    os.mkfifo(tmp_path / "there/there/a/3.txt")
    again = make_sender(ends, source_tree)
    progress = await again.run()
    assert [skipped.path for skipped in again.skipped] == [str(source_tree / "a/3.txt")]
    assert (again.files, again.unchanged) == (22, 21)
    assert progress.durable == progress.size - (source_tree / "a/3.txt").stat().st_size
