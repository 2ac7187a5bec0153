"""Begin restores with release 3.7.0 in its in-memory cluster, and save that cluster.

Each case gets a directory with the files of its backup, and with the cluster in `cluster.json`.
"""

import contextlib
import json
import sys
from pathlib import Path

from tests.released.v3_6_0.make_restores import Killed, back_up
from tests.restore.terminal import Terminal
from tests.restore.world import World


def downloading(directory):
    """Stop after the download, while the staged volumes have the result of their inspection."""
    world = World(directory)
    back_up(world)
    Terminal(world).restore(until="download")
    return world


def moved(directory):
    """Kill a cancel after it has recorded that Velero's data mover provisioned a staged volume."""

    def after_write(_verb, manifest):
        if "novacron.io/provisioned-for" in manifest["metadata"].get("annotations", {}):
            raise Killed

    world = World(directory)
    world.objects["storageclasses"]["ssd"]["provisioner"] = "rancher.io/local-path"
    back_up(world)
    terminal = Terminal(world)
    terminal.restore(parts=("shop/uploads",), until="download")
    terminal.after_write = after_write
    with contextlib.suppress(Killed):
        terminal.cancel()
    return world


if __name__ == "__main__":
    for case in (downloading, moved):
        directory = Path(sys.argv[1], case.__name__)
        directory.mkdir()
        world = case(directory)
        world.settle()
        fields = ("objects", "epochs", "marks", "snapshots", "revision", "timestamp")
        saved = {field: getattr(world, field) for field in fields} | {"disks": dict(world.disks)}
        (directory / "cluster.json").write_text(json.dumps(saved, indent=1))
