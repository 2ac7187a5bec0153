"""What goes at a receiver when folders are mirrored: never more than was allowed and told."""

import json
import os
from unittest.mock import ANY

import pytest

from tests.dwcp.processes import receiving, send, start

MIRROR = ("--archive", "--delete")


@pytest.fixture
def folders(tmp_path):
    """The sender's folder has a link where the receiver has a folder with three things in it."""
    here, there = tmp_path / "here", tmp_path / "there"
    here.mkdir()
    (here / "moved").symlink_to("/elsewhere")
    (there / "copy/moved/in").mkdir(parents=True)
    (there / "copy/moved/a").write_bytes(b"a")
    (there / "copy/moved/in/b.keep").write_bytes(b"b")
    return here, there


def names(folder):
    return {path.relative_to(folder).as_posix() for path in folder.rglob("*")}


def removed(outcome):
    return {each["name"] for each in outcome.report["changes"] if each["change"] == "remove"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "why"),
    [
        (["--archive"], "use --delete with a current version"),
        ([*MIRROR, "--max-delete", "3"], "--max-delete allows 3"),
        ([*MIRROR, "--exclude", "*.keep"], "moved/in/b.keep"),
        ([*MIRROR, "--exclude", "moved/"], "a pattern excludes it"),
    ],
)
async def test_a_folder_that_became_a_link_stays_where_something_in_it_may_not_go(folders, options, why):
    here, there = folders
    before = names(there)
    async with receiving(there, "--readable") as receiver:
        for extra in ([], ["--dry-run"]):
            refused = await send(f"{here}/", receiver.port, "copy", *options, *extra)
            assert refused.code == 8, refused.said
            assert why in refused.said
            assert removed(refused) == set()
    assert names(there) - {".dwcp"} >= before


@pytest.mark.slow
async def test_a_folder_that_became_a_link_goes_with_all_that_a_dry_run_has_named(folders):
    here, there = folders
    gone = {"copy/moved", "copy/moved/a", "copy/moved/in", "copy/moved/in/b.keep"}
    async with receiving(there, "--readable") as receiver:
        options = (*MIRROR, "--max-delete", "4")
        dry = await send(f"{here}/", receiver.port, "copy", *options, "--dry-run")
        assert (there / "copy/moved/a").exists()
        real = await send(f"{here}/", receiver.port, "copy", *options)
    assert (dry.code, real.code) == (0, 0), dry.said + real.said
    assert removed(dry) == removed(real) == gone
    assert os.readlink(there / "copy/moved") == "/elsewhere"  # noqa: PTH115 - a Path would write it otherwise


@pytest.mark.slow
async def test_who_gets_a_folder_loses_no_more_here_than_was_allowed(folders):
    store, here = folders
    before = names(here)
    async with receiving(store, "--readable") as receiver:

        async def get(*options):
            command = ["get", f"127.0.0.1:{receiver.port}/it/", str(here / "copy"), "--archive", "--json"]
            process = await start(*command, "--insecure", *options)
            output, errors = await process.communicate()
            assert output, errors.decode()
            told = [each["name"] for each in json.loads(output)["changes"] if each["change"] == "remove"]
            return process.returncode, sorted(told), errors.decode()

        (store / "it").mkdir()
        (store / "moved").rename(store / "it/moved")
        for options in ([], ["--delete", "--max-delete", "3"], ["--delete", "--exclude", "*.keep"]):
            code, told, said = await get(*options)
            assert (code, told) == (8, []), said
            assert names(here) >= before
        gone = [str(here / "copy/moved" / name) for name in ("", "a", "in", "in/b.keep")]
        assert await get("--delete", "--dry-run") == (0, gone, ANY)
        assert names(here) >= before
        assert await get("--delete") == (0, gone, ANY)
    assert (here / "copy/moved").is_symlink()
