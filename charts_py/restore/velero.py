"""Start, observe and cancel Velero's Restores and downloads."""

from __future__ import annotations

import secrets
import shlex
from collections.abc import Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import integer, mapping, text, texts
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.wording import format_size
from charts_py.resources.backup.locations import velero_object
from charts_py.resources.backup.restore import RUN_LABEL, VELERO_RESTORE_LABEL, restore_name
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.ownership import Owner

DOWNLOADS: Final = "datadownloads.velero.io,podvolumerestores.velero.io"
REPOSITORIES: Final = "backuprepositories.velero.io"

_RESTORES: Final = "restores.velero.io"
_FINAL_PHASES: Final = ("Completed", "PartiallyFailed", "Failed", "FailedValidation", "Canceled")


def check_repository(owner: Owner) -> None:
    """Check that the bucket has its Kopia repository. Velero tests the password only when it reads data."""
    name, location = f"novacron-check-{owner.token}", owner.progress.location
    spec = {
        "backupStorageLocation": location,
        "volumeNamespace": names.NAMESPACE,
        "repositoryType": "kopia",
        "resticIdentifier": "",
        "maintenanceFrequency": "24h",
    }
    probe = velero_object("BackupRepository", name, labels={RUN_LABEL: owner.progress.id}, spec=spec)

    def open_and_delete() -> str | None:
        live = owner.create_if_missing(probe)
        status = mapping(live, "status")
        if status.get("phase") not in ("Ready", "NotReady"):
            return "Velero is opening the Kopia repository"
        owner.delete(live)
        if status["phase"] == "NotReady":
            raise RestoreError(
                f"Velero cannot open the Kopia repository in location {location}: {status.get('message')}. "
                "Choose a backup in another bucket, and add --start-over"
            )
        return None

    owner.retry_until_done(open_and_delete)


def start_restore(owner: Owner, restore: Manifest) -> Manifest:
    """Velero runs a Restore only once, so each attempt gets a new name."""
    metadata = restore["metadata"]
    return owner.create(
        {**restore, "metadata": {**metadata, "name": f"{metadata['name']}-{secrets.token_hex(2)}"}}
    )


def restores(owner: Owner, *contents: str) -> list[Manifest]:
    """Return this restore's Restores of the given contents, such as `files`."""
    prefixes = tuple(restore_name(each, owner.progress.id) for each in contents)
    candidates = owner.cluster.items(_RESTORES, names.VELERO_NAMESPACE)
    return [each for each in candidates if each["metadata"]["name"].startswith(prefixes)]


def is_finished(request: Manifest | None) -> bool:
    return text(request, "status", "phase") in _FINAL_PHASES


def failure(cluster: Cluster, request: Manifest) -> str | None:
    """Return why a finished Restore or download has failed, if it has."""
    name, status = request["metadata"]["name"], request["status"]
    if status["phase"] == "Completed":
        return None
    if request["kind"] != "Restore":
        return f"the download of its data is {status['phase']}: {text(status, 'message')}"
    outcome = "; ".join([status["phase"], *texts(status, "validationErrors")])
    return (
        f"Restore {name} is {outcome}; see "
        f"`velero --kubecontext {shlex.quote(cluster.context)} restore describe {name}`"
    )


def copied_size(cluster: Cluster, request: Manifest) -> str:
    downloads = _downloads_of(cluster, request) if request["kind"] == "Restore" else [request]
    return format_size(sum(integer(each, "status", "progress", "bytesDone", default=0) for each in downloads))


def _downloads_of(cluster: Cluster, restore: Manifest) -> list[Manifest]:
    selector = f"{VELERO_RESTORE_LABEL}={restore['metadata']['name']}"
    return cluster.items(DOWNLOADS, names.VELERO_NAMESPACE, selector)


def run_restore(owner: Owner, restore: Manifest) -> str | None:
    """Run a Restore to its end. Return a description of its failure, if it failed."""
    cluster = owner.cluster
    live = start_restore(owner, restore)
    name = live["metadata"]["name"]

    def obstacle() -> str | None:
        nonlocal live
        live = cluster.find(_RESTORES, name, names.VELERO_NAMESPACE) or live
        if is_finished(live):
            return None
        return f"Restore {name} is running ({copied_size(cluster, live)} copied)"

    owner.retry_until_done(obstacle)
    return failure(cluster, live)


def cancel_restores(owner: Owner, *contents: str, selectors: Sequence[str] = ()) -> None:
    """Cancel the downloads of these Restores and those that match a selector, and wait until they end.

    Velero runs one Restore at a time, and waits four hours for a download into a pod that never starts.
    """
    cluster = owner.cluster

    def cancel() -> str | None:
        running = [each for each in restores(owner, *contents) if not is_finished(each)]
        downloads = [each for restore in running for each in _downloads_of(cluster, restore)]
        for selector in selectors:
            downloads += cluster.items(DOWNLOADS, names.VELERO_NAMESPACE, selector)
        for download in downloads:
            if not is_finished(download):
                owner.update(download, {"spec": {"cancel": True}})
                running.append(download)
        if not running:
            return None
        return (
            f"Velero is canceling {running[0]['kind']} {running[0]['metadata']['name']}, which can take 5 "
            "minutes if a download has not started, or 30 minutes if its node agent stopped midway"
        )

    owner.retry_until_done(cancel)


def cancel_downloads(owner: Owner) -> None:
    selectors = [f"{RUN_LABEL}={owner.progress.id}", format_1_selector(owner.progress.id)]
    cancel_restores(owner, "state", "files", "secrets", selectors=selectors)


def format_1_selector(restore_id: str) -> str:
    """Return the selector of the helper pods and downloads that 3.4.0 created."""
    return f"{names.API_GROUP}/restore-helper={restore_name('files', restore_id)}"
