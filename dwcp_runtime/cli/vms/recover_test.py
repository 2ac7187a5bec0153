import asyncio
import json
import os
import random
import shutil
import sys
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from charts_py.contract.settings.dwcp import Recovery, RecoveryGroup
from dwcp_runtime.api.vms import sha256_sums
from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.vms.recover_run import RecoverOptions, Wanted, recover
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, READER, running_api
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
            settings=Wanted(images_dir=self.images, expected_output="login:", boot_timeout=60, again=False),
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
        command = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", "recover", *self.argv, "--old-side-is-off"]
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
    directory.mkdir()
    async with node_agent(directory, recovery=ORDER) as store, running_api(store) as api:
        target_host = Host(tmp_path, api, PointStore(directory), capsys)
        monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
        for name in ("PATH", "FAKE_LIBVIRT"):
            monkeypatch.setenv(name, target_host.environment[name])
        yield target_host


def states(result):
    return {each["vm"]: each["state"] for each in result["machines"]}


@pytest.mark.slow
async def test_failover_killed_at_any_point_resumes_and_starts_each_vm_once_in_order(host):
    names = ["db-1", "a", "web"]
    for name in names:
        host.add_point(name)
    rng, killed = random.Random(3), 0
    while True:
        (host.libvirt / "calls").write_bytes(b"")
        (host.libvirt / "last").write_text(str(rng.randint(1, 12) + 8 * killed))
        code, result = await host.recover_in_subprocess()
        if code != -9:
            break
        killed += 1
    assert (code, states(result)) == (0, dict.fromkeys(names, "answered"))
    assert killed > 2
    assert (host.started[0], sorted(host.started)) == ("db-1", sorted(names))
    _, _, listed = await host.api.request("/v1/vms")
    assert all(each["takeover"] for each in listed["vms"])


async def test_failover_keeps_unrelated_vm_with_the_same_name_and_starts_the_others(host):
    for name in ("db-1", "web"):
        host.add_point(name)
    neighbour = DEFINITION.format(
        name="db-1", uuid="00000000-0000-0000-0000-000000000099", network="x", memory=1
    )
    (host.libvirt / "db-1.xml").write_text(neighbour)
    code, result = await host.recover()
    assert (code, states(result)) == (exit_codes.PARTIAL, {"db-1": "failed", "web": "answered"})
    assert result["machines"][0]["error"].startswith("This host already has a VM with the name db-1 ")
    assert (host.libvirt / "db-1.xml").read_text() == neighbour
    assert host.started == ["web"]
    code, result = await host.recover(strict=True)
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])


async def test_dry_run_lists_missing_prerequisites_of_all_vms_without_downloading(host):
    host.add_point("db-1", network="br-a", memory=1 << 22)
    host.add_point("web", network="br-a")
    host.store.stage(vm="new")
    code, result = await host.recover(dry_run=True)
    missing = {each["what"].partition(":")[0]: each["machines"] for each in result["missing"]}
    network = "an active network named br-a"
    assert missing.pop("memory") == ["db-1", "web"]
    assert (code, missing) == (
        exit_codes.PARTIAL,
        {"a complete recovery point": ["new"], network: ["db-1", "web"]},
    )
    assert [each.name for each in host.images.iterdir()] == [".starts"]
    assert (host.started, list(host.libvirt.glob("*.xml"))) == ([], [])
    settings = replace(host.options.settings, overrides={"network": "default"})
    assert (await host.recover(dry_run=True, settings=settings, only=("web",)))[0] == 0


async def test_failover_refuses_vm_running_elsewhere_and_ignores_stale_disks_after_failback(host):
    host.add_point("web")
    assert (await host.recover())[0] == 0
    (host.libvirt / "web.on").unlink()
    shutil.move(host.libvirt / "web.xml", host.libvirt / "web.gone")
    code, result = await host.recover()
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])
    assert "failed this VM over to another host at " in result["machines"][0]["error"]
    # The VM has failed back, and this host still has the disks from the first failover.
    shutil.move(host.libvirt / "web.gone", host.libvirt / "web.xml")
    await host.api.request("/v1/vms/web/takeover", "DELETE", ADMIN.token)
    host.add_point("web", minute=5)
    before = (host.images / "web/vda.qcow2").read_bytes()
    code, result = await host.recover()
    assert (code, result["machines"][0]["point"][9:13]) == (0, "0630")
    assert (host.images / "web/vda.qcow2").read_bytes() == before
    assert f"{result['machines'][0]['point']}/vda.qcow2" in (host.libvirt / "web.xml").read_text()


async def test_vm_that_does_not_respond_is_reported_as_still_running(host):
    host.add_point("web")
    code, result = await host.recover(settings=replace(host.options.settings, boot_timeout=0))
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])
    assert result["machines"][0]["error"].startswith("the VM is running but did not respond within 0 s")


async def test_failover_with_reader_token_or_no_matching_vm_starts_nothing(host, capsys):
    host.add_point("web")
    for options, code, message in (
        ({"token": READER.token}, exit_codes.REFUSED, "has the reader role, which cannot access VM data"),
        ({"only": ("db-*",)}, exit_codes.UNREACHABLE, "has no recovery points for any VMs that match db-*"),
    ):
        assert await recover(replace(host.options, **options)) == code
        assert message in capsys.readouterr().err
    assert host.started == []


async def test_failover_requires_confirmation_that_source_vms_are_off(host, capsys):
    host.add_point("web")
    assert (main(["recover", *host.argv]), host.started) == (exit_codes.BAD_INPUT, [])
    assert "confirm that with --old-side-is-off" in capsys.readouterr().err
