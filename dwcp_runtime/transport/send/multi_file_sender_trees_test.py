"""Tests of directory transfers that need a receiver with the TREES capability."""

import errno
import itertools
import os
import shutil
import stat

import pytest

from dwcp_runtime.transport import owners
from dwcp_runtime.transport.bundle import LARGE_BYTES
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.query.server import QueryServer
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.send import bundle_sender, comparison, listing
from dwcp_runtime.transport.send.changes import Change
from dwcp_runtime.transport.send.comparison import Comparison
from dwcp_runtime.transport.send.conftest import make_sender
from dwcp_runtime.transport.send.file_source import FileSource
from dwcp_runtime.transport.send.filters import Filters, parse_rules
from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender
from dwcp_runtime.transport.send.request import SendRequest
from tests.fakes.transfer_ends import image, receiving


@pytest.fixture
def source_tree(tmp_path):
    source_dir = tmp_path / "here"
    for name in "abc":
        (source_dir / name / "in").mkdir(parents=True)
        for number in range(5):
            image(source_dir / name / "in" / f"{number}", 100 + number, seed=number)
    image(source_dir / "b/large", LARGE_BYTES + 1)
    (source_dir / "link").symlink_to("a")
    return source_dir


async def send_tree(ends, directory, *, archive=True, **options):
    ends.receiver.on_ask = QueryServer(ends.directory).serve
    sender = make_sender(ends, directory, archive=archive, **options)
    progress = await sender.run()
    assert (progress.state, progress.error, sender.skipped) == (State.DONE, None, [])
    return sender


def tree_state(top):
    """Return the name, mode, modification time and content of everything in a directory."""
    return {
        path.relative_to(top).as_posix(): (
            path.lstat().st_mode,
            path.lstat().st_mtime_ns,
            path.read_bytes() if path.is_file() and not path.is_symlink() else None,
        )
        for path in [top, *top.rglob("*")]
    }


@pytest.mark.slow
@pytest.mark.parametrize("archive", [False, True])
async def test_dry_run_lists_the_same_changes_as_a_real_run_and_changes_nothing(
    tmp_path, ends, source_tree, archive
):
    target_dir = tmp_path / "there/there"
    for _ in range(2):
        before = tree_state(target_dir) if target_dir.exists() else {}
        dry = await send_tree(ends, source_tree, archive=archive, dry_run=True, max_deletes=100)
        assert (tree_state(target_dir) if target_dir.exists() else {}) == before
        real = await send_tree(ends, source_tree, archive=archive, max_deletes=100)
        assert list(dry.changes) == list(real.changes) != []
        (source_tree / "a/in/3").write_bytes(b"new")
        (source_tree / "b/in/2").chmod(0o600)
        image(source_tree / "b/large", LARGE_BYTES + 1, seed=2)
        if (source_tree / "c/in").is_dir():
            shutil.rmtree(source_tree / "c/in")
        (source_tree / "c/in").write_bytes(b"now a file")


@pytest.mark.slow
@pytest.mark.parametrize("size", [3, LARGE_BYTES])
@pytest.mark.parametrize("archive", [False, True])
async def test_delete_replaces_file_with_directory_and_directory_with_file(
    tmp_path, ends, source_tree, archive, size
):
    await send_tree(ends, source_tree, archive=archive)
    shutil.rmtree(source_tree / "a/in")
    image(source_tree / "a/in", size)
    (source_tree / "b/large").unlink()
    (source_tree / "b/large").mkdir()
    (source_tree / "b/large/x").write_bytes(b"x")
    await send_tree(ends, source_tree, archive=archive, max_deletes=100)
    target_dir = tmp_path / "there/there"
    assert (target_dir / "a/in").read_bytes() == (source_tree / "a/in").read_bytes()
    assert (target_dir / "b/large/x").read_bytes() == b"x"
    assert not list((tmp_path / "there/.dwcp/incoming").glob("*.files"))


