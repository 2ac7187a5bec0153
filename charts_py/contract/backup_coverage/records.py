"""Reduce Kubernetes and Velero objects to the few fields that the decision reads. Times are Unix times."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from fnmatch import fnmatchcase
from typing import Any, Final

from charts_py.contract import labels, names, selectors
from charts_py.contract.accessors import integer, mapping, mappings, string_map, text, texts, value_at
from charts_py.contract.backup_coverage.namespace_patterns import listed_namespaces
from charts_py.contract.cron import overdue_after

BACKUP_UID_LABEL: Final = "velero.io/backup-uid"

ETCD_SNAPSHOT: Final = "etcd"
"""Takes the place of a PVC's UID in the upload of the etcd snapshot, whose volume has no PVC."""

_MEMBER_CLAIM: Final = re.compile(f"{names.NAMESPACE}/{names.consensus_claim(names.CONSENSUS)}-[0-9]+")
_CLAIM_RESOURCES: Final = frozenset({"*", "persistentvolumeclaims", "persistentvolumeclaim", "pvc"})
_CLOUD_DISKS: Final = ("awsElasticBlockStore", "azureDisk", "gcePersistentDisk")


@dataclass(frozen=True, kw_only=True, slots=True)
class Claim:
    namespace: str
    name: str
    uid: str
    labels: Mapping[str, str]
    created_at: float
    volume: str
    storage_class: str | None
    size: str
    is_excluded: bool
    is_ephemeral: bool

    @classmethod
    def of(cls, manifest: object) -> Claim:
        owners = mappings(manifest, "metadata", "ownerReferences")
        return cls(
            namespace=text(manifest, "metadata", "namespace"),
            name=text(manifest, "metadata", "name"),
            uid=text(manifest, "metadata", "uid"),
            labels=string_map(manifest, "metadata", "labels"),
            created_at=_time(manifest, "metadata", "creationTimestamp"),
            volume=text(manifest, "spec", "volumeName"),
            storage_class=value_at(manifest, "spec", "storageClassName"),
            size=text(manifest, "spec", "resources", "requests", "storage"),
            is_excluded=has_exclusion_label(manifest),
            is_ephemeral=any(owner.get("kind") == "Pod" for owner in owners),
        )

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def is_etcd_member(self) -> bool:
        return _MEMBER_CLAIM.fullmatch(str(self)) is not None

    @property
    def is_postgresql(self) -> bool:
        return self.namespace == names.NAMESPACE and self.labels.get("cnpg.io/cluster") == names.POSTGRESQL


@dataclass(frozen=True, kw_only=True, slots=True)
class Volume:
    name: str
    phase_since: float
    storage_class: str
    size: str
    csi_driver: str
    is_host_path: bool
    is_cloud_disk: bool
    """Whether it has an in-tree type of which Velero's cloud plugins take native snapshots."""
    is_block: bool
    is_excluded: bool
    is_unreserved: bool
    """Whether any ReadWriteOnce PVC of its class can bind it."""

    @classmethod
    def of(cls, manifest: object) -> Volume:
        spec = mapping(manifest, "spec")
        is_available = text(manifest, "status", "phase") == "Available" and not spec.get("claimRef")
        return cls(
            name=text(manifest, "metadata", "name"),
            phase_since=_time(manifest, "status", "lastPhaseTransitionTime"),
            storage_class=text(spec, "storageClassName"),
            size=text(spec, "capacity", "storage"),
            csi_driver=text(spec, "csi", "driver"),
            is_host_path="hostPath" in spec,
            is_cloud_disk=any(each in spec for each in _CLOUD_DISKS),
            is_block=spec.get("volumeMode") == "Block",
            is_excluded=has_exclusion_label(manifest),
            is_unreserved=is_available and "ReadWriteOnce" in texts(spec, "accessModes"),
        )


