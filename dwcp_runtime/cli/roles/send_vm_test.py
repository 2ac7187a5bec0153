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
from dwcp_runtime.vms.protect.kubevirt import SnapshotReader
from dwcp_runtime.vms.protect.nbd import ALLOCATION, ZERO, Extent
from dwcp_runtime.vms.recovery_points import state_files
from dwcp_runtime.vms.recovery_points.snapshot_job import Served, SnapshotCopy
from dwcp_runtime.vms.recovery_points.store_layout import RECORD, newest
from tests.fakes.kubevirt_export import KubeVirtExport
from tests.fakes.transfer_ends import random_bytes, receiving

MIB = 1 << 20
REQUEST = SendRequest(name="db", peer="there", needs=Capability.POINTS, patience=1)


@pytest.fixture
def ends(tmp_path):
    return receiving(tmp_path / "there")


@pytest.fixture
def copy(tmp_path):
    root, data = tmp_path / "root", tmp_path / "data"
    root.write_bytes(random_bytes(3 * MIB + 512))
    data.write_bytes(b"data")
    os.truncate(data, 5 * MIB)
    return SnapshotCopy(
        vm="db",
        uuid="0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01",
        host="shop.us-east-1",
        instant=datetime(2026, 12, 22, 6, 25, 37, 123000, UTC),
        definition="{}",
        not_frozen_why=None,
        every_seconds=900,
        disks={"root": str(root), "data": str(data)},
    )


async def test_snapshots_of_all_disks_arrive_as_one_copy(ends, copy, capsys):
    assert await send_vm.send(copy, REQUEST, ends.dial) == exit_codes.OK, capsys.readouterr().err
    found = newest(ends.folder, "db")
    assert {name: found.disk(name).read_bytes() for name in copy.disks} == {
        name: Path(path).read_bytes() for name, path in copy.disks.items()
    }
    assert (found.record.host, found.record.hypervisor, found.record.frozen) == (copy.host, "kubevirt", True)


async def test_what_its_uefi_and_tpm_keep_comes_along(ends, copy, tmp_path):
    files = {"nvram/db_VARS.fd": b"variables", "swtpm/0f5c/tpm2/tpm2-00.permall": b"a key", "cbt/x": b"-"}
    for name, content in files.items():
        path = tmp_path / "state" / name
        path.parent.mkdir(parents=True)
        path.write_bytes(content)
    with_state = replace(copy, state=str(tmp_path / "state"))
    assert await send_vm.send(with_state, REQUEST, ends.dial) == exit_codes.OK
    found = newest(ends.folder, "db")
    text = (found.path / RECORD).read_bytes()
    kept = {each.name: state_files.content(text, each) for each in found.record.state}
    assert kept == {"nvram": b"variables", "tpm": b"a key"}


async def test_room_that_a_killed_machine_took_is_free_for_what_the_next_run_overwrites(ends, copy, tmp_path):
    (tmp_path / "token").write_text("word")
    aside = [tmp_path / "room" / "db" / each / "root.qcow2" for each in ("backup-1", "backup-2")]
    for each in aside:
        each.parent.mkdir(parents=True)
        each.touch()
    with KubeVirtExport() as export:
        export.disks["root"] = random_bytes(MIB), [Extent(0, MIB, 0)]
        served = Served(
            disks={"root": export.urls("root")},
            authority=export.authority,
            token=str(tmp_path / "token"),
            mark="backup-2 run",
            since=None,
            memory=str(tmp_path / "room" / "blocks"),
        )
        assert await send_vm.send(replace(copy, disks={}, served=served), REQUEST, ends.dial) == exit_codes.OK
    assert [each.exists() for each in aside] == [False, True]


async def test_a_snapshot_that_is_not_there_is_named_in_the_last_words(ends, copy, capsys):
    lost = replace(copy, disks={**copy.disks, "logs": "/nowhere/logs"})
    assert await send_vm.send(lost, REQUEST, ends.dial) == exit_codes.UNREACHABLE
    assert capsys.readouterr().err.splitlines()[-1] == "/nowhere/logs: No such file or directory"
    assert newest(ends.folder, "db") is None


def test_holes_of_a_snapshot_are_not_read(copy):
    reader = SnapshotReader(copy.disks["data"])
    found = list(reader.status(ALLOCATION, 0, reader.size))
    reader.close()
    assert sum(each.length for each in found) == reader.size
    assert found[-1].flags == ZERO


def test_without_a_word_of_what_to_send_it_says_which_variable_is_missing(monkeypatch, capsys):
    monkeypatch.delenv(commands.VM_COPY_VARIABLE, raising=False)
    assert run(["operator", "send-vm", "--to", "127.0.0.1:1", "--insecure"]) == exit_codes.BAD_INPUT
    assert commands.VM_COPY_VARIABLE in capsys.readouterr().err
