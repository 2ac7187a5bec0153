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
from tests.fakes.regional_api import ADMIN, READER, opened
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
    """One with libvirt, and the region whose machines it is to run."""

    def __init__(self, folder, place, store, capsys):
        self._capsys = capsys
        self.libvirt, self.images, self._bin = (folder / name for name in ("libvirt", "images", "bin"))
        for each in (self.libvirt, self.images, self._bin):
            each.mkdir()
        virsh = self._bin / "virsh"
        virsh.write_text(f'#!/bin/sh\nexec "{sys.executable}" -S -E "{ROOT}/tests/fakes/virsh.py" "$@"\n')
        virsh.chmod(0o755)
        (folder / "token").write_text(ADMIN.token)
        self.place, self.store = place, store
        self.options = RecoverOptions(
            api=place.base,
            token=ADMIN.token,
            only=(),
            wanted=Wanted(images=self.images, expected="login:", seconds=60, again=False),
            at_a_time=4,
            strict=False,
            dry_run=False,
            scratch=None,
            as_json=True,
            asks=False,
        )
        self.words = [
            *("--api", place.base, "--token-file", str(folder / "token")),
            *("--folder", str(self.images), "--json"),
        ]
        self.environment = {
            **os.environ,
            "PYTHONPATH": str(ROOT),
            "PATH": f"{self._bin}:{os.environ['PATH']}",
            "FAKE_LIBVIRT": str(self.libvirt),
        }

    def copy(self, name, *, minute=0, network="default", memory=1, number=None):
        uuid = f"00000000-0000-0000-0000-{len(name) if number is None else number:012d}"
        text = DEFINITION.format(name=name, uuid=uuid, network=network, memory=memory)
        handle = self.store.expect(name, uuid=uuid)
        self.store.seal(
            minute, vm=handle, hypervisor="libvirt", definition=text, disks={"vda": os.urandom(1 << 20)}
        )

    async def recover(self, **options):
        """Exit code, and what it tells programs."""
        code = await recover(replace(self.options, **options))
        return code, json.loads(self._capsys.readouterr().out)

    async def recover_and_be_killed(self):
        """The same as a process of its own."""
        command = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", "recover", *self.words, "--old-side-is-off"]
        process = await asyncio.create_subprocess_exec(
            *("sh", "-c", 'echo $$ > "$FAKE_LIBVIRT/pid"; exec "$@"', "sh", *command),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            env=self.environment,
        )
        told, _ = await process.communicate()
        return process.returncode, json.loads(told) if told else None

    @property
    def started(self):
        path = self.libvirt / "started"
        return path.read_text().splitlines() if path.exists() else []


@pytest.fixture
@asynccontextmanager
async def host(tmp_path, monkeypatch, capsys):
    folder = tmp_path / "store"
    folder.mkdir()
    async with node_agent(folder, recovery=ORDER) as store, opened(store) as place:
        found = Host(tmp_path, place, PointStore(folder), capsys)
        monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.05)
        for name in ("PATH", "FAKE_LIBVIRT"):
            monkeypatch.setenv(name, found.environment[name])
        yield found


def states(told):
    return {each["vm"]: each["state"] for each in told["machines"]}


@pytest.mark.slow
async def test_killed_anywhere_and_run_again_it_starts_each_machine_once_and_in_order(host):
    names = ["db-1", "a", "web"]
    for name in names:
        host.copy(name)
    chance, killed = random.Random(3), 0
    while True:
        (host.libvirt / "calls").write_bytes(b"")
        (host.libvirt / "last").write_text(str(chance.randint(1, 12) + 8 * killed))
        code, told = await host.recover_and_be_killed()
        if code != -9:
            break
        killed += 1
    assert (code, states(told)) == (0, dict.fromkeys(names, "answered"))
    assert killed > 2
    assert (host.started[0], sorted(host.started)) == ("db-1", sorted(names))
    _, _, listed = await host.place.ask("/v1/vms")
    assert all(each["takeover"] for each in listed["vms"])


