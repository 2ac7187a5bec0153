import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness.processes import ProcessDiedError, Supervisor
from tests.harness.wait import WaitTimeoutError, wait_until

ROOT = Path(__file__).resolve().parents[2]

SUPERVISOR_SCRIPT = """
import time
from tests.harness.processes import Supervisor
with Supervisor() as supervisor:
    process = supervisor.start("sleeper", ["sleep", "600"])
    print(process.handle.pid, supervisor.directory, flush=True)
    while True:  # not signal.pause(): that would miss a signal that comes just before it
        time.sleep(0.1)
"""


def is_alive(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError:
        return False


@pytest.mark.parametrize("signum", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGKILL])
def test_supervisor_removes_processes_and_directory_after_any_signal(signum):
    with subprocess.Popen(
        [sys.executable, "-c", SUPERVISOR_SCRIPT],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    ) as run:
        assert run.stdout is not None
        pid, directory = run.stdout.readline().split()
        assert is_alive(pid)
        assert Path(directory).is_dir()
        os.kill(run.pid, signum)
        run.wait(20)
    wait_until("the process has exited", lambda: not is_alive(pid), seconds=20)
    wait_until("the directory is removed", lambda: not Path(directory).exists(), seconds=20)


def test_wait_ready_reports_exit_code_and_log_if_process_exits():
    with Supervisor() as supervisor:
        process = supervisor.start("broken", ["sh", "-c", "echo no such flag; exit 3"])
        with pytest.raises(ProcessDiedError, match=r"(?s)broken ended with code 3.*no such flag"):
            supervisor.wait_ready(process, lambda: False, seconds=20)


def test_supervisor_kills_process_that_ignores_sigterm(monkeypatch):
    monkeypatch.setattr("tests.harness.processes.STOP_TIMEOUT_SECONDS", 0.1)
    with Supervisor() as supervisor:
        process = supervisor.start("deaf", ["sh", "-c", "trap '' TERM; echo up; sleep 600 & wait; sleep 600"])
        supervisor.wait_ready(process, lambda: "up" in process.log.read_text(), seconds=20)
    assert process.handle.returncode == -signal.SIGKILL


def test_wait_until_timeout_includes_last_observed_state():
    with pytest.raises(WaitTimeoutError, match="pods ready: not within 0 s\n2 of 3"):
        wait_until("pods ready", lambda: None, seconds=0, details=lambda: "2 of 3")


def test_scope_stops_only_processes_started_inside_it():
    with Supervisor() as supervisor:
        outside = supervisor.start("outside", ["sleep", "600"])
        with supervisor.scope():
            inside = supervisor.start("inside", ["sleep", "600"])
        assert inside.handle.returncode is not None
        outside.assert_running()
