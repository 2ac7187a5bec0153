"""Choose the backup to restore, by the identity of its data.

An etcd cluster gets a random ID when it starts empty, and keeps it through every restore. A region that was
recreated therefore has backups with two IDs, and the later ID belongs to the empty replacement.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from itertools import groupby
from typing import Final, Literal

from charts_py.contract.program.user_error import UserError
from charts_py.resources.backup.plans import region_plans
from charts_py.restore.decisions.progress import Request

_ROWS_PER_ID: Final = 5
_MAX_AGE_OF_REPLACEMENT: Final = timedelta(hours=6)
"""An etcd cluster that has been backed up for longer may hold the data that the user wants back."""

Gaps = Literal["none", "surviving-teams", "teams", "unknown"]
"""`teams` are namespaces other than NovaCron's. With `unknown`, any data may be missing."""


@dataclass(frozen=True, kw_only=True)
class Backup:
    name: str
    started_at: str
    location: str
    phase: str
    has_snapshot: bool
    """Whether the backup took a fresh etcd snapshot and uploaded it."""
    data_id: str | None
    epoch: int = 1
    is_half_restored: bool = False
    """Whether the backup was taken while a restore had replaced only some of the data."""
    gaps: Gaps = "unknown"
    """Where a backup that has partially failed lacks data."""


def choose(
    request: Request,
    backups: Sequence[Backup],
    live_id: str | None,
    *,
    has_all_buckets: bool,
    is_accepted: bool,
) -> Backup:
    """Return the backup to restore. `is_accepted` is whether the operator reports no loss of etcd's data."""
    if request.backup is not None:
        return named_backup(backups, request.backup, needs_snapshot=not request.parts)
    if request.loss == "data" or request.parts:
        raise choice_required("the newest backups may also be corrupt")
    if not has_all_buckets:
        raise choice_required("an unavailable bucket may have newer backups")

    backup = default_backup(backups, live_id, _harmless_gaps(request))
    of_running = sum(each.data_id == live_id for each in backups) if live_id else 0
    backed_up_for = of_running * region_plans(request.target).hourly.longest_gap
    if backed_up_for > _MAX_AGE_OF_REPLACEMENT or (
        of_running and is_accepted and request.loss == "namespace"
    ):
        raise choice_required(f"the region has used another etcd cluster since backup {backup.name}")
    return backup


def _harmless_gaps(request: Request) -> Sequence[Gaps]:
    if request.is_into_other_region:
        return ("none", "surviving-teams", "teams")
    return ("none", "surviving-teams") if request.loss == "namespace" else ("none",)


def named_backup(backups: Sequence[Backup], name: str, *, needs_snapshot: bool = True) -> Backup:
    backup = next((each for each in backups if each.name == name), None)
    if backup is None:
        raise UserError(
            f"--backup {name}: no available bucket has a finished backup of that name; choose another"
        )
    if needs_snapshot and not backup.has_snapshot:
        raise UserError(f"--backup {name} has no etcd snapshot of its own; choose a backup of a schedule")
    return backup


def default_backup(backups: Sequence[Backup], live_id: str | None, harmless: Sequence[Gaps] = ()) -> Backup:
    """Return the newest complete backup of the lost data. `backups` are sorted newest first.

    Raises:
        UserError: The backups do not prove which data was lost.
    """
    complete = [
        each for each in backups if each.has_snapshot and (each.phase == "Completed" or each.gaps in harmless)
    ]
    if not complete:
        raise choice_required("no backup is complete")
    lost = [each for each in complete if live_id is None or each.data_id != live_id]
    if not lost:
        raise choice_required("every complete backup is of the etcd cluster that is running now")

    newest = lost[0]
    oldest = [each for each in backups if each.has_snapshot or each.data_id][-1]
    for backup in (newest, oldest):
        if backup.data_id is None:
            raise choice_required(f"the data in backup {backup.name} has no ID")
    if newest.data_id != oldest.data_id:
        raise choice_required(f"backup {newest.name} is of an etcd cluster that replaced an earlier one")
    if newest.is_half_restored:
        # An older backup would be complete, but the region may have been in service since.
        raise choice_required(f"backup {newest.name} is of a half-restored region")
    return newest


def choice_required(reason: str) -> UserError:
    return UserError(f"cannot choose a backup, because {reason}. Choose one with --backup NAME")


def was_in_service(backups: Sequence[Backup], live_id: str | None) -> bool:
    """Return whether the running etcd cluster may hold keys, unlike one that started during the recovery."""
    return live_id is None or any(each.data_id == live_id for each in backups)


def check_key_consent(
    request: Request, backups: Sequence[Backup], live_id: str | None, has_lease: bool
) -> None:
    is_replacement = request.loss in ("cluster", "namespace")
    may_hold_keys = not is_replacement or (has_lease and was_in_service(backups, live_id))
    if may_hold_keys and not request.replace_keys and not request.parts:
        raise UserError(
            f"the etcd cluster of {request.target.path} has been in service, and the restore replaces all of "
            "its keys. To accept that, add --replace-keys"
        )


def format_backups(backups: Sequence[Backup], live_id: str | None) -> list[str]:
    """Return the newest backups of each run of backups with the same ID."""
    lines = []
    for data_id, group in groupby(backups, key=lambda each: each.data_id):
        same_id = list(group)
        suffix = " (running now)" if data_id and data_id == live_id else ""
        lines.append(f"Backups of data {data_id or 'without an ID'}{suffix}:")
        for backup in same_id[:_ROWS_PER_ID]:
            state = backup.phase if backup.has_snapshot else "no etcd snapshot"
            if backup.is_half_restored:
                state = "half-restored"
            lines.append(f"  {backup.started_at}  {state:16}  {backup.name}")
        if older := same_id[_ROWS_PER_ID:]:
            lines.append(f"  and {len(older)} more since {older[-1].started_at}")
    return lines