@dataclass(frozen=True, kw_only=True, slots=True)
class Selection:
    """The PVCs that the spec of a backup asks for."""

    included: list[str]
    excluded: list[str]
    label_selectors: list[Mapping[str, Any]]
    has_claims: bool

    @classmethod
    def of(cls, spec: object) -> Selection:
        resources = texts(spec, "includedResources") or texts(spec, "includedNamespaceScopedResources")
        return cls(
            included=listed_namespaces(spec) or ["*"],
            excluded=texts(spec, "excludedNamespaces"),
            label_selectors=mappings(spec, "orLabelSelectors") or [mapping(spec, "labelSelector")],
            has_claims=not resources or any(each.lower() in _CLAIM_RESOURCES for each in resources),
        )

    def includes_namespace(self, namespace: str) -> bool:
        is_included = any(fnmatchcase(namespace, each) for each in self.included)
        return is_included and not any(fnmatchcase(namespace, each) for each in self.excluded)

    def mentions(self, namespace: str) -> bool:
        return any(fnmatchcase(namespace, each) for each in (*self.included, *self.excluded))

    def includes(self, claim: Claim) -> bool:
        # The pod that takes the etcd snapshot stands in for the members.
        wanted = labels.selector(names.CONSENSUS_BACKUP) if claim.is_etcd_member else claim.labels
        if not self.has_claims or not self.includes_namespace(claim.namespace):
            return False
        return any(selectors.matches(each, wanted) for each in self.label_selectors)


@dataclass(frozen=True, kw_only=True, slots=True)
class Schedule:
    is_generated: bool
    selection: Selection
    max_age: float
    """The seconds after which its newest backup is overdue."""

    @classmethod
    def of(cls, manifest: object) -> Schedule:
        try:
            max_age = overdue_after(text(manifest, "spec", "schedule"))
        except ValueError:
            # One invalid Schedule must not stop the check of all volumes.
            max_age = overdue_after("@daily")
        return cls(
            is_generated=text(manifest, "metadata", "name") in names.BACKUP_SCHEDULES,
            selection=Selection.of(mapping(manifest, "spec", "template")),
            max_age=max_age.total_seconds(),
        )


@dataclass(frozen=True, kw_only=True, slots=True)
class Backup:
    """A finished backup."""

    name: str
    uid: str
    selection: Selection
    started_at: float
    finished_at: float
    phase: str
    has_run_hook: bool
    has_native_snapshots: bool
    has_csi_snapshots: bool
    """Whether its CSI snapshots stay in the storage system instead of being uploaded."""

    @classmethod
    def of(cls, manifest: object) -> Backup:
        status = mapping(manifest, "status")
        moves_data = value_at(manifest, "spec", "snapshotMoveData")
        return cls(
            name=text(manifest, "metadata", "name"),
            uid=text(manifest, "metadata", "uid"),
            selection=Selection.of(mapping(manifest, "spec")),
            started_at=_time(status, "startTimestamp"),
            finished_at=_time(status, "completionTimestamp") or _time(status, "startTimestamp"),
            phase=text(status, "phase"),
            has_run_hook=integer(status, "hookStatus", "hooksAttempted", default=0) > 0,
            has_native_snapshots=_all_completed(status, "volumeSnapshots"),
            has_csi_snapshots=not moves_data and _all_completed(status, "csiVolumeSnapshots"),
        )

    @property
    def is_restorable(self) -> bool:
        return self.phase != "Failed"


@dataclass(frozen=True, kw_only=True, slots=True)
class Upload:
    """A DataUpload or PodVolumeBackup.

    Velero completes one even for an empty volume, and deletes it with its backup. It syncs only
    PodVolumeBackups from a bucket.
    """

    backup_uid: str
    claim_uid: str
    is_completed: bool
    is_file_system: bool

    @classmethod
    def of(cls, manifest: object) -> Upload:
        pod = mapping(manifest, "spec", "pod")
        pod_name = f"{text(pod, 'namespace')}/{text(pod, 'name')}"
        is_etcd = pod_name.startswith(f"{names.NAMESPACE}/{names.CONSENSUS_BACKUP}-")
        return cls(
            backup_uid=text(manifest, "metadata", "labels", BACKUP_UID_LABEL),
            claim_uid=ETCD_SNAPSHOT if is_etcd else text(manifest, "metadata", "labels", "velero.io/pvc-uid"),
            is_completed=text(manifest, "status", "phase") == "Completed",
            is_file_system=bool(pod),
        )


def _all_completed(status: object, counter: str) -> bool:
    completed = integer(status, f"{counter}Completed", default=0)
    return completed > 0 and completed == integer(status, f"{counter}Attempted", default=0)


def has_exclusion_label(manifest: object) -> bool:
    return text(manifest, "metadata", "labels", labels.NO_BACKUP) == "true"


def _time(value: object, *path: str) -> float:
    timestamp = text(value, *path)
    return datetime.fromisoformat(timestamp).timestamp() if timestamp else 0.0
