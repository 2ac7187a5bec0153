"""The recovery that people want of this member's agent: a plan in the data folder, until it was carried out
or refused."""

from __future__ import annotations

import json
import secrets
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions import recovery_plan
from dwcp_runtime.consensus.decisions.recovery_plan import RecoveryPlan
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.process.synced_file import sync_folder, write_synced

FILE: Final = "recover.json"
"""The file in the data folder with the plan, and with a name of its own."""

REFUSED: Final = "recover.refused.json"
"""The same of the last one that was refused."""

RECOVERED: Final = "recovered.db"
"""The file in the data folder with everything that the source holds, until the recovery is done."""

_NAME: Final = "order"
"""The field of `FILE` with that name, beside the fields of the plan."""


class RecoveryError(Exception):
    """No group comes of a plan or a snapshot. The text says why; the old data is where it was."""


@dataclass(frozen=True, kw_only=True)
class WantedRecovery:
    plan: RecoveryPlan
    name: str | None = None
    """The holder that the grant names for this epoch; None until the recovery is begun. It is not the disk's
    instance: that one changes on the way, and the same plan may be wanted twice."""

    def write(self, data: DataDir) -> None:
        fields = {**recovery_plan.as_json(self.plan), _NAME: self.name}
        write_synced(data.root / FILE, json.dumps(fields, indent=1).encode())


def read(data: DataDir) -> WantedRecovery | None:
    """What the data folder says. Raises RecoveryError for a file that is no plan."""
    path = data.root / FILE
    try:
        document = path.read_bytes()
        plan = recovery_plan.parse(document)
        name = json.loads(document).get(_NAME)
    except FileNotFoundError:
        return None
    except (OSError, UserError) as error:
        raise RecoveryError(f"{path}: {error}. {how_to_give_up(data.root)}") from error
    return WantedRecovery(plan=plan, name=name if isinstance(name, str) else None)


def ask(data: DataDir, plan: RecoveryPlan) -> bool:
    """Ask for a recovery. False if the same one was asked for already; that one goes on. Raises RecoveryError
    if it is another one, and OSError."""
    found = read(data)
    if found is None:
        WantedRecovery(plan=plan).write(data)
    elif found.plan != plan:
        raise RecoveryError(f"{data.root / FILE} contains a different plan. {how_to_give_up(data.root)}")
    return found is None


def how_to_give_up(root: Path) -> str:
    return (
        f"To cancel that recovery, remove {root / FILE}. If you still need a recovery, create a new plan "
        "with `consensus recover`"
    )


def begun(data: DataDir, found: WantedRecovery) -> str:
    """Its name. It is in the file before it is in the grant. Raises OSError."""
    if found.name is not None:
        return found.name
    name = f"recovery-{secrets.token_hex(16)}"
    WantedRecovery(plan=found.plan, name=name).write(data)
    return name


def refuse(data: DataDir) -> None:
    """Rename the file of one that must not be carried out. Raises OSError."""
    (data.root / FILE).replace(data.root / REFUSED)
    sync_folder(data.root)
    delete_copies(data)


def delete_copies(data: DataDir) -> None:
    """Delete what a recovery has made on its way: it may take more room than the data itself. Nothing is
    deleted while the member's own data is not in its place. Raises OSError."""
    if data.has_log():
        for folder in ("etcd.copy", "etcd.restored"):
            shutil.rmtree(data.root / folder, ignore_errors=True)
        (data.root / RECOVERED).unlink(missing_ok=True)


def why_of_another_group(plan: RecoveryPlan, mark: str | None) -> str | None:
    """Why a plan is not for the group with this mark; None if nothing speaks against it."""
    if None in (plan.mark, mark) or plan.mark == mark:
        return None
    return (
        f"the plan is for cluster {plan.mark}, but this member belongs to cluster {mark}; run the plan on "
        "a member of the cluster that it was created for"
    )


def missing(data: DataDir, plan: RecoveryPlan) -> str | None:
    """What isn't there and the plan needs here, and what to do; None if nothing is missing. Raises
    DataDirError."""
    of_disk = plan.source.kind == "data-dir"
    if not data.root.is_dir():
        why = f"--data {data.root} does not exist; specify this member's data directory"
        return why if of_disk else f"{why}, or create it if the disk is new (mkdir -p {data.root})"
    if (other := why_of_another_group(plan, data.state().mark)) is not None:
        return other
    folder = data.folder_of(Path(plan.source.path))
    has_begun = any((data.root / name).exists() for name in (FILE, RECOVERED))
    if of_disk and not has_begun and not has_data(folder):
        return (
            f"{folder} contains no data, but the plan recovers from it. Specify this member's data "
            "directory with --data, or create a new plan from the remaining data"
        )
    return None


def has_data(folder: Path) -> bool:
    return files.has_log(folder) or files.database(folder).is_file()
