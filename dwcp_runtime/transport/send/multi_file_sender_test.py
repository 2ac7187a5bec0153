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
from dwcp_runtime.transport.receive.bundle_paths import Places
from dwcp_runtime.transport.send.conftest import begun
from dwcp_runtime.transport.send.file_content import content_of
from dwcp_runtime.transport.send.listing import Listing
from dwcp_runtime.transport.send.multi_file_sender import ManySender
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import ALL, Capability, Offer
from dwcp_runtime.transport.wire.errors import ErrorCode
from tests.fakes.transfer_ends import image, random_bytes, receiving, until


@pytest.fixture
def here(tmp_path):
    (tmp_path / "here").mkdir()
    return tmp_path / "here"


@pytest.fixture
def folder(here):
    """Small files, one large between them, an empty one, an empty folder."""
    (here / "a/empty").mkdir(parents=True)
    for number in range(20):
        image(here / "a" / f"{number}.txt", 1000 + number, seed=number)
    image(here / "b.img", LARGE_BYTES + 1)
    (here / "none").write_bytes(b"")
    return here


def many(ends, folder, *, name="there", archive=False, **options):
    request = SendRequest(path=folder, name="photos", peer="test", patience=5.0)
    return ManySender(request, [(str(folder), name)], archive=archive, dial=ends.dial, **options)


async def sent(ends, folder, **options):
    """The sender after it has sent the folder."""
    sender = many(ends, folder, **options)
    progress = await sender.run()
    assert (progress.state, progress.error) == (State.DONE, None)
    assert progress.durable == progress.size
    return sender


def contents(folder):
    return {
        path.relative_to(folder).as_posix(): path.read_bytes() if path.is_file() else None
        for path in folder.rglob("*")
    }


@pytest.mark.parametrize("archive", [False, True])
async def test_a_folder_arrives_whole_and_costs_little_when_it_is_sent_again(tmp_path, ends, folder, archive):
    first = await sent(ends, folder, archive=archive)
    assert first.left == []
    assert contents(tmp_path / "there/there") == contents(folder)
    (folder / "a/3.txt").write_bytes(b"changed")
    again = await sent(ends, folder, archive=archive)
    assert contents(tmp_path / "there/there") == contents(folder)
    assert (again.files, again.unchanged) == (22, 21)
    assert again.progress().wire < 10_000
    assert not ends.reported


def change_unseen(path):
    """Other content, with the size and the time of before."""
    before = path.stat()
    path.write_bytes(bytes(before.st_size - 1) + b"x")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


@pytest.mark.slow
async def test_other_content_of_equal_size_and_time_is_found_in_large_files_and_by_checksum_in_all(
    tmp_path, ends, folder
):
    first = await sent(ends, folder, archive=True)
    assert (first.unchanged, first.unchanged_by_time) == (0, 0)
    change_unseen(folder / "a/3.txt")
    change_unseen(folder / "b.img")
    again = await sent(ends, folder, archive=True)
    # All but the large file, and the empty one, of which there is nothing to compare.
    assert (again.files, again.unchanged, again.unchanged_by_time) == (22, 21, 20)
    there = tmp_path / "there/there"
    assert (there / "b.img").read_bytes() == (folder / "b.img").read_bytes()
    assert (there / "a/3.txt").read_bytes() != (folder / "a/3.txt").read_bytes()
    compared = await sent(ends, folder, archive=True, checksum=True)
    assert (compared.unchanged, compared.unchanged_by_time) == (21, 0)
    assert contents(there) == contents(folder)
    assert {path.stat().st_mtime_ns for path in (there / "a/3.txt", folder / "a/3.txt")} == {
        (folder / "a/3.txt").stat().st_mtime_ns
    }


@pytest.mark.parametrize("tells_roots", [True, False])
async def test_a_large_file_that_the_receiver_has_is_compared_and_not_written_again(
    tmp_path, folder, monkeypatch, tells_roots
):
    there = tmp_path / "there/there"
    shutil.copytree(folder, there)
    if not tells_roots:
        # As a receiver of an older version, which then gets it once more.
        monkeypatch.setattr(unpack, "file_root", lambda file, **options: None)
    async with receiving(tmp_path / "there") as ends:
        before = (there / "b.img").stat().st_ino
        again = await sent(ends, folder, archive=True)
        assert contents(there) == contents(folder)
        assert ((there / "b.img").stat().st_ino == before) == tells_roots
        assert again.left == []


