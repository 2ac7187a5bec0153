"""A compromised host cannot delete recovery points that `dwcp receive` retains, even with `--keep 1`."""

from dataclasses import replace
from datetime import datetime, timedelta

import pytest

from dwcp_runtime.vms.recovery_points import record
from dwcp_runtime.vms.recovery_points.store_layout import RECORD_FILE, list_points
from tests.dwcp.hypervisor_host import NAMES, UUIDS, Host
from tests.dwcp.processes import receiving, start
from tests.fakes.point_store import PointStore, editing_seal


def age_points_by_one_day(directory):
    """Move every recovery point back by one day, on both the host's and the store's clock."""
    for point in list_points(directory, "db"):
        earlier = replace(point.record, instant=point.record.instant - timedelta(days=1))
        (point.path / RECORD_FILE).write_bytes(record.write(earlier))
        with editing_seal(point.path) as seal:
            seal["at"] = (datetime.fromisoformat(seal["at"]) - timedelta(days=1)).isoformat()


def point_names(directory):
    return [point.path.name for point in list_points(directory, "db")]


@pytest.mark.slow
async def test_sender_cannot_delete_points_that_the_retention_policy_keeps(
    tmp_path, receiver_tls, certificate
):
    host = Host(NAMES[0], UUIDS[0], certificate(NAMES[0]), tmp_path)
    async with receiving(
        tmp_path / "store", "--keep-daily", "3", tls=receiver_tls, allow=NAMES[0]
    ) as receiver:
        first_of_day = []
        for _ in range(4):
            age_points_by_one_day(receiver.directory)
            await host.sync(receiver.port)
            first_of_day += point_names(receiver.directory)[-1:]
            for _ in range(2):
                await host.sync(receiver.port)
        *retained, last = point_names(receiver.directory)
        assert retained == first_of_day[-3:]
        assert last > first_of_day[-1]


@pytest.mark.slow
async def test_file_commands_cannot_delete_or_overwrite_recovery_points(tmp_path):
    store, local = PointStore(tmp_path / "store"), tmp_path / "mine"
    store.seal()
    local.mkdir()
    (local / "recovery-points").write_bytes(b"in the place of all copies")
    before = sorted(store.directory.glob("recovery-points/**/*"))
    async with receiving(store.directory, "--readable") as receiver:
        address = f"127.0.0.1:{receiver.port}"
        for argv in (
            ["rm", "--recursive", f"{address}/recovery-points", "recovery-points/web-1"],
            ["send", "--archive", "--delete", f"{local}/", f"{address}/"],
            ["send", str(local / "recovery-points"), f"{address}/recovery-points"],
        ):
            process = await start(*argv, "--insecure")
            _, stderr = await process.communicate()
            assert process.returncode, (argv, stderr)
            # The scrub may add files of its own meanwhile.
            assert all(path.exists() for path in before), argv
    (point,) = list_points(store.directory, "web-1")
    assert not point.damage()
