"""Convert the progress that 3.4.0 stored, so that its restore can be replaced, canceled or undone."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.resources.backup.restore import VELERO_RESTORE_LABEL, restore_name
from charts_py.restore.decisions.inventory import (
    MEMBER_CLAIMS,
    Storage,
    claim_reference,
    uid,
)
from charts_py.restore.decisions.progress import Progress, Volume
from charts_py.restore.decisions.switching import claim_for, claim_manifest
from charts_py.restore.decisions.workloads import claim_from_template

_UNCHANGED_FIELDS: Final = (
    *("id", "source", "loss", "keep_volumes", "started_at", "seconds", "incident", "finished_steps"),
    *("backup", "recovery_point", "retained_volumes", "replaced_database"),
)


def convert(fields: dict[str, Any], storage: Storage, workloads: Sequence[Manifest]) -> Progress:
    progress = Progress(is_format_1=True, **{name: fields[name] for name in _UNCHANGED_FIELDS})
    progress.stopped_database = bool(progress.replaced_database) and "retain" in progress.finished_steps
    progress.volumes = [Volume(claim=claim, method="empty", spec={}) for claim in fields["volumes"]]
    progress.before.time = progress.started_at
    if progress.loss is None:
        progress.incident = ""

    for step, deleted_claims in fields["replaced_claims"].items():
        for claim in MEMBER_CLAIMS if step == "etcd" else fields["volumes"]:
            progress.before.volumes[claim] = ""
            has_failed = any(each.startswith(f"PVC {claim}:") for each in fields["failures"])
            if has_failed or step not in progress.finished_steps:
                progress.switching.append(claim)
        for volume in storage.volumes.values():
            if text(volume, "spec", "claimRef", "uid") in deleted_claims:
                claim = claim_reference(volume)
                progress.before.volumes[claim] = uid(volume)
                progress.claims[claim] = claim_manifest(
                    claim_from_template(claim, workloads) or claim_for(volume)
                )

    for claim, live in storage.claims.items():
        if has_created(progress, live):
            progress.new_volumes.append(uid(storage.volume_of(claim)))
    if "verify" in progress.finished_steps and not progress.switching:
        progress.state = "finished"
    return progress


def has_created(progress: Progress, claim: Manifest | None) -> bool:
    """Return whether 3.4.0 created this live PVC. It may get its volume only after the conversion."""
    return text(claim, "metadata", "labels", VELERO_RESTORE_LABEL) == restore_name("files", progress.id)
