"""Collect the records of a cluster, one object at a time, so that a reader can discard each page.

A backup ends as `PartiallyFailed` if a pod refers to a missing PVC.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text, value_at, walk
from charts_py.contract.backup_coverage.records import (
    BACKUP_UID_LABEL,
    ETCD_SNAPSHOT,
    Backup,
    Claim,
    Schedule,
    Upload,
    Volume,
    has_exclusion_label,
)

_UPLOAD_VERSIONS: Final = {"datauploads.velero.io": "v2alpha1", "podvolumebackups.velero.io": "v1"}

_BACKUPS_PER_REQUEST: Final = 50
"""Keeps the URL below the limits of proxies."""


@dataclass(frozen=True)
class Listing:
    """A collection to list, and the function that takes each of its objects."""

    resource: str
    """The plural name with its group."""
    add: Callable[[object], None]
    namespace: str = ""
    selector: str = ""
    version: str = "v1"
    is_optional: bool = False
    """Whether the cluster may lack the CRD."""

    @property
    def path(self) -> str:
        plural, _, group = self.resource.partition(".")
        root = f"/apis/{group}/{self.version}" if group else f"/api/{self.version}"
        return f"{root}/namespaces/{self.namespace}/{plural}" if self.namespace else f"{root}/{plural}"


class Inventory:
    def __init__(self, namespaces: Iterable[str], now: float) -> None:
        self.now = now
        self.namespaces = set(namespaces)
        self.excluded_namespaces: set[str] = set()
        self.claims: list[Claim] = []
        self.volumes: dict[str, Volume] = {}
        self.schedules: list[Schedule] = []
        self.backups: list[Backup] = []
        self.snapshot_drivers: set[str] = set()
        self.is_postgresql_archived = False
        self.mounted_claims: set[str] | None = None
        """None if the reader may not list pods. This only makes a cause less specific."""
        self._uploads: dict[str, dict[str, Upload]] = {}

    def listings(self) -> Iterator[Listing]:
        """Yield everything to read. Finish each listing before taking the next, which depends on it."""
        yield from self.storage_listings()
        yield Listing("backups.velero.io", self._add_backup, names.VELERO_NAMESPACE)
        if any(claim.is_postgresql for claim in self.claims):
            yield Listing(
                "clusters.postgresql.cnpg.io", self._add_postgresql, names.NAMESPACE, is_optional=True
            )

        # The default retention keeps about 300 uploads of each volume, and only the last few matter.
        uids = sorted({backup.uid for claim in self.claims for backup in self.recent_backups(claim)})
        for start in range(0, len(uids), _BACKUPS_PER_REQUEST):
            batch = ",".join(uids[start : start + _BACKUPS_PER_REQUEST])
            selector = f"{BACKUP_UID_LABEL} in ({batch})"
            for resource, version in _UPLOAD_VERSIONS.items():
                yield Listing(resource, self._add_upload_object, names.VELERO_NAMESPACE, selector, version)

    def storage_listings(self) -> Iterator[Listing]:
        """Yield the listings for a reader that adds the backups and their uploads itself."""
        yield Listing("schedules.velero.io", self._add_schedule, names.VELERO_NAMESPACE)
        yield Listing("namespaces", self._add_namespace)
        yield Listing("persistentvolumeclaims", self._add_claim)
        yield Listing("persistentvolumes", self._add_volume)
        yield Listing(
            "volumesnapshotclasses.snapshot.storage.k8s.io", self._add_snapshot_class, is_optional=True
        )

    def _add_schedule(self, manifest: object) -> None:
        schedule = Schedule.of(manifest)
        self.schedules.append(schedule)
        if schedule.is_generated:
            # A patch can add namespaces.
            self.namespaces.update(schedule.selection.included)

    def _add_namespace(self, manifest: object) -> None:
        if has_exclusion_label(manifest):
            self.excluded_namespaces.add(text(manifest, "metadata", "name"))

    def _add_claim(self, manifest: object) -> None:
        is_bound = text(manifest, "status", "phase") == "Bound"
        if is_bound and text(manifest, "metadata", "namespace") in self.namespaces:
            self.claims.append(Claim.of(manifest))

    def _add_volume(self, manifest: object) -> None:
        volume = Volume.of(manifest)
        self.volumes[volume.name] = volume

    def _add_snapshot_class(self, manifest: object) -> None:
        self.snapshot_drivers.add(text(manifest, "driver"))

    def _add_postgresql(self, cluster: object) -> None:
        if text(cluster, "metadata", "name") != names.POSTGRESQL:
            return

        # CloudNativePG also reports successful archiving if it has no archive, and discards the WAL.
        plugins = mappings(cluster, "spec", "plugins")
        has_archive = any(each.get("isWALArchiver") and each.get("enabled", True) for each in plugins)
        conditions = {each["type"]: each["status"] for each in mappings(cluster, "status", "conditions")}

        # A standby may lack the condition. Its data comes from the archive of its primary.
        is_standby = value_at(cluster, "spec", "replica", "enabled")
        status = conditions.get("ContinuousArchiving", "True" if is_standby else "Unknown")
        self.is_postgresql_archived = has_archive and status == "True"

    def _add_backup(self, manifest: object) -> None:
        is_finished = text(manifest, "status", "phase") in ("Completed", "PartiallyFailed", "Failed")
        is_of_other_region = text(manifest, "spec", "storageLocation").startswith(names.copies_location(""))
        if is_finished and not is_of_other_region:
            self.backups.append(Backup.of(manifest))

    def _add_upload_object(self, manifest: object) -> None:
        self.add_upload(Upload.of(manifest))

    def add_upload(self, upload: Upload) -> None:
        of_backup = self._uploads.setdefault(upload.backup_uid, {})
        if upload.is_completed or upload.claim_uid not in of_backup:
            of_backup[upload.claim_uid] = upload

    def set_pods(self, pods: Iterable[object]) -> None:
        self.mounted_claims = set()
        for pod in pods:
            if text(pod, "status", "phase") != "Running":
                continue
            mounts = {name for _, name in walk(pod, "spec.containers[].volumeMounts[].name")}
            for volume in mappings(pod, "spec", "volumes"):
                claim = text(volume, "persistentVolumeClaim", "claimName")
                if claim and volume.get("name") in mounts:
                    self.mounted_claims.add(f"{text(pod, 'metadata', 'namespace')}/{claim}")

    def volume_of(self, claim: Claim) -> Volume:
        """Return an empty record if the volume was deleted after its PVC was listed."""
        return self.volumes.get(claim.volume) or Volume.of({})

    def upload_of(self, claim: Claim, backup: Backup) -> Upload | None:
        return self._uploads.get(backup.uid, {}).get(ETCD_SNAPSHOT if claim.is_etcd_member else claim.uid)

    def schedules_of(self, claim: Claim) -> list[Schedule]:
        """Return NovaCron's schedules that include the PVC, or otherwise those of the user."""
        schedules = [each for each in self.schedules if each.selection.includes(claim)]
        return [each for each in schedules if each.is_generated] or schedules

    def recent_backups(self, claim: Claim) -> list[Backup]:
        """Return the backups that are recent by the PVC's most frequent schedule, whatever they contain."""
        schedules = self.schedules_of(claim) or self.schedules
        max_age = min((each.max_age for each in schedules), default=0.0)
        return [each for each in self.backups if self.now - each.finished_at <= max_age]
