"""Which recovery point `dwcp failover` uses: fallback after damage, a point in time, and stopped VMs."""

import asyncio
import json
import os
from dataclasses import replace
from datetime import timedelta
from subprocess import PIPE
from urllib.parse import quote

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.vms.recover_run import recover
from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.recover import script_runner
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.recovery_points.seal import seal
from tests.fakes.bit_rot import flip_bit
from tests.fakes.point_store import FIRST
from tests.fakes.recover_host import DEFINITION, host, states
from tests.fakes.regional_api import ADMIN

pytestmark = pytest.mark.slow

__all__ = ["host"]


def add_point(host, minute, name="web", **fields):
    uuid = f"00000000-0000-0000-0000-{len(name):012d}"
    text = DEFINITION.format(name=name, uuid=uuid, network="default", memory=1)
    handle = host.store.expect(name, uuid=uuid)
    disks = {"vda": os.urandom(1 << 16)}
    return host.store.seal(
        minute, vm=handle, hypervisor="libvirt", definition=text, disks=disks, keep=10, **fields
    )


async def cache_checksums(host, point):
    """Make the replica store cache the checksums, as an earlier drill would."""
    path = f"/v1/vms/web/points/{point.name}/SHA256SUMS-qcow2.txt"
    assert (await host.api.request(path, token=ADMIN.token))[0] == 200


def contains_point(disk, point):
    return (point / "vda.raw").read_bytes() in disk.read_bytes()


def settings_with(host, *, minute=None, **fields):
    limit = None if minute is None else FIRST + timedelta(minutes=minute)
    return replace(host.options.settings, point_in_time=limit, **fields)


def skipped(result):
    return [each["point"] for each in result["machines"][0]["skipped"]]


@pytest.mark.parametrize("checksums_are_cached", [False, True])
async def test_damaged_points_are_skipped_and_their_downloads_removed(host, checksums_are_cached):
    _, good, *damaged = (add_point(host, minute) for minute in range(4))
    for point in damaged:
        if checksums_are_cached:
            await cache_checksums(host, point)
        flip_bit(point / "vda.raw")
    (host.images / "web").mkdir(mode=0o700)
    (host.images / "web/notes.txt").write_text("not ours")

    code, result = await host.recover()

    assert (code, result["machines"][0]["point"], host.started) == (8, good.name, ["web"])
    assert skipped(result) == [each.name for each in reversed(damaged)]
    assert list(host.images.rglob("*.qcow2")) == [host.images / "web/vda.qcow2"]
    assert contains_point(host.images / "web/vda.qcow2", good)
    assert (host.images / "web/notes.txt").exists()
    _, _, vm = await host.api.request("/v1/vms/web")
    assert (vm["takeover"]["point"], sorted(vm["damaged"])) == (good.name, [each.name for each in damaged])
    # A second run reports the same and starts nothing.
    code, second_result = await host.recover()
    assert (code, skipped(second_result), host.started) == (8, skipped(result), ["web"])


async def test_fallback_is_reported_in_text(host, capsys):
    good, damaged = add_point(host, 0), add_point(host, 1)
    flip_bit(damaged / "vda.raw")
    assert await recover(replace(host.options, as_json=False)) == 8
    output = capsys.readouterr()
    assert f"web: warning: skipped damaged recovery point {damaged.name} (vda: " in output.err
    assert f"; falling back to {good.name}" in output.err
    row = output.out.splitlines()[1]
    assert good.name in row and f"skipped damaged recovery point {damaged.name}" in row
    assert output.out.endswith("; fallback to an older recovery point: web\n")


async def test_point_without_block_checksums_is_skipped(host):
    good, damaged = add_point(host, 0), add_point(host, 1)
    (damaged / "vda.blocks").unlink()
    code, result = await host.recover()
    assert (code, result["machines"][0]["point"], skipped(result)) == (8, good.name, [damaged.name])


async def test_damaged_tpm_state_counts_as_damage_of_its_point(host):
    good, damaged = add_point(host, 0), add_point(host, 1, firmware_state={"tpm": b"a key"})
    record = json.loads((damaged / "point.json").read_text())
    record["contents"]["tpm"] = ""
    (damaged / "point.json").write_text(json.dumps(record))
    async with RegionClient(host.api.base, ADMIN.token) as region:
        assert await region.damage("web", damaged.name) == "tpm: its checksum does not match"
        assert await region.damage("web", good.name) is None


async def test_store_that_cannot_reread_still_falls_back(host, monkeypatch):
    async def ignored(*_):
        pass

    monkeypatch.setattr(RegionClient, "reread", ignored)
    good, damaged = add_point(host, 0), add_point(host, 1)
    await cache_checksums(host, damaged)
    flip_bit(damaged / "vda.raw")
    code, result = await host.recover()
    assert (code, result["machines"][0]["point"], skipped(result)) == (8, good.name, [damaged.name])
    # The region does not know of the damage, so only this host can report it again.
    code, result = await host.recover()
    assert (code, skipped(result), host.started) == (8, [damaged.name], ["web"])


