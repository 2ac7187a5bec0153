import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest

from dwcp_runtime.cli import conftest
from tests.dwcp.processes import ROOT
from tests.fakes.transfer_ends import image

PAGE = (ROOT / "docs/guides/file-transfer-recipes.md").read_text()
RECIPES = re.findall(r"^\| (.+) \| `(rsync .+)` \| `(dwcp .+)` \|$", PAGE, re.MULTILINE)
TIME = 10**18

dwcp, receiver, signals = conftest.dwcp, conftest.receiver, conftest.signals
"""Commands run in the process of the test: most of their time would be their start."""


def furnish(here: Path, there: Path) -> None:
    """What is sent, and what an earlier night has left."""
    for name in ("photos/in/c.jpg", "photos/a.jpg", "photos/b.tmp", "photos/in/d.txt", "notes.txt"):
        (here / name).parent.mkdir(parents=True, exist_ok=True)
        image(here / name, 1000, seed=len(name))
    (here / "photos/link").symlink_to("a.jpg")
    (here / "photos/in/d.txt").chmod(0o600)
    (here / "patterns").write_text("# what isn't worth a copy\n*.txt\n")
    image(here / "disk.img", 3 << 20)
    for name in ("backup/photos/old", "backup/photos/in/old", "backup/photos/b.tmp"):
        (there / name).parent.mkdir(parents=True, exist_ok=True)
        image(there / name, 10)
    image(there / "disk.img", 3 << 20, seed=2)
    for top in (here, there):
        for path in [*top.rglob("*"), top]:
            os.utime(path, ns=(TIME, TIME), follow_symlinks=False)
    # Else rsync takes it for the same.
    os.utime(there / "disk.img", ns=(0, 0))


def state(top: Path, *, times: bool) -> dict[str, object]:
    """Names, kinds, permissions and contents; `times` also, but for what was changed just now."""
    return {
        path.relative_to(top).as_posix(): (
            path.lstat().st_mode,
            min(path.lstat().st_mtime_ns, TIME + 1) if times else None,
            path.read_bytes() if path.is_file() else None,
        )
        for path in top.rglob("*")
    }


def test_there_are_recipes_for_twenty_everyday_commands():
    assert len(RECIPES) >= 20


@pytest.mark.needs("rsync")
@pytest.mark.parametrize(("theirs", "ours"), [each[1:] for each in RECIPES])
def test_a_recipe_leaves_what_rsync_leaves(tmp_path, monkeypatch, receiver, dwcp, theirs, ours):
    by_rsync, by_dwcp, expected = tmp_path / "rsync", tmp_path / "dwcp", tmp_path / "expected"
    there = receiver.folder / "host"
    furnish(by_rsync, expected)
    furnish(by_dwcp, there)
    subprocess.run(shlex.split(theirs.replace("HOST:", f"{expected}/")), cwd=by_rsync, check=True)
    monkeypatch.chdir(by_dwcp)
    code, _, said = dwcp(*shlex.split(ours.replace("HOST/", "{}/host/"))[1:])
    assert code == 0, said
    times = " -a" in ours
    assert state(there, times=times) == state(expected, times=times)
    assert state(by_dwcp, times=times) == state(by_rsync, times=times)
