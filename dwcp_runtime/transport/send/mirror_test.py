"""Tests of mirrors whose names change only in spelling, mostly on real file systems that ignore it."""

import os
import shutil
import unicodedata
from contextlib import ExitStack

import pytest

from dwcp_runtime.transport.bundle import LARGE_BYTES
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.query.server import QueryServer
from dwcp_runtime.transport.send import listing
from dwcp_runtime.transport.send.changes import Change
from dwcp_runtime.transport.send.filters import Filters, parse_rules
from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender
from dwcp_runtime.transport.send.request import SendRequest
from tests.fakes import file_systems
from tests.fakes.transfer_ends import receiving

NFC, NFD = (unicodedata.normalize(form, "café") for form in ("NFC", "NFD"))


def on_fuse(rule, *values):
    return pytest.param(rule, *values, marks=[pytest.mark.slow, pytest.mark.needs("fusermount")])


def on_exfat(*values):
    programs = pytest.mark.needs("fusermount", "losetup", "mkfs.exfat", "mount.exfat-fuse")
    return pytest.param("exfat", *values, marks=[pytest.mark.slow, programs])


ignoring_case = pytest.mark.parametrize("store", [on_fuse("case")], indirect=True)


@pytest.fixture
def store(request, tmp_path):
    """Mount a file system as the receiver's directory, and return the path of the mirror in it."""
    with ExitStack() as stack:
        if request.param == "exfat":
            stack.enter_context(file_systems.exfat(tmp_path / "there"))
        elif request.param != "exact":
            stack.enter_context(file_systems.folding(tmp_path / "there", request.param))
        yield tmp_path / "there/there"


@pytest.fixture
def source(tmp_path):
    (tmp_path / "here").mkdir()
    return tmp_path / "here"


def write(top, files):
    for name, text in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)


def contents(top):
    """Return the sorted contents of all files, which do not depend on the spelling of their names."""
    return sorted(path.read_text() for path in top.rglob("*") if path.is_file())


async def mirror(ends, *directories, archive=False, max_deletes=100, exclude=(), **options):
    """Mirror the contents of directories, or pairs of a path and a name, to `there`."""
    ends.receiver.on_ask = QueryServer(ends.directory).serve
    sources = [each if isinstance(each, tuple) else (f"{each}/", "there") for each in directories]
    sender = MultiFileSender(
        SendRequest(path=ends.directory, name="mirror", peer="test", retry_timeout=5.0),
        sources,
        archive=archive,
        max_deletes=max_deletes,
        filters=Filters(parse_rules((pattern, False) for pattern in exclude)),
        dial=ends.dial,
        **options,
    )
    progress = await sender.run()
    assert (progress.state, progress.error) == (State.DONE, None)
    return sender


def removed(sender):
    return [name for name, change in sender.changes if change is Change.REMOVED]


@pytest.mark.parametrize(
    ("store", "old", "new"),
    [
        on_exfat("Docs", "docs"),
        on_fuse("case", "Docs", "docs"),
        on_fuse("subdirectory", "Docs", "docs"),
        on_fuse("normalization", NFD, NFC),
        on_fuse("normalization", NFC, NFD),
    ],
    indirect=["store"],
)
async def test_respelled_entries_are_kept_and_not_counted_as_removals(store, ends, source, old, new):
    write(source, {f"{old}/a": "a", f"{old}/gone": "gone", f"1{old}": "same", f"2{old}": "old"})
    await mirror(ends, source)
    shutil.rmtree(source)
    write(source, {f"{new}/a": "a", f"1{new}": "same", f"2{new}": "changed"})
    preview = await mirror(ends, source, dry_run=True, max_deletes=1)
    assert (removed(preview), preview.skipped) == ([f"there/{new}/gone"], [])
    assert contents(store) == ["a", "gone", "old", "same"]
    sender = await mirror(ends, source, max_deletes=1)
    assert (removed(sender), sender.skipped) == ([f"there/{new}/gone"], [])
    assert contents(store) == ["a", "changed", "same"]