async def test_fallback_is_reported_if_the_region_cannot_list_the_damaged_point(host, monkeypatch):
    async def fail(*_):
        raise RetryableError("timeout")

    monkeypatch.setattr(RegionClient, "list_points", fail)
    good, unreadable = add_point(host, 0), add_point(host, 1)
    (unreadable / "sealed.json").unlink()
    code, result = await host.recover()
    assert (code, result["machines"][0]["point"], skipped(result)) == (8, good.name, ["unknown"])


@pytest.mark.parametrize(("query", "code"), [("", 8), ("&point=GOOD", 0)])
async def test_script_exits_8_if_the_region_chose_an_older_point(host, query, code):
    good, unreadable = add_point(host, 0), add_point(host, 1)
    (unreadable / "sealed.json").unlink()
    path = f"/v1/vms/web/start?folder={quote(str(host.images))}{query.replace('GOOD', good.name)}"
    _, _, script = await host.api.request(path, token=ADMIN.token)
    shell = await asyncio.create_subprocess_exec("sh", "-c", script["commands"], stderr=PIPE)
    _, errors = await shell.communicate()
    assert (shell.returncode, script["point"], host.started) == (code, good.name, ["web"])
    assert (f"the changes up to recovery point {unreadable.name}" in errors.decode()) == bool(code)


@pytest.mark.parametrize(("bad_downloads", "code"), [(1, 0), (100, exit_codes.PARTIAL)])
async def test_corrupted_download_of_good_point_is_repeated_a_limited_number_of_times(
    host, monkeypatch, bad_downloads, code
):
    *_, newest = (add_point(host, minute) for minute in range(5))
    run, downloads = script_runner.run, []

    async def corrupting(script, **options):
        if "sha256sum -c" in script:
            downloads.append(script)
            if len(downloads) <= bad_downloads:
                script = script.replace('put "$part"', 'printf x >> "$part" && put "$part"')
        return await run(script, **options)

    monkeypatch.setattr(script_runner, "run", corrupting)
    actual, result = await host.recover()
    (vm,) = result["machines"]
    assert actual == code
    if code == 0:
        assert (vm["point"], vm["skipped"], len(downloads)) == (newest.name, [], 2)
    else:
        assert ("Check this host's disk" in vm["error"], len(downloads), host.started) == (True, 6, [])


async def test_vm_whose_points_are_all_damaged_fails_alone(host):
    flip_bit(add_point(host, 0) / "vda.raw")
    add_point(host, 0, "db-1")
    code, result = await host.recover()
    assert (code, states(result)) == (exit_codes.PARTIAL, {"db-1": "answered", "web": "failed"})
    assert "every recovery point is damaged" in result["machines"][1]["error"]


async def test_fallback_keeps_a_foreign_disk_with_the_same_name(host):
    good, damaged = add_point(host, 0), add_point(host, 1)
    flip_bit(damaged / "vda.raw")
    await host.recover(only=("web",), settings=settings_with(host, overrides={"network": "missing"}))
    foreign = host.images / "web/vda.qcow2"
    foreign.write_text("a neighbour's disk")
    code, _ = await host.recover(settings=settings_with(host, minute=0))
    assert (code, foreign.read_text()) == (0, "a neighbour's disk")
    assert contains_point(host.images / f"web.{good.name}/vda.qcow2", good)


async def test_point_in_time_applies_to_all_vms_and_reports_a_vm_without_such_a_point(host):
    good, damaged, _ = (add_point(host, minute) for minute in (0, 5, 10))
    flip_bit(damaged / "vda.raw")
    add_point(host, 8, "db-1")
    code, plan = await host.recover(dry_run=True, settings=settings_with(host, minute=7))
    assert (code, [each["point"] for each in plan["plan"]]) == (exit_codes.PARTIAL, [None, damaged.name])
    code, result = await host.recover(settings=settings_with(host, minute=7))
    database, web = result["machines"]
    assert (code, host.started, web["point"]) == (exit_codes.PARTIAL, ["web"], good.name)
    assert database["error"].endswith(
        "no recovery point is from 2026-12-22T06:32:37Z or earlier; "
        "the oldest one is from 2026-12-22T06:33:37Z"
    )


async def test_earlier_point_after_a_failover_requires_stopped_vm_and_again_option(host):
    older, newer = add_point(host, 0), add_point(host, 5)
    assert (await host.recover())[0] == 0
    code, result = await host.recover(settings=settings_with(host, minute=1, again=True))
    assert code == exit_codes.PARTIAL
    assert f"already restored the VM from recovery point {newer.name}" in result["machines"][0]["error"]
    (host.libvirt / "web.on").unlink()
    assert (await host.recover(settings=settings_with(host, minute=1)))[0] == exit_codes.PARTIAL
    assert host.started == ["web"]

    assert (await host.recover(settings=settings_with(host, minute=1, again=True)))[0] == 0
    assert contains_point(host.images / "web/vda.qcow2", newer)
    assert contains_point(host.images / f"web.{older.name}/vda.qcow2", older)
    # Without a point in time, the running VM is left alone and reported with its actual recovery point.
    code, result = await host.recover()
    assert (code, result["machines"][0]["point"], host.started) == (0, older.name, ["web", "web"])


