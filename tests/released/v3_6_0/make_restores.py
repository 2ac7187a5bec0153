"""Run the restore commands of release 3.6.0 against its in-memory cluster, and save that cluster.

Each case gets a directory with the files of its backup, and with the cluster in `cluster.json`.
"""

import contextlib
import json
import sys
from pathlib import Path

from charts_py.contract import names
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, qualified_name
from tests.restore.model.objects import CLAIM_SPEC, clone, make
from tests.restore.terminal import Terminal
from tests.restore.world import ETCD, World


class Killed(BaseException):
    pass


def back_up(world):
    world.write("good")
    world.back_up("good")
    world.write("before the restore")


def finished(directory):
    world = World(directory)
    back_up(world)
    Terminal(world).restore()
    return world


def undone(directory):
    world = finished(directory)
    world.write("after the restore")
    Terminal(world).undo(replace_keys=True)
    return world


def interrupted(directory):
    """Kill a restore after it has deleted etcd's PVC, and before it creates the new one."""

    def before_write(verb, manifest):
        if (verb, qualified_name(manifest)) == ("create", ETCD):
            raise Killed

    world = World(directory)
    back_up(world)
    terminal = Terminal(world)
    terminal.before_write = before_write
    with contextlib.suppress(Killed):
        terminal.restore()
    return world


def survived(directory):
    """Restore a lost namespace from its backup, although the disks of three etcd members have survived."""
    world = World(directory, reclaim_policy="Retain")
    majority = MEMBER_CLAIMS[:3]
    for claim in majority:
        world.ensure(make("PersistentVolumeClaim", claim, spec=clone(CLAIM_SPEC)))
    world.settle()
    back_up(world)

    world.ensure(make("Namespace", names.SYSTEM_NAMESPACE))
    record = f"{names.SYSTEM_NAMESPACE}/{names.ETCD_CLUSTER_RECORD}"
    world.create(make("ConfigMap", record, data={"formerVolumes": " ".join(map(world.disk_of, majority))}))
    world.lose_namespace("novacron")
    Terminal(world).restore(loss="namespace")
    return world


def main(parent):
    for case in (finished, undone, interrupted, survived):
        directory = parent / case.__name__
        directory.mkdir()
        world = case(directory)
        world.settle()
        fields = ("objects", "disks", "epochs", "marks", "snapshots", "revision", "timestamp")
        saved = {field: getattr(world, field) for field in fields}
        (directory / "cluster.json").write_text(json.dumps(saved, indent=1))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
