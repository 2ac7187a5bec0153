"""The job description for a pod that sends snapshots of a KubeVirt VM's disks as a recovery point.

The pod receives it as JSON, so the field names are a wire format.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final

import msgspec

STATE_VOLUME: Final = "persistent-state-for-this-vm"
"""KubeVirt's name for the volume with a VM's UEFI variables and TPM state."""


@dataclass(frozen=True, kw_only=True)
class BackupExport:
    """Disks that KubeVirt temporarily exports over HTTPS, all at the same point in time."""

    disks: Mapping[str, tuple[str, str]]
    """By disk name: the URL of its data, and the URL of its map of written extents."""
    authority: str
    """The CA certificate of the export server, as PEM."""
    token: str
    """The path of the file with the token for the export server."""
    mark: str
    """The checkpoint from which KubeVirt will track changes after this point in time."""
    since: str | None
    """The checkpoint to which the exported changes are relative, or None for a full export."""
    memory: str
    """The path of the file in which the pod stores its state from the last sync."""


@dataclass(frozen=True, kw_only=True)
class SnapshotJob:
    """One recovery point to send: the VM, and where the pod finds its disks."""

    vm: str
    uuid: str
    host: str
    """Where the VM runs, for display only."""
    instant: datetime
    """No snapshot is older than this. In UTC, with millisecond precision."""
    definition: str
    not_frozen_why: str | None
    every_seconds: int
    disks: Mapping[str, str]
    """The disks that are attached to the pod as snapshots: the path of each one, by disk name."""
    state: str | None = None
    """The directory of `STATE_VOLUME`, or None if the VM has no such volume."""
    noted: tuple[str, ...] = ()
    """The disks that KubeVirt exports instead, because they have changed block tracking."""
    served: BackupExport | None = None
    """How to read those disks. None until the export is ready."""

    @property
    def volumes(self) -> tuple[str, ...]:
        """The names of all volumes that have snapshots, in order."""
        return (*self.disks, *([STATE_VOLUME] if self.state is not None else []))

    def to_json(self) -> str:
        return msgspec.json.encode(self).decode()


def read(text: str) -> SnapshotJob:
    """Parse the output of `SnapshotJob.to_json`. Raises ValueError."""
    return msgspec.json.decode(text, type=SnapshotJob)
