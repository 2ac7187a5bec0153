"""A host with a fake libvirt on which `dwcp failover` runs, and the region that it fails over from."""

import asyncio
import json
import os
import sys
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from charts_py.contract.settings.dwcp import Recovery, RecoveryGroup
from dwcp_runtime.api.vms import sha256_sums
from dwcp_runtime.cli.vms.recover_run import RecoverOptions, recover
from dwcp_runtime.vms.recover.failover import FailoverOptions
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, running_api
from tests.repository import ROOT

DEFINITION = """\
<domain type='qemu'><name>{name}</name><uuid>{uuid}</uuid><memory unit='MiB'>{memory}</memory>
<os><type arch='x86_64'>hvm</type></os><devices>
<disk type='file' device='disk'><source file='/old/vda'/><target dev='vda' bus='virtio'/></disk>
<interface type='network'><source network='{network}'/></interface>
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel></devices></domain>
"""
ORDER = Recovery(order=(RecoveryGroup(machines=("db-*",)),))


class Host:
    """A host with a fake libvirt, and the region whose VMs fail over to it."""

    def __init__(self, directory, api, store, capsys):
        self._capsys = capsys
        self.libvirt, self.images, self._bin = (directory / name for name in ("libvirt", "images", "bin"))
        for path in (self.libvirt, self.images, self._bin):
            path.mkdir()
        virsh = self._bin / "virsh"
        virsh.write_text(f'#!/bin/sh\nexec "{sys.executable}" -S -E "{ROOT}/tests/fakes/virsh.py" "$@"\n')
        virsh.chmod(0o755)
        (directory / "token").write_text(ADMIN.token)
        self.api, self.store = api, store
        self.options = RecoverOptions(
            api=api.base,
            token=ADMIN.token,
            only=(),
            settings=FailoverOptions(
                images_dir=self.images, expected_output="login:", boot_timeout=60, again=False
            ),
            parallelism=4,
            strict=False,
            dry_run=False,
            scratch=None,
            as_json=True,
            needs_confirmation=False,
        )
        self.argv = [
            *("--api", api.base, "--token-file", str(directory / "token")),
            *("--folder", str(self.images), "--json"),
        ]
        self.environment = {
            **os.environ,
            "PYTHONPATH": str(ROOT),
            "PATH": f"{self._bin}:{os.environ['PATH']}",
            "FAKE_LIBVIRT": str(self.libvirt),
        }

    def add_point(self, name, *, minute=0, network="default", memory=1, number=None):
        uuid = f"00000000-0000-0000-0000-{len(name) if number is None else number:012d}"
        text = DEFINITION.format(name=name, uuid=uuid, network=network, memory=memory)
        handle = self.store.expect(name, uuid=uuid)
        self.store.seal(
            minute, vm=handle, hypervisor="libvirt", definition=text, disks={"vda": os.urandom(1 << 20)}
        )

    async def recover(self, **options):
        """Run the failover, and return its exit code and its `--json` result."""
        code = await recover(replace(self.options, **options))
        return code, json.loads(self._capsys.readouterr().out)

    async def recover_in_subprocess(self):
        """Run the failover in a process of its own, which the fake libvirt may kill."""
        command = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", "failover", *self.argv, "--source-is-off"]
        process = await asyncio.create_subprocess_exec(
            *("sh", "-c", 'echo $$ > "$FAKE_LIBVIRT/pid"; exec "$@"', "sh", *command),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            env=self.environment,
        )
        stdout, _ = await process.communicate()
        return process.returncode, json.loads(stdout) if stdout else None

    @property
    def started(self):
        path = self.libvirt / "started"
        return path.read_text().splitlines() if path.exists() else []


@pytest.fixture
@asynccontextmanager
async def host(tmp_path, monkeypatch, capsys):
    directory = tmp_path / "store"
    directory.mkdir(exist_ok=True)
    async with node_agent(directory, recovery=ORDER) as store, running_api(store) as api:
        target_host = Host(tmp_path, api, PointStore(directory), capsys)
        monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
        for name in ("PATH", "FAKE_LIBVIRT"):
            monkeypatch.setenv(name, target_host.environment[name])
        yield target_host


def states(result):
    return {each["vm"]: each["state"] for each in result["machines"]}
