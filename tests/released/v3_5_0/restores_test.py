"""The current restore commands read the records that the restores of release 3.5.0 left in a cluster."""

import json

import pytest

from charts_py.contract.program.user_error import UserError
from tests.released.data import unpack
from tests.restore.model.objects import PV, PVC
from tests.restore.terminal import Terminal, leftovers
from tests.restore.world import CLAIMS, ETCD, STORE, World

pytestmark = pytest.mark.slow

MARKER = "novacron/novacron-restore-unfinished"


def released_region(name, directory):
    """Return a region with the backup `good`, and with the volumes and records that 3.5.0 left."""
    world = World(directory)
    world.write("good")
    world.back_up("good")

    saved = json.loads((unpack("v3_5_0/restores", directory) / f"{name}.json").read_text())
    world.objects.update(saved["objects"])
    world.disks.clear()
    world.disks.update(saved["disks"])
    world.epochs = saved["epochs"]
    world.marks = dict.fromkeys(world.epochs, world.mark)
    # New UIDs are derived from the revision, and must differ from the saved ones.
    world.revision += 10_000

    # Unlike an API server, the in-memory cluster of 3.5.0 set no creation times.
    for each in [*world.all(PV), *world.all(PVC)]:
        world.patch(each, metadata={"creationTimestamp": world.timestamp})
    world.settle()
    return world


def test_undo_returns_the_previous_volumes_with_their_reclaim_policy(tmp_path):
    world = released_region("finished", tmp_path)
    assert world.contents()[ETCD] == "good"

    Terminal(world).undo(replace_keys=True)

    assert leftovers(world) == []
    assert world.contents() == dict.fromkeys(CLAIMS, "before the restore")
    for claim in CLAIMS:
        assert world.objects[PV][world.disk_of(claim)]["spec"]["persistentVolumeReclaimPolicy"] == "Delete"


def test_region_is_half_restored_until_its_missing_volumes_are_restored(tmp_path):
    world = released_region("half-restored", tmp_path)

    Terminal(world).restore(parts=("shop",))
    assert world.objects["configmaps"][MARKER]["data"]["claims"] == STORE

    Terminal(world).restore(parts=(STORE,))
    assert MARKER not in world.objects["configmaps"]


def test_backup_of_a_half_restored_region_is_not_the_default(tmp_path):
    world = released_region("half-restored", tmp_path)
    world.back_up("half")
    world.lose_namespace("novacron")

    with pytest.raises(UserError, match="backup half is of a half-restored region"):
        Terminal(world).restore(loss="namespace", backup=None, start_over=True)
