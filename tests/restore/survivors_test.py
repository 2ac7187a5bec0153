"""Which disks a restore offers after a namespace was lost."""

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.restore import backup_files
from charts_py.restore.decisions import history, survivors
from charts_py.restore.ownership import read_operations
from tests.restore.model.objects import PV, make
from tests.restore.terminal import Terminal
from tests.restore.world import ETCD, with_backups

UPLOADS = "shop/uploads"


@pytest.fixture
def world(tmp_path):
    return with_backups(tmp_path, reclaim_policy="Retain")


def find(world, claim=UPLOADS, backup="good", etcd_record=None):
    cluster = Terminal(world)
    storage = history.including(read_operations(cluster), cluster.storage(["novacron", "shop", "blog"]))
    started_at = cluster.find("backups.velero.io", backup, "velero")["status"]["startTimestamp"]
    contents = backup_files.read_contents(cluster, backup)
    return survivors.find(contents, started_at, storage, [claim], etcd_record, backup)


def offered_data(world, **options):
    return [world.disks[each.name] for each in find(world, **options)]


def test_bound_and_replaced_volumes_are_not_offered(world):
    assert offered_data(world) == []
    Terminal(world).restore(parts=(UPLOADS,))
    assert offered_data(world) == []


def test_later_disks_with_the_same_claim_name_are_not_offered(world):
    world.lose_namespace("blog")
    world.lose_namespace("shop")
    world.lose_namespace("shop")
    world.write("another team's")
    world.lose_namespace("shop", is_recreated=False)
    assert offered_data(world) == ["live"]


def test_disk_that_was_lost_before_the_backup_is_not_offered(world):
    world.lose_namespace("shop")
    world.write("second")
    world.back_up("later")
    world.lose_namespace("shop")
    assert offered_data(world, backup="later") == ["second"]


@pytest.mark.parametrize(("handle", "expected"), [({}, ["live"]), ({"volumeHandle": "other"}, [])])
def test_recreated_volume_is_recognized_by_its_disk_handle(world, handle, expected):
    name = world.disk_of(UPLOADS)
    world.lose_namespace("shop")
    world.patch(world.objects[PV][name], metadata={"uid": "recreated"}, spec={"csi": handle})
    assert offered_data(world) == expected


def test_retained_volume_that_was_reattached_by_hand_is_offered(world):
    labels = {"novacron.io/retained-by-restore": "0a1b2c3d"}
    world.patch(world.objects[PV][world.disk_of(UPLOADS)], metadata={"labels": labels})
    world.back_up("later")
    world.lose_namespace("shop")
    assert offered_data(world, backup="later") == ["live"]


def test_volume_that_restores_put_in_place_after_the_backup_is_offered(world):
    for _ in range(2):
        Terminal(world).restore(parts=(UPLOADS,), backup="wrong")
    world.write("newest")
    world.lose_namespace("shop")
    assert offered_data(world) == ["newest"]


def test_second_loss_offers_the_original_and_the_restored_disk_but_accepts_only_one(world):
    world.lose_namespace("shop")
    Terminal(world).restore(parts=(UPLOADS,))
    world.write("newest")
    world.lose_namespace("shop")
    assert offered_data(world) == ["live", "newest"]

    original, restored = offered = find(world)
    assert survivors.choose(offered, [restored.name, restored.name]) == {UPLOADS: restored}
    with pytest.raises(UserError, match="both belong to PVC shop/uploads"):
        survivors.choose(offered, [original.name, restored.name])
    with pytest.raises(UserError, match=f"allowed: {original.name}, {restored.name}"):
        survivors.choose(offered, [world.disk_of(UPLOADS)])


def test_etcd_volume_is_offered_only_if_the_operator_recorded_it_and_it_ran_during_the_backup(world):
    lost = []
    for value in ("first", "second", "third"):
        world.write(value)
        world.back_up(value)
        lost.append(world.disk_of(ETCD))
        world.lose_namespace("novacron")
    record = make("ConfigMap", "record", data={"formerVolumes": " ".join(lost)})
    assert offered_data(world, claim=ETCD, backup="second", etcd_record=record) == ["second"]
    assert offered_data(world, claim=ETCD, backup="second") == []
