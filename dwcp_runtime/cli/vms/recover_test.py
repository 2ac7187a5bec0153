import shutil
from dataclasses import replace

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.vms.recover_run import recover
from tests.fakes.recover_host import DEFINITION, host, states
from tests.fakes.regional_api import ADMIN, READER

__all__ = ["host"]


@pytest.mark.slow
async def test_failover_killed_at_any_point_resumes_and_starts_each_vm_once_in_order(host):
    names = ["db-1", "a", "web"]
    for name in names:
        host.add_point(name)
    killed = 0
    while True:
        (host.libvirt / "calls").write_bytes(b"")
        # The VMs start concurrently, so only small steps guarantee several kills before the end.
        (host.libvirt / "last").write_text(str(2 + 3 * killed))
        code, result = await host.recover_in_subprocess()
        if code != -9:
            break
        killed += 1
    assert (code, states(result)) == (0, dict.fromkeys(names, "answered"))
    assert killed > 2
    assert (host.started[0], sorted(host.started)) == ("db-1", sorted(names))
    _, _, listed = await host.api.request("/v1/vms")
    assert all(each["takeover"] for each in listed["vms"])


@pytest.mark.slow
async def test_failover_keeps_unrelated_vm_with_the_same_name_and_starts_the_others(host):
    for name in ("db-1", "web"):
        host.add_point(name)
    neighbour = DEFINITION.format(
        name="db-1", uuid="00000000-0000-0000-0000-000000000099", network="x", memory=1
    )
    (host.libvirt / "db-1.xml").write_text(neighbour)
    code, result = await host.recover()
    assert (code, states(result)) == (exit_codes.PARTIAL, {"db-1": "failed", "web": "answered"})
    assert result["machines"][0]["error"].startswith("This host already has a VM with the name db-1 ")
    assert (host.libvirt / "db-1.xml").read_text() == neighbour
    assert host.started == ["web"]
    code, result = await host.recover(strict=True)
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])


@pytest.mark.slow
async def test_dry_run_lists_missing_prerequisites_of_all_vms_without_downloading(host):
    host.add_point("db-1", network="br-a", memory=1 << 22)
    host.add_point("web", network="br-a")
    host.store.stage(vm="new")
    code, result = await host.recover(dry_run=True)
    missing = {each["what"].partition(":")[0]: each["machines"] for each in result["missing"]}
    network = "an active network named br-a"
    assert missing.pop("memory") == ["db-1", "web"]
    assert (code, missing) == (
        exit_codes.PARTIAL,
        {"a complete recovery point": ["new"], network: ["db-1", "web"]},
    )
    assert [each.name for each in host.images.iterdir()] == [".starts"]
    assert (host.started, list(host.libvirt.glob("*.xml"))) == ([], [])
    settings = replace(host.options.settings, overrides={"network": "default"})
    assert (await host.recover(dry_run=True, settings=settings, only=("web",)))[0] == 0


@pytest.mark.slow
async def test_failover_refuses_vm_running_elsewhere_and_ignores_stale_disks_after_failback(host):
    host.add_point("web")
    assert (await host.recover())[0] == 0
    (host.libvirt / "web.on").unlink()
    shutil.move(host.libvirt / "web.xml", host.libvirt / "web.gone")
    code, result = await host.recover()
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])
    assert "failed this VM over to another host at " in result["machines"][0]["error"]
    # The VM has failed back, and this host still has the disks from the first failover.
    shutil.move(host.libvirt / "web.gone", host.libvirt / "web.xml")
    await host.api.request("/v1/vms/web/takeover", "DELETE", ADMIN.token)
    host.add_point("web", minute=5)
    before = (host.images / "web/vda.qcow2").read_bytes()
    code, result = await host.recover()
    assert (code, result["machines"][0]["point"][9:13]) == (0, "0630")
    assert (host.images / "web/vda.qcow2").read_bytes() == before
    assert f"{result['machines'][0]['point']}/vda.qcow2" in (host.libvirt / "web.xml").read_text()


@pytest.mark.slow
async def test_vm_that_does_not_respond_is_reported_as_still_running(host):
    host.add_point("web")
    code, result = await host.recover(settings=replace(host.options.settings, boot_timeout=0))
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])
    assert result["machines"][0]["error"].startswith("the VM is running but did not respond within 0 s")


async def test_failover_with_reader_token_or_no_matching_vm_starts_nothing(host, capsys):
    host.add_point("web")
    for options, code, message in (
        ({"token": READER.token}, exit_codes.REFUSED, "has the reader role, which cannot access VM data"),
        ({"only": ("db-*",)}, exit_codes.UNREACHABLE, "has no recovery points for any VMs that match db-*"),
    ):
        assert await recover(replace(host.options, **options)) == code
        assert message in capsys.readouterr().err
    assert host.started == []


async def test_failover_requires_confirmation_that_source_vms_are_off(host, capsys):
    host.add_point("web")
    assert (main(["failover", *host.argv]), host.started) == (exit_codes.BAD_INPUT, [])
    assert "confirm that with --source-is-off" in capsys.readouterr().err


async def test_vm_that_loses_its_firewall_starts_disconnected_and_is_reported_until_connected(host):
    definition = "memory: 16\nkvm: 0\nscsi0: local:disk\nnet0: virtio=52:54:00:00:00:01,firewall=1\n"
    handle = host.store.expect("web")
    host.store.seal(0, vm=handle, hypervisor="proxmox", definition=definition, disks={"scsi0": b"x" * 512})
    code, plan = await host.recover(dry_run=True)
    assert (code, "(firewall rules)" in plan["missing"][0]["what"]) == (exit_codes.PARTIAL, True)
    for _ in range(2):
        code, result = await host.recover()
        assert (code, host.started) == (exit_codes.PARTIAL, ["web"])
        assert result["machines"][0]["disconnected"] == [plan["missing"][0]["what"]]
    domain = host.libvirt / "web.xml"
    domain.write_text(domain.read_text().replace('<link state="down" />', ""))
    assert (await host.recover())[0] == 0
