from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.errors import NoPointDueError, RetryableError
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.recovery_points.store_layout import list_points
from tests.fakes.vm import QUIET, FakeVm, sync_and_verify


def is_due(final, uuid="u", version="1"):
    try:
        with final.once(uuid, version):
            return True
    except NoPointDueError:
        return False


def test_final_point_is_due_again_only_after_change_or_run(tmp_path):
    final = FinalPoint(tmp_path / "db@there")
    assert [is_due(final), is_due(final)] == [True, False]
    assert is_due(FinalPoint(tmp_path / "db@elsewhere"))
    assert is_due(FinalPoint(tmp_path / "db@there", force=True))
    final.record_running("u")
    assert is_due(final)
    assert is_due(final, version="2")
    assert is_due(final, uuid="other", version="2")


def test_failed_final_point_stays_due(tmp_path):
    final = FinalPoint(tmp_path / "db@there")
    with pytest.raises(RetryableError), final.once("u", "1"):
        raise RetryableError
    assert is_due(final)


class StartsDuringSync(FakeVm):
    is_offline = False

    @asynccontextmanager
    async def view(self, checkpoint_id, *, since):
        async def check_unchanged():
            raise RetryableError("the VM was started")

        async with super().view(checkpoint_id, since=since) as view:
            yield replace(view, check_unchanged=check_unchanged) if self.is_offline else view


@pytest.mark.parametrize("block", [0, 1])
async def test_vm_that_starts_during_final_sync_leaves_no_point_digests_or_warning(ends, tmp_path, block):
    vm, mismatches = StartsDuringSync(vda=2 * MIN_BLOCK), []
    await sync_and_verify(vm, ends, tmp_path)
    digests = (tmp_path / "memory").read_bytes()
    vm.is_offline = True
    vm.disks["vda"][block * MIN_BLOCK] ^= 1
    with pytest.raises(RetryableError, match="was started"):
        await sync_and_verify(vm, ends, tmp_path, reports=replace(QUIET, on_mismatch=mismatches.append))
    assert len(list_points(ends.directory, "web-1")) == 1
    assert (tmp_path / "memory").read_bytes() == digests
    assert not mismatches
