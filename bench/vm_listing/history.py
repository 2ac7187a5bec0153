"""Fill a replica store with VMs that each have a day of recovery points, one per minute."""

from __future__ import annotations

import json
import os
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Final
from uuid import UUID

from dwcp_runtime.vms.recovery_points import backup_scope, scrub_state
from dwcp_runtime.vms.recovery_points.record import record_checksum
from dwcp_runtime.vms.recovery_points.scrub_state import ScrubState
from dwcp_runtime.vms.recovery_points.store_layout import (
    RECORD_FILE,
    SEAL_FILE,
    blocks_file,
    disk_file,
    evict_deleted_vms,
    read_point,
)
from tests.fakes.failover_script_host import QEMU
from tests.fakes.point_store import BLOCK, PointStore

POINTS_PER_VM: Final = 1441
"""What the default minimum age of 24 hours retains at the default interval."""


def create(store_dir: Path, vm_count: int) -> None:
    store_dir.mkdir()
    store = PointStore(store_dir)
    vms = [store.expect(f"vm-{number:04}", uuid=str(UUID(int=number))) for number in range(vm_count)]
    with ProcessPoolExecutor() as pool:
        list(pool.map(partial(_add_history, store_dir), vms))


def _add_history(store_dir: Path, vm: str) -> None:
    """Seal one recovery point, and copy it to earlier times. Sealing each one would take hours."""
    now = datetime.now(UTC).replace(microsecond=0)
    fields = {"instant": now, "every_seconds": 60, "keep": 24, "definition": json.dumps(QEMU)}
    latest = read_point(PointStore(store_dir).seal(vm=vm, disks={"vda": b"x" * BLOCK}, **fields))
    assert latest is not None
    record = json.loads((latest.path / RECORD_FILE).read_bytes())
    for minutes in range(POINTS_PER_VM - 1, 0, -1):
        at = now - timedelta(minutes=minutes)
        point_dir = latest.path.with_name(replace(latest.record, instant=at).point_name)
        point_dir.mkdir()
        text = json.dumps(record | {"instant": at.isoformat()}).encode()
        (point_dir / RECORD_FILE).write_bytes(text)
        sealed = replace(latest.sealed, at=at, started=at, record_sha256=record_checksum(text))
        (point_dir / SEAL_FILE).write_bytes(sealed.write())
        for name in (disk_file("vda"), blocks_file("vda")):
            os.link(latest.path / name, point_dir / name)
    backup_scope.update(store_dir, vm)
    scrub_state.write(latest.path.parent, ScrubState(verified_at=now, finished_at=now))
    evict_deleted_vms(store_dir, ())
