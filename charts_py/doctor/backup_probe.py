"""Test whether Velero can read a region's buckets, and whether a restore could download from them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from secrets import token_hex
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.poller import Poller
from charts_py.contract.region import Region
from charts_py.contract.scheduling import Object
from charts_py.doctor import results
from charts_py.doctor.results import fleet_line
from charts_py.doctor.workloads import of_kind
from charts_py.kubectl import Kubectl, RequestFailedError
from charts_py.resources import workload_identity
from charts_py.resources.prerequisites.network_policy_probe import OPTION
from charts_py.resources.prerequisites.prerequisites import AccessDenied, Prerequisite
from charts_py.restore import backup_files
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.errors import KubectlError, RestoreError
from charts_py.synth.streams import print_diagnostic

_VELERO_PATH: Final = f"/apis/velero.io/v1/namespaces/{names.VELERO_NAMESPACE}"
_LOCATIONS_PATH: Final = f"{_VELERO_PATH}/backupstoragelocations"

VELERO_TIMEOUT_SECONDS: Final = 60.0
"""How long Velero may take to validate a location or to sign a URL."""

_PERMISSIONS: Final = "docs/getting-started/providers.md#workload-identity"
_READ_LOGS: Final = f"read `kubectl logs deployment/{names.VELERO_SERVER} -n {names.VELERO_NAMESPACE}`"


def check_locations(
    region: Region, manifests: Sequence[Manifest], kubectl: Cluster, *, probe: bool
) -> Iterator[Prerequisite]:
    locations = of_kind(manifests, "BackupStorageLocation")
    response = kubectl.get(_LOCATIONS_PATH) if locations else None
    if response is None:
        return  # A missing Velero has its own row.
    if isinstance(response, AccessDenied):
        yield results.denied("backup locations", "BackupStorageLocations")
        return

    live_locations = {text(each, "metadata", "name"): each for each in mappings(response, "items")}
    for location in locations:
        name = location["metadata"]["name"]
        title = f"backup location {name}"
        live = live_locations.get(name, {})
        is_synced = all(
            mapping(live, "spec", key) == mapping(location, "spec", key)
            for key in ("objectStorage", "config")
        )
        if probe and not is_synced:
            yield _probe_copy(region, title, location, kubectl)
        elif is_synced or text(live, "status", "phase") == "Unavailable":
            yield _from_status(region, title, mapping(live, "status"))
        else:
            yield results.unknown(title, "not synced yet", f"add {OPTION} to test the bucket now")
        if probe and is_synced and text(live, "status", "phase") == "Available":
            yield _probe_download(name, kubectl)


def _probe_download(location: str, cluster: Cluster) -> Prerequisite:
    """Read the newest backup as a restore does. Unlike a backup, that needs a signed URL."""
    title = f"download from backup location {location}"
    response = cluster.get(f"{_VELERO_PATH}/backups")
    if isinstance(response, AccessDenied):
        return results.denied(title, "Backups")
    backups = [
        each
        for each in mappings(response, "items")
        if text(each, "spec", "storageLocation") == location and text(each, "status", "phase") == "Completed"
    ]
    if not backups:
        return results.unknown(title, "no completed backup", "run this command again after the first backup")

    newest = max(backups, key=lambda each: text(each, "status", "startTimestamp"))["metadata"]["name"]
    try:
        backup_files.read_contents(cluster, newest)
    except KubectlError as error:
        return results.unknown(
            title, f"not tested: {error}", "use an account that may create DownloadRequests"
        )
    except RestoreError as error:
        advice = (
            f"{_READ_LOGS}, and check that Velero may sign URLs ({_PERMISSIONS}). If the file is damaged, "
            "upgrade Velero's plugin and create a new backup"
        )
        return results.failed(title, str(error), advice)
    return results.passed(title, f"read backup {newest}")


def _from_status(region: Region, title: str, status: Object) -> Prerequisite:
    phase = text(status, "phase")
    if phase == "Available":
        return results.passed(title, phase)
    if not phase:
        return results.unknown(title, "Velero has not validated it", _READ_LOGS)

    remedy = f"the key in the Secret {names.VELERO_NAMESPACE}/cloud-credentials"
    if workload_identity.of_velero(region):
        remedy = f"the permissions of backup.identity.velero ({_PERMISSIONS})"
    elif region.cloud.identity_methods:
        remedy += f", or set {fleet_line('backup.identity.velero', 'IDENTITY')} ({_PERMISSIONS})"
    found = " ".join(f"{phase}: {text(status, 'message')}".split())
    return results.failed(title, found, f"check the bucket under `backup` and {remedy}")


def _probe_copy(region: Region, title: str, location: Manifest, kubectl: Kubectl) -> Prerequisite:
    """Have Velero validate a temporary copy, from which it neither imports nor expires backups."""
    name = f"{names.PRODUCT}-doctor-{token_hex(4)}"
    spec = {**location["spec"], "default": False, "accessMode": "ReadOnly", "backupSyncPeriod": "0s"}
    print_diagnostic(f"testing {title} with the temporary BackupStorageLocation {name}")
    try:
        kubectl.create(_LOCATIONS_PATH, {**location, "metadata": {"name": name}, "spec": spec})
        try:
            return _from_status(region, title, _wait_for_status(kubectl, f"{_LOCATIONS_PATH}/{name}"))
        finally:
            kubectl.disconnect()  # Ctrl-C also ends kubectl.
            kubectl.delete(f"{_LOCATIONS_PATH}/{name}")
    except RequestFailedError as error:
        advice = "use an account that may create and delete BackupStorageLocations"
        return results.unknown(title, f"not tested: {error}", advice)


def _wait_for_status(kubectl: Kubectl, path: str) -> Object:
    for _ in Poller(VELERO_TIMEOUT_SECONDS, interval=0.5):
        if "phase" in (status := mapping(kubectl.get(path), "status")):
            break
    return status
