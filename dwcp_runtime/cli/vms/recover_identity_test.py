"""Which VM `dwcp failover` starts if several have the same name or UUID."""

import pytest

from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.recovery_points import failed_attempt
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.store_layout import list_points
from tests.fakes.recover_host import DEFINITION, host, states
from tests.fakes.regional_api import ADMIN

pytestmark = pytest.mark.slow

__all__ = ["host"]


def add_vm(host, name, number, *, uuid=None, host_name="host-1"):
    """Store a VM, and return its handle. A higher `number` gives another UUID and a newer recovery point."""
    uuid = uuid or f"{number:08d}-0000-0000-0000-000000000000"
    definition = DEFINITION.format(name=name, uuid=uuid, network="default", memory=1)
    handle = host.store.expect(name, uuid=uuid)
    host.store.seal(
        number, handle, {"vda": b"disk"}, hypervisor="libvirt", definition=definition, host=host_name
    )
    return handle


@pytest.mark.parametrize("only", [(), ("web",)])
async def test_rebuilt_vm_starts_instead_of_the_deleted_one(host, only):
    _, rebuilt = add_vm(host, "web", 1), add_vm(host, "web", 2)
    code, result = await host.recover(parallelism=1, only=only)
    assert (code, states(result)) == (0, {rebuilt: "answered"})


async def test_script_for_a_deleted_vm_needs_the_name_of_a_recovery_point(host):
    _, rebuilt = add_vm(host, "web", 1), add_vm(host, "web", 2)
    _, _, vm = await host.api.request("/v1/vms/web")
    assert (vm["superseded_by"], f"superseded by '{rebuilt}'" in vm["why"]) == (rebuilt, True)
    status, _, problem = await host.api.request("/v1/vms/web/start", token=ADMIN.token)
    assert (status, rebuilt in str(problem)) == (409, True)
    (point,) = list_points(host.store.directory, "web")
    assert (await host.api.request(f"/v1/vms/web/start?point={point.name}", token=ADMIN.token))[0] == 200


async def test_of_two_hosts_vms_with_one_name_the_newer_starts_and_the_other_fails(host):
    older, newer = add_vm(host, "web", 1), add_vm(host, "web", 2, host_name="host-2")
    code, result = await host.recover(parallelism=1)
    assert (code, states(result)) == (exit_codes.PARTIAL, {older: "failed", newer: "answered"})


async def test_clone_and_original_need_an_explicit_choice(host):
    uuid = "00000009-0000-0000-0000-000000000000"
    for number, name in enumerate(["prod", "clone"]):
        definition = f'["qemu", "-uuid", "{uuid}"]'
        host.store.seal(number, host.store.expect(name, uuid=uuid), definition=definition)
    code, result = await host.recover()
    assert (code, host.started) == (exit_codes.PARTIAL, [])
    assert all("Choose one with --only" in each["error"] for each in result["machines"])
    _, result = await host.recover(only=("prod",), dry_run=True)
    assert result["plan"][0]["point"] is not None


async def test_new_name_of_a_renamed_vm_leads_to_its_stored_name(host):
    uuid = "00000009-0000-0000-0000-000000000000"
    assert [add_vm(host, "web", 1, uuid=uuid), add_vm(host, "shop", 2, uuid=uuid)] == ["web", "web"]
    status, _, problem = await host.api.request("/v1/vms/shop")
    assert (status, "is stored under the name 'web'" in str(problem)) == (404, True)


async def test_vm_whose_first_sync_failed_is_named_and_does_not_block_its_namesake(host):
    add_vm(host, "web", 1)
    for name in ("payroll", "web"):
        report = SyncReport(vm=name, error="the snapshot failed")
        failed_attempt.record_report(host.store.directory, report, owner_of("kvm-2", (), ()), max_vms=9)
    code, result = await host.recover()
    assert code == exit_codes.PARTIAL
    assert states(result) == {"payroll": "failed", "web": "answered", "web@kvm-2": "failed"}
    assert result["machines"][0]["error"] == (
        "the VM has no usable recovery point: the last sync failed on kvm-2: the snapshot failed"
    )


async def test_failover_to_the_latest_point_does_not_request_the_history(host, monkeypatch):
    add_vm(host, "web", 1)
    monkeypatch.delattr(RegionClient, "list_points")
    assert (await host.recover())[0] == 0
