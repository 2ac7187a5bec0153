"""What a pod is told that sends snapshots of a machine's disks as a recovery point."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final

import msgspec

STATE_VOLUME: Final = "persistent-state-for-this-vm"
"""KubeVirt's name for the volume with what a machine keeps beside its disks."""


@dataclass(frozen=True, kw_only=True)
class BackupExport:
    """Disks that KubeVirt serves over HTTPS for a while, as of one instant."""

    disks: Mapping[str, tuple[str, str]]
    """Where each is read, and where it says what was written, by its name."""
    authority: str
    """Who vouches for that server, as PEM."""
    token: str
    """The file with what has to be said there."""
    mark: str
    """By which KubeVirt will tell what is written from the instant on."""
    since: str | None
    """The mark since which it tells that now; None: it doesn't."""
    memory: str
    """The file in which the pod remembers what the last copy had."""


@dataclass(frozen=True, kw_only=True)
class SnapshotJob:
    vm: str
    uuid: str
    host: str
    """Where it runs, for people."""
    instant: datetime
    """No snapshot is older. UTC, to the millisecond."""
    definition: str
    not_frozen_why: str | None
    every_seconds: int
    disks: Mapping[str, str]
    """Those that lie there as snapshots: where the pod finds each, by its name."""
    state: str | None = None
    """The folder of `STATE_VOLUME`; None: it has none."""
    noted: tuple[str, ...] = ()
    """Disks that KubeVirt serves, since it notes what is written to them."""
    served: BackupExport | None = None
    """How, as soon as it does."""

    @property
    def volumes(self) -> tuple[str, ...]:
        """All that there are snapshots of, in their order."""
        return (*self.disks, *([STATE_VOLUME] if self.state is not None else []))

    def to_json(self) -> str:
        return msgspec.json.encode(self).decode()


def read(text: str) -> SnapshotJob:
    """ValueError."""
    return msgspec.json.decode(text, type=SnapshotJob)
