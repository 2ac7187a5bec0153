"""The disks that a restore deletes without a confirmation, and the reclaim policies that it leaves."""

import re
from contextlib import suppress

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.restore import retained
from charts_py.restore.decisions import staging
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS
from tests.restore.model import storage
from tests.restore.model.objects import CLAIM_SPEC, PV, PVC, make
from tests.restore.terminal import Terminal
from tests.restore.world import DATABASE, REGION, with_backups

UPLOADS, INVOICES = "shop/uploads", "shop/invoices"


def policy(world, claim):
    world.settle()
    return world.objects[PV][world.disk_of(claim)]["spec"]["persistentVolumeReclaimPolicy"]


def stage_like_3_6_0(world, *, for_data_mover=False):
    """Start a restore, and return a staged PVC whose volume nothing checks."""
    progress = Terminal(world).restore(parts=(INVOICES,), until="check").progress
    name = staging.staged_name(INVOICES, progress.id)
    world.create(staging.namespace(name.partition("/")[0], progress.id))
    selector = {"selector": {"matchLabels": {"velero.io/dynamic-pv-restore": "1"}}} if for_data_mover else {}
    return world.create(make("PersistentVolumeClaim", name, spec=CLAIM_SPEC | selector))


def cancel(world):
    world.settle()
    outcome = Terminal(world).cancel()
    world.settle()
    return outcome.progress.retained_volumes


@pytest.mark.parametrize("reclaim_policy", ["Retain", "Delete"])
@pytest.mark.parametrize("for_data_mover", [False, True])
def test_cancel_keeps_a_volume_that_is_older_than_its_staged_claim(world, reclaim_policy, for_data_mover):
    disk = world.disk_of("blog/uploads")
    world.set_policy(disk, "Retain")
    world.lose_namespace("blog")
    staged = stage_like_3_6_0(world, for_data_mover=for_data_mover)
    world.make_available(disk)
    world.set_policy(disk, reclaim_policy)
    if for_data_mover:
        storage.move_data(world, staged, "live")
    world.settle()
    assert world.find(staged)["spec"]["volumeName"] == disk

    cancel(world)
    assert world.disks[disk] == "live"


@pytest.mark.parametrize("reclaim_policy", ["Retain", "Delete"])
@pytest.mark.parametrize("subdirectory", ["", "{volume}", "{namespace}-{name}"])
@pytest.mark.parametrize("for_data_mover", [False, True])
def test_cancel_deletes_storage_that_was_provisioned_for_it(
    tmp_path, reclaim_policy, subdirectory, for_data_mover
):
    world = with_backups(tmp_path, reclaim_policy=reclaim_policy, subdirectory=subdirectory)
    before = dict(world.disks.data)
    staged = stage_like_3_6_0(world, for_data_mover=for_data_mover)
    if for_data_mover:
        storage.move_data(world, staged, "good")
    assert (cancel(world), world.disks.data) == ({}, before)


@pytest.mark.parametrize("reclaim_policy", ["Retain", "Delete"])
def test_cancel_keeps_the_directory_of_a_live_claim_and_says_why(tmp_path, capsys, reclaim_policy):
    world = with_backups(tmp_path, reclaim_policy=reclaim_policy, subdirectory="{name}")
    stage_like_3_6_0(world)
    (kept,) = cancel(world)
    reason = f"PersistentVolume {world.disk_of(INVOICES)} may also use its directory /export/invoices"
    assert f"{kept} is not deleted, because {reason}" in capsys.readouterr().err
    with pytest.raises(UserError, match=f"{reason}.*`kubectl delete pv {kept} --timeout=5m --context lab-1`"):
        retained.delete_volumes(Terminal(world), REGION, [kept], is_confirmed=True)

    world.delete(world.objects[PV][kept])
    world.settle()
    assert world.contents()[INVOICES] == "live"


def test_cancel_keeps_a_directory_that_outlived_its_volume(tmp_path):
    world = with_backups(tmp_path, reclaim_policy="Retain", subdirectory="{name}")
    world.delete(world.objects[PV][world.disk_of(INVOICES)])
    world.lose_namespace("shop", is_recreated=False)
    stage_like_3_6_0(world)
    (kept,) = cancel(world)
    assert world.disks[kept] == "live"
    assert {each.name: each.origin for each in retained.list_volumes(Terminal(world), REGION)}[
        kept
    ] == "survivor"


def test_cancel_keeps_a_directory_that_is_bound_just_before_its_claim_is_deleted(tmp_path):
    def provision(verb, manifest):
        if verb == "delete":
            world.settle()

    world = with_backups(tmp_path, subdirectory="{name}")
    stage_like_3_6_0(world)
    terminal = Terminal(world)
    terminal.before_write = provision
    terminal.cancel()
    world.settle()
    assert world.contents()[INVOICES] == "live"


