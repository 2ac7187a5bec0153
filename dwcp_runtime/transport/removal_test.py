import stat

import pytest

from dwcp_runtime.transport import removal
from dwcp_runtime.transport.removal import SentDirectory, Tree, digest
from dwcp_runtime.transport.send.filters import Filters, parse_rules

FILE, DIRECTORY, LINK = stat.S_IFREG | 0o644, stat.S_IFDIR | 0o755, stat.S_IFLNK | 0o777
KEEP_LOGS = (("*.log", False),)


def plan(local, remote, *, patterns=(), max_count=100, follows_symlinks=False):
    """Plan to mirror the directory `top`. `local` maps each name in it to whether it is a directory."""
    listed = [[f"top/{name}", mode] for name, mode in remote.items()]
    sent = {"top": SentDirectory("", local)}
    filters = Filters(parse_rules(patterns))
    result = removal.plan(
        sent, removal.group_by_directory(listed), filters, shadowed=set(), follows_symlinks=follows_symlinks
    )
    return result.limited(max_count)


def test_delete_removes_everything_except_local_and_excluded_names():
    remote = {"a": FILE, "b": FILE, "c": DIRECTORY, "c/x": FILE, "d.log": FILE}
    result = plan({"a": False}, remote, patterns=KEEP_LOGS)
    assert result.names == ["top/b", "top/c/x", "top/c"]
    assert result.after == [Tree("top/b", None), Tree("top/c", digest(["x"]))]


def test_delete_keeps_directory_with_excluded_member_but_removes_its_other_members():
    remote = {
        "c": DIRECTORY,
        "c/x": FILE,
        "c/d": DIRECTORY,
        "c/d/y": FILE,
        "c/e": DIRECTORY,
        "c/e/z.log": FILE,
    }
    result = plan({}, remote, patterns=KEEP_LOGS)
    assert result.after == [Tree("top/c/x", None), Tree("top/c/d", digest(["y"]))]
    assert sorted(result.names) == ["top/c/d", "top/c/d/y", "top/c/x"]


@pytest.mark.parametrize("max_count", [2, 3])
def test_max_delete_counts_replaced_entries_and_removes_nothing_if_exceeded(max_count):
    result = plan({"a": False}, {"a": DIRECTORY, "a/x": FILE, "old": FILE}, max_count=max_count)
    if max_count == 3:
        assert result.before == [Tree("top/a", digest(["x"]))]
        assert result.after == [Tree("top/old", None)]
    else:
        assert (result.names, result.before, result.after) == ([], [], [])
        assert "--max-delete allows 2" in result.reason
        assert list(result.refused) == ["top/a"]


@pytest.mark.parametrize(
    ("local", "remote", "pattern"),
    [
        (False, {"a": DIRECTORY, "a/x.log": FILE}, ("*.log", False)),
        (False, {"a": DIRECTORY}, ("a/", False)),
        (True, {"a": FILE}, ("a", False)),
        (True, {"a": LINK}, ("a", False)),
    ],
)
def test_excluded_entry_is_never_replaced(local, remote, pattern):
    result = plan({"a": local}, remote, patterns=[pattern])
    assert (result.names, list(result.refused)) == ([], ["top/a"])


def test_delete_removes_nothing_behind_a_symlink():
    sent = {
        "top": SentDirectory("", {"a": True}),
        "top/a": SentDirectory("a/", {"b": True}),
        "top/a/b": SentDirectory("a/b/", {}),
    }
    listed = removal.group_by_directory(
        [["top/a", LINK], ["top/a/b", DIRECTORY], ["top/a/b/of others", FILE]]
    )
    for follows_symlinks, removed in ((False, ["top/a"]), (True, [])):
        assert (
            removal.plan(sent, listed, Filters(), shadowed=set(), follows_symlinks=follows_symlinks).names
            == removed
        )


def test_receiver_replaces_only_single_entries_without_delete():
    assert removal.replacement_refusal(FILE, DIRECTORY, may_replace=True) is None
    assert removal.replacement_refusal(DIRECTORY, FILE, may_replace=True) is None
    assert "'x' and 1 more" in removal.replacement_refusal(
        DIRECTORY, LINK, may_replace=True, inside=["x", "y"]
    )
    assert removal.replacement_refusal(DIRECTORY, FILE, may_replace=False)
    assert removal.replacement_refusal(FILE, DIRECTORY, may_replace=False)


def test_listing_of_a_file_by_its_own_name_does_not_count_as_a_member():
    members = [["top/A", FILE], ["top/b", FILE], ["top/c", LINK]]
    listed = [*members, ["top/a", FILE], ["top/b", FILE]]
    assert removal.only_members(listed, ["top", "top/a", "top/b", "top/c"]) == members


def test_pattern_for_the_receivers_spelling_of_a_directory_excludes_its_members():
    patterns = removal.RespelledPatterns(Filters(parse_rules([("Cache/", False)])))
    assert not patterns.excludes("top/cache/x", is_directory=False)
    patterns.add("top/cache", "Cache")
    assert patterns.excludes("top/cache/x", is_directory=False)
    assert not patterns.excludes("top/cache", is_directory=False)
