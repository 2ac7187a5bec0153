"""Tests of a receiver whose file system refuses to change modes, owners or times."""

import errno
import os
import stat
from contextlib import ExitStack

import pytest

from dwcp_runtime.transport.bundle import LARGE_BYTES
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import access
from dwcp_runtime.transport.send.conftest import make_sender, succeeded
from tests.fakes import file_systems
from tests.fakes.point_source import PointSource
from tests.fakes.transfer_ends import random_bytes

ON_BINDFS = [pytest.mark.slow, pytest.mark.needs("bindfs", "fusermount")]
REFUSING = ("--chmod-deny", "--chown-deny", "--chgrp-deny")

refusing_share = pytest.mark.parametrize(
    "share", [pytest.param((), id="simulated"), pytest.param(REFUSING, marks=ON_BINDFS)], indirect=True
)
public_share = pytest.mark.parametrize(
    "share", [pytest.param((*REFUSING, "--perms=a+rX"), marks=ON_BINDFS)], indirect=True
)


def refuse(*_arguments, **_options):
    raise OSError(errno.EOPNOTSUPP, os.strerror(errno.EOPNOTSUPP))


@pytest.fixture
def share(request, tmp_path, monkeypatch):
    """Make the receiver's directory a bindfs mount with these options. Without any, simulate the refusals."""
    access._warn_once.cache_clear()
    with ExitStack() as stack:
        stack.callback(os.umask, os.umask(0o022))
        if request.param:
            stack.enter_context(file_systems.bindfs(tmp_path / "there", *request.param))
        else:
            monkeypatch.setattr(os, "chmod", refuse)
            monkeypatch.setattr(os, "chown", refuse)
        yield tmp_path / "there"


def create(path, mode, size=10):
    path.parent.mkdir(parents=True, exist_ok=True)
    mask = os.umask(0)
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as file:
        file.write(random_bytes(size))
    os.umask(mask)
    return path


def modes(directory):
    return {each.name: stat.S_IMODE(each.stat().st_mode) for each in directory.iterdir() if each.is_file()}


async def send_tree(ends, directory, **options):
    """Send a directory, and return the reason for each name that was reported."""
    sender = make_sender(ends, directory, **options)
    assert succeeded(await sender.run())
    return {each.path.rpartition("/")[2]: each.reason for each in sender.skipped}


@pytest.mark.parametrize(
    ("actual", "requested", "is_exposed"),
    [
        (0o644, 0o600, True),
        (0o640, 0o600, True),
        (0o644, 0o640, True),
        (0o777, 0o644, False),
        (0o600, 0o644, False),
    ],
)
def test_only_additional_readers_expose_a_file(actual, requested, is_exposed):
    assert access.exposes(actual, requested) == is_exposed


@refusing_share
@pytest.mark.parametrize("mode", [0o600, 0o644, 0o755])
async def test_file_gets_its_mode_and_keeps_it_when_replaced_without_chmod(share, ends, tmp_path, mode):
    assert succeeded(await ends.send(create(tmp_path / "first", mode), "file"))
    assert succeeded(await ends.send(create(tmp_path / "second", 0o640, size=20), "file"))
    assert (modes(share), (share / "file").stat().st_size) == ({"file": mode}, 20)


@refusing_share
@pytest.mark.parametrize("archive", [False, True])
async def test_directory_is_stored_with_its_modes_without_chmod(share, ends, tmp_path, archive):
    create(tmp_path / "here/large", 0o640, size=LARGE_BYTES)
    for size in (10, 20):
        create(tmp_path / "here/private", 0o600, size)
        create(tmp_path / "here/public", 0o644, size)
        assert await send_tree(ends, tmp_path / "here", archive=archive) == {}
        assert modes(share / "there") == modes(tmp_path / "here")
        assert (share / "there/public").stat().st_size == size


@refusing_share
async def test_archive_reports_modes_that_cannot_be_set(share, ends, tmp_path):
    create(tmp_path / "here/shared", 0o664)
    create(tmp_path / "here/secret", 0o644)
    assert (
        "mode 0644 instead of 0664: chmod"
        in (await send_tree(ends, tmp_path / "here", archive=True))["shared"]
    )
    (tmp_path / "here/secret").unlink()
    create(tmp_path / "here/secret", 0o600)
    reported = await send_tree(ends, tmp_path / "here", archive=True)
    assert "mode 0644 instead of 0600, so more users can read it" in reported["secret"]


@refusing_share
async def test_receiver_warns_once_about_a_mode_that_it_cannot_set(share, ends, tmp_path, caplog):
    for name in "ab":
        assert succeeded(await ends.send(create(tmp_path / name, 0o444)))
    assert caplog.messages == [
        "the file system refuses chmod, so files are stored with mode 0644 instead of 0444"
    ]


@refusing_share
async def test_recovery_points_are_stored_without_chmod(share, ends, tmp_path):
    vm = PointSource(ends, tmp_path)
    await vm.sync()
    vm.write(3)
    await vm.sync(changed={3})
    await vm.sync()


@public_share
async def test_private_file_is_refused_before_it_is_sent_to_a_public_share(share, ends, tmp_path):
    assert succeeded(await ends.send(create(tmp_path / "public", 0o644)))
    progress = await ends.send(create(tmp_path / "private", 0o600))
    assert (progress.state, progress.wire) == (State.FAILED, 0)
    assert "refuses chmod, and mode 0644 instead of 0600 would expose" in progress.error
    assert list(ends.received_files()) == ["public"]


@public_share
@pytest.mark.parametrize("archive", [False, True])
async def test_private_member_is_not_stored_on_a_public_share(share, ends, tmp_path, archive):
    create(tmp_path / "here/public", 0o644)
    create(tmp_path / "here/private", 0o600)
    reported = await send_tree(ends, tmp_path / "here", archive=archive)
    assert reported["private"].endswith("would expose the file; mount it with a private file mode")
    assert list(ends.received_files()) == ["there/public"]


async def test_refused_timestamps_are_reported_only_for_an_archive(ends, tmp_path, monkeypatch):
    create(tmp_path / "here/file", 0o644)
    utime = os.utime
    # The sender sets the time of its in-memory bundles to zero.
    monkeypatch.setattr(os, "utime", lambda file, times=None, **_: utime(file, times) if times else refuse())
    for _ in range(2):
        assert await send_tree(ends, tmp_path / "here") == {}
    reported = await send_tree(ends, tmp_path / "here", archive=True, name="archive")
    assert "stored without its modification time" in reported["file"]
    assert sorted(ends.received_files()) == ["archive/file", "there/file"]
