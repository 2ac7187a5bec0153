"""Point-in-time views of a KubeVirt VM.

Its disks are either exported by a KubeVirt backup, or attached here as volume snapshots (block devices or
files).
"""

from __future__ import annotations

import asyncio
import json
import os
import shutil
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract.accessors import value_at
from dwcp_runtime.encoding.file_blocks import next_data_range, read_into
from dwcp_runtime.vms.protect import firmware_reader
from dwcp_runtime.vms.protect.kubevirt_export import CHANGES, connect_to_export
from dwcp_runtime.vms.protect.nbd import CONNECTIONS_PER_DISK, ZERO, Extent, NbdError
from dwcp_runtime.vms.protect.point_in_time import DiskView, FirmwareState, PointInTimeView
from dwcp_runtime.vms.recovery_points.snapshot_job import BackupExport, SnapshotJob
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM


class SnapshotReader:
    """Reads a volume snapshot through the `DiskReader` interface."""

    def __init__(self, path: str) -> None:
        """Open the file or block device. Raises OSError."""
        self._path = path
        self._fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        self.size = os.lseek(self._fd, 0, os.SEEK_END)

    def read(self, offset: int, into: memoryview) -> None:
        try:
            is_complete = read_into(self._fd, offset, into)
        except OSError as error:
            raise NbdError(f"{self._path}: {error.strerror}") from error
        if not is_complete:
            raise NbdError(f"{self._path} was truncated while it was being read")

    def status(self, _context: str, start: int, length: int) -> Iterator[Extent]:
        """Yield the holes and data extents. A snapshot has no other block status."""
        end = start + length
        while start < end:
            data, hole = (min(each, end) for each in next_data_range(self._fd, start, self.size))
            if data > start:
                yield Extent(start, data - start, ZERO)
            if hole > data:
                yield Extent(data, hole - data, 0)
            start = hole

    def close(self) -> None:
        os.close(self._fd)


@dataclass(frozen=True, kw_only=True)
class KubeVirtVm:
    """A KubeVirt VM as a source of replication."""

    request: SnapshotJob

    async def read_uuid(self) -> str | None:
        return self.request.uuid

    @asynccontextmanager
    async def view(self, _checkpoint_id: str, *, since: str | None) -> AsyncIterator[PointInTimeView]:
        """See `ReplicationSource`. Volume snapshots have no changed block tracking."""
        request, export = self.request, self.request.served
        with ExitStack() as stack:
            disks = []
            for name, path in request.disks.items():
                readers = [SnapshotReader(path) for _ in range(CONNECTIONS_PER_DISK)]
                for reader in readers:
                    stack.callback(reader.close)
                disks.append(DiskView(name=name, connections=tuple(readers), dirty_context=None))
            if export is not None:
                await asyncio.to_thread(_delete_stale_scratch, export, request.vm)
                has_changes = export.since is not None and export.since == since
                shared_disks = _shared_disks(request.definition)
                for name in export.disks:
                    dirty_context = CHANGES if has_changes and name not in shared_disks else None
                    connections = await asyncio.to_thread(connect_to_export, export, name)
                    for connection in connections:
                        stack.callback(connection.close)
                    disks.append(DiskView(name=name, connections=connections, dirty_context=dirty_context))
            yield PointInTimeView(
                timestamp=request.instant,
                uuid=request.uuid,
                checkpoint_id=export.mark if export else None,
                disks=tuple(disks),
                hypervisor="kubevirt",
                definition=request.definition,
                not_frozen_reason=request.not_frozen_why,
                wait_for_abort=_wait_forever,
                firmware_state=FirmwareState()
                if request.state is None
                else await asyncio.to_thread(_read_firmware_state, Path(request.state)),
            )


def _shared_disks(definition: str) -> set[str]:
    """Return the disks that other VMs may write to. This VM's bitmaps lack those writes."""
    disks = value_at(json.loads(definition), "spec", "template", "spec", "domain", "devices", "disks")
    return {disk["name"] for disk in disks or () if disk.get("shareable")}


def _delete_stale_scratch(export: BackupExport, vm: str) -> None:
    """Delete the scratch data of backups that ended when their VM stopped.

    Nothing else deletes it, and the guest's writes fail when the volume is full. KubeVirt names a backup's
    directory like its checkpoint: see `getBackupPath` in pkg/virt-launcher/virtwrap/storage.
    """
    for path in (Path(export.memory).parent / vm).glob("*"):
        if not export.mark.startswith(path.name):
            shutil.rmtree(path, ignore_errors=True)


_STATE_FILES: Final = {
    NVRAM: ("the UEFI variables", "nvram/*_VARS.fd"),
    TPM: ("the TPM state", "swtpm/*/tpm2/tpm2-00.permall"),
}
"""The label and the location of each state file. See `renderer.podVolumeMounts` in KubeVirt's
pkg/virt-controller/services.
"""


def _read_firmware_state(directory: Path) -> FirmwareState:
    return firmware_reader.collect_state(
        (name, label, partial(firmware_reader.read_regular_file, path))
        for name, (label, pattern) in _STATE_FILES.items()
        for path in directory.glob(pattern)
    )


async def _wait_forever() -> str:
    await asyncio.Event().wait()
    return ""
