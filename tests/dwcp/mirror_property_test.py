"""Mirror random directory trees with random options.

Only entries that the options allow and that the dry run listed are deleted, and never another sender's files
on the same receiver.
"""

from __future__ import annotations

import os
import random
import stat
import sys
from pathlib import Path

import pytest

from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.query.server import QueryServer
from dwcp_runtime.transport.send import comparison, listing
from dwcp_runtime.transport.send.changes import Change
from dwcp_runtime.transport.send.filters import Filters, parse_rules
from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender
from dwcp_runtime.transport.send.request import SendRequest
from tests.fakes.transfer_ends import receiving

SEEDS = range(int(os.environ.get("MIRROR_SEEDS", "40")))
"""To reproduce a failure, run its seed again."""

NAMES = ("a", "b", "c.keep", "d", "e.keep")
LINK_TARGETS = ("a", "../b", "/nowhere", "../others/tree", "../../others/tree/a", ".")

Tree = dict[str, tuple[int, bytes]]
"""The file type and content of every entry in a directory, by name."""


def create_random_tree(directory: Path, rng: random.Random, depth: int = 0) -> None:
    directory.mkdir(parents=True)
    for name in NAMES:
        path, kind = directory / name, rng.random()
        if kind < 0.3:
            path.write_bytes(rng.randbytes(rng.randrange(1, 50)))
        elif kind < 0.45:
            path.symlink_to(rng.choice(LINK_TARGETS))
        elif kind < 0.75 and depth < 3:
            create_random_tree(path, rng, depth + 1)


def read_tree(directory: Path) -> Tree:
    tree = {}
    for path in directory.rglob("*"):
        kind = stat.S_IFMT(path.lstat().st_mode)
        content = path.read_bytes() if kind == stat.S_IFREG else b""
        tree[path.relative_to(directory).as_posix()] = (
            kind,
            os.fsencode(path.readlink()) if kind == stat.S_IFLNK else content,
        )
    return tree


def deleted_names(before: Tree, after: Tree) -> set[str]:
    """Return the entries that no longer exist, or that changed from or to a directory."""
    return {
        name
        for name, (kind, _) in before.items()
        if name not in after or stat.S_ISDIR(kind) != stat.S_ISDIR(after[name][0])
    }


def excluded_names(filters: Filters, tree: Tree) -> set[str]:
    """Return the entries that the patterns exclude, including the contents of excluded directories."""
    excluded: set[str] = set()
    for name, (kind, _) in sorted(tree.items()):
        if name.rpartition("/")[0] in excluded or filters.excludes(name, is_directory=stat.S_ISDIR(kind)):
            excluded.add(name)
    return excluded


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
async def test_mirror_deletes_only_what_is_allowed_and_reported(tmp_path, seed, monkeypatch):
    rng = random.Random(seed)
    store, local = tmp_path / "store", tmp_path / "here"
    create_random_tree(store / "others/tree", rng)
    create_random_tree(local, rng)
    create_random_tree(store / "mine", rng)
    if rng.random() < 0.5:
        monkeypatch.setattr(comparison, "MIN_FILES_FOR_DIRECTORY_DIGESTS", 1)
    monkeypatch.setattr(listing, "BATCH_ENTRIES", rng.choice([2, 6, 1000]))
    archive = rng.random() < 0.8
    max_deletes = rng.choice([None, 0, 1, 3, 6, 12, sys.maxsize, sys.maxsize])
    patterns = rng.choice([[], [], ["*.keep"], ["/a"], ["b/"], ["a/*.keep", "/d/"]])
    filters = Filters(parse_rules((pattern, False) for pattern in patterns))
    before, others = read_tree(store / "mine"), read_tree(store / "others")
    reported: list[set[str]] = []
    async with receiving(store) as ends:
        ends.receiver.on_ask = QueryServer(store).serve
        for dry in (True, False):
            sender = MultiFileSender(
                SendRequest(path=local, name="here", peer="test", retry_timeout=5.0),
                [(f"{local}/", "mine")],
                archive=archive,
                filters=filters,
                dry_run=dry,
                max_deletes=max_deletes,
                dial=ends.dial,
            )
            assert (await sender.run()).state is State.DONE, sender.error
            removed = [name for name, change in sender.changes if change is Change.REMOVED]
            reported.append({name.removeprefix("mine/") for name in removed})
            if dry:
                assert read_tree(store / "mine") == before
    after = read_tree(store / "mine")
    deleted = deleted_names(before, after)
    assert reported == [deleted, deleted], sender.skipped
    assert {name for name in excluded_names(filters, before) if after.get(name) != before[name]} == set()
    if max_deletes is None:
        # Without --delete, a single entry may be replaced, but a directory's contents are never deleted.
        assert deleted <= after.keys()
    else:
        assert len(deleted) <= max_deletes
    if archive:
        assert read_tree(store / "others") == others
        if not sender.skipped:
            sent = read_tree(local)
            skipped = excluded_names(filters, sent)
            assert {name for name in sent.keys() - skipped if after.get(name) != sent[name]} == set()
    else:
        # Symlinks are followed, and files at their targets may be replaced, but nothing there is deleted.
        assert deleted_names(others, read_tree(store / "others")) == set()
