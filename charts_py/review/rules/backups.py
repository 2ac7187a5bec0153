"""Risks to Velero backups and to the PostgreSQL archive."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, sequence, string_set, value_at
from charts_py.contract.backup_coverage.declared import EXCLUDES_ANNOTATION, Exclusion, declared_claims
from charts_py.contract.backup_coverage.namespace_patterns import to_name
from charts_py.contract.backup_coverage.records import Selection
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, qualified_kind
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import POLICY_BINDING, POSTGRESQL, ObjectReview
from charts_py.review.postgresql import archive_of
from charts_py.review.rule_registry import on_apply

_SCHEDULE: Final = "Schedule.velero.io"
_LOCATION: Final = "BackupStorageLocation.velero.io"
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

_PAUSED_FOR_RECOVERY: Final = Finding(
    RiskRule.BACKUPS_END,
    "backups pause while the region is being restored",
    "remove backup.recovering as soon as the restore has finished",
    severity=Severity.WARNING,
)


_MOVE_GUIDE: Final = "docs/guides/postgresql.md#move-the-archive"

_LOCATION_MOVES: Final = Finding(
    RiskRule.BACKUPS_OUT_OF_SIGHT,
    "the backups at the old location can no longer be restored from here, and no longer expire",
    "copy them to the new location, or keep the old location until they have expired",
)
_STANDBY_MOVES: Final = Finding(
    RiskRule.BACKUPS_OUT_OF_SIGHT,
    "this region reads its source's archive from a new location, and a standby stops replicating if it has "
    "not replayed all of the old one",
    f"set postgresql.archiveInRegion in the source region, or follow {_MOVE_GUIDE}",
)


def is_for_recovery(review: ObjectReview, version: Manifest | None) -> bool:
    """Return whether `backup.recovering` caused this version of the object."""
    return review.built_in and _is_recovering(version)


def _is_recovering(manifest: Manifest | None) -> bool:
    return bool(value_at(manifest, "metadata", "annotations", labels.RECOVERING) == "true")


@on_apply
def backup_location_or_retention_changed(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    kind = qualified_kind(review.object)
    if review.updated and any(
        old and old != new for old, new in map(review.old_and_new, _ADDRESSES.get(kind, ()))
    ):
        is_origin = review.built_in and review.object.name == names.POSTGRESQL_ORIGIN
        yield _STANDBY_MOVES if is_origin else _LOCATION_MOVES
    if review.updated and kind in _RETENTION:
        old, new = review.old_and_new(_RETENTION[kind])
        has_archive = kind == _OBJECT_STORE or value_at(review.old, "spec", "backup", "barmanObjectStore")
        # A recovery suspends the retention. Every release marks it on the storage locations.
        is_resumed = review.built_in and not old and any(map(_is_recovering, cluster.previous(_LOCATION)))
        if has_archive and _expires_sooner(old, new) and not is_resumed:
            yield Finding(
                RiskRule.DATA_DELETED,
                f"the next backup deletes the base backups and WAL files that a recovery window of {new} "
                "does not need",
                "keep the retention policy, or first copy the part of the archive that you need",
            )
        elif old != new:
            consequence = f"backup retention changes from {old or 'the default'} to {new or 'the default'}"
            fix = "check it against how far back you must be able to restore"
            yield Finding(RiskRule.BACKUPS_KEPT_DIFFERENTLY, consequence, fix)


def _expires_sooner(old: object, new: object) -> bool:
    """Compare two policies of a PostgreSQL archive, which also apply to the existing backups."""
    return _retention_days(new) < _retention_days(old)


def _retention_days(policy: object) -> float:
    """Without a policy, an archive keeps everything."""
    match = re.fullmatch("([0-9]{1,9})([dwm])", str(policy))
    return int(match[1]) * _DAYS_PER_UNIT[match[2]] if match else math.inf


@on_apply
def postgresql_archive_moved(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(POSTGRESQL):
        return
    old, new = archive_of(review.old), archive_of(review.new)
    if (
        not old
        or not new
        or {old.store, new.store} != {names.POSTGRESQL_ARCHIVE, names.POSTGRESQL_CROSS_REGION}
    ):
        return
    buckets = ["backup.bucket", "backup.crossRegion"]
    source, target = buckets if new.store == names.POSTGRESQL_CROSS_REGION else reversed(buckets)
    yield Finding(
        RiskRule.BACKUPS_OUT_OF_SIGHT,
        f"the database starts to reach {target}, where it has no backup until the next base backup ends. "
        f"Its earlier archive stays in {source}, and no longer expires",
        f"give PostgreSQL access to {target} first, and follow {_MOVE_GUIDE}",
    )


@on_apply
def backups_stopped_or_narrowed(review: ObjectReview) -> Iterator[Finding]:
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
            yield Finding(RiskRule.BACKUPS_END, f"setting {path} to {json.dumps(value)} stops backups", fix)
    if review.is_a(POSTGRESQL) and _archives_wal(review.old) and not _archives_wal(review.new):
        yield Finding(RiskRule.BACKUPS_END, "WAL archiving stops, and with it point-in-time recovery", fix)
    if not review.is_a(_SCHEDULE):
        return
    for suffix in ("Namespaces", "Resources"):
        if lost := _no_longer_included(review, suffix):
            consequence = f"backups no longer include these {suffix.lower()}: {', '.join(sorted(lost))}"
            yield Finding(RiskRule.BACKUPS_END, consequence, fix)
    if review.turns_off("spec.template.hooks"):
        yield Finding(RiskRule.SNAPSHOT_WITHOUT_HOOK, "snapshots are only crash-consistent", "keep the hooks")


@on_apply
def public_password_refused(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """This is only a warning, because the manifests do not show which password a cluster has."""
    if review.adds(POLICY_BINDING, names.BACKUP_PASSWORD_POLICY) and any(cluster.previous(_SCHEDULE)):
        yield Finding(
            RiskRule.BACKUPS_END,
            "if the cluster has Velero's public password, backups stop until you replace it",
            f"run `novacron doctor --cluster`, and follow {names.BACKUP_PASSWORD_GUIDE} if it says so",
            severity=Severity.WARNING,
        )


@on_apply
def backups_widened(review: ObjectReview) -> Iterator[Finding]:
    if not (review.updated and review.is_a(_SCHEDULE)):
        return
    before, after = _selection(review.old), _selection(review.new)
    candidates = {*after.included, *before.excluded}
    added = [
        each for each in candidates if after.includes_namespace(each) and not before.includes_namespace(each)
    ]
    if added:
        yield Finding(
            RiskRule.BACKUPS_WIDENED,
            "the volumes and Secrets of these namespaces start to reach the bucket: "
            + ", ".join(sorted(added)),
            f"label each PVC or Secret that must stay out {labels.NO_BACKUP}=true",
        )


def _selection(schedule: Manifest | None) -> Selection:
    return Selection.of(mapping(schedule, "spec", "template"))


@on_apply
def volume_exclusion_changed(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if (
        review.old is None
        or review.new is None
        or not review.is_a("PersistentVolumeClaim", "StatefulSet.apps")
    ):
        return
    before, after = _exclusions(review.old), _exclusions(review.new)
    for name in sorted(before.keys() & after.keys()):
        if before[name] == after[name]:
            continue
        schedules = cluster.previous(_SCHEDULE) if after[name] else cluster.remaining(_SCHEDULE)
        if not any(_selection(each).includes_namespace(review.object.namespace) for each in schedules):
            continue
        if not after[name]:
            consequence = f"the volume {name} starts to reach the bucket"
            yield Finding(RiskRule.BACKUPS_WIDENED, consequence, f"keep its label {labels.NO_BACKUP}")
            continue

        consequence = f"the volume {name} is no longer backed up"
        if review.is_a("StatefulSet.apps"):
            consequence = (
                f"new PVCs of the template {name} are not backed up; existing ones need the label too"
            )
        fix = f"to keep its backups, remove the label {labels.NO_BACKUP} or its pod's {EXCLUDES_ANNOTATION}"
        yield Finding(RiskRule.BACKUPS_END, consequence, fix)


def _exclusions(manifest: Manifest) -> dict[str, bool]:
    """Return whether each PVC or PVC template of the object has the exclusion label, by its name."""
    claims = [each for each in declared_claims([manifest]) if each.manifest is not None]
    return {each.name: each.exclusion is Exclusion.BY_LABEL for each in claims}


def _archives_wal(cluster: Manifest | None) -> bool:
    plugins = sequence(cluster, "spec", "plugins")
    return bool(value_at(cluster, "spec", "backup", "barmanObjectStore")) or any(
        value_at(each, "isWALArchiver") and value_at(each, "enabled") is not False for each in plugins
    )


def _no_longer_included(review: ObjectReview, suffix: str) -> set[str]:
    sides = review.old, review.new
    before, after = (string_set(side, "spec", "template", f"included{suffix}") or {"*"} for side in sides)
    was_excluded, is_excluded = (string_set(side, "spec", "template", f"excluded{suffix}") for side in sides)
    dropped = set() if "*" in after else set(map(to_name, before)) - set(map(to_name, after))
    names = {"all that are not listed" if name == "*" else name for name in dropped}
    return names | (is_excluded - was_excluded)


@on_apply
def restore_committed(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a("Restore.velero.io") and review.old is None:
        overwrites = value_at(review.new, "spec", "existingResourcePolicy") == "update"
        yield Finding(
            RiskRule.BACKUP_RESTORED,
            "Velero restores the backup when this is synced"
            + (" and overwrites existing objects" * overwrites),
            "run restores manually instead of committing them",
            severity=Severity.DANGER if overwrites else Severity.WARNING,
        )
