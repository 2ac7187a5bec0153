"""Choose the Velero backup for a restore test (drill), build its Restore, and evaluate the outcome."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands, snapshot_restore
from dwcp_runtime.operator.decisions.conditions import parse_time
from dwcp_runtime.operator.kube.kind import RESTORES

SCHEDULE_LABEL: Final = "velero.io/schedule-name"
"""Velero's label for the schedule that created a backup."""

RESTORE_NAME_LABEL: Final = "velero.io/restore-name"
"""Velero's label for the Restore that created an object."""

_HOOK_NAME: Final = "rehearsal"

_LOCAL_LOCATIONS: Final = (names.BACKUP_LOCATION, names.CROSS_REGION_LOCATION)
"""The region's own storage locations. Other regions use the same schedule names, and their backups may be
visible here after a restore.
"""

_FINAL_PHASES: Final = frozenset({"Completed", "PartiallyFailed", "Failed", "FailedValidation"})


@dataclass(frozen=True, kw_only=True)
class SourceBackup:
    """The Velero backup that a drill restores."""

    name: str
    started_at: float
    """Unix timestamp of the start of the backup. The backup contains no later writes."""


def newest_backup(backups: Iterable[Manifest]) -> SourceBackup | None:
    """Return the newest completed backup from this region's own schedules, or None."""
    candidates = [
        SourceBackup(name=each["metadata"]["name"], started_at=parse_time(each["status"]["startTimestamp"]))
        for each in backups
        if (each.get("status") or {}).get("phase") == "Completed"
        and str(each["metadata"].get("labels", {}).get(SCHEDULE_LABEL, "")).startswith(f"{names.PRODUCT}-")
        and each["spec"].get("storageLocation") in _LOCAL_LOCATIONS
    ]
    return max(candidates, key=lambda each: each.started_at, default=None)


def restore_manifest(source: SourceBackup, *, wait_seconds: int) -> Manifest:
    """Build the Restore that puts the etcd snapshot into the drill's namespace and starts etcd from it."""
    exec_hook = {
        "container": names.CONSENSUS_BACKUP_CONTAINER,
        "command": list(commands.REHEARSE_COMMAND),
        "onError": "Fail",
        "waitTimeout": f"{wait_seconds}s",
        "execTimeout": f"{wait_seconds}s",
    }
    hook = {
        "name": _HOOK_NAME,
        "includedNamespaces": [names.DRILL_NAMESPACE],
        "includedResources": ["pods"],
        "postHooks": [{"exec": exec_hook}],
    }
    spec = snapshot_restore.restore_spec(names.DRILL_NAMESPACE, backupName=source.name)
    return RESTORES.manifest(names.DRILL, spec={**spec, "hooks": {"resources": [hook]}})


def is_drill_restore(restore: Manifest) -> bool:
    """Return whether `restore_manifest` built this Restore.

    A user may have created one with the same name.
    """
    hooks = (restore["spec"].get("hooks") or {}).get("resources") or ()
    return [(each["name"], each.get("includedNamespaces")) for each in hooks] == [
        (_HOOK_NAME, [names.DRILL_NAMESPACE])
    ]


def is_finished(restore: Manifest) -> bool:
    """Return whether the Restore has reached a final phase."""
    return _status(restore).get("phase") in _FINAL_PHASES


def failure_reason(restore: Manifest) -> str | None:
    """Return why a finished Restore failed the drill, or None if it passed."""
    status = _status(restore)
    phase, hooks = status["phase"], status.get("hookStatus") or {}
    backup = restore["spec"]["backupName"]
    if hooks.get("hooksFailed"):
        return f"etcd could not start from the snapshot in {backup}; see `velero restore logs {names.DRILL}`"
    if phase != "Completed":
        errors = [*(status.get("validationErrors") or ()), status.get("failureReason") or ""]
        details = "; ".join(filter(None, errors)) or f"see `velero restore logs {names.DRILL}`"
        return f"the restore of {backup} finished in phase {phase}: {details}"
    if not hooks.get("hooksAttempted"):
        return f"{backup} contains no etcd snapshot"
    return None


def _status(restore: Manifest) -> dict[str, Any]:
    return restore.get("status") or {}
