import json
import os
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from charts_py.contract.processes import commands
from dwcp_runtime.cli.roles import send_vm
from dwcp_runtime.cli.runtime import run
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.vms.protect.kubevirt import KubeVirtVm, SnapshotReader
from dwcp_runtime.vms.protect.nbd import ALLOCATION, ZERO, Extent
from dwcp_runtime.vms.recovery_points import state_files
from dwcp_runtime.vms.recovery_points.snapshot_job import BackupExport, SnapshotJob
from dwcp_runtime.vms.recovery_points.store_layout import RECORD_FILE, find_newest_point
from tests.fakes.kubevirt_export import KubeVirtExport
from tests.fakes.transfer_ends import random_bytes, receiving

MIB = 1 << 20
REQUEST = SendRequest(name="db", peer="there", needs=Capability.POINTS, retry_timeout=1)


@pytest.fixture
def ends(tmp_path):
    return receiving(tmp_path / "there")


@pytest.fixture
def snapshot(tmp_path):
    root, data = tmp_path / "root", tmp_path / "data"
    root.write_bytes(random_bytes(3 * MIB + 512))
    data.write_bytes(b"data")
    os.truncate(data, 5 * MIB)
    return SnapshotJob(
        vm="db",
        uuid="0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01",
        host="shop.us-east-1",
        instant=datetime(2026, 12, 22, 6, 25, 37, 123000, UTC),
        definition="{}",
        not_frozen_why=None,
        every_seconds=900,
        disks={"root": str(root), "data": str(data)},
    )


async def test_snapshots_of_all_disks_arrive_as_one_recovery_point(ends, snapshot, capsys):
    assert await send_vm.send(snapshot, REQUEST, ends.dial) == exit_codes.OK, capsys.readouterr().err
    point = find_newest_point(ends.directory, "db")
    assert {name: point.disk(name).read_bytes() for name in snapshot.disks} == {
        name: Path(path).read_bytes() for name, path in snapshot.disks.items()
    }
    assert (point.record.host, point.record.hypervisor, point.record.frozen) == (
        snapshot.host,
        "kubevirt",
        True,
    )


async def test_uefi_and_tpm_state_are_included(ends, snapshot, tmp_path):
    files = {"nvram/db_VARS.fd": b"variables", "swtpm/0f5c/tpm2/tpm2-00.permall": b"a key", "cbt/x": b"-"}
    for name, content in files.items():
        path = tmp_path / "state" / name
        path.parent.mkdir(parents=True)
        path.write_bytes(content)
    with_state = replace(snapshot, state=str(tmp_path / "state"))
    assert await send_vm.send(with_state, REQUEST, ends.dial) == exit_codes.OK
    point = find_newest_point(ends.directory, "db")
    text = (point.path / RECORD_FILE).read_bytes()
    stored = {each.name: state_files.extract_state_file(text, each) for each in point.record.state}
    assert stored == {"nvram": b"variables", "tpm": b"a key"}


async def test_scratch_files_of_an_earlier_backup_are_deleted(ends, snapshot, tmp_path):
    (tmp_path / "token").write_text("word")
    scratch_files = [tmp_path / "room" / "db" / item / "root.qcow2" for item in ("backup-1", "backup-2")]
    for item in scratch_files:
        item.parent.mkdir(parents=True)
        item.touch()
    with KubeVirtExport() as export:
        export.disks["root"] = random_bytes(MIB), [Extent(0, MIB, 0)]
        served = BackupExport(
            disks={"root": export.urls("root")},
            authority=export.authority,
            token=str(tmp_path / "token"),
            mark="backup-2 run",
            since=None,
            memory=str(tmp_path / "room" / "blocks"),
        )
        assert (
            await send_vm.send(replace(snapshot, disks={}, served=served), REQUEST, ends.dial)
            == exit_codes.OK
        )
    assert [item.exists() for item in scratch_files] == [False, True]


async def test_missing_snapshot_is_named_in_the_last_error_line(ends, snapshot, capsys):
    lost = replace(snapshot, disks={**snapshot.disks, "logs": "/nowhere/logs"})
    assert await send_vm.send(lost, REQUEST, ends.dial) == exit_codes.UNREACHABLE
    assert capsys.readouterr().err.splitlines()[-1] == "/nowhere/logs: No such file or directory"
    assert find_newest_point(ends.directory, "db") is None


def test_holes_in_a_snapshot_are_reported_as_zero_extents(snapshot):
    reader = SnapshotReader(snapshot.disks["data"])
    extents = list(reader.status(ALLOCATION, 0, reader.size))
    reader.close()
    assert sum(each.length for each in extents) == reader.size
    assert extents[-1].flags == ZERO


def test_missing_environment_variable_is_named(monkeypatch, capsys):
    monkeypatch.delenv(commands.VM_COPY_VARIABLE, raising=False)
    assert run(["operator", "send-vm", "--to", "127.0.0.1:1", "--insecure"]) == exit_codes.BAD_INPUT
    assert commands.VM_COPY_VARIABLE in capsys.readouterr().err


@pytest.mark.parametrize("shareable", [False, True])
async def test_changed_block_tracking_is_not_used_for_a_shared_disk(snapshot, tmp_path, shareable):
    (tmp_path / "token").write_text("word")
    domain = {"devices": {"disks": [{"name": "root", "shareable": shareable}]}}
    definition = json.dumps({"spec": {"template": {"spec": {"domain": domain}}}})
    with KubeVirtExport() as export:
        export.disks["root"] = random_bytes(MIB), [Extent(0, MIB, 0)]
        served = BackupExport(
            disks={"root": export.urls("root")},
            authority=export.authority,
            token=str(tmp_path / "token"),
            mark="second",
            since="first",
            memory=str(tmp_path / "blocks"),
        )
        vm = KubeVirtVm(request=replace(snapshot, disks={}, served=served, definition=definition))
        async with vm.view("unused", since="first") as view:
            assert (view.disks[0].dirty_context is None) == shareable
