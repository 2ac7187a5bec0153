"""Load the in-memory cluster that the restore commands of an earlier release left behind."""

import json
from datetime import datetime

from tests.released.data import unpack
from tests.restore.world import World

LEDGER = "velero/novacron-restore"


def saved_region(release, case, directory):
    """Return the region as the release left it. Its `make_restores.py` describes the cases."""
    world = World(unpack(f"{release}/restores", directory) / case)
    saved = json.loads((world.directory / "cluster.json").read_text())
    world.objects.clear()
    world.objects.update(saved["objects"])
    world.disks.clear()
    world.disks.update(saved["disks"])
    world.epochs, world.marks, world.snapshots = saved["epochs"], saved["marks"], saved["snapshots"]
    world.revision, world.time = saved["revision"], datetime.fromisoformat(saved["timestamp"])
    assert world.objects["configmaps"][LEDGER]["data"]["format"] == "3"
    return world
