"""What a receiver with TREES adds to sending folders."""

import errno
import itertools
import os
import shutil
import stat

import pytest

from dwcp_runtime.transport import owners
from dwcp_runtime.transport.bundle import LARGE_BYTES
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.query.server import AskServer
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.send import bundle_sender, comparison, listing
from dwcp_runtime.transport.send.changes import Change
from dwcp_runtime.transport.send.comparison import Comparison
from dwcp_runtime.transport.send.file_source import Source
from dwcp_runtime.transport.send.filters import Filters, rules
from dwcp_runtime.transport.send.multi_file_sender import ManySender
from dwcp_runtime.transport.send.multi_file_sender_test import many
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import ALL, Capability, Offer
from tests.fakes.transfer_ends import image, receiving

OLD = Offer(capabilities=ALL & ~Capability.TREES)


@pytest.fixture
def folder(tmp_path):
    here = tmp_path / "here"
    for name in "abc":
        (here / name / "in").mkdir(parents=True)
        for number in range(5):
            image(here / name / "in" / f"{number}", 100 + number, seed=number)
    image(here / "b/large", LARGE_BYTES + 1)
    (here / "link").symlink_to("a")
    return here


async def sent(ends, folder, *, archive=True, **options):
    ends.receiver.on_ask = AskServer(ends.folder).serve
    sender = many(ends, folder, archive=archive, **options)
    progress = await sender.run()
    assert (progress.state, progress.error, sender.left) == (State.DONE, None, [])
    return sender


def tree(top):
    """Names, kinds, permissions, times and contents of all in a folder."""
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
async def test_a_dry_run_lists_what_the_real_one_does_and_changes_nothing(tmp_path, ends, folder, archive):
    there = tmp_path / "there/there"
    for _ in range(2):
        before = tree(there) if there.exists() else {}
        dry = await sent(ends, folder, archive=archive, dry=True, deletes=100)
        assert (tree(there) if there.exists() else {}) == before
        real = await sent(ends, folder, archive=archive, deletes=100)
        assert list(dry.changes) == list(real.changes) != []
        (folder / "a/in/3").write_bytes(b"new")
        (folder / "b/in/2").chmod(0o600)
        image(folder / "b/large", LARGE_BYTES + 1, seed=2)
        if (folder / "c/in").is_dir():
            shutil.rmtree(folder / "c/in")
        (folder / "c/in").write_bytes(b"now a file")


@pytest.mark.slow
@pytest.mark.parametrize("size", [3, LARGE_BYTES])
@pytest.mark.parametrize("archive", [False, True])
async def test_a_file_that_became_a_folder_is_replaced_and_the_reverse(tmp_path, ends, folder, archive, size):
    await sent(ends, folder, archive=archive)
    shutil.rmtree(folder / "a/in")
    image(folder / "a/in", size)
    (folder / "b/large").unlink()
    (folder / "b/large").mkdir()
    (folder / "b/large/x").write_bytes(b"x")
    await sent(ends, folder, archive=archive, deletes=100)
    there = tmp_path / "there/there"
    assert (there / "a/in").read_bytes() == (folder / "a/in").read_bytes()
    assert (there / "b/large/x").read_bytes() == b"x"
    assert not list((tmp_path / "there/.dwcp/incoming").glob("*.files"))


@pytest.mark.slow
async def test_whole_folders_are_compared_and_only_what_differs_is_asked_for(
    tmp_path, ends, folder, monkeypatch
):
    monkeypatch.setattr(comparison, "WORTH_COMPARING", 1)
    await sent(ends, folder)
    assert tree(tmp_path / "there/there") == tree(folder)
    nothing = await sent(ends, folder)
    assert (nothing.unchanged, nothing.unchanged_by_time, [*nothing.changes]) == (16, 15, [])
    (folder / "a/in/3").write_bytes(b"new")
    (tmp_path / "there/there/c/in/4").unlink()
    (tmp_path / "there/there/b/in").chmod(0o700)
    asked = []
    lacking = comparison.Comparison.lacking
    monkeypatch.setattr(
        comparison.Comparison, "lacking", lambda self, files: asked.extend(files) or lacking(self, files)
    )
    again = await sent(ends, folder)
    assert [name for name, change in again.changes if change is Change.CONTENT] == [
        "there/a/in/3",
        "there/c/in/4",
    ]
    names = {os.fsdecode(each.entry.name) for each in asked if each.entry.is_file}
    assert names == {"there/a/in/3", "there/c/in/4", "there/b/large"}
    assert (again.files, again.unchanged, again.unchanged_by_time) == (16, 14, 13)
    assert tree(tmp_path / "there/there") == tree(folder)


async def test_what_patterns_leave_out_is_not_sent(tmp_path, ends, folder):
    filters = Filters(rules([("/here/a/", False), ("large", False), ("[1-9]", False)]))
    await sent(ends, folder, filters=filters)
    found = {path.name for path in (tmp_path / "there/there").rglob("*")}
    assert found == {"b", "c", "in", "0", "link"}


