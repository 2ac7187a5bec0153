"""The failover script for Proxmox VE creates exactly one VM, however often it is run or interrupted."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from dwcp_runtime.vms.recovery_points.proxmox_config import identity
from dwcp_runtime.vms.recovery_points.vm_config import read_failover_ids
from dwcp_runtime.vms.start import proxmox_script
from tests.fakes.hypervisor_tools import read_config
from tests.fakes.start_scripts import UUID, recovery_point, start_script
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


def add_vm(host, vmid, text, *, node="other", online=True, running=True):
    """Put a VM into a cluster of two nodes, and return the file that exists while it runs."""
    pve = host.root / "etc/pve"
    (pve / ".members").write_text(
        '{\n"nodename": "local",\n"nodelist": {\n  "local": { "id": 1, "online": 1},\n'
        f'  "other": {{ "id": 2, "online": {online:d}}}\n  }}\n}}\n'
    )
    config = pve / f"nodes/{node}/qemu-server/{vmid}.conf"
    config.parent.mkdir(parents=True, exist_ok=True)
    config.write_text(text)
    if running:
        config.with_suffix(".on").touch()
    return config.with_suffix(".on")


def original_script(host):
    """Return the script for VM 101, whose configuration is `ORIGINAL`."""
    return script_for(host, record=replace(point_of(host).record, vm="101"))


ORIGINAL = f"name: web\nsmbios1: uuid={UUID}\n"
TAG = f"#novacron%3Amachine={identity('101', ORIGINAL)}@"


@pytest.mark.parametrize(
    ("vmid", "text", "is_same_vm"),
    [
        pytest.param("101", ORIGINAL, True, id="original"),
        pytest.param("101", f"name: new\nsmbios1: base64=1,uuid={UUID.upper()}\n", True, id="renamed"),
        pytest.param("101", f"vmgenid: {UUID}\n", True, id="generation ID"),
        pytest.param("105", f"{TAG}105\n{ORIGINAL}", True, id="failed over"),
        pytest.param("106", f"{TAG}105\n{ORIGINAL}", False, id="clone"),
        pytest.param("102", ORIGINAL, False, id="restored beside the original"),
        pytest.param("101", ORIGINAL.replace("5b1c", "0000"), False, id="same name and ID"),
        pytest.param("101", f"name: web\n[snapshot]\n{ORIGINAL}", False, id="only in a snapshot"),
    ],
)
def test_running_vm_blocks_the_failover_only_if_it_has_the_same_identity(host, vmid, text, is_same_vm):
    assert (identity(vmid, text) == identity("101", ORIGINAL)) == is_same_vm
    add_vm(host, vmid, text)
    result = host.run(original_script(host))
    if is_same_vm:
        assert (result.code, state(host)) == (1, {})
        assert f"already running as VM {vmid} on node other" in result.output
        assert not [call for call in result.calls if call.startswith("curl")]
    else:
        assert (result.code, sorted(state(host))) == (0, ["100.conf", "100.on"])


@pytest.mark.parametrize(("online", "running"), [(False, True), (True, False)])
def test_original_that_is_stopped_or_on_a_dead_node_does_not_block(host, online, running):
    add_vm(host, "101", ORIGINAL, online=online, running=running)
    result = host.run(original_script(host))
    assert (result.code, sorted(state(host))) == (0, ["100.conf", "100.on"])
    assert "The VM is running with the ID 100." in result.output
    assert any("/nodes/other/" in call for call in result.calls if call.startswith("pvesh")) == online


def test_earlier_failover_on_a_dead_node_does_not_block(host):
    succeed(host, script_for(host))
    add_vm(host, "100", state(host)["100.conf"], online=False)
    for path in host.objects.iterdir():
        path.unlink()
    succeed(host, script_for(host, failover_ids=("e" * 32,)))
    assert sorted(state(host)) == ["101.conf", "101.on"]


def test_original_that_starts_during_the_download_blocks_until_it_is_stopped(host):
    running = add_vm(host, "101", ORIGINAL, node="local", running=False)
    script = original_script(host)
    result = host.run(script.replace("\nqm create", "\nqm start 101\nqm create"))
    assert (result.code, sorted(state(host))) == (1, ["100.conf", "101.conf", "101.on"])
    assert "already running as VM 101 on node local" in result.output
    assert "onboot" not in state(host)["100.conf"]
    assert not [call for call in result.calls if call.endswith("/takeover")]
    running.unlink()
    succeed(host, script)
    assert sorted(state(host)) == ["100.conf", "100.on", "101.conf"]


def test_online_node_that_does_not_answer_blocks_after_the_deadline(host, monkeypatch):
    monkeypatch.setattr(proxmox_script, "_STATUS_TIMEOUT_SECONDS", 1)
    add_vm(host, "101", ORIGINAL, running=False)
    (host.root / "etc/pve/nodes/other/hangs").touch()
    result = host.run(original_script(host))
    assert (result.code, state(host)) == (1, {})
    assert "Node other is online, but did not report" in result.output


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
