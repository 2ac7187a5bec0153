"""List the backups of a region, in its own cluster or in that of another region.

The Lease `novacron-consensus-founding` in a backup identifies its data. Without it, `novacron restore run`
requires `--backup`.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import integer, text
from charts_py.contract.manifest import Manifest
from charts_py.kubectl import MAX_CONCURRENT_REQUESTS
from charts_py.resources.backup import locations, restore
from charts_py.restore import backup_files, marker
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions import backup_errors
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import BackupContents
from charts_py.restore.decisions.progress import Request
from charts_py.restore.decisions.selection import Backup, Gaps
from charts_py.restore.polling import poll
from charts_py.restore.region import LEASES, LOCATIONS, lease_epoch, lease_id
from charts_py.synth.streams import print_diagnostic

_BATCH_SIZE: Final = 32
"""Signed URLs expire after ten minutes, so only this many are requested at a time."""


def open_locations(cluster: Cluster, request: Request) -> dict[str, bool]:
    """Wait until Velero has listed the source's backups. Return whether each location is available."""
    if request.is_into_other_region:
        expected = restore.foreign_locations(request.source, request.target)
        for location in expected:
            cluster.apply_object(location)
    else:
        expected = locations.storage_locations(request.source)
    expected = [*expected, *_archived_locations(cluster, request.source.path)]
    available: dict[str, bool] = {}

    def obstacle() -> str | None:
        for manifest in expected[len(available) :]:
            name = manifest["metadata"]["name"]
            location = cluster.find(LOCATIONS, name, names.VELERO_NAMESPACE)
            if text(location, "status", "phase") == "Unavailable":
                print_diagnostic(f"warning: {text(location, 'status', 'message')}")
                available[name] = False
            elif text(location, "status", "lastSyncedTime"):
                available[name] = True
            else:
                return f"Velero has not listed the backups in location {name}"
        return None

    poll(cluster, obstacle)
    if not any(available.values()):
        raise RestoreError(
            f"Velero in context {cluster.context} cannot read any bucket of {request.source.path}; check its "
            "credential and the buckets in the fleet file"
        )
    return available


def _archived_locations(cluster: Cluster, source: str) -> list[Manifest]:
    """Return the user's read-only locations with backups of the region `source` that were moved aside.

    Their prefix ends with the region's own, as in `old/production/us-east-1`.
    """
    return [
        location
        for location in cluster.items(LOCATIONS, names.VELERO_NAMESPACE)
        if text(location, "spec", "accessMode") == "ReadOnly"
        and text(location, "spec", "objectStorage", "prefix").endswith(f"/{source}")
    ]


def foreign_objects(cluster: Cluster, source: str) -> list[Manifest]:
    """Return the locations that `open_locations` added for the region `source`, and Velero's objects in them.

    Deleting these objects leaves the buckets unchanged. The locations are first, because Velero lists the
    backups again while a location exists.
    """
    name = names.copies_location(source.rpartition("/")[2])
    objects = []
    for each in (name, f"{name}-primary"):
        location = cluster.find(LOCATIONS, each, names.VELERO_NAMESPACE)
        if location is not None and text(location, "spec", "objectStorage", "prefix") != source:
            continue
        resources, selector = (
            "backups.velero.io,backuprepositories.velero.io",
            f"velero.io/storage-location={each}",
        )
        objects += [location] if location else []
        objects += cluster.items(resources, names.VELERO_NAMESPACE, selector)
    return objects


