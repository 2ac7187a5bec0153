"""Random folders are mirrored with random options. What goes is what was allowed and told before, and nothing
that others have at the same receiver."""

from __future__ import annotations

import os
import random
import stat
import sys
from pathlib import Path

import pytest

from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.query.server import AskServer
from dwcp_runtime.transport.send import comparison, listing
from dwcp_runtime.transport.send.changes import Change
from dwcp_runtime.transport.send.filters import Filters, rules
from dwcp_runtime.transport.send.multi_file_sender import ManySender
from dwcp_runtime.transport.send.request import SendRequest
from tests.fakes.transfer_ends import receiving

SEEDS = range(int(os.environ.get("MIRROR_SEEDS", "40")))
"""A failure of any seed is found again by its number."""

NAMES = ("a", "b", "c.keep", "d", "e.keep")
LEADS = ("a", "../b", "/nowhere", "../others/tree", "../../others/tree/a", ".")

Tree = dict[str, tuple[int, bytes]]
"""Kind and content of all in a folder, by name."""


def grow(folder: Path, chance: random.Random, depth: int = 0) -> None:
    folder.mkdir(parents=True)
    for name in NAMES:
        path, kind = folder / name, chance.random()
        if kind < 0.3:
            path.write_bytes(chance.randbytes(chance.randrange(1, 50)))
        elif kind < 0.45:
            path.symlink_to(chance.choice(LEADS))
        elif kind < 0.75 and depth < 3:
            grow(path, chance, depth + 1)


def seen(folder: Path) -> Tree:
    found = {}
    for path in folder.rglob("*"):
        kind = stat.S_IFMT(path.lstat().st_mode)
        content = path.read_bytes() if kind == stat.S_IFREG else b""
        found[path.relative_to(folder).as_posix()] = (
            kind,
            os.fsencode(path.readlink()) if kind == stat.S_IFLNK else content,
        )
    return found


def gone(before: Tree, after: Tree) -> set[str]:
    """What isn't there any more, or is a folder where it was none, or the reverse."""
    return {
        name
        for name, (kind, _) in before.items()
        if name not in after or stat.S_ISDIR(kind) != stat.S_ISDIR(after[name][0])
    }


def left_out(filters: Filters, tree: Tree) -> set[str]:
    """What patterns leave out, with all that is in it."""
    found: set[str] = set()
    for name, (kind, _) in sorted(tree.items()):
        if name.rpartition("/")[0] in found or filters.excludes(name, is_folder=stat.S_ISDIR(kind)):
            found.add(name)
    return found


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
async def test_nothing_goes_but_what_was_allowed_and_told(tmp_path, seed, monkeypatch):
    chance = random.Random(seed)
    store, here = tmp_path / "store", tmp_path / "here"
    grow(store / "others/tree", chance)
    grow(here, chance)
    grow(store / "mine", chance)
    if chance.random() < 0.5:
        monkeypatch.setattr(comparison, "WORTH_COMPARING", 1)
    monkeypatch.setattr(listing, "PORTION", chance.choice([2, 6, 1000]))
    archive = chance.random() < 0.8
    most = chance.choice([None, 0, 1, 3, 6, 12, sys.maxsize, sys.maxsize])
    patterns = chance.choice([[], [], ["*.keep"], ["/a"], ["b/"], ["a/*.keep", "/d/"]])
    filters = Filters(rules((pattern, False) for pattern in patterns))
    before, others = seen(store / "mine"), seen(store / "others")
    told: list[set[str]] = []
    async with receiving(store) as ends:
        ends.receiver.on_ask = AskServer(store).serve
        for dry in (True, False):
            sender = ManySender(
                SendRequest(path=here, name="here", peer="test", patience=5.0),
                [(f"{here}/", "mine")],
                archive=archive,
                filters=filters,
                dry=dry,
                deletes=most,
                dial=ends.dial,
            )
            assert (await sender.run()).state is State.DONE, sender.error
            removed = [name for name, change in sender.changes if change is Change.REMOVED]
            told.append({name.removeprefix("mine/") for name in removed})
            if dry:
                assert seen(store / "mine") == before
    after = seen(store / "mine")
    went = gone(before, after)
    assert told == [went, went], sender.left
    assert {name for name in left_out(filters, before) if after.get(name) != before[name]} == set()
    if most is None:
        # A single thing may make room, and never what is in a folder.
        assert went <= after.keys()
    else:
        assert len(went) <= most
    if archive:
        assert seen(store / "others") == others
        if not sender.left:
            sent = seen(here)
            skipped = left_out(filters, sent)
            assert {name for name in sent.keys() - skipped if after.get(name) != sent[name]} == set()
    else:
        # Links are followed, and files replaced where they lead: but nothing goes there.
        assert gone(others, seen(store / "others")) == set()
