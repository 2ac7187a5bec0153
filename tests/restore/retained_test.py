"""`novacron restore volumes` and `delete-volumes`, judged by the disks that remain."""

import io
import json
from argparse import Namespace
from contextlib import suppress
from datetime import datetime, timedelta
from itertools import count

import pytest

from charts_py.commands import restore_volumes
from charts_py.contract.program.user_error import UserError
from charts_py.restore import retained
from charts_py.restore.decisions import history
from charts_py.restore.decisions.errors import KubectlError
from charts_py.restore.decisions.inventory import uid
from tests.restore.model.objects import CLAIM_SPEC, PV, clone, make
from tests.restore.model.postgresql import DATABASE
from tests.restore.terminal import Terminal
from tests.restore.world import REGION, STORE, with_backups

UPLOADS = "shop/uploads"


def restore_uploads(world):
    """Return the volume that the restore replaces."""
    name = world.disk_of(UPLOADS)
    Terminal(world).restore(parts=(UPLOADS,))
    world.settle()
    return name


def listed(world):
    world.settle()
    return {each.name: each for each in retained.list_volumes(Terminal(world), REGION)}


def delete(terminal, *names, is_confirmed=True):
    return retained.delete_volumes(terminal, REGION, names, is_confirmed=is_confirmed)


def check_refused(world, reason, *names, **options):
    revision = world.revision
    with pytest.raises(UserError, match=reason):
        delete(Terminal(world), *names, **options)
    assert world.revision == revision


def test_list_shows_origins_and_the_target_of_an_undo(world):
    first, second = restore_uploads(world), restore_uploads(world)
    volumes = list(listed(world).values())
    now = datetime.fromisoformat(volumes[1].unused_since) + timedelta(days=3)
    _, older, newer = (line.split(maxsplit=6) for line in restore_volumes.volume_table(volumes, now))
    assert older[:3] + older[5:] == [first, UPLOADS, "1Gi", "unused", "replaced"]
    assert newer == [second, UPLOADS, "1Gi", "3d0h", "3d0h", "undo-target", "download (backup good)"]


def test_list_needs_no_access_to_a_teams_namespace(world, capsys):
    class Viewer(Terminal):
        def is_administrator(self):
            return False

        def items(self, resources, namespace="", selector="", version=""):
            assert resources == PV or namespace in ("velero", "novacron")
            return super().items(resources, namespace, selector, version)

    name = restore_uploads(world)
    assert restore_volumes.print_volumes(Namespace(json=True), Viewer(world), REGION) == 0
    (volume,) = json.loads(capsys.readouterr().out)["volumes"]
    assert (volume["name"], volume["claim"], volume["used_by_undo"]) == (name, UPLOADS, True)


def test_deleting_all_listed_volumes_leaves_exactly_the_live_disks(tmp_path):
    world = with_backups(tmp_path, has_database=True)
    database = world.disk_of(DATABASE)
    world.rebuild_database()
    Terminal(world).restore()
    restore_uploads(world)
    contents = world.contents()

    assert database in delete(Terminal(world), *listed(world)).deleted
    assert set(world.disks) == {world.disk_of(claim) for claim in [*contents, DATABASE]}
    assert (world.contents(), listed(world)) == (contents, {})


def test_volume_with_only_the_label_of_3_5_0_is_deleted(world):
    name = restore_uploads(world)
    world.delete(world.objects["configmaps"]["velero/novacron-restore"])
    world.patch(world.objects[PV][name], metadata={"annotations": {history.ANNOTATION: None}})
    assert delete(Terminal(world), *listed(world)).deleted == [name]
    assert name not in world.disks


@pytest.mark.parametrize("has_later_restore", [False, True])
def test_unlabeled_volume_in_the_record_of_3_4_0_is_deleted(tmp_path, has_later_restore):
    world = with_backups(tmp_path, reclaim_policy="Retain")
    name = world.disk_of("blog/uploads")
    world.lose_namespace("blog")
    progress = {
        **dict.fromkeys(("recovery_point", "replaced_database", "incident"), ""),
        "id": "0a1b2c3d",
        "source": REGION.path,
        "loss": "data",
        "backup": "good",
        "keep_volumes": False,
        "started_at": world.time.timestamp(),
        "seconds": 9,
        "finished_steps": ["clean-up", "verify"],
        "failures": [],
        "volumes": [],
        "replaced_claims": {},
        "retained_volumes": {name: "blog/uploads"},
    }
    data = {"format": "1", "progress": json.dumps(progress)}
    world.create(make("ConfigMap", "velero/novacron-restore", data=data))
    if has_later_restore:
        restore_uploads(world)
    assert delete(Terminal(world), name).deleted == [name]


def test_surviving_disk_is_deleted_only_after_a_restore_has_identified_it(tmp_path, capsys):
    world = with_backups(tmp_path, reclaim_policy="Retain")
    name, neighbor = world.disk_of(STORE), world.disk_of("blog/uploads")
    world.lose_namespace("novacron")
    world.lose_namespace("blog")
    assert listed(world)[name].origin == "unknown"
    check_refused(world, "no restore has recorded it", name)

    Terminal(world).restore(loss="namespace")
    assert neighbor not in listed(world)
    check_refused(world, "no restore has recorded it", neighbor)
    assert delete(Terminal(world), name).deleted == [name]
    assert "data that no backup has" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"metadata": {"annotations": {"pv.kubernetes.io/provisioned-by": None}}}, "no provisioner"),
        ({"metadata": {"deletionTimestamp": "2026-01-09T00:00:00Z"}}, "leaves its disk"),
        ({"metadata": {"uid": "copy-by-velero"}}, "no restore has recorded it"),
        ({"spec": {"claimRef": {"namespace": "blog"}}}, "no restore has recorded it"),
        ({"spec": {"claimRef": {"uid": None}}}, "has not released it"),
    ],
)
def test_one_refused_volume_prevents_all_deletions(world, changes, reason):
    first, second = restore_uploads(world), restore_uploads(world)
    world.patch(world.objects[PV][second], **changes)
    check_refused(world, reason, first, second)


