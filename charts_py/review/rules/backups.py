"""Risks to Velero backups and to the PostgreSQL archive."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import sequence, string_set, value_at
from charts_py.contract.manifest import Manifest, qualified_kind
from charts_py.contract.risks import RiskRule, Severity
from charts_py.resources.backup import password
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import POSTGRESQL, ObjectReview, Risk
from charts_py.review.rule_registry import on_apply

_SCHEDULE: Final = "Schedule.velero.io"
_LOCATION: Final = "BackupStorageLocation.velero.io"
_POLICY_BINDING: Final = "ValidatingAdmissionPolicyBinding.admissionregistration.k8s.io"
_OBJECT_STORE: Final = "ObjectStore.barmancloud.cnpg.io"
_ADDRESSES: Final = {
    _LOCATION: ("spec.objectStorage", "spec.provider", "spec.config"),
    _OBJECT_STORE: ("spec.configuration.destinationPath", "spec.configuration.endpointURL"),
    POSTGRESQL: (
        "spec.backup.barmanObjectStore.destinationPath",
        "spec.backup.barmanObjectStore.endpointURL",
    ),
}
_RETENTION: Final = {
    _SCHEDULE: "spec.template.ttl",
    _OBJECT_STORE: "spec.retentionPolicy",
    POSTGRESQL: "spec.backup.retentionPolicy",
}
_DAYS_PER_UNIT: Final = {"d": 1, "w": 7, "m": 31}
"""As Barman counts them."""
_STOPPING_VALUES: Final = {
    _SCHEDULE: (("spec.paused", True), ("spec.template.snapshotVolumes", False)),
    _LOCATION: (("spec.accessMode", "ReadOnly"),),
    "ScheduledBackup.postgresql.cnpg.io": (("spec.suspend", True),),
}
"""The values that stop backups."""

_PAUSED_FOR_RECOVERY: Final = Risk(
    RiskRule.BACKUPS_END,
    "backups pause while the region is being restored",
    "remove backup.recovering as soon as the restore has finished",
    reduced_severity=Severity.WARNING,
)


def is_for_recovery(review: ObjectReview, version: Manifest | None) -> bool:
    """Return whether `backup.recovering` caused this version of the object."""
    return review.built_in and value_at(version, "metadata", "annotations", labels.RECOVERING) == "true"


@on_apply
def backup_location_or_retention_changed(review: ObjectReview) -> Iterator[Risk]:
    kind = qualified_kind(review.object)
    if review.updated and any(
        old and old != new for old, new in map(review.old_and_new, _ADDRESSES.get(kind, ()))
    ):
        yield Risk(
            RiskRule.BACKUPS_OUT_OF_SIGHT,
            "the backups at the old location can no longer be restored from here, and no longer expire",
            "copy them to the new location, or keep the old location until they have expired",
        )
    if review.updated and kind in _RETENTION:
        old, new = review.old_and_new(_RETENTION[kind])
        has_archive = kind == _OBJECT_STORE or value_at(review.old, "spec", "backup", "barmanObjectStore")
        if has_archive and _expires_sooner(old, new) and not is_for_recovery(review, review.old):
            yield Risk(
                RiskRule.DATA_DELETED,
                f"the next backup deletes the base backups and WAL files that a recovery window of {new} "
                "does not need",
                "keep the retention policy, or first copy the part of the archive that you need",
            )
        elif old != new:
            consequence = f"backup retention changes from {old or 'the default'} to {new or 'the default'}"
            fix = "check it against how far back you must be able to restore"
            yield Risk(RiskRule.BACKUPS_KEPT_DIFFERENTLY, consequence, fix)


def _expires_sooner(old: object, new: object) -> bool:
    """Compare two policies of a PostgreSQL archive, which also apply to the existing backups."""
    return _retention_days(new) < _retention_days(old)


def _retention_days(policy: object) -> float:
    """Without a policy, an archive keeps everything."""
    match = re.fullmatch("([0-9]{1,9})([dwm])", str(policy))
    return int(match[1]) * _DAYS_PER_UNIT[match[2]] if match else math.inf


@on_apply
def backups_stopped_or_narrowed(review: ObjectReview) -> Iterator[Risk]:
    if not review.updated:
        return
    fix = "make sure that another backup covers the same data"
    for path, value in _STOPPING_VALUES.get(qualified_kind(review.object), ()):
        old, new = review.old_and_new(path)
        if new != value or old == value:
            continue
        if is_for_recovery(review, review.new) and not path.startswith("spec.template."):
            yield _PAUSED_FOR_RECOVERY
        else:
            yield Risk(RiskRule.BACKUPS_END, f"setting {path} to {json.dumps(value)} stops backups", fix)
    if review.is_a(POSTGRESQL) and _archives_wal(review.old) and not _archives_wal(review.new):
        yield Risk(RiskRule.BACKUPS_END, "WAL archiving stops, and with it point-in-time recovery", fix)
    if not review.is_a(_SCHEDULE):
        return
    for suffix in ("Namespaces", "Resources"):
        if lost := _no_longer_included(review, suffix):
            consequence = f"backups no longer include these {suffix.lower()}: {', '.join(sorted(lost))}"
            yield Risk(RiskRule.BACKUPS_END, consequence, fix)
    if review.turns_off("spec.template.hooks"):
        yield Risk(RiskRule.SNAPSHOT_WITHOUT_HOOK, "snapshots are only crash-consistent", "keep the hooks")


@on_apply
def public_password_refused(review: ObjectReview, cluster: ClusterChange) -> Iterator[Risk]:
    """This is only a warning, because the manifests do not show which password a cluster has."""
    is_added = review.old is None and review.is_a(_POLICY_BINDING) and review.object.name == password.POLICY
    if is_added and any(cluster.previous(_SCHEDULE)):
        yield Risk(
            RiskRule.BACKUPS_END,
            "if the cluster has Velero's public password, backups stop until you replace it",
            f"run `novacron doctor --cluster`, and follow {password.REPLACEMENT_GUIDE} if it says so",
            reduced_severity=Severity.WARNING,
        )


def _archives_wal(cluster: Manifest | None) -> bool:
    plugins = sequence(cluster, "spec", "plugins")
    return bool(value_at(cluster, "spec", "backup", "barmanObjectStore")) or any(
        value_at(each, "isWALArchiver") and value_at(each, "enabled") is not False for each in plugins
    )


def _no_longer_included(review: ObjectReview, suffix: str) -> set[str]:
    sides = review.old, review.new
    before, after = (string_set(side, "spec", "template", f"included{suffix}") or {"*"} for side in sides)
    was_excluded, is_excluded = (string_set(side, "spec", "template", f"excluded{suffix}") for side in sides)
    dropped = set() if "*" in after else before - after
    names = {"all that are not listed" if name == "*" else name for name in dropped}
    return names | (is_excluded - was_excluded)


@on_apply
def restore_committed(review: ObjectReview) -> Iterator[Risk]:
    if review.is_a("Restore.velero.io") and review.old is None:
        overwrites = value_at(review.new, "spec", "existingResourcePolicy") == "update"
        yield Risk(
            RiskRule.BACKUP_RESTORED,
            "Velero restores the backup when this is synced"
            + (" and overwrites existing objects" * overwrites),
            "run restores manually instead of committing them",
            reduced_severity=None if overwrites else Severity.WARNING,
        )