@pytest.mark.parametrize("store", ["exact"], indirect=True)
async def test_old_spelling_is_removed_where_case_matters_even_if_hard_linked(store, ends, source):
    write(source, {"Docs/a": "a", "File": "file", NFD: "accent"})
    (source / "Link").symlink_to("missing")
    await mirror(ends, source, archive=True)
    os.link(store / "File", store / "file")
    for old, new in {"Docs": "docs", "File": "file", "Link": "link", NFD: NFC}.items():
        (source / old).rename(source / new)
    assert (await mirror(ends, source, archive=True)).skipped == []
    assert sorted(each.name for each in store.iterdir()) == [NFC, "docs", "file", "link"]


@pytest.mark.parametrize("store", [on_fuse("case"), on_fuse("subdirectory")], indirect=True)
async def test_respelled_links_are_kept_and_other_hard_links_are_removed(store, ends, source):
    write(source, {"File": "file"})
    os.link(source / "File", source / "twin")
    (source / "Dangling").symlink_to("missing")
    (source / "Outside").symlink_to(source)
    await mirror(ends, source, archive=True)
    (source / "twin").unlink()
    for name in ("File", "Dangling", "Outside"):
        (source / name).rename(source / name.lower())
    sender = await mirror(ends, source, archive=True)
    assert (removed(sender), sender.skipped) == (["there/twin"], [])
    assert sorted(each.name.lower() for each in store.iterdir()) == ["dangling", "file", "outside"]


@pytest.mark.parametrize("store", [on_exfat(), on_fuse("case")], indirect=True)
async def test_respelled_entry_of_another_type_is_replaced(store, ends, source):
    write(source, {"A/x": "x", "B": "b"})
    await mirror(ends, source)
    shutil.rmtree(source)
    write(source, {"a": "new a", "b/y": "y"})
    sender = await mirror(ends, source)
    assert (removed(sender), sender.skipped) == (["there/a", "there/a/x", "there/b"], [])
    assert contents(store) == ["new a", "y"]


@pytest.mark.parametrize("store", [on_fuse("dots")], indirect=True)
async def test_entry_is_kept_under_a_rule_that_only_the_file_system_knows(store, ends, source):
    write(source, {"notes": "notes", "gone": "gone"})
    await mirror(ends, source)
    (source / "notes").rename(source / "notes.")
    (source / "gone").unlink()
    sender = await mirror(ends, source)
    assert (contents(store), sender.skipped) == (["notes"], [])


@pytest.mark.parametrize("store", ["exact"], indirect=True)
async def test_name_that_the_receiver_refuses_does_not_prevent_removals(store, ends, source):
    write(source, {"a": "a", ".dwcp/b": "b"})
    write(ends.directory, {"gone": "gone"})
    assert removed(await mirror(ends, (f"{source}/", ""))) == ["gone"]


@ignoring_case
async def test_patterns_protect_entries_under_both_spellings(store, ends, source):
    write(source, {"cache/new": "new", "docs/a": "a", "build": "file"})
    write(store, {"Cache/x": "cached", "Docs/keep": "keep", "Docs/gone": "gone", "Build/y": "built"})
    write(store, {"Docs/z.log": "log"})
    sender = await mirror(ends, source, exclude=["Cache/", "/Docs/keep", "/docs/*.log", "Build"])
    assert contents(store) == ["a", "built", "cached", "keep", "log", "new"]
    assert [each.path for each in sender.skipped] == ["there/build"]


@ignoring_case
async def test_excluding_one_name_resolves_a_collision(store, ends, source):
    write(source, {"A": "excluded", "a": "sent"})
    write(store, {"A": "old"})
    assert (await mirror(ends, source, exclude=["A"])).skipped == []
    assert contents(store) == ["sent"]


@ignoring_case
async def test_respelled_entry_of_another_source_is_kept(store, ends, tmp_path, monkeypatch):
    monkeypatch.setattr(listing, "BATCH_ENTRIES", 1)
    write(tmp_path, {"one/a": "a", "two/b": "b", "c": "c"})
    write(store, {"A": "a", "B": "b", "C": "c", "gone": "gone"})
    sender = await mirror(ends, tmp_path / "one", tmp_path / "two", (str(tmp_path / "c"), "there/c"))
    assert (contents(store), sender.skipped) == (["a", "b", "c"], [])