def test_volume_that_a_pvc_uses_or_waits_for_is_refused(world):
    name = restore_uploads(world)
    check_refused(world, "bound to PVC shop/uploads", world.disk_of(UPLOADS))
    world.create(make("PersistentVolumeClaim", "shop/inspect", spec=CLAIM_SPEC | {"volumeName": name}))
    check_refused(world, "PVC shop/inspect", name)


def test_disk_that_a_second_volume_refers_to_is_refused(world):
    name = restore_uploads(world)
    world.create(make("PersistentVolume", "imported", spec=clone(world.objects[PV][name]["spec"])))
    check_refused(world, "imported refers to the same disk", name)


@pytest.mark.parametrize("source", ["nfs", "local", "hostPath"])
def test_directory_that_a_live_volume_without_csi_uses_is_refused(world, source):
    name = restore_uploads(world)
    directory = {"path": "/data/uploads"} | ({"server": "nas"} if source == "nfs" else {})
    for each in (name, world.disk_of(UPLOADS)):
        world.patch(world.objects[PV][each], spec={"csi": None, source: directory})
    check_refused(world, "may also use its directory /data/uploads", name)


def test_unfinished_restore_protects_only_its_own_volumes(world):
    unrelated, needed = restore_uploads(world), world.disk_of(STORE)
    Terminal(world).restore(parts=(STORE,), until="volumes")
    assert listed(world)[needed].needed_by == "restore of backup good"
    check_refused(world, "unfinished restore of backup good", needed)
    assert delete(Terminal(world), unrelated).deleted == [unrelated]


def test_wrong_answer_or_name_deletes_nothing(world, monkeypatch, capsys):
    monkeypatch.setattr("sys.stdin", io.StringIO("yes\n"))
    check_refused(world, "not confirmed", restore_uploads(world), is_confirmed=False)
    assert "can then no longer be undone" in capsys.readouterr().err
    check_refused(world, "has no PersistentVolume typo", "typo")


def test_disk_that_the_provisioner_cannot_delete_fails_with_its_reason(world, capsys):
    name = restore_uploads(world)
    world.faults[name] = "fail"
    event = {"reason": "VolumeFailedDelete", "message": "the disk is locked"}
    world.ensure(make("Namespace", "default"))
    world.create(make("Event", "default/1", involvedObject={"uid": uid(world.objects[PV][name])}, **event))

    arguments = Namespace(volumes=[name], yes=True, json=False)
    assert restore_volumes.delete_volumes(arguments, Terminal(world), REGION) == 1
    assert "the disk is locked" in capsys.readouterr().out
    assert listed(world)[name].deleting
    world.faults.clear()
    assert restore_volumes.delete_volumes(arguments, Terminal(world), REGION) == 0
    assert name not in world.disks


def failing_after_each_write(world, error):
    def fail(verb, manifest):
        world.settle()
        raise error

    terminal = Terminal(world)
    terminal.after_write = fail
    return terminal


def test_interrupted_deletion_is_finished_by_the_same_command(world):
    first, second = restore_uploads(world), restore_uploads(world)
    with pytest.raises(KeyboardInterrupt):
        delete(failing_after_each_write(world, KeyboardInterrupt()), first, second)
    result = delete(failing_after_each_write(world, KubectlError("the response was lost")), first, second)
    assert result == retained.Deletion(deleted=[second], not_found=[first])
    assert not {first, second} & set(world.disks)


def test_volume_that_was_used_again_while_the_command_waited_is_kept(world):
    def use_and_replace(verb, manifest):
        Terminal(world).undo()
        world.write("new orders")
        restore_uploads(world)

    name, terminal = restore_uploads(world), Terminal(world)
    terminal.before_write = use_and_replace
    assert "has used it since" in delete(terminal, name).not_deleted[name]
    world.settle()
    assert world.disks[name] == "new orders"


def undo_with_late_deletion(world, position):
    """Deliver a deletion's update before this write of an undo. Return whether the API server accepted it."""
    name, requests, accepted, writes = restore_uploads(world), [], [], count()
    deleter, undoer = Terminal(world), Terminal(world)
    deleter.update_object = lambda *request: requests.append(request)
    delete(deleter, name)

    def deliver(verb, manifest):
        if next(writes) == position:
            with suppress(KubectlError):
                accepted.append(Terminal(world).update_object(*requests[0]))

    # The provisioner is slow, so the volume still exists while the undo runs.
    world.faults[name] = "hang"
    undoer.before_write = deliver
    with suppress(UserError):
        undoer.undo()
    return bool(accepted)


@pytest.mark.slow
def test_deletion_and_undo_never_both_get_the_volume(tmp_path):
    for position in count():
        world = with_backups(tmp_path)
        is_deleted = undo_with_late_deletion(world, position)
        assert world.contents()[UPLOADS] == ("good" if is_deleted else "live"), position
        if not is_deleted:
            break
    assert position > 0
