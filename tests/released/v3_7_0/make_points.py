"""Write the recovery points of `points.tar.xz`. `make.sh` runs this with the modules of the release.

python make_points.py DIRECTORY
"""

import asyncio
import sys
from pathlib import Path

from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.recovery_points import pending_vms
from dwcp_runtime.vms.recovery_points.identity import owner_of
from tests.released.c649cb13.points_test import DB, HOSTS, Domain, replicate
from tests.released.v3_2_0.make_points import reset_mtimes

if __name__ == "__main__":
    store = Path(sys.argv[1], "received")
    for label in ("monday", "tuesday", "wednesday"):
        asyncio.run(replicate(store.parent, HOSTS[0], "db", Domain(DB, label)))
    report = SyncReport(
        vm="mail", uuid="9d1f4c3a-7b2e-4a6d-8c5f-1e0b3a9d7c42", error="the snapshot failed", host=HOSTS[0]
    )
    pending_vms.record(store, report, owner_of(HOSTS[0], HOSTS, ()), max_vms=10)
    reset_mtimes(store)
