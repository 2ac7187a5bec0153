"""Which disks a restore offers after a namespace was lost."""

import gzip
import io
import json
import shlex

import pytest

from charts_py.commands.restore_output import restore_lines
from charts_py.contract.program.user_error import UserError
from charts_py.restore import backup_files, retained
from charts_py.restore.decisions import history, survivors
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.ownership import read_operations
from tests.restore.model.objects import CLAIM_SPEC, PV, clone, make
from tests.restore.terminal import Terminal
from tests.restore.world import ETCD, with_backups

UPLOADS = "shop/uploads"
ONLY = "shop/only"


@pytest.fixture
def world(tmp_path):
    return with_backups(tmp_path, reclaim_policy="Retain")


def find(world, claim=UPLOADS, backup="good", etcd_record=None):
    cluster = Terminal(world)
    storage = history.including(read_operations(cluster), cluster.storage(["novacron", "shop", "blog"]))
    started_at = cluster.find("backups.velero.io", backup, "velero")["status"]["startTimestamp"]
    contents = backup_files.read_contents(cluster, backup)
    return survivors.find(contents, started_at, storage, [claim], etcd_record, backup)


def identified_data(world, **options):
    return [world.disks[each.name] for each in find(world, **options) if each.is_identified]


def test_bound_and_replaced_volumes_are_not_identified(world):
    assert identified_data(world) == []
    Terminal(world).restore(parts=(UPLOADS,))
    assert identified_data(world) == []


def test_later_disks_with_the_same_claim_name_are_not_identified(world):
    world.lose_namespace("blog")
    world.lose_namespace("shop")
    world.lose_namespace("shop")
    world.write("another team's")
    world.lose_namespace("shop", is_recreated=False)
    assert identified_data(world) == ["live"]


def test_disk_that_was_lost_before_the_backup_is_not_identified(world):
    world.lose_namespace("shop")
    world.write("second")
    world.back_up("later")
    world.lose_namespace("shop")
    assert identified_data(world, backup="later") == ["second"]


@pytest.mark.parametrize(("handle", "expected"), [({}, ["live"]), ({"volumeHandle": "other"}, [])])
def test_recreated_volume_is_recognized_by_its_disk_handle(world, handle, expected):
    name = world.disk_of(UPLOADS)
    world.lose_namespace("shop")
    world.patch(world.objects[PV][name], metadata={"uid": "recreated"}, spec={"csi": handle})
    assert identified_data(world) == expected


def test_retained_volume_that_was_reattached_by_hand_is_identified(world):
    labels = {"novacron.io/retained-by-restore": "0a1b2c3d"}
    world.patch(world.objects[PV][world.disk_of(UPLOADS)], metadata={"labels": labels})
    world.back_up("later")
    world.lose_namespace("shop")
    assert identified_data(world, backup="later") == ["live"]


def test_volume_that_restores_put_in_place_after_the_backup_is_identified(world):
    for _ in range(2):
        Terminal(world).restore(parts=(UPLOADS,), backup="wrong")
    world.write("newest")
    world.lose_namespace("shop")
    assert identified_data(world) == ["newest"]


def test_second_loss_offers_the_original_and_the_restored_disk_but_accepts_only_one(world):
    world.lose_namespace("shop")
    Terminal(world).restore(parts=(UPLOADS,))
    world.write("newest")
    world.lose_namespace("shop")
    assert identified_data(world) == ["live", "newest"]

    original, restored = (each.name for each in find(world))
    with pytest.raises(UserError, match="both belong to PVC shop/uploads"):
        Terminal(world).restore(parts=(UPLOADS,), use_volumes=(original, restored))
    with pytest.raises(UserError, match=f"allowed: {original}, {restored}"):
        Terminal(world).restore(parts=(UPLOADS,), use_volumes=(world.disk_of(UPLOADS),))
    Terminal(world).restore(parts=(UPLOADS,), use_volumes=(restored, restored))
    assert world.contents()[UPLOADS] == "newest"


def test_etcd_volume_is_identified_only_if_the_operator_recorded_it_and_it_ran_during_the_backup(world):
    lost = []
    for value in ("first", "second", "third"):
        world.write(value)
        world.back_up(value)
        lost.append(world.disk_of(ETCD))
        world.lose_namespace("novacron")
    record = make("ConfigMap", "record", data={"formerVolumes": " ".join(lost)})
    assert identified_data(world, claim=ETCD, backup="second", etcd_record=record) == ["second"]
    assert identified_data(world, claim=ETCD, backup="second") == []


