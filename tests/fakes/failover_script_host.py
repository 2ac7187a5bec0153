"""A target host that runs failover scripts with fake hypervisor tools, which log their calls."""

import asyncio
import os
import shutil
import subprocess
from urllib.parse import quote

import pytest

from dwcp_runtime.api.vms import sha256_sums
from tests.fakes.point_store import PointStore
from tests.fakes.regional_api import ADMIN
from tests.fakes.target_host import TOOLS, create_proxmox_node

QEMU = ["qemu-system-x86_64", "-m", "64", "-drive", "file=/old/a.qcow2,if=none,id=vda"]
LOG_CALL = """#!/bin/sh
{ echo "$(basename "$0") $*"; env; } >> "$HEARD"
"""
KUBECTL = """
case "$*" in
  apply*) cat > /dev/null ;;
  get*) printf %s "$THERE" ;;
  wait*) touch "$WAITS"; exec sh -c "$WAIT" ;;
esac
"""
FAKE_PROGRAMS = {
    "qemu-system-x86_64": "",
    "virsh": "",
    "qemu-img": 'case "$1" in create) touch "${10}" ;; esac\n',
    "kubectl": KUBECTL,
    **{name: TOOLS[name] for name in ("qm", "pvesh", "pvesm")},
    "curl": f'exec {shutil.which("curl")} "$@"\n',
}


class FakeHost:
    """The target host on which a script runs."""

    def __init__(self, directory):
        self.programs, self.work_dir, self.call_log = (
            directory / each for each in ("programs", "here", "heard")
        )
        self.wait_marker = directory / "waits"
        """Exists once `kubectl` is waiting for the VM."""
        self.programs.mkdir()
        self.work_dir.mkdir()
        self.call_log.touch()
        (directory / "vms").mkdir()
        create_proxmox_node(directory, directory / "vms")
        for name, behavior in FAKE_PROGRAMS.items():
            (self.programs / name).write_text(LOG_CALL + behavior)
            (self.programs / name).chmod(0o755)

    def start(self, script, *, existing="", wait="true"):
        file = self.work_dir.with_suffix(".sh")
        file.write_text(script)
        environment = {
            "PATH": f"{self.programs}:{os.environ['PATH']}",
            "TMPDIR": str(self.work_dir),
            "DWCP_PROXMOX_ROOT": str(self.work_dir.parent),
            "HEARD": str(self.call_log),
            "THERE": existing,
            "WAIT": wait,
            "WAITS": str(self.wait_marker),
        }
        return subprocess.Popen(
            ["sh", file], stderr=subprocess.PIPE, text=True, cwd=self.work_dir, env=environment
        )

    async def run(self, script, **options):
        """Run a script, and return its exit code and stderr."""
        process = self.start(script, **options)
        _, stderr = await asyncio.to_thread(process.communicate)
        return process.returncode, stderr

    def calls(self, prefix):
        return [line for line in self.call_log.read_text().splitlines() if line.startswith(prefix)]


@pytest.fixture
def host(tmp_path, monkeypatch):
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
    return FakeHost(tmp_path)


@pytest.fixture
def store(tmp_path):
    return PointStore(tmp_path)


async def fetch_script(api, vm, query):
    path = f"/v1/vms/{quote(vm, safe='')}/start?{query}"
    status, headers, script = await api.request(path, token=ADMIN.token, Accept="text/plain")
    assert (status, headers["Cache-Control"]) == (200, "no-store"), script
    return script
