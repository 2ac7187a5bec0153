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
