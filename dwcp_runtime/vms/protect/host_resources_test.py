import fcntl
import subprocess
import sys

from dwcp_runtime.vms.protect import host_resources
from dwcp_runtime.vms.protect.host_resources import last_will, reserve
from tests.harness.wait import until

DIES = """
import fcntl, os, signal, sys
from dwcp_runtime.vms.protect.host_resources import last_will
lock = open(sys.argv[1])
fcntl.flock(lock, fcntl.LOCK_EX)
with last_will(["cp", "/proc/locks", sys.argv[2]], keeps=[lock.fileno()]):
    os.kill(os.getpid(), signal.SIGKILL)
"""


def test_the_command_of_a_killed_process_is_run_and_its_lock_is_kept_until_then(tmp_path):
    lock, seen = tmp_path / "lock", tmp_path / "seen"
    lock.touch()
    subprocess.run([sys.executable, "-c", DIES, lock, seen])
    with lock.open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        assert f":{lock.stat().st_ino} " in seen.read_text()


def test_the_command_is_not_run_when_the_block_ends(tmp_path):
    output = (tmp_path / "said").open("wb")
    with output, last_will(["echo", "thaw"], output=output.fileno()):
        pass
    # The shell has the file open for as long as it lives.
    look = ["pgrep", "-f", "dwcp-last-will echo"]
    until("the shell ends", lambda: not subprocess.run(look, capture_output=True).stdout, seconds=10)
    assert (tmp_path / "said").read_bytes() == b""


def test_room_is_set_aside_behind_what_a_file_has_and_its_size_stays(tmp_path):
    scratch = tmp_path / "scratch"
    scratch.write_bytes(b"x" * 10_000)
    assert reserve([(scratch, 5 << 20)])
    found = scratch.stat()
    assert found.st_size == 10_000
    assert found.st_blocks * 512 >= 5 << 20


def test_more_than_the_file_system_has_is_refused(tmp_path, monkeypatch):
    scratch = tmp_path / "scratch"
    scratch.touch()
    monkeypatch.setattr(host_resources, "AHEAD_BYTES", 1 << 60)
    assert not reserve([(scratch, 1 << 60)])