@pytest.mark.slow
async def test_a_file_that_another_one_takes_the_place_of_is_named(tmp_path, ends, folder, monkeypatch):
    find = Places.find
    here = tmp_path / "here"
    (here / "a/3.TXT").write_bytes(b"other")
    assert (await sent(ends, folder, archive=True)).left == []
    # As a file system that takes capitals for small letters.
    monkeypatch.setattr(Places, "find", lambda self, name: find(self, name.lower()))
    sender = many(ends, folder, archive=True, name="small", checksum=True)
    assert (await sender.run()).state is State.DONE
    (left,) = sender.left
    assert left.path in (str(here / "a/3.txt"), str(here / "a/3.TXT"))
    assert "the name collides with another file" in left.reason


async def test_what_a_large_file_became_before_it_was_sent_is_what_its_attributes_say(
    tmp_path, ends, folder, monkeypatch
):
    expand = Listing.expand

    def and_grow(self, portion):
        with (folder / "b.img").open("ab") as growing:
            growing.write(b"more")
        return expand(self, portion)

    monkeypatch.setattr(Listing, "expand", and_grow)
    sender = many(ends, folder, archive=True)
    await sender.run()
    assert sender.left == []
    there = tmp_path / "there/there/b.img"
    assert there.stat().st_mtime_ns == (folder / "b.img").stat().st_mtime_ns
    assert there.read_bytes() == (folder / "b.img").read_bytes()


def test_a_small_file_that_is_written_through_a_mapping_while_it_is_read_is_read_again(tmp_path, monkeypatch):
    path = tmp_path / "small"
    path.write_bytes(b"old old")
    before, read = path.stat(), os.pread
    contents = [b"old new", b"new new"]

    def torn(file, size, offset):
        # The time stays as it is.
        return contents.pop(0) if contents else read(file, size, offset)

    monkeypatch.setattr(os, "pread", torn)
    status, content = content_of(str(path), follow=True)
    assert (status.st_mtime_ns, content) == (before.st_mtime_ns, b"old old")


@pytest.mark.slow
async def test_an_interrupted_folder_says_what_the_receiver_has(here, ends):
    image(here / "b.img", 2 * LARGE_BYTES)
    request = SendRequest(path=here, name="photos", peer="test", level=0, rate_limit=40_000_000)
    slow = ManySender(request, [(str(here), "there")], archive=True, dial=ends.dial)
    running = await begun(slow, 2 << 20)
    running.cancel()
    await asyncio.wait([running])
    cut = slow.progress()
    assert cut.state is State.CANCELLED
    assert cut.durable > 2 << 20
    again = await sent(ends, here, archive=True)
    assert again.progress().resumed >= cut.durable


async def test_small_files_go_together(ends, folder):
    await sent(ends, folder)
    # The question, the large file, and all others.
    await until(lambda: len(ends.ended) == 3)


