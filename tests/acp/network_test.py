"""Test that network namespaces are cleaned up. The trials themselves verify that partitions work."""

import subprocess
import sys
import time

import pytest

from tests.acp import network

pytestmark = pytest.mark.skipif(
    network.unsupported_reason() is not None, reason=str(network.unsupported_reason())
)

SERVE = "import socket,sys; s=socket.create_server(('', 5000)); [s.accept() for _ in iter(int, 1)]"


def test_exit_kills_processes_and_removes_namespaces():
    with network.Network(1) as net:
        process = subprocess.Popen([*net.exec_prefix(0), sys.executable, "-c", SERVE])
        deadline = time.monotonic() + 20
        while not net.pids(0):
            assert time.monotonic() < deadline
    assert process.wait(10) == -9
    assert net.hub not in namespaces()


def test_namespaces_of_a_killed_run_are_removed_by_the_next_run():
    script = (
        "import os, signal\nfrom tests.acp.network import Network\n"
        "with Network(1) as made: print(made.hub, flush=True); os.kill(os.getpid(), signal.SIGKILL)"
    )
    killed = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
    hub = killed.stdout.strip()
    assert hub in namespaces()
    with network.Network(1):
        assert hub not in namespaces()
        assert hub.replace("hub", "0") not in namespaces()


def namespaces():
    output = subprocess.run(["ip", "netns", "list"], capture_output=True, text=True, check=True).stdout
    return {line.split()[0] for line in output.splitlines()}
