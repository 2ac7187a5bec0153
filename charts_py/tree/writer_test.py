import os
import resource
import signal
import stat
import sys
from collections.abc import Mapping
from pathlib import Path

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.tree import writer
from charts_py.tree.write_plan import INDEX_NAME, MARK
from charts_py.tree.writer import TEMPORARY_PREFIX, find_units, read_unit

Wish = Mapping[str, Mapping[str, bytes]]
"""Unit -> path in it -> content."""

_REGION = "generated/production"
_OLD: Wish = {
    f"{_REGION}/us": {
        "core/a.yaml": MARK + b"old a",
        "core/b.yaml": MARK + b"old b",
        "dwcp/c.yaml": MARK + b"c",
    },
    f"{_REGION}/eu": {"core/a.yaml": MARK + b"old a"},
    "argocd": {"novacron-core.yaml": MARK + b"old"},
}
_NEW: Wish = {
    f"{_REGION}/us": {
        "core/a.yaml": MARK + b"new a, longer",
        "dwcp/c.yaml": MARK + b"c",
        "monitoring/d.yaml": MARK + b"new d",
    },
    f"{_REGION}/ap": {"core/a.yaml": MARK + b"new a"},
    "argocd": {"novacron-core.yaml": MARK + b"new"},
}
_FOREIGN = {
    f"{_REGION}/us/core/notes.md": b"mine",
    f"{_REGION}/eu/kept/notes.md": b"mine too",
    f"{_REGION}/README.md": b"about regions",
    "argocd/own.yaml": b"kind: Mine",
}


def _files(wish: Wish) -> dict[str, bytes]:
    return {f"{unit}/{path}": content for unit, desired in wish.items() for path, content in desired.items()}


def _publish(root: Path, wish: Wish) -> None:
    units: Wish = {**{unit: {} for unit in find_units(root, _REGION)}, **wish}
    writer.apply(root, [writer.plan(root, unit, desired) for unit, desired in units.items()])


def _tree(root: Path) -> dict[str, bytes]:
    return {str(path.relative_to(root)): path.read_bytes() for path in root.rglob("*") if path.is_file()}


def _folders(root: Path) -> set[str]:
    return {str(path.relative_to(root)) for path in root.rglob("*") if path.is_dir()}


def _with_foreign_files(root: Path) -> Path:
    for path, content in _FOREIGN.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_bytes(content)
    return root


def _clean_publish(root: Path, wish: Wish) -> tuple[dict[str, bytes], set[str]]:
    root.mkdir()
    _publish(_with_foreign_files(root), wish)
    return _tree(root), _folders(root)


def test_what_is_published_is_exactly_what_was_wanted(tmp_path: Path) -> None:
    _publish(tmp_path, _NEW)

    tree = _tree(tmp_path)
    assert {path: content for path, content in tree.items() if not path.endswith(INDEX_NAME)} == _files(_NEW)


def test_publishing_again_writes_nothing(tmp_path: Path) -> None:
    _publish(tmp_path, _OLD)
    before = {path: (path.stat().st_ino, path.stat().st_ctime_ns) for path in tmp_path.rglob("*")}

    _publish(tmp_path, _OLD)

    assert {path: (path.stat().st_ino, path.stat().st_ctime_ns) for path in tmp_path.rglob("*")} == before


def test_a_removed_region_leaves_only_what_is_not_ours(tmp_path: Path) -> None:
    _publish(_with_foreign_files(tmp_path), _OLD)

    _publish(tmp_path, {unit: {} for unit in _OLD})

    assert _tree(tmp_path) == _FOREIGN


def test_a_file_that_somebody_put_in_place_of_ours_stays_when_the_fleet_needs_it_no_longer(
    tmp_path: Path,
) -> None:
    _publish(tmp_path, _OLD)
    own = tmp_path / _REGION / "us/core/b.yaml"
    own.write_bytes(b"kind: Mine")

    _publish(tmp_path, _NEW)
    _publish(tmp_path, _NEW)

    assert own.read_bytes() == b"kind: Mine"


def test_a_file_made_executable_is_put_right(tmp_path: Path) -> None:
    _publish(tmp_path, _OLD)
    edited = tmp_path / "argocd/novacron-core.yaml"
    edited.chmod(0o755)

    _publish(tmp_path, _OLD)

    assert stat.S_IMODE(edited.stat().st_mode) == 0o644


def test_a_read_only_file_of_ours_is_replaced(tmp_path: Path) -> None:
    _publish(tmp_path, _OLD)
    (tmp_path / "argocd/novacron-core.yaml").chmod(0o444)

    _publish(tmp_path, _NEW)

    assert (tmp_path / "argocd/novacron-core.yaml").read_bytes() == MARK + b"new"


def test_a_full_disk_leaves_the_tree_as_it_was(tmp_path: Path) -> None:
    _publish(_with_foreign_files(tmp_path), _OLD)
    before = _tree(tmp_path), _folders(tmp_path)
    wish = {**_NEW, "argocd": {"novacron-core.yaml": b"x" * 5000}}
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)

    resource.setrlimit(resource.RLIMIT_FSIZE, (4096, limits[1]))
    try:
        with pytest.raises(UserError, match=r"novacron-core\.yaml: .*; no manifests were written; "):
            _publish(tmp_path, wish)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)

    assert (_tree(tmp_path), _folders(tmp_path)) == before


