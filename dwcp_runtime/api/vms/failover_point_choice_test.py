"""Failover scripts for the recovery point of a stopped VM, and for an older point after a failed attempt."""

import json
import os

import pytest

from tests.fakes.bit_rot import flip_bit
from tests.fakes.failover_script_host import QEMU, fetch_script, host, store
from tests.fakes.regional_api import ADMIN

DEFINITION = json.dumps(QEMU)

__all__ = ["host", "store"]


@pytest.mark.parametrize(("query", "boots"), [("", False), ("&bootStopped=1", True)])
async def test_script_for_stopped_point_starts_vm_only_on_request(api, host, store, query, boots):
    store.seal(definition=DEFINITION, disks={"vda": b"disk"}, stopped=True)
    query = f"for=libvirt&folder={host.work_dir}/disks{query}"
    script = await fetch_script(api, "web-1", query)
    assert ("&bootStopped=1" in script) is not boots
    code, errors = await host.run(script)
    assert code == 0, errors
    assert host.calls("virsh define")
    assert bool(host.calls("virsh start")) is boots
    _, _, body = await api.request(f"/v1/vms/web-1/start?{query}", token=ADMIN.token)
    assert body["stays_off"] is not boots
    _, _, vm = await api.request("/v1/vms/web-1")
    assert vm["takeover"] is not None


async def test_script_for_older_point_replaces_only_the_unverified_download(api, host, store):
    content = os.urandom(8192)
    older = store.seal(0, definition=DEFINITION, disks={"vda": content})
    newer = store.seal(1, definition=DEFINITION, disks={"vda": os.urandom(8192)})
    await api.request(f"/v1/vms/web-1/points/{newer.name}/SHA256SUMS-qcow2.txt", token=ADMIN.token)
    flip_bit(newer / "vda.raw")
    directory = host.work_dir / "disks"
    directory.mkdir(mode=0o700)
    (directory / "vdb.qcow2").write_text("a neighbour's disk")
    query = f"for=libvirt&folder={directory}"
    code, errors = await host.run(await fetch_script(api, "web-1", query))
    assert code == 1 and "&point=NAME" in errors

    code, errors = await host.run(await fetch_script(api, "web-1", f"{query}&point={older.name}"))
    assert code == 0, errors
    assert content in (directory / "vda.qcow2").read_bytes()
    assert sorted(each.name for each in directory.iterdir()) == ["vda.qcow2", "vdb.qcow2"]


async def test_script_for_older_point_warns_about_the_latest_host_and_states_its_data_loss(api, store):
    older = store.seal(0, definition=DEFINITION, disks={"vda": b"old"}, host="kvm-1", stopped=True)
    store.seal(30, definition=DEFINITION, disks={"vda": b"new"}, host="kvm-2")
    _, _, body = await api.request(f"/v1/vms/web-1/start?point={older.name}", token=ADMIN.token)
    assert "must be off on its source host, kvm-2, where it was running" in body["first"]
    assert body["restores"].startswith(
        "The script restores the VM as of 2026-12-22 06:25:37 UTC, without any later changes. "
        "The latest recovery point is 30 min newer."
    )


async def test_default_script_says_that_a_newer_point_is_damaged(api, store):
    older = store.seal(0, definition=DEFINITION, disks={"vda": b"old"})
    newer = store.seal(1, definition=DEFINITION, disks={"vda": b"new"})
    (newer / "vda.raw").write_bytes(b"other")
    _, _, body = await api.request("/v1/vms/web-1/start", token=ADMIN.token)
    assert body["point"] == older.name
    assert "Replication has a problem: 1 of " in body["restores"]


@pytest.mark.parametrize(
    ("query", "status", "error"),
    [
        ("Point=x", 400, "query parameter 'Point' is not supported"),
        ("point=x&point=y", 400, "query parameter 'point' is given twice"),
        ("point=", 400, "point"),
        ("point=null", 404, "null"),
        ("storage=fast", 400, "storage is not supported for qemu"),
        ("for=libvirt&storage=fast", 400, "storage is not supported for libvirt"),
        ("for=kubevirt&folder=/srv", 400, "folder is not supported for kubevirt"),
    ],
)
async def test_parameter_that_cannot_be_applied_is_refused(api, store, query, status, error):
    store.seal(definition=DEFINITION, disks={"vda": b"disk"})
    actual, _, body = await api.request(f"/v1/vms/web-1/start?{query}", token=ADMIN.token)
    assert (actual, error in body["error"]) == (status, True), body


@pytest.mark.parametrize("target", ["libvirt", "qemu", "kubevirt", "proxmox"])
async def test_cpu_model_is_applied_even_if_the_source_set_none(api, store, target):
    store.seal(definition=DEFINITION, disks={"vda": b"disk"})
    script = await fetch_script(api, "web-1", f"for={target}&cpu=Skylake-Server")
    assert [line for line in script.splitlines() if "Skylake-Server" in line and not line.startswith("#")]


@pytest.mark.parametrize(
    ("suffix", "headers"), [("?point=20261222T062537.123Z", {}), ("?dryRun=1", {}), ("", {"If-Match": '"x"'})]
)
async def test_deletion_with_an_unsupported_restriction_deletes_nothing(api, store, suffix, headers):
    point = store.seal()
    assert (await api.request(f"/v1/vms/web-1{suffix}", "DELETE", ADMIN.token, **headers))[0] == 400
    assert point.is_dir()


async def test_commit_of_another_point_is_not_answered_with_the_earlier_failover(api, store):
    for point in (store.seal(0).name, store.seal(1).name):
        _, _, body = await api.request("/v1/vms/web-1/takeover", "POST", ADMIN.token, {"point": point})
        assert body["point"] == point
