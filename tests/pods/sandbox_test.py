import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.harness.wait import wait_until
from tests.pods import cgroups, sandbox
from tests.repository import ROOT

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")

SANDBOX_SCRIPT = """
import subprocess, sys, time
from tests.pods.sandbox import run_sandboxed

def act(name):
    subprocess.run(["ip", "link", "add", "left", "type", "bridge"], check=True)
    subprocess.Popen(["setsid", "sleep", sys.argv[1]])
    print(name, flush=True)
    time.sleep(60)

run_sandboxed(act)
"""


def leftovers(name):
    directory = Path(tempfile.gettempdir(), name)
    return [*([directory] if directory.exists() else []), *cgroups.names(name)]


def is_sleep_running(seconds):
    return subprocess.run(["pgrep", "-f", f"^sleep {seconds}$"], capture_output=True).returncode == 0


def start_run(seconds):
    process = subprocess.Popen(
        [sys.executable, "-c", SANDBOX_SCRIPT, seconds],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    name = process.stdout.readline().strip()
    process.stdout.close()
    assert leftovers(name)
    wait_until("the sleeper runs", lambda: is_sleep_running(seconds), seconds=10)
    return process, name


def test_sandbox_prints_exception_and_exits_with_1(capfd):
    assert sandbox.run_sandboxed(lambda name: 1 // 0) == 1
    assert "ZeroDivisionError" in capfd.readouterr().err


def test_sandbox_has_only_loopback_and_returns_exit_code():
    def action(name):
        return 6 + len(os.listdir("/proc/self/net/dev_snmp6"))  # noqa: PTH208

    assert sandbox.run_sandboxed(action) == 7


def test_sandbox_cleans_up_after_sigterm():
    process, name = start_run("86411")
    process.send_signal(signal.SIGTERM)
    process.wait()
    assert not leftovers(name)
    assert not is_sleep_running("86411")


def test_remove_stale_runs_cleans_up_after_killed_run():
    process, name = start_run("86412")
    process.kill()
    process.wait()
    wait_until("what ran inside is gone", lambda: not is_sleep_running("86412"), seconds=10)
    sandbox.remove_stale_runs()
    assert not leftovers(name)