def test_an_obstacle_in_one_unit_leaves_all_units_as_they_were(tmp_path: Path) -> None:
    _publish(tmp_path, _OLD)
    (tmp_path / "argocd/novacron-core.yaml").unlink()
    (tmp_path / "argocd/novacron-core.yaml").symlink_to("/etc/hostname")
    before = _tree(tmp_path)

    with pytest.raises(UserError, match="symbolic link"):
        _publish(tmp_path, _NEW)

    assert _tree(tmp_path) == before


def test_an_interrupt_before_the_first_rename_changes_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    _publish(tmp_path, _OLD)
    before = _tree(tmp_path), _folders(tmp_path)
    calls = []

    def interrupted(descriptor: int, mode: int) -> None:
        calls.append(mode)
        if len(calls) == 4:
            raise KeyboardInterrupt

    monkeypatch.setattr(os, "fchmod", interrupted)
    with pytest.raises(KeyboardInterrupt):
        _publish(tmp_path, _NEW)

    assert (_tree(tmp_path), _folders(tmp_path)) == before


def _assert_nothing_is_half_done(root: Path) -> None:
    """Every file is the old or the new one, in whole; every foreign file is as it was."""
    tree = _tree(root)
    assert {path: tree.get(path) for path in _FOREIGN} == _FOREIGN
    old, new = _files(_OLD), _files(_NEW)
    for path, content in tree.items():
        name = path.rpartition("/")[2]
        if path not in _FOREIGN and name != INDEX_NAME and not name.startswith(TEMPORARY_PREFIX):
            assert content in (old.get(path), new.get(path)), path
    assert tree.keys() >= old.keys() & new.keys()


def _kill_self_at_step(number: int) -> None:
    """Arrange for `kill -9` just before the `number`-th change to the file system (0: the first)."""
    left = number

    def count(event: str, arguments: tuple[object, ...]) -> None:
        nonlocal left
        changes = event in ("os.rename", "os.remove", "os.mkdir", "os.rmdir", "os.chmod")
        if changes or (event == "open" and arguments[1] in ("xb", "wb")):
            if not left:
                os.kill(os.getpid(), signal.SIGKILL)
            left -= 1

    sys.addaudithook(count)


@pytest.mark.slow
def test_a_run_killed_before_any_of_its_steps_is_finished_by_the_next_one(tmp_path: Path) -> None:
    clean = {id(wish): _clean_publish(tmp_path / f"clean{n}", wish) for n, wish in enumerate((_OLD, _NEW))}
    (root := tmp_path / "root").mkdir()
    _publish(_with_foreign_files(root), _OLD)
    steps = 0
    killed = True
    while killed:
        # A second run dies in the mess of the first, on its way to the other state; the third one finishes.
        for wish, step in ((_NEW, steps), (_OLD, steps * 7 % 30)):
            if not (child := os.fork()):
                try:
                    _kill_self_at_step(step)
                    _publish(root, wish)
                finally:
                    os._exit(0)
            _, status = os.waitpid(child, 0)
            _assert_nothing_is_half_done(root)
            if wish is _NEW:
                killed = os.WIFSIGNALED(status)
        final = (_OLD, _NEW)[steps % 2]
        _publish(root, final)
        assert (_tree(root), _folders(root)) == clean[id(final)]
        _publish(root, _OLD)
        steps += 1

    assert steps > 30


def test_files_folders_links_and_temporary_files_are_told_apart(tmp_path: Path) -> None:
    unit = tmp_path / "argocd"
    (unit / "core").mkdir(parents=True)
    (unit / "core" / "a.yaml").touch()
    (unit / "core" / f"{TEMPORARY_PREFIX}3").touch()
    (unit / "link").symlink_to("core")
    os.mkfifo(unit / "pipe")

    scan = read_unit(tmp_path, "argocd")

    assert list(scan.contents) == ["core/a.yaml"]
    assert scan.folders == {"", "core"}
    assert scan.others == {"link": "a symbolic link", "pipe": "a special file"}
    assert scan.temporary == (f"core/{TEMPORARY_PREFIX}3",)


def test_a_link_above_the_unit_is_refused(tmp_path: Path) -> None:
    (tmp_path / "elsewhere" / "staging").mkdir(parents=True)
    (tmp_path / "generated").symlink_to("elsewhere")

    with pytest.raises(UserError, match="generated: is a symbolic link, but"):
        read_unit(tmp_path, "generated/staging")


def test_a_file_in_place_of_the_unit_is_refused(tmp_path: Path) -> None:
    (tmp_path / "argocd").touch()

    with pytest.raises(UserError, match="argocd: is a file"):
        read_unit(tmp_path, "argocd")


def test_the_root_itself_may_be_a_link(tmp_path: Path) -> None:
    (tmp_path / "real" / "argocd").mkdir(parents=True)
    (tmp_path / "real" / "argocd" / "a.yaml").touch()
    (tmp_path / "root").symlink_to("real")

    assert list(read_unit(tmp_path / "root", "argocd").contents) == ["a.yaml"]


def test_units_are_found_by_an_index_or_by_what_a_killed_run_left(tmp_path: Path) -> None:
    (tmp_path / "generated/staging/ap/core").mkdir(parents=True)
    for region, name in [("eu", INDEX_NAME), ("us", f"{TEMPORARY_PREFIX}0"), ("notes", "readme.md")]:
        (tmp_path / "generated" / "staging" / region).mkdir(parents=True)
        (tmp_path / "generated" / "staging" / region / name).touch()

    assert find_units(tmp_path, "generated/staging") == tuple(
        f"generated/staging/{r}" for r in ("ap", "eu", "us")
    )
    assert find_units(tmp_path, "generated/production") == ()
