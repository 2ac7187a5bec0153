"""Mirroring a directory never deletes more than the options allow and the command reports."""

import json
import os
from unittest.mock import ANY

import pytest

from tests.dwcp.processes import receiving, send, start

MIRROR = ("--archive", "--delete")


@pytest.fixture
def directories(tmp_path):
    """Return a source with a symlink, and a target that has a directory with three entries in its place."""
    local, remote = tmp_path / "here", tmp_path / "there"
    local.mkdir()
    (local / "moved").symlink_to("/elsewhere")
    (remote / "copy/moved/in").mkdir(parents=True)
    (remote / "copy/moved/a").write_bytes(b"a")
    (remote / "copy/moved/in/b.keep").write_bytes(b"b")
    return local, remote


def names(directory):
    return {path.relative_to(directory).as_posix() for path in directory.rglob("*")}


def removed(outcome):
    return {each["name"] for each in outcome.report["changes"] if each["change"] == "remove"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "reason"),
    [
        (["--archive"], "use --delete to remove it"),
        ([*MIRROR, "--max-delete", "3"], "--max-delete allows 3"),
        ([*MIRROR, "--exclude", "*.keep"], "moved/in/b.keep"),
        ([*MIRROR, "--exclude", "moved/"], "a pattern excludes it"),
    ],
)
async def test_directory_is_not_replaced_by_symlink_if_its_contents_may_not_be_deleted(
    directories, options, reason
):
    local, remote = directories
    before = names(remote)
    async with receiving(remote, "--readable") as receiver:
        for extra in ([], ["--dry-run"]):
            refused = await send(f"{local}/", receiver.port, "copy", *options, *extra)
            assert refused.code == 8, refused.stderr
            assert reason in refused.stderr
            assert removed(refused) == set()
    assert names(remote) - {".dwcp"} >= before


@pytest.mark.slow
async def test_directory_replaced_by_symlink_deletes_exactly_what_the_dry_run_listed(directories):
    local, remote = directories
    deleted = {"copy/moved", "copy/moved/a", "copy/moved/in", "copy/moved/in/b.keep"}
    async with receiving(remote, "--readable") as receiver:
        options = (*MIRROR, "--max-delete", "4")
        dry = await send(f"{local}/", receiver.port, "copy", *options, "--dry-run")
        assert (remote / "copy/moved/a").exists()
        real = await send(f"{local}/", receiver.port, "copy", *options)
    assert (dry.code, real.code) == (0, 0), dry.stderr + real.stderr
    assert removed(dry) == removed(real) == deleted
    assert os.readlink(remote / "copy/moved") == "/elsewhere"  # noqa: PTH115 - Path would normalize the target


@pytest.mark.slow
async def test_get_deletes_no_more_local_files_than_allowed(directories):
    store, local = directories
    before = names(local)
    async with receiving(store, "--readable") as receiver:

        async def get(*options):
            command = ["get", f"127.0.0.1:{receiver.port}/it/", str(local / "copy"), "--archive", "--json"]
            process = await start(*command, "--insecure", *options)
            output, errors = await process.communicate()
            assert output, errors.decode()
            deleted_names = [
                each["name"] for each in json.loads(output)["changes"] if each["change"] == "remove"
            ]
            return process.returncode, sorted(deleted_names), errors.decode()

        (store / "it").mkdir()
        (store / "moved").rename(store / "it/moved")
        for options in ([], ["--delete", "--max-delete", "3"], ["--delete", "--exclude", "*.keep"]):
            code, deleted_names, stderr = await get(*options)
            assert (code, deleted_names) == (8, []), stderr
            assert names(local) >= before
        deleted = [str(local / "copy/moved" / name) for name in ("", "a", "in", "in/b.keep")]
        assert await get("--delete", "--dry-run") == (0, deleted, ANY)
        assert names(local) >= before
        assert await get("--delete") == (0, deleted, ANY)
    assert (local / "copy/moved").is_symlink()
