"""List and order the etcd snapshots in a directory, and apply the retention policy.

Each `NAME.db` has a metadata file `NAME.json`, which is written last. A snapshot without one is incomplete.
"""

from __future__ import annotations

import json
import math
import re
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import msgspec

from charts_py.contract import path_checks
from dwcp_runtime.consensus_client.status import SnapshotStatus, Timestamp
from dwcp_runtime.process.synced_file import write_synced

MAX_SNAPSHOTS: Final = 24
"""The number of snapshots to keep per member: one day of hourly snapshots."""

MAX_AGE_SECONDS: Final = 7 * 24 * 3600
"""Older snapshots are deleted, except for the newest. This is the default retention of hourly backups."""

_NAME_PATTERN: Final = re.compile(r"-[0-9]{8}T[0-9]{6}Z-r[0-9]+\.db$")


@dataclass(frozen=True, kw_only=True)
class StoredSnapshot:
    status: SnapshotStatus
    path: Path
    epoch: int
    """The cluster's epoch when the snapshot was taken."""
    member: str
    """The name of the member that the snapshot was taken from."""
    mark: str | None = None
    """The cluster's mark, or None if an older agent took the snapshot."""

    @property
    def metadata_path(self) -> Path:
        return self.path.with_suffix(".json")

    def delete(self) -> None:
        """Delete the metadata first, so that an interrupted deletion leaves an incomplete snapshot."""
        self.metadata_path.unlink(missing_ok=True)
        self.path.unlink(missing_ok=True)

    def write(self) -> None:
        fields = {**vars(self.status), "epoch": self.epoch, "member": self.member, "mark": self.mark}
        write_synced(self.metadata_path, json.dumps(fields, indent=1).encode())


def list_snapshots(directory: Path) -> tuple[StoredSnapshot, ...]:
    """Return all complete snapshots, oldest first, skipping those that cannot be read."""
    snapshots = []
    for metadata_path in directory.glob("*.json"):
        try:
            fields = msgspec.json.decode(metadata_path.read_bytes(), type=dict[str, Any])
            snapshot = StoredSnapshot(
                status=msgspec.convert(
                    fields, SnapshotStatus, dec_hook=lambda _, seconds: Timestamp(seconds)
                ),
                path=metadata_path.with_suffix(".db"),
                epoch=int(fields["epoch"]),
                member=str(fields["member"]),
                mark=fields.get("mark"),
            )
        except (OSError, ValueError, TypeError, KeyError):
            continue
        if path_checks.is_file(snapshot.path):
            snapshots.append(snapshot)
    return oldest_first(snapshots)


def for_cluster(snapshots: Iterable[StoredSnapshot], mark: str | None) -> tuple[StoredSnapshot, ...]:
    """Exclude snapshots of other clusters, whose revisions and epochs are not comparable.

    Those are never deleted.
    """
    return tuple(each for each in snapshots if None in (each.mark, mark) or each.mark == mark)


def oldest_first(snapshots: Iterable[StoredSnapshot], *, now: float = math.inf) -> tuple[StoredSnapshot, ...]:
    """Sort snapshots by epoch and revision, which never decrease.

    A clock can go backward, so timestamps only break ties, and a timestamp in the future counts as the
    oldest.
    """
    return tuple(
        sorted(
            snapshots,
            key=lambda each: (
                each.epoch,
                each.status.revision,
                each.status.taken_at <= now,
                each.status.taken_at,
                each.status.name,
            ),
        )
    )


def expired(snapshots: Iterable[StoredSnapshot], *, now: float) -> tuple[StoredSnapshot, ...]:
    """Return the snapshots to delete: all beyond `MAX_SNAPSHOTS`, plus at most one that is too old.

    The newest is always kept. Only one is deleted for its age, because all of them look too old after the
    clock jumps forward.
    """
    older = oldest_first(snapshots, now=now)[:-1]
    surplus = older[: max(0, len(older) + 1 - MAX_SNAPSHOTS)]
    remaining = older[len(surplus) :]
    return (*surplus, *(each for each in remaining[:1] if now - each.status.taken_at > MAX_AGE_SECONDS))


def unfinished(directory: Path) -> tuple[Path, ...]:
    """Return the files of incomplete snapshots. Files that the agent did not name are ignored."""
    candidates = (each for each in directory.glob("*.db") if _NAME_PATTERN.search(each.name))
    return (
        *directory.glob(".*.new"),
        *(each for each in candidates if not path_checks.exists(each.with_suffix(".json"))),
    )


def file_name(member: str, *, taken_at: float, revision: int) -> str:
    return f"{member}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime(taken_at))}-r{revision}.db"
