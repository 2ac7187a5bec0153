"""Store a requested recovery plan in the member's data directory until the agent executes or rejects it."""

from __future__ import annotations

import json
import secrets
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions import recovery_plan
from dwcp_runtime.consensus.decisions.recovery_plan import RecoveryPlan
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.process.synced_file import sync_directory, write_synced

PLAN_FILE: Final = "recover.json"
"""Holds the plan and the recovery's unique name."""

REJECTED_PLAN_FILE: Final = "recover.refused.json"
"""Holds the most recently rejected plan."""

RECOVERED_SNAPSHOT_FILE: Final = "recovered.db"
"""Holds all data from the plan's source until the recovery is complete."""

_NAME_FIELD: Final = "order"
"""The field of `PLAN_FILE` that holds the recovery's name, next to the plan's own fields."""


class RecoveryError(Exception):
    """A cluster cannot be restored from a plan or snapshot. The old data is still in place."""


@dataclass(frozen=True, kw_only=True)
class PendingRecovery:
    plan: RecoveryPlan
    name: str | None = None
    """The holder of the bootstrap grant for this epoch, or None until the recovery starts. The disk's ID
    cannot serve as the name: it changes during the recovery, and the same plan can be submitted twice.
    """

    def write(self, data: DataDir) -> None:
        fields = {**recovery_plan.as_json(self.plan), _NAME_FIELD: self.name}
        write_synced(data.root / PLAN_FILE, json.dumps(fields, indent=1).encode())


def read(data: DataDir) -> PendingRecovery | None:
    """Return the pending recovery, if any. Raises RecoveryError if the file is not a valid plan."""
    path = data.root / PLAN_FILE
    try:
        document = path.read_bytes()
        plan = recovery_plan.parse(document)
        name = json.loads(document).get(_NAME_FIELD)
    except FileNotFoundError:
        return None
    except (OSError, UserError) as error:
        raise RecoveryError(f"{path}: {error}. {cancel_hint(data.root)}") from error
    return PendingRecovery(plan=plan, name=name if isinstance(name, str) else None)


def submit(data: DataDir, plan: RecoveryPlan) -> bool:
    """Request a recovery. Return False if the same plan is already pending, in which case it continues.

    Raises:
        RecoveryError: A different plan is pending.
        OSError: The plan cannot be written.
    """
    pending = read(data)
    if pending is None:
        PendingRecovery(plan=plan).write(data)
    elif pending.plan != plan:
        raise RecoveryError(f"{data.root / PLAN_FILE} contains a different plan. {cancel_hint(data.root)}")
    return pending is None


def cancel_hint(root: Path) -> str:
    return (
        f"To cancel that recovery, remove {root / PLAN_FILE}. If you still need a recovery, create a new "
        "plan with `consensus recover`"
    )


def assign_name(data: DataDir, pending: PendingRecovery) -> str:
    """Return the recovery's name, generating and saving it on first use, before the grant records it."""
    if pending.name is not None:
        return pending.name
    name = f"recovery-{secrets.token_hex(16)}"
    PendingRecovery(plan=pending.plan, name=name).write(data)
    return name


def reject(data: DataDir) -> None:
    """Rename the plan file so that the plan is never executed, and delete the recovery's copies."""
    (data.root / PLAN_FILE).replace(data.root / REJECTED_PLAN_FILE)
    sync_directory(data.root)
    delete_copies(data)


def delete_copies(data: DataDir) -> None:
    """Delete a recovery's intermediate copies, which can be larger than the data itself.

    Nothing is deleted unless the member's own data is in place.
    """
    if data.has_log():
        for name in ("etcd.copy", "etcd.restored"):
            shutil.rmtree(data.root / name, ignore_errors=True)
        (data.root / RECOVERED_SNAPSHOT_FILE).unlink(missing_ok=True)


def cluster_mismatch(plan: RecoveryPlan, mark: str | None) -> str | None:
    """Return why the plan is not for the cluster with this mark, or None if it may be."""
    if None in (plan.mark, mark) or plan.mark == mark:
        return None
    return (
        f"the plan is for cluster {plan.mark}, but this member belongs to cluster {mark}; run the plan on "
        "a member of the cluster that it was created for"
    )


def unmet_precondition(data: DataDir, plan: RecoveryPlan) -> str | None:
    """Return why the plan cannot run on this member, with a remedy, or None if it can.

    Raises:
        DataDirError: The data directory cannot be read.
    """
    from_disk = plan.source.kind == "data-dir"
    if not path_checks.is_dir(data.root):
        reason = f"--data {data.root} does not exist; specify this member's data directory"
        return reason if from_disk else f"{reason}, or create it if the disk is new (mkdir -p {data.root})"
    if (mismatch := cluster_mismatch(plan, data.state().mark)) is not None:
        return mismatch
    source_dir = data.resolve_source(Path(plan.source.path))
    has_started = any(path_checks.exists(data.root / name) for name in (PLAN_FILE, RECOVERED_SNAPSHOT_FILE))
    if from_disk and not has_started and not has_data(source_dir):
        return (
            f"{source_dir} contains no data, but the plan recovers from it. Specify this member's data "
            "directory with --data, or create a new plan from the remaining data"
        )
    return None


def has_data(etcd_dir: Path) -> bool:
    return files.has_log(etcd_dir) or path_checks.is_file(files.database_path(etcd_dir))