def lose_only_copy(world, reason):
    """Lose the namespace of a PVC whose data is in no backup. Return its disk."""
    world.create(make("PersistentVolumeClaim", ONLY, spec=clone(CLAIM_SPEC)))
    world.settle()
    if reason == "skipped":
        world.delete(world.objects["backups"]["velero/good"])
        world.delete(world.objects["podvolumebackups"]["velero/good"])
        world.back_up("good")
        file = world.directory / "BackupVolumeInfos-good"
        records = [
            each for each in json.loads(gzip.decompress(file.read_bytes())) if each["pvcName"] != "only"
        ]
        file.write_bytes(gzip.compress(json.dumps(records).encode()))
    world.write("only copy", [ONLY])
    disk = world.disk_of(ONLY)
    world.lose_namespace("shop")
    return disk


@pytest.mark.parametrize("reason", ["skipped", "newer"])
@pytest.mark.parametrize("scope", [{"parts": ("shop",)}, {"parts": (ONLY,)}, {"loss": "namespace"}])
def test_disk_that_no_backup_has_is_offered_first_and_can_be_used(world, capsys, monkeypatch, reason, scope):
    disk = lose_only_copy(world, reason)
    monkeypatch.setattr("sys.stdin", io.StringIO("no\n"))
    with pytest.raises(UserError):
        Terminal(world).restore(**scope, confirmed=False)
    first = next(line for line in capsys.readouterr().err.splitlines() if "survived the loss" in line)
    assert "the only copy" in first
    assert first.endswith(f"--use-volume {disk}")

    progress = Terminal(world).restore(**scope, use_volumes=(disk,)).progress
    assert (world.disk_of(ONLY), world.disks[disk]) == (disk, "only copy")
    assert not [line for line in (*progress.failures, *progress.not_restored) if ONLY in line]


def test_unidentified_disk_is_named_in_the_result_but_is_neither_recommended_nor_marked(world):
    neighbor = world.disk_of("blog/uploads")
    world.lose_namespace("blog")
    disk = lose_only_copy(world, "newer")
    recovery = Terminal(world).restore(parts=("shop",))
    result = "\n".join(restore_lines(recovery))
    assert f"{disk} of {ONLY}" in result
    assert neighbor not in result
    assert disk not in recovery.survivors_command
    assert not survivors.is_marked(world.objects[PV][disk])


@pytest.mark.parametrize("holder", [None, {"namespace": "reserved", "name": "reserved", "uid": None}])
@pytest.mark.parametrize("was_restored", [False, True])
def test_disk_without_a_claim_reference_can_be_used_after_the_printed_patch(world, holder, was_restored):
    if was_restored:
        Terminal(world).restore(parts=(UPLOADS,))
        world.write("live")
    disk = world.disk_of(UPLOADS)
    world.lose_namespace("shop")
    world.patch(world.objects[PV][disk], spec={"claimRef": holder}, status={"phase": "Available"})
    listed = {each.name: each.claim for each in retained.list_volumes(Terminal(world), world.region)}
    assert listed[disk] == (UPLOADS if was_restored else "")
    with pytest.raises(UserError, match=f"names no PVC.*kubectl patch pv {disk}"):
        Terminal(world).switch(disk)
    with pytest.raises(UserError, match="no longer names its PVC") as refusal:
        Terminal(world).restore(parts=(UPLOADS,), use_volumes=(disk,))

    patch = shlex.split(str(refusal.value).split("`")[1])[-1]
    world.patch(world.objects[PV][disk], **json.loads(patch))
    Terminal(world).restore(parts=(UPLOADS,), use_volumes=(disk,))
    assert world.contents()[UPLOADS] == "live"


def test_etcd_volume_of_an_unknown_cluster_is_not_attached(world):
    disk = world.disk_of(ETCD)
    world.lose_namespace("novacron")
    with pytest.raises(UserError, match="its etcd cluster is unknown"):
        Terminal(world).restore(loss="namespace", use_volumes=(disk,))


def test_disk_without_a_claim_reference_gets_only_the_patch_for_its_own_claim(world, capsys):
    disk = world.disk_of(UPLOADS)
    world.lose_namespace("shop")
    world.patch(world.objects[PV][disk], spec={"claimRef": None}, status={"phase": "Available"})
    with pytest.raises(RestoreError, match=f"could bind and overwrite .* {disk}") as refusal:
        Terminal(world).restore(parts=(UPLOADS,))

    (line,) = (
        each for each in f"{capsys.readouterr().err}{refusal.value}".splitlines() if "patch pv" in each
    )
    assert '{"namespace":"shop","name":"uploads"}' in line
