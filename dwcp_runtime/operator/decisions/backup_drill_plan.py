"""What a recovery drill restores, and whether that was a recovery."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands, snapshot_restore
from dwcp_runtime.operator.kube.kind import RESTORES

SCHEDULE_LABEL: Final = "velero.io/schedule-name"
"""The label by which Velero says which schedule made a backup."""

RESTORE_NAME_LABEL: Final = "velero.io/restore-name"
"""The label by which Velero says which Restore brought an object."""

_HOOK_NAME: Final = "rehearsal"

_LOCAL_LOCATIONS: Final = (names.BACKUP_LOCATION, names.CROSS_REGION_LOCATION)
"""Other regions have schedules of the same names, and a restore may have shown their backups here."""

_FINAL_PHASES: Final = frozenset({"Completed", "PartiallyFailed", "Failed", "FailedValidation"})


@dataclass(frozen=True, kw_only=True)
class SourceBackup:
    name: str
    started_at: float
    """In seconds since 1970. It holds nothing that was written later."""


def newest_backup(backups: Iterable[Manifest]) -> SourceBackup | None:
    """The newest whole backup that the region's own schedules have made."""
    candidates = [
        SourceBackup(name=each["metadata"]["name"], started_at=_parse_time(each["status"]["startTimestamp"]))
        for each in backups
        if (each.get("status") or {}).get("phase") == "Completed"
        and str(each["metadata"].get("labels", {}).get(SCHEDULE_LABEL, "")).startswith(f"{names.PRODUCT}-")
        and each["spec"].get("storageLocation") in _LOCAL_LOCATIONS
    ]
    return max(candidates, key=lambda each: each.started_at, default=None)


def restore_manifest(source: SourceBackup, *, wait_seconds: int) -> Manifest:
    """Velero's Restore: the snapshot comes into the drill's namespace, and a group is made of it there."""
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
    """Whether a Restore is one that `restore` gives. People may have made one of its name."""
    hooks = (restore["spec"].get("hooks") or {}).get("resources") or ()
    return [(each["name"], each.get("includedNamespaces")) for each in hooks] == [
        (_HOOK_NAME, [names.DRILL_NAMESPACE])
    ]


def is_finished(restore: Manifest) -> bool:
    """Whether Velero has done all that it will do."""
    return _status(restore).get("phase") in _FINAL_PHASES


def failure_reason(restore: Manifest) -> str | None:
    """Why an ended restore is no recovery; None if it is one."""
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


def _parse_time(timestamp: str) -> float:
    return datetime.fromisoformat(timestamp).timestamp()
