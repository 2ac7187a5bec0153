import asyncio
import fcntl
import os
import subprocess
import sys
from pathlib import Path

import pytest

from dwcp_runtime.vms.errors import PermanentError, RetryableError, VmUnavailableError
from dwcp_runtime.vms.protect import discovery, proxmox
from dwcp_runtime.vms.protect.proxmox import ProxmoxVm, has_lock_waiter, without_passwords
from dwcp_runtime.vms.recovery_points import proxmox_config

UUID = "uuid=5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"

LOCK_WAITER_SCRIPT = "import fcntl, sys; fcntl.flock(open(sys.argv[1]), fcntl.LOCK_EX)"


@pytest.fixture
def host(tmp_path, monkeypatch):
    """A directory that stands in for the root of a Proxmox VE host."""
    monkeypatch.setattr(proxmox, "ROOT", tmp_path)
    for each in ("etc/pve/qemu-server", "var/lock/qemu-server", "var/run/qemu-server"):
        (tmp_path / each).mkdir(parents=True)
    return tmp_path


def write_config(host, vmid, *lines):
    (host / f"etc/pve/qemu-server/{vmid}.conf").write_text("\n".join([f"smbios1: {UUID}", *lines, ""]))


async def open_view(host, vmid="101"):
    async with ProxmoxVm(vmid, key="k", scratch=host).view("mark", since=None):
        pass


async def test_view_is_refused_while_proxmox_has_vm_locked(host):
    write_config(host, 101)
    with (host / "var/lock/qemu-server/lock-101.conf").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with pytest.raises(RetryableError, match="is running an operation on the VM"):
            await open_view(host)
    write_config(host, 101, "lock: backup")
    with pytest.raises(RetryableError, match="has locked the VM: backup"):
        await open_view(host)


async def test_missing_or_stopped_vm_is_reported_as_unavailable(host):
    with pytest.raises(VmUnavailableError, match="this host has no VM 101"):
        await open_view(host)
    write_config(host, 101)
    with pytest.raises(VmUnavailableError, match="the VM is not running"):
        await open_view(host)


async def test_invalid_vmid_or_missing_uuid_error_explains_the_fix(host):
    with pytest.raises(PermanentError, match="'web-1' is not a valid Proxmox VE VM ID; expected a number"):
        await open_view(host, "web-1")
    (host / "etc/pve/qemu-server/101.conf").write_text("memory: 512\n")
    with pytest.raises(PermanentError, match="qm set 101 --vmgenid 1"):
        await open_view(host)


async def test_lock_waiter_is_detected_only_for_its_own_file(tmp_path):
    files = [(tmp_path / name).open("w") for name in ("lock-101.conf", "lock-102.conf")]
    for each in files:
        fcntl.flock(each, fcntl.LOCK_EX)

    def waiters():
        locks = Path("/proc/locks").read_text()
        return [has_lock_waiter(os.fstat(each.fileno()), locks) for each in files]

    assert waiters() == [False, False]
    waiting = subprocess.Popen([sys.executable, "-c", LOCK_WAITER_SCRIPT, files[0].name])
    async with asyncio.timeout(60):
        while not any(waiters()):
            await asyncio.sleep(0.05)
    assert waiters() == [True, False]
    files[0].close()
    assert waiting.wait() == 0


async def test_host_lists_its_vms_and_whether_they_run(host):
    for vmid, pid in ((101, os.getpid()), (102, 1 << 30)):
        write_config(host, vmid)
        (host / f"var/run/qemu-server/{vmid}.pid").write_text(f"{pid}\n")
    write_config(host, 103)
    assert {each.name: each.running for each in await discovery.list_local_vms()} == {
        "101": True,
        "102": False,
        "103": False,
    }


def test_replicated_config_omits_passwords_and_snapshots():
    text = (
        "args: -vnc :7 -object secret,id=s,data=hidden\ncipassword: hidden\nciuser: ann\n[before]\nname: a\n"
    )
    assert without_passwords(text) == "args: -vnc :7 -object secret,id=s\nciuser: ann\n"


async def test_uuid_is_known_even_if_the_vm_cannot_be_viewed(host):
    write_config(host, 101, "lock: backup")
    (listed,) = await discovery.list_local_vms()
    assert await ProxmoxVm("101", key="k", scratch=host).read_uuid() == listed.uuid


@pytest.mark.parametrize(
    ("cluster", "vm", "is_enabled"),
    [("1", "1", True), ("1", "0", False), ("0", "1", False), ("1", None, False), (None, "1", False)],
)
def test_recorded_firewall_state_needs_both_cluster_and_vm_and_overrides_notes(host, cluster, vm, is_enabled):
    (host / "etc/pve/firewall").mkdir()
    for name, value in {"cluster": cluster, "101": vm}.items():
        if value is not None:
            (host / f"etc/pve/firewall/{name}.fw").write_text(f"[OPTIONS]\n# enable: 1\nenable: {value}\n")
    config = without_passwords("#mine\n#novacron:firewall=off\nmemory: 64\n[snapshot]\n")
    definition = proxmox_config.with_firewall_state(config, is_enabled=proxmox.is_firewall_enabled("101"))
    assert proxmox_config.may_have_firewall(definition) == is_enabled
    assert proxmox_config.user_notes(definition) == "mine"
