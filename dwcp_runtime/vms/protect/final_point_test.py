from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.errors import NoPointDueError, NotNowError
from dwcp_runtime.vms.move.migrator import NoteFile
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.protector_test import QUIET, Machine, copy
from dwcp_runtime.vms.recovery_points.store_layout import points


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
    final.note_running("u")
    assert is_due(final)
    assert is_due(final, version="2")
    assert is_due(final, uuid="other", version="2")


def test_failed_final_point_stays_due(tmp_path):
    final = FinalPoint(tmp_path / "db@there")
    with pytest.raises(NotNowError), final.once("u", "1"):
        raise NotNowError
    assert is_due(final)


def test_moved_vm_gets_no_final_point_until_it_has_run_here_again(tmp_path):
    final, notes = FinalPoint(tmp_path / "db@there"), NoteFile(tmp_path, "u")
    notes.path.touch()
    with pytest.raises(NoPointDueError, match="is migrating it"):
        final.check_not_migrated("u")
    notes.mark_moved()
    notes.remove()
    with pytest.raises(NoPointDueError, match="has migrated"):
        final.check_not_migrated("u")
    final.check_not_migrated("neighbor")
    final.note_running("u")
    final.check_not_migrated("u")


class StartsDuringSync(Machine):
    is_offline = False

    @asynccontextmanager
    async def view(self, mark, *, since):
        async def check_unchanged():
            raise NotNowError("the VM was started")

        async with super().view(mark, since=since) as view:
            yield replace(view, check_unchanged=check_unchanged) if self.is_offline else view


@pytest.mark.parametrize("block", [0, 1])
async def test_vm_that_starts_during_final_sync_leaves_no_point_digests_or_warning(ends, tmp_path, block):
    machine, mismatches = StartsDuringSync(vda=2 * MIN_BLOCK), []
    await copy(machine, ends, tmp_path)
    digests = (tmp_path / "memory").read_bytes()
    machine.is_offline = True
    machine.disks["vda"][block * MIN_BLOCK] ^= 1
    with pytest.raises(NotNowError, match="was started"):
        await copy(machine, ends, tmp_path, reports=replace(QUIET, mismatch=mismatches.append))
    assert len(points(ends.folder, "web-1")) == 1
    assert (tmp_path / "memory").read_bytes() == digests
    assert not mismatches