async def test_small_files_that_fit_only_without_the_bundle_that_brings_them_are_refused_at_the_start(
    here, ends, monkeypatch
):
    for number in range(8):
        image(here / f"{number}.img", 1 << 20, seed=number)
    free = []

    def of_12_mib(path):
        taken = sum(each.stat().st_blocks for each in ends.folder.rglob("*.part"))
        free.append((12 << 20) - 512 * taken)
        return SimpleNamespace(f_bavail=free[-1] // 512, f_frsize=512)

    monkeypatch.setattr(os, "statvfs", of_12_mib)
    sender = many(ends, here)
    assert (await sender.run()).state is State.FAILED
    assert sender.error.code is ErrorCode.NO_SPACE
    assert f"but the receiver's disk has {free[-1]} free" in sender.error.message
    assert ends.published() == {}


@pytest.mark.slow
async def test_the_folder_that_small_files_are_unpacked_into_is_not_read_as_an_image(
    tmp_path, folder, caplog
):
    async with receiving(tmp_path / "there") as ends:
        for number in range(1, 5):
            # One of these bundles is about as long as the folder itself.
            for more in range(4**number):
                (folder / f"a/{number}-{more}").write_bytes(b"")
            await sent(ends, folder)
    assert [line.dwcp_fields for line in caplog.records] == []


@pytest.mark.slow
async def test_a_receiver_that_knows_no_bundles_gets_the_files_one_by_one(tmp_path, folder):
    older = Offer(capabilities=ALL & ~Capability.BUNDLES)
    for number in range(3, 20):
        (folder / "a" / f"{number}.txt").unlink()
    async with receiving(tmp_path / "there", offer=older) as ends:
        sender = await sent(ends, folder)
        assert [left.path for left in sender.left] == [str(folder / "a/empty")]
        (folder / "a/empty").rmdir()
        assert contents(tmp_path / "there/there") == contents(folder)


async def test_a_file_that_goes_or_changes_all_the_time_is_named_and_the_others_arrive(
    tmp_path, ends, folder, monkeypatch
):
    read, writes = os.pread, itertools.count()

    def meanwhile(file, size, offset):
        content = read(file, size, offset)
        (folder / "a/1.txt").write_text(f"{next(writes):01001}")
        (folder / "a/2.txt").unlink(missing_ok=True)
        return content

    monkeypatch.setattr(os, "pread", meanwhile)
    sender = many(ends, folder)
    assert (await sender.run()).state is State.DONE
    assert {left.path: left.reason for left in sender.left} == {
        str(folder / "a/1.txt"): "the file was modified while it was being read",
        str(folder / "a/2.txt"): "no such file or directory",
    }
    assert (tmp_path / "there/there/a/3.txt").read_bytes() == random_bytes(1003, seed=3)


async def test_a_file_from_behind_2262_gets_the_last_time_that_can_be_told_and_is_sent_once(
    tmp_path, here, ends
):
    (here / "photo.jpg").write_bytes(b"small")
    os.utime(here / "photo.jpg", (0, 10_413_792_000))
    if (here / "photo.jpg").stat().st_mtime < 1e10:
        pytest.skip("this file system has no such time")
    assert (await sent(ends, here, archive=True)).left == []
    assert (tmp_path / "there/there/photo.jpg").stat().st_mtime_ns == (1 << 63) - 1
    again = await sent(ends, here, archive=True)
    assert (again.left, again.unchanged) == ([], 1)


async def test_names_that_are_no_text_arrive_as_they_are(tmp_path, here, ends):
    names = [b"caf\xe9", b"new\nline"]
    for name in names:
        (here / os.fsdecode(name)).write_bytes(b"small")
        (here / os.fsdecode(name + b".img")).write_bytes(random_bytes(LARGE_BYTES))
    assert (await sent(ends, here)).left == []
    assert contents(tmp_path / "there/there") == contents(here)
    assert {path.name for path in (tmp_path / "there").iterdir()} == {".dwcp", "there"}


async def test_a_disk_that_fails_while_files_are_unpacked_shows_none_and_nothing_is_sent_again(
    tmp_path, ends, folder, monkeypatch
):
    with monkeypatch.context() as patched:
        # The question finds folders to make, which is the other sync.
        (tmp_path / "there/there/a/empty").mkdir(parents=True)
        patched.setattr(unpack, "sync_file_system", Mock(side_effect=OSError(errno.EIO, "broken")))
        failed = many(ends, folder)
        assert (await failed.run()).state is State.FAILED
        assert failed.error.code is ErrorCode.IO
    assert set(ends.published()) == {"there/b.img"}
    again = await sent(ends, folder)
    assert again.progress().wire < 10_000
    assert contents(tmp_path / "there/there") == contents(folder)


async def test_without_archive_links_are_followed_and_a_circle_ends(tmp_path, here, ends):
    (here / "file").write_bytes(b"file")
    (here / "file").chmod(0o604)
    (here / "link").symlink_to("file")
    (here / "circle").symlink_to(".")
    sender = await sent(ends, here)
    assert [left.path for left in sender.left] == [str(here / "circle")]
    copy = tmp_path / "there/there/link"
    assert not copy.is_symlink()
    assert copy.read_bytes() == b"file"
    assert stat.S_IMODE(copy.stat().st_mode) == 0o604


@pytest.mark.parametrize("kind", ["file", "folder"])
async def test_in_an_archive_what_replaces_a_link_does_not_replace_what_that_leads_to(tmp_path, ends, kind):
    here, there = tmp_path / "here", tmp_path / "there/there"

    def make(path, seed):
        if kind == "folder":
            path.mkdir()
            (path / "file").write_bytes(bytes([seed]))
        else:
            image(path, LARGE_BYTES, seed=seed)

    here.mkdir()
    make(here / "v1", 1)
    (here / "latest").symlink_to("v1")
    await sent(ends, here, archive=True)
    assert (there / "latest").is_symlink()
    (here / "latest").unlink()
    make(here / "latest", 2)
    assert (await sent(ends, here, archive=True)).left == []
    assert contents(there) == contents(here)


async def test_a_folder_may_be_sent_to_where_the_receiver_has_a_link(tmp_path, ends, folder):
    (tmp_path / "there/elsewhere").mkdir(parents=True)
    (tmp_path / "there/there").symlink_to("elsewhere")
    assert (await sent(ends, folder, archive=True)).left == []
    assert contents(tmp_path / "there/elsewhere") == contents(folder)


async def test_a_file_that_is_refused_does_not_count_as_there(tmp_path, ends, folder):
    await sent(ends, folder)
    (tmp_path / "there/there/a/3.txt").unlink()
    os.mkfifo(tmp_path / "there/there/a/3.txt")
    again = many(ends, folder)
    progress = await again.run()
    assert [left.path for left in again.left] == [str(folder / "a/3.txt")]
    assert (again.files, again.unchanged) == (22, 21)
    assert progress.durable == progress.size - (folder / "a/3.txt").stat().st_size