async def test_stopped_vm_is_defined_and_starts_only_with_boot_stopped(host):
    add_point(host, 0, stopped=True, autostart=True)
    add_point(host, 0, "db-1", autostart=False)
    for _ in range(2):
        code, result = await host.recover()
        assert (code, states(result), host.started) == (0, {"db-1": "answered", "web": "stopped"}, ["db-1"])
    assert (host.libvirt / "web.xml").exists()
    assert not list(host.libvirt.glob("*.autostart"))
    code, result = await host.recover(settings=settings_with(host, boot_stopped=True))
    assert (code, states(result)["web"], host.started) == (0, "answered", ["db-1", "web"])
    assert [each.stem for each in host.libvirt.glob("*.autostart")] == ["web"]


async def test_invalid_entry_in_the_api_response_fails_only_its_vm(host, monkeypatch):
    add_point(host, 0)
    add_point(host, 0, "db-1")
    read = RegionClient._read

    async def with_invalid_entries(self, method, path, *more, **options):
        text = await read(self, method, path, *more, **options)
        if path != "/v1/recovery":
            return text
        database, web = json.loads(text)["machines"]
        entries = [database | {"age": "old"}, web, web | {"name": "\ud800"}, web | {"name": "../x"}, None]
        return json.dumps({"machines": entries}).encode()

    monkeypatch.setattr(RegionClient, "_read", with_invalid_entries)
    code, result = await host.recover()
    assert (code, host.started) == (exit_codes.PARTIAL, ["web"])
    failed = [
        each["vm"] for each in result["machines"] if "entry for this VM is invalid" in str(each["error"])
    ]
    assert failed == ["db-1", "entry 3", "entry 4", "entry 5"]


async def test_drill_by_api_exits_6_and_makes_the_store_record_the_damage(host, capsys, monkeypatch):
    add_point(host, 0)
    damaged = add_point(host, 1)
    await cache_checksums(host, damaged)
    flip_bit(damaged / "vda.raw")
    # Signal handlers can be installed only in the main thread.
    monkeypatch.setattr(asyncio.SelectorEventLoop, "add_signal_handler", lambda *_: None)
    code = await asyncio.to_thread(main, ["drill", "web", *host.argv[:4], "--json"])
    assert (code, json.loads(capsys.readouterr().out)["point"]) == (
        exit_codes.VERIFICATION_FAILED,
        damaged.name,
    )
    assert list((await host.api.request("/v1/vms/web"))[2]["damaged"]) == [damaged.name]


@pytest.mark.parametrize("by_name", [True, False])
async def test_point_from_a_clock_that_was_set_back_is_not_started(host, by_name):
    good, incident = add_point(host, 0), FIRST + timedelta(minutes=30)
    text = (await host.api.request(f"/v1/vms/web/points/{good.name}", token=ADMIN.token))[2]["record"][
        "definition"
    ]
    encrypted = host.store.stage(
        -120 if by_name else 10, "web", hypervisor="libvirt", definition=text, keep=10
    )
    seal(host.store.directory, "web", *encrypted, started=incident + timedelta(minutes=1))
    settings = replace(host.options.settings, point_in_time=good.name if by_name else incident)
    code, result = await host.recover(settings=settings)
    assert (code, result["machines"][0]["point"]) == (0, good.name)
    assert contains_point(host.images / "web/vda.qcow2", good)


async def test_point_without_its_seal_is_reported_as_skipped(host):
    good, unreadable = add_point(host, 0), add_point(host, 1)
    (unreadable / "sealed.json").unlink()
    code, result = await host.recover(dry_run=True)
    (plan,) = result["plan"]
    assert (code, result["missing"]) == (8, [])
    assert (plan["point"], [each["point"] for each in plan["skipped"]]) == (good.name, [unreadable.name])


async def test_choice_that_depends_on_a_clock_is_reported(host):
    good = add_point(host, 0)
    definition = DEFINITION.format(name="web", uuid=f"{0:032d}", network="default", memory=1)
    staged = host.store.stage(2, "web", hypervisor="libvirt", definition=definition)
    doubtful = seal(host.store.directory, "web", *staged, now=FIRST - timedelta(hours=2))
    _, result = await host.recover(dry_run=True, settings=settings_with(host, minute=1))
    (plan,) = result["plan"]
    assert plan["point"] == good.name
    assert f"the clocks disagree about recovery point {doubtful.name}" in plan["clock_warning"]
