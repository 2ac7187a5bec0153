"""Replication to a replica store on a small ext4 file system that runs full."""

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.recovery_points.retention import set_policy
from dwcp_runtime.vms.recovery_points.store_layout import find_newest_point, list_points
from dwcp_runtime.vms.recovery_points.stored_vms import delete_point
from tests.dwcp.small_volume import MIB, volume
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import FakeVm, make_protector
from tests.harness.wait import until

__all__ = ["volume"]

pytestmark = pytest.mark.slow


class SourceVm:
    """A VM that writes to each of its disks before every sync."""

    def __init__(self, ends, directory, vm, **disks):
        self.ends, self.vm, self.directory = ends, vm, directory / vm
        self.directory.mkdir()
        self.guest = FakeVm(**disks)

    async def sync(self, keep, **request):
        for disk in self.guest.disks:
            self.guest.write(disk, self.guest.view_count)
        result = await make_protector(
            self.guest, self.ends, self.directory, vm=self.vm, keep=keep, **request
        ).sync()
        for disk, content in self.guest.disks.items():
            assert find_newest_point(self.ends.directory, self.vm).disk(disk).read_bytes() == content
        return result

    async def sync_until_full(self, **request):
        with pytest.raises(DwcpError, match="Lower `--keep`") as failure:
            for _ in range(4):
                await self.sync(24, **request)
        assert failure.value.code is ErrorCode.NO_SPACE
        await self.ends.receiver.wait_idle()

    @property
    def points(self):
        return [point.path.name for point in list_points(self.ends.directory, self.vm)]


@pytest.mark.parametrize("disks", [{"vda": 8 * MIB}, {"vda": 4 * MIB, "vdb": 4 * MIB}], ids=len)
async def test_full_store_frees_partial_data_and_recovers_with_a_lower_keep(volume, tmp_path, disks):
    async with receiving(volume) as ends:
        large = SourceVm(ends, tmp_path, "large", **disks)
        await large.sync_until_full()
        retained = large.points
        assert len(retained) == 3
        await until(lambda: not [*volume.glob(".dwcp/incoming/*.part"), *volume.glob("*/large/next/*.raw")])
        await SourceVm(ends, tmp_path, "neighbor", vda=4 * MIB).sync(1)
        assert large.points == retained
        await large.sync(1)
        first_of_the_day, latest = large.points
        assert first_of_the_day == retained[0]
        assert latest not in retained


async def test_store_that_stays_full_keeps_the_last_good_point(volume, tmp_path):
    async with receiving(volume) as ends:
        large = SourceVm(ends, tmp_path, "large", vda=20 * MIB)
        assert (await large.sync(1)).retention_cost.max_keep == 0
        retained = large.points
        with pytest.raises(DwcpError, match="no space"):
            await large.sync(1)
        assert [find_newest_point(volume, "large").path.name] == retained


async def test_deleting_the_base_point_unblocks_the_sender(volume, tmp_path):
    async with receiving(volume) as ends:
        large = SourceVm(ends, tmp_path, "large", vda=8 * MIB)
        await large.sync_until_full()
        delete_point(volume, "large", large.points[-1])
        result = await large.sync(24)
        assert result.record.point_name == large.points[-1]


async def test_sender_learns_the_cost_with_the_first_point_and_while_it_does_not_fit(volume, tmp_path):
    set_policy(volume, History(keep_daily=0))
    async with receiving(volume) as ends:
        large = SourceVm(ends, tmp_path, "large", vda=8 * MIB)
        first = await large.sync(2)
        assert (first.diverged_reason, first.retention_cost.fits) == (None, True)
        assert first.retention_cost.required_bytes // MIB == 24
        assert (await large.sync(2)).retention_cost is None
        cost = (await large.sync(24)).retention_cost
        assert (cost.fits, cost.max_keep) == (False, 2)
