"""A machine of KubeVirt. It serves the disks, or they lie here as snapshots: devices, or files."""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.file_blocks import next_data, read_into
from dwcp_runtime.vms.protect import firmware_reader
from dwcp_runtime.vms.protect.kubevirt_export import CHANGES, connected
from dwcp_runtime.vms.protect.nbd import READS_AT_A_TIME, ZERO, Extent, NbdError
from dwcp_runtime.vms.protect.point_in_time import Kept, View, ViewedDisk
from dwcp_runtime.vms.recovery_points.snapshot_job import Served, SnapshotCopy
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM


class SnapshotReader:
    """Reads a disk as a connection to a hypervisor does."""

    def __init__(self, path: str) -> None:
        """OSError."""
        self._path = path
        self._file = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        self.size = os.lseek(self._file, 0, os.SEEK_END)

    def read(self, offset: int, into: memoryview) -> None:
        try:
            whole = read_into(self._file, offset, into)
        except OSError as error:
            raise NbdError(f"{self._path}: {error.strerror}") from error
        if not whole:
            raise NbdError(f"{self._path} was truncated while it was being read")

    def status(self, _context: str, start: int, length: int) -> Iterator[Extent]:
        """Where it has holes. There is nothing else to be said of a snapshot."""
        end = start + length
        while start < end:
            data, hole = (min(each, end) for each in next_data(self._file, start, self.size))
            if data > start:
                yield Extent(start, data - start, ZERO)
            if hole > data:
                yield Extent(data, hole - data, 0)
            start = hole

    def close(self) -> None:
        os.close(self._file)


@dataclass(frozen=True, kw_only=True)
class SnapshotMachine:
    copy: SnapshotCopy

    @asynccontextmanager
    async def view(self, _mark: str, *, since: str | None) -> AsyncIterator[View]:
        """See `RunningMachine`. Of snapshots nobody lists what was written since the last copy."""
        copy, served = self.copy, self.copy.served
        with ExitStack() as opened:
            disks = []
            for name, path in copy.disks.items():
                readers = [SnapshotReader(path) for _ in range(READS_AT_A_TIME)]
                for each in readers:
                    opened.callback(each.close)
                disks.append(ViewedDisk(name=name, connections=tuple(readers), changes=None))
            if served is not None:
                await asyncio.to_thread(_make_room, served, copy.vm)
                changes = CHANGES if served.since is not None and served.since == since else None
                for name in served.disks:
                    connections = await asyncio.to_thread(connected, served, name)
                    for connection in connections:
                        opened.callback(connection.close)
                    disks.append(ViewedDisk(name=name, connections=connections, changes=changes))
            yield View(
                instant=copy.instant,
                uuid=copy.uuid,
                mark=served.mark if served else None,
                disks=tuple(disks),
                hypervisor="kubevirt",
                definition=copy.definition,
                not_frozen_why=copy.not_frozen_why,
                given_up=_never,
                kept=Kept() if copy.state is None else await asyncio.to_thread(_kept, Path(copy.state)),
            )


def _make_room(served: Served, vm: str) -> None:
    """Remove what KubeVirt put aside for backups that ended with their machine: nobody else does, and without
    room the guest's writes fail. Its folder for a backup is called like the mark: `getBackupPath` in
    pkg/virt-launcher/virtwrap/storage."""
    for each in (Path(served.memory).parent / vm).glob("*"):
        if not served.mark.startswith(each.name):
            shutil.rmtree(each, ignore_errors=True)


_STATE_FILES: Final = {
    NVRAM: ("the UEFI variables", "nvram/*_VARS.fd"),
    TPM: ("the TPM state", "swtpm/*/tpm2/tpm2-00.permall"),
}
"""In words, and where KubeVirt has them: `renderer.podVolumeMounts` in pkg/virt-controller/services."""


def _kept(folder: Path) -> Kept:
    return firmware_reader.kept(
        (name, words, partial(firmware_reader.file, path))
        for name, (words, pattern) in _STATE_FILES.items()
        for path in folder.glob(pattern)
    )


async def _never() -> str:
    await asyncio.Event().wait()
    return ""
