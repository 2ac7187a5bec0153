"""Format the results of `novacron restore run`, `cancel`, `undo` and `switch`."""

from __future__ import annotations

from typing import Any, Final

from charts_py.restore.decisions import lifecycle
from charts_py.restore.decisions.progress import Progress
from charts_py.restore.operations import Outcome
from charts_py.restore.recovery import Recovery

GUIDE: Final = "docs/guides/backup-and-restore.md"
_HALF_RESTORED: Final = f"The region is half-restored; see {GUIDE}#cancel-or-undo-a-restore."


def restore_json(recovery: Recovery) -> dict[str, Any]:
    progress = recovery.progress
    return {
        "context": recovery.cluster.context,
        "backup": progress.backup,
        "recovery_point": progress.recovery_point,
        "seconds": progress.seconds,
        "finished": progress.state == "finished",
        "verified": recovery.verified,
        "checked_earlier": _earlier_checks(recovery),
        "not_restored": progress.not_restored,
        "half_restored": recovery.half_restored,
        "failures": progress.failures,
        "retained_volumes": progress.retained_volumes,
        "surviving_volumes": recovery.surviving_volumes,
        "switch_command": recovery.survivors_command,
    }


def restore_lines(recovery: Recovery) -> list[str]:
    progress = recovery.progress
    if progress.state != "finished":
        return [f"Stopped after the step {progress.finished_steps[-1]}. The restore is not finished."]
    lines = [
        *(f"earlier run   {check}, at {time}" for check, time in _earlier_checks(recovery).items()),
        *(f"verified      {each}" for each in recovery.verified),
        *_retained_lines(progress),
        *(f"not restored  {each}" for each in progress.not_restored),
        *(f"not restored  PVC {each}: its restore was abandoned" for each in recovery.half_restored),
        *(f"FAILED        {each}" for each in progress.failures),
        f"Recovery point: {progress.recovery_point} (backup {progress.backup}). Time taken: "
        f"{progress.seconds} s.",
    ]
    for name, claim in recovery.surviving_volumes.items():
        lines.append(f"PersistentVolume {name} of {claim} survived, and is newer than the backup.")
    if recovery.survivors_command:
        lines.append(f"To use the surviving disks instead, run `{recovery.survivors_command}`.")
    if recovery.half_restored:
        lines.append(_HALF_RESTORED)
    if progress.failures:
        lines.append(f"The restore is incomplete; see {GUIDE}#if-the-restore-fails.")
    elif progress.loss is not None:
        lines.append(
            "To resume backups and public traffic, remove backup.recovering from the fleet file, and merge."
        )
    return lines


def _earlier_checks(recovery: Recovery) -> dict[str, str]:
    return {check: time for check, time in recovery.progress.checks.items() if check not in recovery.verified}


def rollback_json(outcome: Outcome, context: str) -> dict[str, Any]:
    return {
        "context": context,
        "backup": outcome.progress.backup,
        "state": outcome.progress.state,
        "verified": outcome.verified,
        "not_undone": outcome.not_undone,
        "half_restored": outcome.half_restored,
        "retained_volumes": outcome.progress.retained_volumes,
        "reverse_command": outcome.reverse_command,
    }


def rollback_lines(outcome: Outcome, region: str) -> list[str]:
    progress = outcome.progress
    state = f"partly {progress.state}" if outcome.has_failed else progress.state
    label = "FAILED        " if progress.state == "finished" else "not undone    "
    title = progress.title
    if progress.state == "undone":
        title = f"restore of backup {progress.backup}" if progress.backup else "switch"
    summary = f"The {title} is {state}."
    if not progress.volumes and progress.kind != "restore":
        summary = "No volume can be returned." if outcome.not_undone else "The volumes are already in use."
    if outcome.had_ended:
        summary = f"Nothing was canceled, because no matching operation is unfinished. {summary}"
    lines = [
        *(f"verified      {each}" for each in outcome.verified),
        *_retained_lines(progress),
        *(f"{label}{each}" for each in outcome.not_undone),
        *(f"not restored  PVC {each}" for each in outcome.half_restored),
        summary,
    ]
    reverse = outcome.reverse_command
    if (
        progress.kind == "restore"
        and progress.state == "canceled"
        and lifecycle.has_previous_volumes(progress)
    ):
        reverse = lifecycle.command("undo", region, progress)
    if reverse:
        lines.append(f"To return to the data from before the {progress.kind}, run `{reverse}`.")
    if outcome.half_restored:
        lines.append(_HALF_RESTORED)
    return lines


def _retained_lines(progress: Progress) -> list[str]:
    volumes = progress.retained_volumes
    return [f"retained      PersistentVolume {name} of {claim}" for name, claim in volumes.items()]
