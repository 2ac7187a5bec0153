import fcntl
import subprocess
import sys

from dwcp_runtime.vms.protect.host_resources import run_if_killed
from tests.harness.wait import wait_until

KILLED_SCRIPT = """
import fcntl, os, signal, sys
from dwcp_runtime.vms.protect.host_resources import run_if_killed
lock = open(sys.argv[1])
fcntl.flock(lock, fcntl.LOCK_EX)
with run_if_killed(["cp", "/proc/locks", sys.argv[2]], pass_fds=[lock.fileno()]):
    os.kill(os.getpid(), signal.SIGKILL)
"""


def test_run_if_killed_runs_command_and_holds_lock_until_it_exits(tmp_path):
    lock, locks_copy = tmp_path / "lock", tmp_path / "seen"
    lock.touch()
    subprocess.run([sys.executable, "-c", KILLED_SCRIPT, lock, locks_copy])
    with lock.open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        assert f":{lock.stat().st_ino} " in locks_copy.read_text()


def test_run_if_killed_skips_command_when_block_ends_normally(tmp_path):
    output = (tmp_path / "said").open("wb")
    with output, run_if_killed(["echo", "thaw"], output=output.fileno()):
        pass
    # The shell keeps the file open until it exits.
    pgrep = ["pgrep", "-f", "dwcp-last-will echo"]
    wait_until("the shell exits", lambda: not subprocess.run(pgrep, capture_output=True).stdout, seconds=10)
    assert (tmp_path / "said").read_bytes() == b""
