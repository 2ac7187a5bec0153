"""The failover script for Proxmox VE creates exactly one VM, however often it is run or interrupted."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from dwcp_runtime.vms.recovery_points.proxmox_config import identity
from dwcp_runtime.vms.recovery_points.vm_config import read_failover_ids
from tests.fakes.hypervisor_tools import read_config
from tests.fakes.start_scripts import recovery_point, start_script
from tests.fakes.target_host import TargetHost

pytestmark = pytest.mark.slow


@pytest.fixture
def host(tmp_path, programs):
    return TargetHost(tmp_path / "host", programs)


def point_of(host):
    point = recovery_point(host, "proxmox")
    definition = f"{point.record.definition}onboot: 1\nprotection: 1\n"
    return replace(point, record=replace(point.record, definition=definition))


def script_for(host, **changes):
    return start_script(host, replace(point_of(host), **changes), "proxmox")


def state(host):
    """Return the configuration of each VM, and an empty entry for each one that runs."""
    return {path.name: path.read_text() for path in host.objects.iterdir()}


def succeed(host, script):
    result = host.run(script)
    assert result.code == 0, result.output
    return result.calls


def test_second_run_only_commits_the_failover_again(host):
    succeed(host, script_for(host))
    before = state(host)
    calls = succeed(host, script_for(host))
    assert (state(host), sorted(before)) == (before, ["100.conf", "100.on"])
    assert [call.rpartition("/")[2] for call in calls if call.startswith("curl")] == ["takeover"]


def test_new_vm_keeps_its_notes_identity_and_failover_ids(host):
    point = point_of(host)
    succeed(host, script_for(host))
    config, text = read_config(host.objects / "100.conf"), state(host)["100.conf"]
    assert config["description"].startswith("ask ann\n")
    assert (config["onboot"], config["protection"], config["boot"]) == ("1", "1", "order=scsi0")
    assert read_failover_ids(replace(point.record, definition=text)) == point.failover_ids
    assert identity("100", text) == identity(point.record.vm, point.record.definition)


@pytest.mark.long(seconds=25)
@pytest.mark.parametrize("failure", ["error", "kill"])
def test_rerun_after_an_interruption_at_any_step_gives_the_same_single_vm(host, tmp_path, programs, failure):
    for step, call in enumerate(succeed(host, script_for(host)), start=1):
        other = TargetHost(tmp_path / str(step), programs)
        other.run(script_for(other), fail_at=step, failure=failure)
        interrupted = state(other)
        # A reboot of the host must not start a VM that lacks disks.
        assert "100.on" in interrupted or "onboot" not in interrupted.get("100.conf", "")
        succeed(other, script_for(other))
        assert state(other) == state(host), call


def test_concurrent_runs_create_one_vm(host):
    script = script_for(host)
    with ThreadPoolExecutor() as pool:
        results = list(pool.map(host.run, [script, script]))
    assert 0 in [result.code for result in results]
    assert sorted(state(host)) == ["100.conf", "100.on"]


def test_clone_and_vm_with_the_same_name_are_not_taken_for_our_vm(host):
    succeed(host, script_for(host))
    (host.objects / "100.conf").rename(host.objects / "102.conf")
    (host.objects / "100.on").unlink()
    (host.objects / "100.conf").write_text("name: web\n")
    before = state(host)
    succeed(host, script_for(host))
    after = state(host)
    assert (after | before, after.keys() - before.keys()) == (after, {"101.conf", "101.on"})


def test_script_with_another_failover_id_refuses_to_create_the_vm_again(host):
    succeed(host, script_for(host))
    before = state(host)
    result = host.run(script_for(host, failover_ids=("e" * 32,)))
    assert (result.code, state(host)) == (1, before)
    assert "has already created this VM as VM 100" in result.output


def test_vm_on_another_node_of_the_cluster_is_not_created_again(host):
    succeed(host, script_for(host))
    shutil.copytree(host.objects, host.root / "etc/pve/nodes/other/qemu-server")
    for path in host.objects.iterdir():
        path.unlink()
    result = host.run(script_for(host))
    assert (result.code, state(host)) == (1, {})
    assert "already created VM 100 on another node" in result.output


@pytest.mark.parametrize(
    ("target", "running"), [("proxmox", "100.on"), ("kubevirt", "vmi.web-1"), ("libvirt", "*.on")]
)
@pytest.mark.parametrize("stays_off", [False, True])
def test_vm_starts_unless_it_stays_off(host, target, running, stays_off):
    succeed(host, start_script(host, replace(point_of(host), stays_off=stays_off), target))
    assert state(host)
    assert bool(list(host.objects.glob(running))) != stays_off
    autostarts = "onboot" in state(host).get("100.conf", "") or any(host.objects.glob("*.autostart"))
    assert autostarts == (target != "kubevirt" and not stays_off)
