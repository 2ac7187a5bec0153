"""The snapshots in a folder: what each is, which one is the newest, and which ones are to be deleted.

Beside `NAME.db` lies `NAME.json`, which is written last: a snapshot without it was never finished.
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

from dwcp_runtime.consensus_client.status import SnapshotStatus, Timestamp
from dwcp_runtime.process.synced_file import write_synced

MAX_SNAPSHOTS: Final = 24
"""How many snapshots of a member are kept: those of a day, one an hour."""

MAX_AGE_SECONDS: Final = 7 * 24 * 3600
"""Older snapshots are deleted, but never the newest one. The hourly backups are kept as long."""

_NAME_PATTERN: Final = re.compile(r"-[0-9]{8}T[0-9]{6}Z-r[0-9]+\.db$")


@dataclass(frozen=True, kw_only=True)
class StoredSnapshot:
    status: SnapshotStatus
    path: Path
    epoch: int
    """Of the group that it was taken of."""
    member: str
    """The name of the member that it was taken of."""
    mark: str | None = None
    """Of the group that it was taken of. None: an agent without marks took it."""

    @property
    def metadata_path(self) -> Path:
        return self.path.with_suffix(".json")

    def delete(self) -> None:
        """Deletes the description first: if the agent ends in between, the rest counts as unfinished."""
        self.metadata_path.unlink(missing_ok=True)
        self.path.unlink(missing_ok=True)

    def write(self) -> None:
        fields = {**vars(self.status), "epoch": self.epoch, "member": self.member, "mark": self.mark}
        write_synced(self.metadata_path, json.dumps(fields, indent=1).encode())


def list_snapshots(directory: Path) -> tuple[StoredSnapshot, ...]:
    """Every finished snapshot, oldest first. What can't be read is left out."""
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
        if snapshot.path.is_file():
            snapshots.append(snapshot)
    return oldest_first(snapshots)


def for_cluster(snapshots: Iterable[StoredSnapshot], mark: str | None) -> tuple[StoredSnapshot, ...]:
    """Without those of other groups, whose revisions and epochs say nothing of this one. Nobody deletes
    them."""
    return tuple(each for each in snapshots if None in (each.mark, mark) or each.mark == mark)


def oldest_first(snapshots: Iterable[StoredSnapshot], *, now: float = math.inf) -> tuple[StoredSnapshot, ...]:
    """Oldest first: by epoch and revision, which never go back. Clocks may, so times decide only between
    equal revisions, and a time that is yet to come counts as the oldest."""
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
    """Those to delete: all beyond the count, and one that is too old. Never the newest one.

    Only one is deleted for its age: when a clock was set forward, all of them look too old.
    """
    older = oldest_first(snapshots, now=now)[:-1]
    surplus = older[: max(0, len(older) + 1 - MAX_SNAPSHOTS)]
    remaining = older[len(surplus) :]
    return (*surplus, *(each for each in remaining[:1] if now - each.status.taken_at > MAX_AGE_SECONDS))


def unfinished(directory: Path) -> tuple[Path, ...]:
    """Files of snapshots that were begun and never finished. Files with other names are left alone."""
    candidates = (each for each in directory.glob("*.db") if _NAME_PATTERN.search(each.name))
    return (
        *directory.glob(".*.new"),
        *(each for each in candidates if not each.with_suffix(".json").exists()),
    )


def file_name(member: str, *, taken_at: float, revision: int) -> str:
    return f"{member}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime(taken_at))}-r{revision}.db"