@pytest.mark.slow
async def test_directory_digests_limit_queries_to_changed_and_large_files(
    tmp_path, ends, source_tree, monkeypatch
):
    monkeypatch.setattr(comparison, "MIN_FILES_FOR_DIRECTORY_DIGESTS", 1)
    await send_tree(ends, source_tree)
    assert tree_state(tmp_path / "there/there") == tree_state(source_tree)
    no_changes = await send_tree(ends, source_tree)
    assert (no_changes.unchanged, no_changes.unchanged_by_time, [*no_changes.changes]) == (16, 15, [])
    (source_tree / "a/in/3").write_bytes(b"new")
    (tmp_path / "there/there/c/in/4").unlink()
    (tmp_path / "there/there/b/in").chmod(0o700)
    queried = []
    find_missing = comparison.Comparison.find_missing
    monkeypatch.setattr(
        comparison.Comparison,
        "find_missing",
        lambda self, files: queried.extend(files) or find_missing(self, files),
    )
    again = await send_tree(ends, source_tree)
    assert [name for name, change in again.changes if change is Change.CONTENT] == [
        "there/a/in/3",
        "there/c/in/4",
    ]
    names = {os.fsdecode(each.entry.name) for each in queried if each.entry.is_file}
    assert names == {"there/a/in/3", "there/c/in/4", "there/b/large"}
    assert (again.files, again.unchanged, again.unchanged_by_time) == (16, 14, 13)
    assert tree_state(tmp_path / "there/there") == tree_state(source_tree)


async def test_excluded_files_are_not_sent(tmp_path, ends, source_tree):
    filters = Filters(parse_rules([("/here/a/", False), ("large", False), ("[1-9]", False)]))
    await send_tree(ends, source_tree, filters=filters)
    names = {path.name for path in (tmp_path / "there/there").rglob("*")}
    assert names == {"b", "c", "in", "0", "link"}


@pytest.mark.slow
async def test_extended_attributes_are_preserved(tmp_path, source_tree):
    os.setxattr(source_tree / "a/in/1", "user.note", b"mine")
    async with receiving(tmp_path / "there") as ends:
        await send_tree(ends, source_tree)
        os.setxattr(source_tree / "b", "user.note", b"later")
        await send_tree(ends, source_tree)
        target_dir = tmp_path / "there/there"
        assert os.getxattr(target_dir / "a/in/1", "user.note") == b"mine"
        assert os.getxattr(target_dir / "b", "user.note") == b"later"


