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

SCHEDULE: Final = "velero.io/schedule-name"
"""The label by which Velero says which schedule made a backup."""

RESTORED_BY: Final = "velero.io/restore-name"
"""The label by which Velero says which Restore brought an object."""

_HOOK: Final = "rehearsal"

_OWN_LOCATIONS: Final = (names.BACKUP_LOCATION, names.CROSS_REGION_LOCATION)
"""Other regions have schedules of the same names, and a restore may have shown their backups here."""

_ENDED: Final = frozenset({"Completed", "PartiallyFailed", "Failed", "FailedValidation"})


@dataclass(frozen=True, kw_only=True)
class Source:
    name: str
    begun: float
    """In seconds since 1970. It holds nothing that was written later."""


def newest(backups: Iterable[Manifest]) -> Source | None:
    """The newest whole backup that the region's own schedules have made."""
    found = [
        Source(name=each["metadata"]["name"], begun=_seconds(each["status"]["startTimestamp"]))
        for each in backups
        if (each.get("status") or {}).get("phase") == "Completed"
        and str(each["metadata"].get("labels", {}).get(SCHEDULE, "")).startswith(f"{names.PRODUCT}-")
        and each["spec"].get("storageLocation") in _OWN_LOCATIONS
    ]
    return max(found, key=lambda each: each.begun, default=None)


def restore(source: Source, *, wait_seconds: int) -> Manifest:
    """Velero's Restore: the snapshot comes into the drill's namespace, and a group is made of it there."""
    rehearsal = {
        "container": names.CONSENSUS_BACKUP_CONTAINER,
        "command": list(commands.REHEARSE_COMMAND),
        "onError": "Fail",
        "waitTimeout": f"{wait_seconds}s",
        "execTimeout": f"{wait_seconds}s",
    }
    hook = {
        "name": _HOOK,
        "includedNamespaces": [names.DRILL_NAMESPACE],
        "includedResources": ["pods"],
        "postHooks": [{"exec": rehearsal}],
    }
    spec = snapshot_restore.spec(names.DRILL_NAMESPACE, backupName=source.name)
    return RESTORES.made(names.DRILL, spec={**spec, "hooks": {"resources": [hook]}})


def is_drill(found: Manifest) -> bool:
    """Whether a Restore is one that `restore` gives. People may have made one of its name."""
    hooks = (found["spec"].get("hooks") or {}).get("resources") or ()
    return [(each["name"], each.get("includedNamespaces")) for each in hooks] == [
        (_HOOK, [names.DRILL_NAMESPACE])
    ]


def ended(restored: Manifest) -> bool:
    """Whether Velero has done all that it will do."""
    return _status(restored).get("phase") in _ENDED


def problem(restored: Manifest) -> str | None:
    """Why an ended restore is no recovery; None if it is one."""
    status = _status(restored)
    phase, hooks = status["phase"], status.get("hookStatus") or {}
    backup = restored["spec"]["backupName"]
    if hooks.get("hooksFailed"):
        return f"etcd could not start from the snapshot in {backup}; see `velero restore logs {names.DRILL}`"
    if phase != "Completed":
        said = [*(status.get("validationErrors") or ()), status.get("failureReason") or ""]
        why = "; ".join(filter(None, said)) or f"see `velero restore logs {names.DRILL}`"
        return f"the restore of {backup} finished in phase {phase}: {why}"
    if not hooks.get("hooksAttempted"):
        return f"{backup} contains no etcd snapshot"
    return None


def _status(restored: Manifest) -> dict[str, Any]:
    return restored.get("status") or {}


def _seconds(timestamp: str) -> float:
    return datetime.fromisoformat(timestamp).timestamp()