def test_retry_waits_until_the_directory_of_the_failed_download_is_deleted(tmp_path):
    world = with_backups(tmp_path, subdirectory="{namespace}-{name}")
    before, world.faults = set(world.disks), {"invoices": "fail"}
    with suppress(UserError):
        Terminal(world).restore(parts=(INVOICES,))
    world.faults = dict.fromkeys(set(world.disks) - before, "hang")
    with pytest.raises(UserError, match="deleting the directory of an earlier download"):
        Terminal(world).restore(parts=(INVOICES,))

    world.faults = {}
    Terminal(world).restore(parts=(INVOICES,))
    assert (policy(world, INVOICES), world.contents()[INVOICES]) == ("Delete", "good")


def test_volume_in_use_keeps_retain_if_another_volume_shares_its_directory(tmp_path):
    world = with_backups(tmp_path, subdirectory="{namespace}-{name}")
    Terminal(world).restore(parts=("shop",))
    world.create(
        make(
            "PersistentVolume",
            "reports",
            spec=CLAIM_SPEC | {"nfs": {"server": "nas", "path": "/export/shop-invoices/2026"}},
        )
    )
    Terminal(world).undo()
    assert (policy(world, INVOICES), policy(world, UPLOADS)) == ("Retain", "Delete")


def test_retain_is_kept_through_restore_undo_and_redo(world):
    world.set_policy(world.disk_of(UPLOADS), "Retain")
    Terminal(world).restore(parts=("shop",))
    restored = [world.disk_of(UPLOADS), world.disk_of(INVOICES)]
    assert (policy(world, UPLOADS), policy(world, INVOICES)) == ("Retain", "Delete")

    world.set_policy(world.disk_of(INVOICES), "Retain")
    for command in (Terminal(world).undo, lambda: Terminal(world).switch(*restored)):
        command()
        assert [policy(world, each) for each in (UPLOADS, INVOICES, "shop/unused")] == [
            "Retain",
            "Retain",
            "Delete",
        ]


@pytest.mark.parametrize("source", ["survivor", "backup"])
def test_retain_is_kept_after_a_loss(world, source):
    disk, backup = world.disk_of(UPLOADS), "good"
    world.set_policy(disk, "Retain")
    if source == "backup":
        world.back_up(backup := "retained")
        world.delete(world.objects[PV][disk])
    world.lose_namespace("shop")
    Terminal(world).restore(parts=("shop",), backup=backup)
    assert (policy(world, UPLOADS), policy(world, INVOICES)) == ("Retain", "Delete")


def test_temporary_retain_in_a_backup_is_not_kept(world):
    Terminal(world).restore(parts=(UPLOADS,), until="retain")
    world.back_up("during")
    Terminal(world).restore(parts=(UPLOADS,), backup="during", start_over=True)
    assert policy(world, UPLOADS) == "Delete"


@pytest.mark.parametrize("protected", [{*MEMBER_CLAIMS[:2]}, {DATABASE}])
def test_retain_is_kept_for_etcd_members_and_postgresql(tmp_path, protected):
    world = with_backups(tmp_path, members=3, has_database=True)
    world.create(make("PersistentVolumeClaim", "novacron/novacron-postgresql-dumps", spec=CLAIM_SPEC))
    world.settle()
    previous = set(map(world.disk_of, protected))
    for disk in previous:
        world.set_policy(disk, "Retain")
    world.rebuild_database()
    Terminal(world).restore()
    assert previous.isdisjoint(map(world.disk_of, protected))
    assert {claim for claim in list(world.objects[PVC]) if policy(world, claim) == "Retain"} == protected


@pytest.mark.parametrize(("subdirectory", "is_reused"), [("{volume}", False), ("{namespace}-{name}", True)])
def test_confirmation_names_the_directories_that_a_controller_would_reuse(
    tmp_path, capsys, subdirectory, is_reused
):
    world = with_backups(tmp_path, subdirectory=subdirectory, members=3, has_database=True)
    world.rebuild_database()
    Terminal(world).restore(until="check")
    named = re.findall(r"may get the directory of PersistentVolume (\S+),", capsys.readouterr().err)
    assert named == [world.disk_of(claim) for claim in (*MEMBER_CLAIMS[1:3], DATABASE) if is_reused]


@pytest.mark.parametrize(
    ("subdirectory", "origin"), [("{volume}", "replacement"), ("{namespace}-{name}", "survivor")]
)
def test_volume_in_a_reused_directory_is_not_called_empty(tmp_path, capsys, subdirectory, origin):
    world = with_backups(tmp_path, subdirectory=subdirectory, reclaim_policy="Retain")
    world.lose_namespace("shop")
    recreated = world.disk_of(UPLOADS)
    Terminal(world).restore(parts=(UPLOADS,))
    assert {each.name: each.origin for each in retained.list_volumes(Terminal(world), REGION)}[
        recreated
    ] == origin

    Terminal(world).undo()
    assert ("created empty" in capsys.readouterr().err) == (origin == "replacement")