def acl(*, user):
    """Return an ACL that lets another user read a file; see acl(5) and posix_acl_xattr.h in Linux."""
    entries = [(1, 6, -1), (2, 4, user), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
    return b"\2\0\0\0" + b"".join(
        tag.to_bytes(2, "little")
        + permissions.to_bytes(2, "little")
        + owner_id.to_bytes(4, "little", signed=True)
        for tag, permissions, owner_id in entries
    )


async def test_acl_is_mapped_by_user_name_and_unchanged_on_resend(tmp_path, ends, source_tree, monkeypatch):
    name = "system.posix_acl_access"
    os.setxattr(source_tree / "a/in/1", name, acl(user=1234))
    user_names = {1234: b"ada", 4321: b"ada"}
    monkeypatch.setattr(owners, "name_of", lambda number, is_user: user_names.get(number, b""))
    monkeypatch.setattr(owners, "id_of", lambda number, name, is_user: 4321 if name == b"ada" else number)
    await send_tree(ends, source_tree)
    assert os.getxattr(tmp_path / "there/there/a/in/1", name) == acl(user=4321)
    assert list((await send_tree(ends, source_tree)).changes) == []


@pytest.mark.parametrize("size", [3, LARGE_BYTES])
async def test_replaced_file_keeps_its_acl(tmp_path, ends, size):
    name = "system.posix_acl_access"
    old = tmp_path / "there/there"
    old.write_bytes(b"old")
    os.setxattr(old, name, acl(user=1234))
    new = image(tmp_path / "new", size)
    await send_tree(ends, new, archive=False)
    assert old.read_bytes() == new.read_bytes()
    assert os.getxattr(old, name) == acl(user=1234)
    assert stat.S_IMODE(old.stat().st_mode) == 0o640


@pytest.mark.slow
async def test_directory_replacing_a_symlink_arrives_complete_with_directory_digests(
    tmp_path, ends, source_tree, monkeypatch
):
    monkeypatch.setattr(comparison, "MIN_FILES_FOR_DIRECTORY_DIGESTS", 1)
    (source_tree / "latest").symlink_to("a")
    await send_tree(ends, source_tree)
    (source_tree / "latest").unlink()
    shutil.copytree(source_tree / "a", source_tree / "latest")
    await send_tree(ends, source_tree)
    assert tree_state(tmp_path / "there/there") == tree_state(source_tree)


async def test_delete_keeps_files_from_other_sources_in_the_same_directory(tmp_path, ends, source_tree):
    ends.receiver.on_ask = QueryServer(ends.directory).serve
    (tmp_path / "there/x/old").mkdir(parents=True)
    sources = [
        (f"{source_tree}/a/in/", "x"),
        (f"{source_tree}/b/", "x"),
        (str(source_tree / "c/in/0"), "x/notes"),
    ]
    for _ in range(2):
        request = SendRequest(path=source_tree, name="x", peer="test", retry_timeout=5.0)
        sender = MultiFileSender(request, sources, archive=True, max_deletes=100, dial=ends.dial)
        assert (await sender.run()).state is State.DONE
        names = {path.name for path in (tmp_path / "there/x").iterdir()}
        assert names == {*"01234", "in", "large", "notes"}


@pytest.mark.slow
async def test_growing_log_arrives_as_a_prefix_and_delete_still_runs(tmp_path, ends, monkeypatch):
    source_dir = tmp_path / "here"
    source_dir.mkdir()
    sizes = {"small.log": 1000, "large.log": LARGE_BYTES}
    for name, size in sizes.items():
        image(source_dir / name, size)
    await send_tree(ends, source_dir)
    (tmp_path / "there/there/gone").touch()
    read, settle = os.pread, FileSource._settle

    def grow(name):
        with (source_dir / name).open("ab") as log:
            log.write(b"more")

    def read_and_grow(file, size, offset):
        grow("small.log")
        return read(file, size, offset)

    def settle_and_grow(source):
        settle(source)
        if source.path.name == "large.log":
            grow("large.log")

    monkeypatch.setattr(os, "pread", read_and_grow)
    monkeypatch.setattr(FileSource, "_settle", settle_and_grow)
    for name in sizes:
        grow(name)
    await send_tree(ends, source_dir, max_deletes=10)
    for name, size in sizes.items():
        received = (tmp_path / "there/there" / name).read_bytes()
        assert len(received) > size
        assert (source_dir / name).read_bytes().startswith(received)
    assert not (tmp_path / "there/there/gone").exists()


@pytest.mark.parametrize("archive", [False, True])
async def test_delete_keeps_unreadable_entries_and_mirrors_the_rest(
    tmp_path, ends, source_tree, monkeypatch, archive
):
    (source_tree / "link").unlink()
    await send_tree(ends, source_tree, archive=archive)
    target_dir = tmp_path / "there/there"
    for name in ("a/in/gone", "b/in/gone", "c/gone"):
        (target_dir / name).touch()
    read, scandir, writes = os.pread, os.scandir, itertools.count()

    def rewritten(file, size, offset):
        content = read(file, size, offset)
        (source_tree / "a/in/1").write_text(f"{next(writes):0200}")
        return content

    def denied(path):
        if os.path.samefile(path, source_tree / "b/in"):  # noqa: PTH121 - it may be a descriptor
            raise PermissionError(errno.EACCES, "Permission denied", path)
        return scandir(path)

    (source_tree / "a/in/1").write_text("changed")
    monkeypatch.setattr(os, "pread", rewritten)
    monkeypatch.setattr(os, "scandir", denied)
    sender = make_sender(ends, source_tree, archive=archive, max_deletes=100)
    assert (await sender.run()).state is State.DONE
    assert {skipped.path for skipped in sender.skipped} == {
        str(source_tree / "a/in/1"),
        str(source_tree / "b/in"),
    }
    assert {path.name for path in (target_dir / "b/in").iterdir()} == {*"01234", "gone"}
    assert {path.name for path in (target_dir / "a/in").iterdir()} == {*"01234"}
    assert not (target_dir / "c/gone").exists()


async def test_next_batch_is_compared_while_one_is_sent(tmp_path, ends, source_tree, monkeypatch):
    monkeypatch.setattr(listing, "BATCH_ENTRIES", 4)
    compare, find_missing, compared, compared_counts = (
        Comparison.compare_directories,
        Comparison.find_missing,
        [],
        [],
    )

    async def recording_compare(self, batch):
        changed = await compare(self, batch)
        compared.append(batch)
        return changed

    async def recording_find_missing(self, files):
        missing = await find_missing(self, files)
        compared_counts.append(len(compared))
        return missing

    monkeypatch.setattr(Comparison, "compare_directories", recording_compare)
    monkeypatch.setattr(Comparison, "find_missing", recording_find_missing)
    await send_tree(ends, source_tree, archive=True)
    assert compared_counts[0] == 2


@pytest.mark.slow
async def test_few_changes_across_many_batches_are_sent_in_one_bundle(tmp_path, ends, monkeypatch):
    monkeypatch.setattr(listing, "BATCH_ENTRIES", 100)
    monkeypatch.setattr(comparison, "MIN_FILES_FOR_DIRECTORY_DIGESTS", 1)
    source_dir = tmp_path / "here"
    for number in range(500):
        (source_dir / f"{number // 20}").mkdir(parents=True, exist_ok=True)
        (source_dir / f"{number // 20}/{number}").write_text("old")
    await send_tree(ends, source_dir)
    for number in (0, 200, 499):
        (source_dir / f"{number // 20}/{number}").write_text("newer")
    send, carrying = bundle_sender.BundleSender.run, []

    async def counted(self, request, *, carries_content):
        carrying.append(carries_content)
        return await send(self, request, carries_content=carries_content)

    monkeypatch.setattr(bundle_sender.BundleSender, "run", counted)
    again = await send_tree(ends, source_dir)
    assert (again.unchanged, carrying.count(True)) == (497, 1)
    assert tree_state(ends.directory / "there") == tree_state(source_dir)


@pytest.mark.slow
async def test_hard_links_are_preserved_and_snapshots_send_no_content(tmp_path, ends):
    source_dir, target_dir = tmp_path / "here", tmp_path / "there/there"
    for name, size in (("small", 100), ("large", LARGE_BYTES)):
        (source_dir / "1").mkdir(parents=True, exist_ok=True)
        image(source_dir / "1" / name, size)

    def snapshot(name):
        shutil.copytree(source_dir / "1", source_dir / name, copy_function=os.link)

    snapshot("2")
    await send_tree(ends, source_dir)
    snapshot("3")
    assert (await send_tree(ends, source_dir)).progress().wire < 5000
    assert tree_state(target_dir) == tree_state(source_dir)
    for name in ("small", "large"):
        assert {(target_dir / each / name).stat().st_ino for each in "123"} == {
            (target_dir / "1" / name).stat().st_ino
        }
    # Another process replaces the first file with one of the same size. Nothing may be linked to the
    # replacement.
    snapshot("4")
    other = image(tmp_path / "other", 100, seed=5)
    other.rename(target_dir / "1/small")
    os.utime(target_dir / "1/small", ns=(0, 0))
    await send_tree(ends, source_dir)
    assert tree_state(target_dir) == tree_state(source_dir)


async def test_large_file_that_cannot_be_stored_is_skipped_and_others_arrive(
    tmp_path, ends, source_tree, monkeypatch
):
    put = TargetFile.publish

    def denied(target, *args):
        if target.path.name == "large":
            raise PermissionError(errno.EACCES, "Permission denied")
        put(target, *args)

    monkeypatch.setattr(TargetFile, "publish", denied)
    image(source_tree / "c/other", LARGE_BYTES)
    sender = make_sender(ends, source_tree, archive=True)
    assert (await sender.run()).state is State.DONE
    assert [skipped.path for skipped in sender.skipped] == [str(source_tree / "b/large")]
    assert (tmp_path / "there/there/c/other").stat().st_size == LARGE_BYTES


@pytest.mark.parametrize(("name", "size"), [(".kopiaignore", 100), ("CACHEDIR.TAG", LARGE_BYTES + 1)])
async def test_backup_control_file_is_refused_only_in_the_top_directory_of_a_replica_store(
    tmp_path, ends, name, size
):
    source = tmp_path / "here"
    source.mkdir()
    image(source / name, size)
    await send_tree(ends, source, name="")
    (ends.directory / name).unlink()

    (ends.directory / "recovery-points").mkdir()
    (ends.directory / "top").symlink_to(".")
    await send_tree(ends, source, name="photos")
    assert (ends.directory / "photos" / name).exists()
    for destination in ("", "top"):
        sender = make_sender(ends, source, name=destination)
        await sender.run()
        assert "could exclude" in str(sender.skipped)
        assert not (ends.directory / name).exists()