async def test_a_neighbour_with_the_name_of_a_machine_stays_and_the_others_start(host):
    for name in ("db-1", "web"):
        host.copy(name)
    neighbour = DEFINITION.format(
        name="db-1", uuid="00000000-0000-0000-0000-000000000099", network="x", memory=1
    )
    (host.libvirt / "db-1.xml").write_text(neighbour)
    code, told = await host.recover()
    assert (code, states(told)) == (exit_codes.PARTIAL, {"db-1": "failed", "web": "answered"})
    assert told["machines"][0]["error"].startswith("This host already has a VM with the name db-1 ")
    assert (host.libvirt / "db-1.xml").read_text() == neighbour
    assert host.started == ["web"]
    code, told = await host.recover(strict=True)
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])


async def test_what_is_missing_is_told_for_all_machines_in_one_list_before_anything_is_fetched(host):
    host.copy("db-1", network="br-a", memory=1 << 22)
    host.copy("web", network="br-a")
    host.store.bring(vm="new")
    code, told = await host.recover(dry_run=True)
    missing = {each["what"].partition(":")[0]: each["machines"] for each in told["missing"]}
    network = "an active network named br-a"
    assert missing.pop("memory") == ["db-1", "web"]
    assert (code, missing) == (
        exit_codes.PARTIAL,
        {"a complete recovery point": ["new"], network: ["db-1", "web"]},
    )
    assert [each.name for each in host.images.iterdir()] == [".starts"]
    assert (host.started, list(host.libvirt.glob("*.xml"))) == ([], [])
    wanted = replace(host.options.wanted, wishes={"network": "default"})
    assert (await host.recover(dry_run=True, wanted=wanted, only=("web",)))[0] == 0


async def test_a_machine_that_runs_elsewhere_or_has_gone_home_since_is_not_started_from_what_is_here(host):
    host.copy("web")
    assert (await host.recover())[0] == 0
    (host.libvirt / "web.on").unlink()
    shutil.move(host.libvirt / "web.xml", host.libvirt / "web.gone")
    code, told = await host.recover()
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])
    assert "failed this VM over to another host at " in told["machines"][0]["error"]
    # It went home, and what is here is as it was before.
    shutil.move(host.libvirt / "web.gone", host.libvirt / "web.xml")
    await host.place.ask("/v1/vms/web/takeover", "DELETE", ADMIN.token)
    host.copy("web", minute=5)
    before = (host.images / "web/vda.qcow2").read_bytes()
    code, told = await host.recover()
    assert (code, told["machines"][0]["point"][9:13]) == (0, "0630")
    assert (host.images / "web/vda.qcow2").read_bytes() == before
    assert f"{told['machines'][0]['point']}/vda.qcow2" in (host.libvirt / "web.xml").read_text()


async def test_a_machine_that_says_nothing_is_said_to_run(host):
    host.copy("web")
    code, told = await host.recover(wanted=replace(host.options.wanted, seconds=0))
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])
    assert told["machines"][0]["error"].startswith("the VM is running but did not respond within 0 s")


async def test_whoever_has_no_right_or_names_no_machine_hears_so_before_anything_starts(host, capsys):
    host.copy("web")
    for options, code, words in (
        ({"token": READER.token}, exit_codes.REFUSED, "has the reader role, which cannot access VM data"),
        ({"only": ("db-*",)}, exit_codes.UNREACHABLE, "has no recovery points for any VMs that match db-*"),
    ):
        assert await recover(replace(host.options, **options)) == code
        assert words in capsys.readouterr().err
    assert host.started == []


async def test_nothing_starts_until_somebody_says_that_the_old_machines_are_off(host, capsys):
    host.copy("web")
    assert (main(["recover", *host.words]), host.started) == (exit_codes.BAD_INPUT, [])
    assert "confirm that with --old-side-is-off" in capsys.readouterr().err
