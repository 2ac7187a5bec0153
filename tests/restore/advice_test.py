"""Confirmations, results and errors describe the real state, and the commands that they print work."""

import re

import pytest

from charts_py.commands.restore_output import restore_lines, rollback_lines
from charts_py.contract.program.user_error import UserError
from charts_py.restore import ledger, marker, retained, volumes
from charts_py.restore.decisions import lifecycle
from tests.restore.model.objects import PV, PVC
from tests.restore.terminal import Terminal
from tests.restore.world import REGION, with_backups

UPLOADS = "shop/uploads"


@pytest.fixture
def world(tmp_path):
    return with_backups(tmp_path, teams=("shop", "blog"), reclaim_policy="Retain")


def test_undo_without_previous_volumes_is_not_offered_and_fails(world, capsys):
    world.lose_namespace("blog", is_recreated=False)
    world.git = []
    Terminal(world).restore(parts=("blog",))
    assert "restore undo" not in capsys.readouterr().err
    with pytest.raises(UserError, match="has no volumes to return to"):
        Terminal(world).cancel("blog")
    assert Terminal(world).undo("blog").has_failed


def test_cancel_of_nothing_says_so_and_ignores_another_teams_operation(world):
    Terminal(world).restore(parts=("blog",))
    Terminal(world).undo("blog")
    Terminal(world).restore(parts=("shop",), until="retain")
    outcome = Terminal(world).cancel("blog/uploads")
    assert (outcome.half_restored, outcome.has_failed) == ([], False)
    assert "Nothing was canceled" in rollback_lines(outcome, REGION.path)[-1]
    assert not Terminal(world).cancel("shop").had_ended


def test_foreign_finalizer_is_announced_and_its_outage_is_reported(world, capsys):
    disk = world.disk_of(UPLOADS)
    world.patch(world.objects[PVC][UPLOADS], metadata={"finalizers": ["example.com/stuck"]})
    with pytest.raises(UserError, match=f"example.com/stuck. Fix.*{UPLOADS} is down"):
        Terminal(world).restore(parts=(UPLOADS,))
    assert f"WARNING: PVC {UPLOADS} has the finalizer" in capsys.readouterr().err
    assert [each.claim for each in retained.list_volumes(Terminal(world), REGION)] == [UPLOADS]
    with pytest.raises(UserError, match="is down"):
        Terminal(world).cancel()
    assert capsys.readouterr().err.count(disk) == 1


def test_undo_beside_an_unfinished_download_prints_a_command_that_works(world):
    Terminal(world).restore(parts=(UPLOADS,))
    Terminal(world).restore(parts=("shop/unused",), until="download")
    with pytest.raises(UserError) as error:
        Terminal(world).undo("shop")
    command = str(error.value).partition("novacron restore undo")[2]
    Terminal(world).undo(*re.findall(r"--volume ([\w/]+)", command))
    assert world.contents()[UPLOADS] == "live"


def test_silent_velero_server_is_named_as_the_cause(world):
    terminal = Terminal(world)
    terminal.create_object = lambda manifest: manifest
    with pytest.raises(UserError, match=r"server is probably not running.*kubectl --context lab-1"):
        terminal.restore(parts=(UPLOADS,))


def test_partial_undo_warns_about_a_pod_with_mixed_data(world, capsys):
    disk = world.disk_of(UPLOADS)
    Terminal(world).restore(parts=("shop",))
    del world.objects[PV][disk]
    assert Terminal(world).undo("shop").has_failed
    assert re.findall(r"Pod shop/web\S* gets a mix.*?PVC (\S+)", capsys.readouterr().err) == [UPLOADS]


def test_takeover_is_reported_instead_of_its_effects(world):
    recovery = Terminal(world).restore(parts=(UPLOADS,), until="retain")
    Terminal(world).cancel()
    world.settle()
    with pytest.raises(UserError, match="has taken over"):
        volumes.replace(recovery)


def test_redo_to_half_restored_keys_marks_the_region_again(world):
    terminal = Terminal(world)
    terminal.restore(until="etcd")
    lacking = terminal.cancel().half_restored
    assert UPLOADS in lacking
    for _ in range(2):
        redo = terminal.undo(replace_keys=True).reverse_command
        assert marker.remaining(terminal) == []
        terminal.switch(*re.findall(r"--to (\S+)", redo), replace_keys=True)
        assert marker.remaining(terminal) == lacking


def test_narrower_restore_reports_the_volumes_of_the_abandoned_one(world):
    Terminal(world).restore(until="etcd")
    lines = restore_lines(Terminal(world).restore(start_over=True, skipped=(UPLOADS,)))
    assert f"not restored  PVC {UPLOADS}: its restore was abandoned" in lines
    assert any(line.startswith("The region is half-restored") for line in lines)
    assert Terminal(world).restore(start_over=True).half_restored == []


def test_result_names_each_surviving_disk_of_a_claim(world):
    disks = []
    for _ in range(2):
        disks.append(world.disk_of(UPLOADS))
        world.lose_namespace("shop")
        recovery = Terminal(world).restore(parts=(UPLOADS,))
    assert recovery.surviving_volumes == dict.fromkeys(disks, UPLOADS)
    assert re.findall(r"--to (\S+)", recovery.survivors_command) == disks[1:]


def test_operations_share_the_limit_of_volumes(world, monkeypatch):
    for module in (lifecycle, ledger):
        monkeypatch.setattr(module, "MAX_VOLUMES", 3)
    Terminal(world).restore(parts=("shop",), until="check")
    with pytest.raises(UserError, match="have 4 volumes, but at most 3"):
        Terminal(world).restore(parts=("blog",))
    Terminal(world).restore(parts=("shop",))
    Terminal(world).restore(parts=("blog",))
    assert len(ledger.read(Terminal(world)).entries) == 1
    assert not Terminal(world).undo("shop").has_failed
