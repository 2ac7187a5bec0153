"""Copies of machines as a receiver brings them, in a real folder."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import MappingProxyType
from typing import Any

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.encoding.block_digest import root
from dwcp_runtime.encoding.file_blocks import read_blocks
from dwcp_runtime.vms.recovery_points.identity import Brought, Owner
from dwcp_runtime.vms.recovery_points.record import Disk, Record
from dwcp_runtime.vms.recovery_points.retention import tell
from dwcp_runtime.vms.recovery_points.seal import seal
from dwcp_runtime.vms.recovery_points.state_files import described, written
from dwcp_runtime.vms.recovery_points.store_layout import NEXT, RECORD, disk_file, machine
from dwcp_runtime.vms.recovery_points.vm_metadata import place

BLOCK = 4096
FIRST = datetime(2026, 12, 22, 6, 25, 37, 123000, UTC)


class PointStore:
    """A receiver's folder, and a host that sends to it. It keeps no history, whatever the file system."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        tell(folder, History(keep_daily=0))

    def expect(self, vm: str = "web-1", *, uuid: str | None = None, owner: Owner | None = None) -> str:
        """The first part of a machine begins to arrive: its handle."""
        return place(self.folder, Brought(name=vm, uuid=uuid, owner=owner))

    def bring(
        self,
        minute: int = 0,
        vm: str = "web-1",
        disks: Mapping[str, bytes] | None = None,
        *,
        kept: Mapping[str, bytes] = MappingProxyType({}),
        **fields: Any,
    ) -> tuple[Record, dict[str, bytes]]:
        """All of a point has arrived, with what the machine has `kept` beside disks: its record, and the
        digests of the disks' blocks."""
        place = machine(self.folder, vm) / NEXT
        place.mkdir(parents=True, exist_ok=True)
        found, digests = [], {}
        for name, content in (disks or {"vda": b"%d" % minute * BLOCK * 2, "vdb": b"data"}).items():
            path = place / disk_file(name)
            path.unlink(missing_ok=True)
            path.write_bytes(content)
            digests[name] = b"".join(block.digest for block in read_blocks(path, BLOCK))
            whole = root(len(content), BLOCK, digests[name]).hex()
            found.append(Disk(name=name, size=len(content), block_size=BLOCK, root=whole))
        record = Record(
            vm=vm,
            instant=FIRST + timedelta(minutes=minute),
            host="host-1",
            hypervisor="qemu",
            definition="[]",
            frozen=True,
            keep=3,
            disks=tuple(found),
            state=described(kept),
        )
        record = replace(record, **fields)
        if kept:
            # Else it is written with the point.
            (place / RECORD).write_bytes(written(record, kept))
        return record, digests

    def seal(
        self, minute: int = 0, vm: str = "web-1", disks: Mapping[str, bytes] | None = None, **fields: Any
    ) -> Path:
        """A whole point: where it is."""
        return seal(self.folder, vm, *self.bring(minute, vm, disks, **fields))
