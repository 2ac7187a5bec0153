"""A shut-off VM gets its final recovery point again if the replica store has lost it."""

import json
import shutil
from contextlib import asynccontextmanager
from dataclasses import replace
from uuid import UUID

import pytest

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.errors import FinalPointCurrentError
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR, find_newest_point
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import FakeVm, make_protector

GROUP = ("kvm-1", "kvm-2")


class Host:
    """A host with a shut-off VM."""

    def __init__(self, name, ends, tmp_path):
        self.name, self.ends, self.state_dir = name, ends, tmp_path / name
        self.state_dir.mkdir()
        self.vm = FakeVm(uuid=str(UUID(int=1)), vda=2 * MIN_BLOCK)
        self.vm.final = FinalPoint(self.state_dir / "memory")

    async def sync(self, **options):
        """Return whether a recovery point was sent."""
        self.ends.owner = owner_of(self.name, GROUP, [GROUP])
        protector = make_protector(self.vm, self.ends, self.state_dir, keep=1, **options)
        protector.settings = replace(protector.settings, host=self.name)
        try:
            await protector.sync()
        except FinalPointCurrentError:
            return False
        assert self.newest.disk("vda").read_bytes() == self.vm.disks["vda"]
        return True

    @property
    def newest(self):
        return find_newest_point(self.ends.directory, "web-1")

    def forget_point_name(self):
        """Write the state as release 3.2.0 did."""
        (path,) = self.state_dir.glob(".final-*")
        fields = json.loads(path.read_text())
        del fields["point"]
        path.write_text(json.dumps(fields))


@pytest.fixture
@asynccontextmanager
async def hosts(tmp_path):
    async with receiving(tmp_path / "store", only_points=True) as ends:
        yield [Host(name, ends, tmp_path) for name in GROUP]


@pytest.mark.parametrize("sender_of_backup", [0, 1])
async def test_final_point_is_sent_again_once_after_a_restore(hosts, tmp_path, sender_of_backup):
    host, points_dir = hosts[0], hosts[0].ends.directory / POINTS_DIR
    await hosts[sender_of_backup].sync()
    shutil.copytree(points_dir, tmp_path / "backup")
    host.vm.write("vda", 1)
    assert [await host.sync(), await host.sync()] == [True, False]
    shutil.rmtree(points_dir)
    shutil.copytree(tmp_path / "backup", points_dir)
    assert [await host.sync(), await host.sync()] == [True, False]


@pytest.mark.parametrize(
    "accident",
    [
        pytest.param(lambda host: shutil.rmtree(host.ends.directory / POINTS_DIR), id="empty store"),
        pytest.param(lambda host: host.newest.disk("vda").unlink(), id="damaged point"),
        pytest.param(Host.forget_point_name, id="state of an earlier release"),
    ],
)
async def test_final_point_that_the_store_cannot_confirm_is_sent_again_once(hosts, accident):
    await hosts[0].sync()
    accident(hosts[0])
    assert [await hosts[0].sync(), await hosts[0].sync()] == [True, False]


async def test_disks_left_on_a_former_host_do_not_replace_the_current_ones(hosts):
    former, current = hosts
    await former.sync()
    current.vm.write("vda", 0)
    await current.sync()
    assert not await former.sync()
    former.forget_point_name()
    assert not await former.sync()
    assert current.newest.disk("vda").read_bytes() == current.vm.disks["vda"]


async def test_vm_does_not_count_as_current_if_the_store_cannot_be_asked(hosts):
    host, dialed = hosts[0], []

    async def dial(plan):
        dialed.append(plan)
        if len(dialed) > 1:
            raise DwcpError(ErrorCode.CLOSED, "the store is down")
        return await host.ends.dial(plan)

    await host.sync()
    with pytest.raises(DwcpError, match="the store is down"):
        await host.sync(dial=dial)
