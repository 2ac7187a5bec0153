"""The command that a watchdog runs to remove the block nodes of a killed sync from a real QEMU."""

import asyncio
import subprocess
import sys

import pytest

from dwcp_runtime.vms.protect.qemu_graph import ViewNodes
from dwcp_runtime.vms.protect.qmp import SharedMonitor
from tests.harness.wait import until
from tests.repository import ROOT

pytestmark = [pytest.mark.needs("qemu-system-x86_64"), pytest.mark.slow]


async def test_watchdog_command_removes_only_the_nodes_of_the_killed_sync(tmp_path):
    # A service that was started before an upgrade uses this name too.
    module = "dwcp_runtime.vms.protect.qemu"
    socket = tmp_path / "qmp"
    command = ["qemu-system-x86_64", "-machine", "none", "-nodefaults", "-display", "none"]
    command += ["-qmp", f"unix:{socket},server=on,wait=off"]
    for name in (ViewNodes.new().scratch, "dwcp-scratch-of-a-user"):
        command += ["-blockdev", f"driver=null-co,node-name={name}"]
    with subprocess.Popen(command) as qemu:
        try:
            await until(socket.exists)
            cleanup = await asyncio.create_subprocess_exec(sys.executable, "-m", module, socket, cwd=ROOT)
            assert await cleanup.wait() == 0
            monitor = await SharedMonitor.connect(socket)
            nodes = await monitor.execute("query-named-block-nodes")
        finally:
            qemu.kill()
    assert [node["node-name"] for node in nodes] == ["dwcp-scratch-of-a-user"]
