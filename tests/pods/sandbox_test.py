import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.harness.wait import until
from tests.pods import cgroups, sandbox
from tests.repository import ROOT

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")

RUN = """
import subprocess, sys, time
from tests.pods.sandbox import enclosed

def act(name):
    subprocess.run(["ip", "link", "add", "left", "type", "bridge"], check=True)
    subprocess.Popen(["setsid", "sleep", sys.argv[1]])
    print(name, flush=True)
    time.sleep(60)

enclosed(act)
"""


def left(name):
    folder = Path(tempfile.gettempdir(), name)
    return [*([folder] if folder.exists() else []), *cgroups.names(name)]


def sleeping(seconds):
    return subprocess.run(["pgrep", "-f", f"^sleep {seconds}$"], capture_output=True).returncode == 0


def begun(seconds):
    process = subprocess.Popen(
        [sys.executable, "-c", RUN, seconds],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    name = process.stdout.readline().strip()
    process.stdout.close()
    assert left(name)
    until("the sleeper runs", lambda: sleeping(seconds), seconds=10)
    return process, name


def test_an_error_inside_is_told_and_fails(capfd):
    assert sandbox.enclosed(lambda name: 1 // 0) == 1
    assert "ZeroDivisionError" in capfd.readouterr().err


def test_inside_there_is_no_network_but_its_own_and_the_exit_code_comes_out():
    def act(name):
        return 6 + len(os.listdir("/proc/self/net/dev_snmp6"))  # noqa: PTH208

    assert sandbox.enclosed(act) == 7


def test_a_run_that_is_stopped_leaves_nothing():
    process, name = begun("86411")
    process.send_signal(signal.SIGTERM)
    process.wait()
    assert not left(name)
    assert not sleeping("86411")


def test_what_a_killed_run_leaves_on_disk_goes_with_the_next_one():
    process, name = begun("86412")
    process.kill()
    process.wait()
    until("what ran inside is gone", lambda: not sleeping("86412"), seconds=10)
    sandbox.sweep()
    assert not left(name)
