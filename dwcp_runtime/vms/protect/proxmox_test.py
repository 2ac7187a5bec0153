import asyncio
import fcntl
import os
import subprocess
import sys
from pathlib import Path

import pytest

from dwcp_runtime.vms.errors import AwayError, NeverError, NotNowError
from dwcp_runtime.vms.protect import discovery, proxmox
from dwcp_runtime.vms.protect.proxmox import ProxmoxMachine, is_wanted, without_passwords

UUID = "uuid=5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"

WAITS = "import fcntl, sys; fcntl.flock(open(sys.argv[1]), fcntl.LOCK_EX)"


@pytest.fixture
def host(tmp_path, monkeypatch):
    """A folder in the place of the host's root."""
    monkeypatch.setattr(proxmox, "ROOT", tmp_path)
    for each in ("etc/pve/qemu-server", "var/lock/qemu-server", "var/run/qemu-server"):
        (tmp_path / each).mkdir(parents=True)
    return tmp_path


def configured(host, number, *lines):
    (host / f"etc/pve/qemu-server/{number}.conf").write_text("\n".join([f"smbios1: {UUID}", *lines, ""]))


async def why_not(host, number="101"):
    async with ProxmoxMachine(number, key="k", scratch=host).view("mark", since=None):
        pass


async def test_a_machine_is_left_alone_while_proxmox_works_with_it(host):
    configured(host, 101)
    with (host / "var/lock/qemu-server/lock-101.conf").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with pytest.raises(NotNowError, match="is running an operation on the VM"):
            await why_not(host)
    configured(host, 101, "lock: backup")
    with pytest.raises(NotNowError, match="has locked the VM: backup"):
        await why_not(host)


async def test_a_machine_that_is_off_or_elsewhere_is_away(host):
    with pytest.raises(AwayError, match="this host has no VM 101"):
        await why_not(host)
    configured(host, 101)
    with pytest.raises(AwayError, match="the VM is not running"):
        await why_not(host)


async def test_a_machine_that_can_t_be_copied_is_told_what_to_change(host):
    with pytest.raises(NeverError, match="'web-1' is not a valid Proxmox VE VM ID; expected a number"):
        await why_not(host, "web-1")
    (host / "etc/pve/qemu-server/101.conf").write_text("memory: 512\n")
    with pytest.raises(NeverError, match="qm set 101 --vmgenid 1"):
        await why_not(host)


async def test_it_is_seen_that_somebody_waits_for_the_lock_of_a_machine(tmp_path):
    files = [(tmp_path / name).open("w") for name in ("lock-101.conf", "lock-102.conf")]
    for each in files:
        fcntl.flock(each, fcntl.LOCK_EX)

    def wanted():
        locks = Path("/proc/locks").read_text()
        return [is_wanted(os.fstat(each.fileno()), locks) for each in files]

    assert wanted() == [False, False]
    waiting = subprocess.Popen([sys.executable, "-c", WAITS, files[0].name])
    async with asyncio.timeout(60):
        while not any(wanted()):
            await asyncio.sleep(0.05)
    assert wanted() == [True, False]
    files[0].close()
    assert waiting.wait() == 0


async def test_host_lists_its_vms_and_whether_they_run(host):
    for number, process in ((101, os.getpid()), (102, 1 << 30)):
        configured(host, number)
        (host / f"var/run/qemu-server/{number}.pid").write_text(f"{process}\n")
    configured(host, 103)
    assert {each.name: each.running for each in await discovery.residents()} == {
        "101": True,
        "102": False,
        "103": False,
    }


def test_a_copy_has_no_password():
    text = (
        "args: -vnc :7 -object secret,id=s,data=hidden\ncipassword: hidden\nciuser: ann\n[before]\nname: a\n"
    )
    assert without_passwords(text) == "args: -vnc :7 -object secret,id=s\nciuser: ann\n"