def list_backups(cluster: Cluster, locations: Collection[str]) -> list[Backup]:
    """Return the finished backups in these locations, newest first."""
    manifests = {}
    for manifest in cluster.items("backups.velero.io", names.VELERO_NAMESPACE):
        has_data = text(manifest, "status", "phase") in ("Completed", "PartiallyFailed")
        if has_data and text(manifest, "spec", "storageLocation") in locations:
            manifests[manifest["metadata"]["name"]] = manifest
    contents = _read_identities(cluster, list(manifests))
    uploaded = _backups_with_snapshot_volume(cluster)
    gaps = _read_gaps(cluster, manifests, contents)

    backups = []
    for name, manifest in manifests.items():
        # Without the hook, the volume contains the snapshot of an earlier backup. Only the status shows the
        # hook, because Velero drops `spec.hooks` from the backups that it finds in a bucket.
        has_hook = integer(manifest, "status", "hookStatus", "hooksAttempted", default=0) > 0
        lease = contents[name].of(LEASES).get(f"{names.NAMESPACE}/{names.CONSENSUS_BOOTSTRAP_LEASE}")
        backup = Backup(
            name=name,
            started_at=text(manifest, "status", "startTimestamp"),
            location=manifest["spec"]["storageLocation"],
            phase=manifest["status"]["phase"],
            has_snapshot=has_hook and name in uploaded,
            data_id=lease_id(lease),
            epoch=lease_epoch(lease),
            is_half_restored=marker.is_in(contents[name]),
            gaps=gaps.get(name, "unknown"),
        )
        backups.append(backup)
    return sorted(backups, key=lambda each: each.started_at, reverse=True)


def _read_gaps(
    cluster: Cluster, manifests: Mapping[str, Manifest], contents: Mapping[str, BackupContents]
) -> dict[str, Gaps]:
    """Read the errors of the backups that have partially failed."""
    failed = [name for name, each in manifests.items() if each["status"]["phase"] == "PartiallyFailed"]
    namespaces = cluster.items("namespaces") if failed else []
    gaps: dict[str, Gaps] = {}
    for start in range(0, len(failed), _BATCH_SIZE):
        batch = failed[start : start + _BATCH_SIZE]
        result_urls = backup_files.signed_urls(cluster, "BackupResults", batch)
        volume_urls = backup_files.signed_urls(cluster, "BackupVolumeInfos", batch)
        for name in batch:
            try:
                results = backup_files.read_json(result_urls[name])
                backup = replace(contents[name], volumes=backup_files.read_json(volume_urls[name]) or [])
            except RestoreError as error:
                print_diagnostic(f"warning: {error}")
                continue
            count = integer(manifests[name], "status", "errors", default=0)
            gaps[name] = backup_errors.gaps(count, results, backup, namespaces)
    return gaps


def _backups_with_snapshot_volume(cluster: Cluster) -> set[str]:
    backups = set()
    for upload in cluster.items("podvolumebackups.velero.io", names.VELERO_NAMESPACE):
        pod = upload["spec"]["pod"]
        is_snapshot = pod["namespace"] == names.NAMESPACE and pod["name"].startswith(names.CONSENSUS_BACKUP)
        if is_snapshot and text(upload, "status", "phase") == "Completed":
            backups.add(text(upload, "spec", "tags", "backup"))
    return backups


def _read_identities(cluster: Cluster, backups: Sequence[str]) -> dict[str, BackupContents]:
    """Return each backup's Leases, ConfigMaps and Namespaces. One damaged backup does not hide the others."""
    contents: dict[str, BackupContents] = {}
    with ThreadPoolExecutor(MAX_CONCURRENT_REQUESTS) as pool:
        for start in range(0, len(backups), _BATCH_SIZE):
            batch = backups[start : start + _BATCH_SIZE]
            print_diagnostic(f"  reading backups {start + 1} to {start + len(batch)} of {len(backups)}")
            urls = backup_files.signed_urls(cluster, "BackupContents", batch)
            downloads = {
                name: pool.submit(backup_files.read_objects, urls[name], (LEASES, "configmaps", "namespaces"))
                for name in batch
            }
            for name, download in downloads.items():
                try:
                    contents[name] = BackupContents(objects=download.result())
                except RestoreError as error:
                    print_diagnostic(f"warning: {error}")
                    contents[name] = BackupContents(objects={})
    return contents
