"""A real replica store reports what its scrub finds and why a sync failed."""

import asyncio

import pytest

from charts_py.contract.processes import metrics as contract
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.integrity import scrub
from tests.dwcp.small_volume import MIB, volume
from tests.fakes.bit_rot import flip_bit
from tests.fakes.point_store import PointStore
from tests.fakes.transfer_agent import admin_request, metric, running_store
from tests.fakes.transfer_ends import TransferEnds
from tests.fakes.vm import FakeVm, make_protector

__all__ = ["volume"]

pytestmark = pytest.mark.slow


async def wait_for_vm_field(agent, field):
    while not (vm := (await admin_request(agent.admin.port, "GET", "/points/web-1"))[1])[field]:
        await asyncio.sleep(0.02)
    return vm


async def test_agent_scrubs_with_its_settings_and_exports_the_result(tmp_path, monkeypatch):
    monkeypatch.setattr(scrub, "POLL_SECONDS", 0.05)
    store = PointStore(tmp_path / "data")
    store.seal(0)
    flip_bit(store.seal(1) / "vda.raw")
    async with running_store(tmp_path, store.directory, "scrub: {mibPerSecond: 5, intervalDays: 2}") as agent:
        assert (await wait_for_vm_field(agent, "verified"))["damaged_points"] == 1
        assert agent.scrubber.policy.bytes_per_second == 5 * MIB
        await agent.point_watcher.refresh()
        _, text = await admin_request(agent.admin.port, "GET", "/metrics")
    damaged, verified, due = (
        metric(text, f'{each.name}{{vm="web-1"}}')
        for each in (contract.VM_DAMAGED_COPIES, contract.VM_VERIFIED_TIME, contract.VM_VERIFICATION_DUE)
    )
    assert (damaged, round(due - verified)) == (1, 6 * 24 * 3600)


async def test_sync_refused_as_full_is_shown_before_it_is_overdue_and_after_a_restart(tmp_path, volume):
    vm = FakeVm(vda=10 * MIB, vdb=10 * MIB)
    async with running_store(tmp_path, volume) as agent:
        ends = TransferEnds(directory=volume, receiver=agent.engine.incoming, port=agent.dwcp_port.port)
        await make_protector(vm, ends, tmp_path).sync()
        for disk in vm.disks:
            vm.write(disk, 0)
        with pytest.raises(DwcpError, match="no space"):
            await make_protector(vm, ends, tmp_path).sync()
        await agent.engine.incoming.wait_idle()
        assert "no space" in (await wait_for_vm_field(agent, "why"))["why"]
    async with running_store(tmp_path, volume) as agent:
        assert "the last sync failed" in (await wait_for_vm_field(agent, "why"))["why"]
