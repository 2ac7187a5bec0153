import errno
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from charts_py.contract.program.poller import Poller
from charts_py.contract.program.user_error import UserError
from charts_py.output import run_lock as module
from charts_py.output.run_lock import run_lock

_HOLDER = """
import sys
from pathlib import Path
from charts_py.output.run_lock import run_lock
with run_lock(Path(sys.argv[1]), report=print):
    print("held", flush=True)
    sys.stdin.read()
"""


@pytest.fixture
def lock(tmp_path: Path) -> Path:
    return tmp_path / ".novacron" / "lock"


@pytest.fixture
def holder(lock: Path) -> Iterator[subprocess.Popen[str]]:
    """Start another process that holds the lock until its stdin is closed."""
    with subprocess.Popen(
        [sys.executable, "-c", _HOLDER, str(lock)],
        cwd=Path(module.__file__).parents[2],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        assert process.stdout
        assert process.stdout.readline() == "held\n"
        yield process
        process.kill()


def test_free_lock_is_acquired_silently_and_repeatedly(lock: Path) -> None:
    messages: list[str] = []

    for _ in range(2):
        with run_lock(lock, report=messages.append):
            assert lock.read_text() == f"{os.getpid()}\n"

    assert messages == []


def test_waiting_for_the_lock_is_reported_once_and_times_out(
    lock: Path, holder: subprocess.Popen[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    times, messages = iter(range(100)), list[str]()
    monkeypatch.setattr(module, "Poller", partial(Poller, now=lambda: next(times), sleep=lambda _: None))

    with (
        pytest.raises(UserError, match=rf"still held by another novacron run \(pid {holder.pid}\) after 5 s"),
        run_lock(lock, report=messages.append, timeout_seconds=5),
    ):
        pass

    assert messages == [f"waiting for another novacron run (pid {holder.pid}), up to 5 s"]


def test_lock_is_released_when_its_holder_is_killed(lock: Path, holder: subprocess.Popen[str]) -> None:
    os.kill(holder.pid, signal.SIGKILL)
    holder.wait()
    messages: list[str] = []

    with run_lock(lock, report=messages.append):
        pass

    assert messages == []


def test_forked_child_with_the_file_open_does_not_keep_the_lock(lock: Path) -> None:
    messages: list[str] = []
    with run_lock(lock, report=messages.append):
        child = os.fork()
        if not child:
            signal.pause()
            os._exit(0)
    try:
        with run_lock(lock, report=messages.append, timeout_seconds=0):
            pass
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)

    assert messages == []


def test_symlink_in_place_of_the_lock_file_is_rejected(lock: Path, tmp_path: Path) -> None:
    lock.parent.mkdir()
    lock.symlink_to(tmp_path / "precious")

    with pytest.raises(UserError, match="cannot open the lock file"), run_lock(lock, report=print):
        pass

    assert not (tmp_path / "precious").exists()


def test_only_a_reader_runs_on_a_read_only_file_system(lock: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise OSError(errno.EROFS, "Read-only file system")

    monkeypatch.setattr(Path, "mkdir", refuse)  # Permissions do not stop root.

    with run_lock(lock, report=print, only_reads=True):
        assert not lock.exists()
    with pytest.raises(UserError, match="cannot open the lock file"), run_lock(lock, report=print):
        pass


def test_reader_waits_for_a_lock_that_it_can_open(lock: Path, holder: subprocess.Popen[str]) -> None:
    reader = run_lock(lock, report=print, timeout_seconds=0, only_reads=True)
    with pytest.raises(UserError, match="still held"), reader:
        pass