@pytest.mark.slow
async def test_extended_attributes_go_along_and_are_named_for_an_older_receiver(tmp_path, folder):
    os.setxattr(folder / "a/in/1", "user.note", b"mine")
    async with receiving(tmp_path / "there") as ends:
        assert (await sent(ends, folder)).left_behind == {}
        os.setxattr(folder / "b", "user.note", b"later")
        await sent(ends, folder)
        there = tmp_path / "there/there"
        assert os.getxattr(there / "a/in/1", "user.note") == b"mine"
        assert os.getxattr(there / "b", "user.note") == b"later"
    async with receiving(tmp_path / "older", offer=OLD) as ends:
        assert (await sent(ends, folder)).left_behind == {"extended attributes": 2}
        assert tree(tmp_path / "older/there") == tree(folder)


def acl(*, user):
    """That of a file which another user may read: acl(5), and posix_acl_xattr.h of Linux."""
    entries = [(1, 6, -1), (2, 4, user), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
    return b"\2\0\0\0" + b"".join(
        tag.to_bytes(2, "little") + rights.to_bytes(2, "little") + who.to_bytes(4, "little", signed=True)
        for tag, rights, who in entries
    )


async def test_an_access_control_list_goes_by_name_and_is_known_again(tmp_path, ends, folder, monkeypatch):
    name = "system.posix_acl_access"
    os.setxattr(folder / "a/in/1", name, acl(user=1234))
    there = {1234: b"ada", 4321: b"ada"}
    monkeypatch.setattr(owners, "name_of", lambda number, is_user: there.get(number, b""))
    monkeypatch.setattr(owners, "number_of", lambda number, name, is_user: 4321 if name == b"ada" else number)
    await sent(ends, folder)
    assert os.getxattr(tmp_path / "there/there/a/in/1", name) == acl(user=4321)
    assert list((await sent(ends, folder)).changes) == []


@pytest.mark.parametrize("size", [3, LARGE_BYTES])
async def test_a_file_that_is_replaced_keeps_its_access_control_list(tmp_path, ends, size):
    name = "system.posix_acl_access"
    old = tmp_path / "there/there"
    old.write_bytes(b"old")
    os.setxattr(old, name, acl(user=1234))
    new = image(tmp_path / "new", size)
    await sent(ends, new, archive=False)
    assert old.read_bytes() == new.read_bytes()
    assert os.getxattr(old, name) == acl(user=1234)
    assert stat.S_IMODE(old.stat().st_mode) == 0o640


@pytest.mark.slow
async def test_a_folder_that_a_link_stood_for_arrives_whole_where_all_are_compared(
    tmp_path, ends, folder, monkeypatch
):
    monkeypatch.setattr(comparison, "WORTH_COMPARING", 1)
    (folder / "latest").symlink_to("a")
    await sent(ends, folder)
    (folder / "latest").unlink()
    shutil.copytree(folder / "a", folder / "latest")
    await sent(ends, folder)
    assert tree(tmp_path / "there/there") == tree(folder)


async def test_what_several_paths_bring_into_one_folder_is_not_removed_as_that_of_others(
    tmp_path, ends, folder
):
    ends.receiver.on_ask = AskServer(ends.folder).serve
    (tmp_path / "there/x/old").mkdir(parents=True)
    sources = [(f"{folder}/a/in/", "x"), (f"{folder}/b/", "x"), (str(folder / "c/in/0"), "x/notes")]
    for _ in range(2):
        request = SendRequest(path=folder, name="x", peer="test", patience=5.0)
        sender = ManySender(request, sources, archive=True, deletes=100, dial=ends.dial)
        assert (await sender.run()).state is State.DONE
        names = {path.name for path in (tmp_path / "there/x").iterdir()}
        assert names == {*"01234", "in", "large", "notes"}


@pytest.mark.slow
async def test_a_log_that_grows_all_the_time_arrives_as_it_was_and_a_mirror_goes_on(
    tmp_path, ends, monkeypatch
):
    here = tmp_path / "here"
    here.mkdir()
    sizes = {"small.log": 1000, "large.log": LARGE_BYTES}
    for name, size in sizes.items():
        image(here / name, size)
    await sent(ends, here)
    (tmp_path / "there/there/gone").touch()
    read, settle = os.pread, Source._settle

    def grow(name):
        with (here / name).open("ab") as log:
            log.write(b"more")

    def read_and_grow(file, size, offset):
        grow("small.log")
        return read(file, size, offset)

    def settle_and_grow(source):
        settle(source)
        if source.path.name == "large.log":
            grow("large.log")

    monkeypatch.setattr(os, "pread", read_and_grow)
    monkeypatch.setattr(Source, "_settle", settle_and_grow)
    for name in sizes:
        grow(name)
    await sent(ends, here, deletes=10)
    for name, size in sizes.items():
        there = (tmp_path / "there/there" / name).read_bytes()
        assert len(there) > size
        assert (here / name).read_bytes().startswith(there)
    assert not (tmp_path / "there/there/gone").exists()


@pytest.mark.parametrize("archive", [False, True])
async def test_what_cannot_be_read_or_sent_stays_there_and_the_rest_is_mirrored(
    tmp_path, ends, folder, monkeypatch, archive
):
    (folder / "link").unlink()
    await sent(ends, folder, archive=archive)
    there = tmp_path / "there/there"
    for name in ("a/in/gone", "b/in/gone", "c/gone"):
        (there / name).touch()
    read, look, writes = os.pread, os.scandir, itertools.count()

    def rewritten(file, size, offset):
        content = read(file, size, offset)
        (folder / "a/in/1").write_text(f"{next(writes):0200}")
        return content

    def denied(path):
        if os.path.samefile(path, folder / "b/in"):  # noqa: PTH121 - it may be a descriptor
            raise PermissionError(errno.EACCES, "Permission denied", path)
        return look(path)

    (folder / "a/in/1").write_text("changed")
    monkeypatch.setattr(os, "pread", rewritten)
    monkeypatch.setattr(os, "scandir", denied)
    sender = many(ends, folder, archive=archive, deletes=100)
    assert (await sender.run()).state is State.DONE
    assert {left.path for left in sender.left} == {str(folder / "a/in/1"), str(folder / "b/in")}
    assert {path.name for path in (there / "b/in").iterdir()} == {*"01234", "gone"}
    assert {path.name for path in (there / "a/in").iterdir()} == {*"01234"}
    assert not (there / "c/gone").exists()


async def test_the_next_portion_is_compared_while_one_is_sent(tmp_path, ends, folder, monkeypatch):
    monkeypatch.setattr(listing, "PORTION", 4)
    compare, ask, compared, met = Comparison.folders, Comparison.lacking, [], []

    async def comparing(self, portion):
        others = await compare(self, portion)
        compared.append(portion)
        return others

    async def asking(self, files):
        lacking = await ask(self, files)
        met.append(len(compared))
        return lacking

    monkeypatch.setattr(Comparison, "folders", comparing)
    monkeypatch.setattr(Comparison, "lacking", asking)
    await sent(ends, folder, archive=True)
    assert met[0] == 2


@pytest.mark.slow
async def test_few_changes_in_many_portions_travel_together(tmp_path, ends, monkeypatch):
    monkeypatch.setattr(listing, "PORTION", 100)
    monkeypatch.setattr(comparison, "WORTH_COMPARING", 1)
    here = tmp_path / "here"
    for number in range(500):
        (here / f"{number // 20}").mkdir(parents=True, exist_ok=True)
        (here / f"{number // 20}/{number}").write_text("old")
    await sent(ends, here)
    for number in (0, 200, 499):
        (here / f"{number // 20}/{number}").write_text("newer")
    send, carrying = bundle_sender.BundleSender.run, []

    async def counted(self, request, *, carries):
        carrying.append(carries)
        return await send(self, request, carries=carries)

    monkeypatch.setattr(bundle_sender.BundleSender, "run", counted)
    again = await sent(ends, here)
    assert (again.unchanged, carrying.count(True)) == (497, 1)
    assert tree(ends.folder / "there") == tree(here)


@pytest.mark.slow
async def test_names_of_one_file_stay_that_and_snapshots_do_not_grow(tmp_path, ends):
    here, there = tmp_path / "here", tmp_path / "there/there"
    for name, size in (("small", 100), ("large", LARGE_BYTES)):
        (here / "1").mkdir(parents=True, exist_ok=True)
        image(here / "1" / name, size)

    def snapshot(name):
        shutil.copytree(here / "1", here / name, copy_function=os.link)

    snapshot("2")
    await sent(ends, here)
    snapshot("3")
    assert (await sent(ends, here)).progress().wire < 5000
    assert tree(there) == tree(here)
    for name in ("small", "large"):
        assert {(there / each / name).stat().st_ino for each in "123"} == {(there / "1" / name).stat().st_ino}
    # A neighbour puts another file in the first one's place, of the same size: nothing is linked to that.
    snapshot("4")
    other = image(tmp_path / "other", 100, seed=5)
    other.rename(there / "1/small")
    os.utime(there / "1/small", ns=(0, 0))
    await sent(ends, here)
    assert tree(there) == tree(here)


async def test_an_older_receiver_gets_each_name_as_a_file_of_its_own(tmp_path, folder):
    (folder / "c/linked").hardlink_to(folder / "a/in/1")
    async with receiving(tmp_path / "there", offer=Offer(capabilities=ALL & ~Capability.LINKS)) as ends:
        assert (await sent(ends, folder)).left_behind == {"hard links": 1}
        assert tree(tmp_path / "there/there") == tree(folder)


async def test_a_large_file_that_the_receiver_cannot_store_is_named_and_the_others_arrive(
    tmp_path, ends, folder, monkeypatch
):
    put = TargetFile.put

    def denied(target, *given):
        if target.path.name == "large":
            raise PermissionError(errno.EACCES, "Permission denied")
        put(target, *given)

    monkeypatch.setattr(TargetFile, "put", denied)
    image(folder / "c/other", LARGE_BYTES)
    sender = many(ends, folder, archive=True)
    assert (await sender.run()).state is State.DONE
    assert [left.path for left in sender.left] == [str(folder / "b/large")]
    assert (tmp_path / "there/there/c/other").stat().st_size == LARGE_BYTES