@ignoring_case
async def test_old_spelling_is_removed_if_only_the_source_ignores_case(store, tmp_path):
    write(store, {"docs/a": "a"})
    write(tmp_path / "exact/there", {"Docs/a": "old"})
    async with receiving(tmp_path / "exact") as exact:
        await mirror(exact, store)
    assert contents(tmp_path / "exact/there") == ["a"]


@pytest.mark.parametrize("store", [on_exfat(), on_fuse("case")], indirect=True)
@pytest.mark.parametrize("as_sources", [False, True])
async def test_colliding_directories_do_not_remove_each_others_files(store, ends, source, as_sources):
    write(source, {"Docs/a": "a", "docs/b": "b"})
    sources = [(str(source / name), f"there/{name}") for name in ("Docs", "docs")] if as_sources else [source]
    first = await mirror(ends, *sources)
    second = await mirror(ends, *sources)
    assert contents(store) == ["a", "b"]
    for sender in (first, second):
        (skipped,) = sender.skipped
        assert skipped.path.endswith("docs")
        assert "the name collides with another file" in skipped.reason


@ignoring_case
@pytest.mark.parametrize("batch_entries", [1, 100])
@pytest.mark.parametrize(
    "kinds", [("file", "file"), ("link", "link"), ("link", "large"), ("link", "file"), ("file", "directory")]
)
async def test_entry_that_replaces_another_is_reported_without_delete(
    store, ends, source, kinds, batch_entries, monkeypatch
):
    monkeypatch.setattr(listing, "BATCH_ENTRIES", batch_entries)
    for name, kind in zip("Aa", kinds, strict=True):
        if kind == "link":
            (source / name).symlink_to(f"target {name}")
        elif kind == "directory":
            (source / name).mkdir()
        else:
            (source / name).write_text(name * (LARGE_BYTES if kind == "large" else 1))
    for _ in range(2):
        assert (await mirror(ends, source, archive=True, max_deletes=None)).skipped


@pytest.mark.parametrize("store", ["exact", on_fuse("case")], indirect=True)
async def test_identical_files_are_reported_only_if_they_share_an_entry(store, ends, source):
    write(source, {"A": "same", "a": "same"})
    sender = await mirror(ends, source, max_deletes=None)
    assert len(sender.skipped) + len(contents(store)) == 2


@pytest.mark.parametrize("store", ["exact", on_exfat(), on_fuse("case")], indirect=True)
async def test_entry_is_kept_if_a_pattern_excludes_only_the_new_spelling(request, store, ends, source):
    write(source, {"keep.log": "new log", "cache/c": "new cache", "docs/a.log": "new a", "docs/b": "b"})
    write(store, {"Keep.LOG": "log", "Cache/c": "cache", "Docs/A.LOG": "a", "gone": "gone"})
    sender = await mirror(ends, source, exclude=["*.log", "cache"])
    is_exact = request.node.callspec.params["store"] == "exact"
    assert (contents(store), sender.skipped) == (["b"] if is_exact else ["a", "b", "cache", "log"], [])


@ignoring_case
async def test_excluded_name_does_not_collide_with_a_respelled_one(store, ends, source):
    write(source, {"AB": "excluded", "ab": "sent"})
    write(store, {"Ab": "old"})
    assert (await mirror(ends, source, exclude=["AB"])).skipped == []
    assert contents(store) == ["sent"]


@pytest.mark.parametrize("store", [on_exfat(), on_fuse("case")], indirect=True)
async def test_mirror_cannot_change_recovery_points_under_another_spelling(store, ends, source):
    write(source, {"Recovery-Points/notes": "notes", "Recovery-Points/vm/disk": "junk", ".DWCP/x": "x"})
    write(ends.directory, {"recovery-points/vm/disk": "sealed", "recovery-points/other/disk": "other"})
    sender = await mirror(ends, (f"{source}/", ""))
    assert contents(ends.directory / "recovery-points") == ["other", "sealed"]
    assert not (ends.directory / ".dwcp/x").exists()
    assert sender.skipped
    assert all("is reserved" in each.reason for each in sender.skipped)
