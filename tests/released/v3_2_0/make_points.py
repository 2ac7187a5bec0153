"""Write the recovery points of `points.tar.xz`. `make.sh` runs this with the modules of the release.

python make_points.py DIRECTORY
"""

from __future__ import annotations

import asyncio
import os
import sys
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.recovery_points import failed_attempt
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.record import read_file_state
from dwcp_runtime.vms.recovery_points.store_layout import SEAL_FILE, list_handles, list_points
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover
from tests.released.c649cb13.points_test import DB, FAILOVER_ID, HOSTS, OTHER_DB, WEB, Domain, replicate


async def replicate_vms(directory: Path) -> None:
    """`db` is deleted and rebuilt on its host, and `web-1` fails over."""
    store = directory / "received"
    for label in ("monday", "tuesday"):
        await replicate(directory, HOSTS[0], "db", Domain(DB, label))
    await replicate(directory, HOSTS[0], "db", Domain(OTHER_DB, "rebuilt"))
    report = SyncReport(vm="db", uuid=OTHER_DB, error="the snapshot failed")
    failed_attempt.record_report(store, report, owner_of(HOSTS[0], HOSTS, ()))
    await replicate(directory, HOSTS[0], "web-1", Domain(WEB, "before"))
    commit_failover(store, "web-1", by="ann", point=None, now=datetime.now(UTC), start=FAILOVER_ID)
    await replicate(directory, HOSTS[1], "web-1", Domain(WEB, "after", (FAILOVER_ID,)))
    await replicate(directory, HOSTS[0], "web-1", Domain(WEB, "diverged"))


def write_host_state(directory: Path) -> None:
    """Keep the digests of the rebuilt VM, and record that it is shut off and has its final recovery point."""
    (directory / "state").mkdir()
    digests = (directory / f"db@{HOSTS[0]}.state").rename(directory / "state/db@there")
    with FinalPoint(digests).once(OTHER_DB, "version of its disks"):
        pass


def reset_mtimes(store: Path) -> None:
    """Set the mtime of every disk to 0, as the archive does, and record it in the recovery point."""
    for vm in list_handles(store):
        for point in list_points(store, vm):
            os.utime(point.disk("vda"), (0, 0))
            disk = replace(point.sealed.disks["vda"], modified=read_file_state(point.disk("vda")).modified)
            (point.path / SEAL_FILE).write_bytes(replace(point.sealed, disks={"vda": disk}).write())


if __name__ == "__main__":
    asyncio.run(replicate_vms(Path(sys.argv[1])))
    write_host_state(Path(sys.argv[1]))
    reset_mtimes(Path(sys.argv[1], "received"))
