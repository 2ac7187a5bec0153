"""Start scripts for a stopped recovery point, and for an older one after a failed attempt."""

import json
import os

import pytest

from dwcp_runtime.api.vms import failover_script_test
from dwcp_runtime.api.vms.failover_script_test import asked
from tests.fakes.bit_rot import flip_bit
from tests.fakes.regional_api import ADMIN

DEFINITION = json.dumps(failover_script_test.QEMU)

host, store = failover_script_test.host, failover_script_test.store


@pytest.mark.parametrize(("query", "boots"), [("", False), ("&bootStopped=1", True)])
async def test_script_for_stopped_point_starts_vm_only_on_request(place, host, store, query, boots):
    store.seal(definition=DEFINITION, disks={"vda": b"disk"}, stopped=True)
    query = f"for=libvirt&folder={host.here}/disks{query}"
    script = await asked(place, "web-1", query)
    assert ("&bootStopped=1" in script) is not boots
    code, errors = await host.run(script)
    assert code == 0, errors
    assert host.heard_of("virsh define")
    assert bool(host.heard_of("virsh start")) is boots
    _, _, answer = await place.ask(f"/v1/vms/web-1/start?{query}", token=ADMIN.token)
    assert answer["stays_off"] is not boots
    _, _, vm = await place.ask("/v1/vms/web-1")
    assert vm["takeover"] is not None


async def test_script_for_older_point_replaces_only_the_unverified_download(place, host, store):
    content = os.urandom(8192)
    older = store.seal(0, definition=DEFINITION, disks={"vda": content})
    newer = store.seal(1, definition=DEFINITION, disks={"vda": os.urandom(8192)})
    await place.ask(f"/v1/vms/web-1/points/{newer.name}/SHA256SUMS-qcow2.txt", token=ADMIN.token)
    flip_bit(newer / "vda.raw")
    folder = host.here / "disks"
    folder.mkdir(mode=0o700)
    (folder / "vdb.qcow2").write_text("a neighbour's disk")
    query = f"for=libvirt&folder={folder}"
    code, errors = await host.run(await asked(place, "web-1", query))
    assert code == 1 and "&point=NAME" in errors

    code, errors = await host.run(await asked(place, "web-1", f"{query}&point={older.name}"))
    assert code == 0, errors
    assert content in (folder / "vda.qcow2").read_bytes()
    assert sorted(each.name for each in folder.iterdir()) == ["vda.qcow2", "vdb.qcow2"]
