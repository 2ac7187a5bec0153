"""Decide what a restore does with PostgreSQL. No I/O.

A database is identified by the archive directory that it writes to. Each value of `postgresql.rebuilds` has
its own directory, and an admission policy keeps an existing Cluster from moving to another one.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, Literal

from charts_py.contract.accessors import mappings, text, value_at
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region, archives_across_regions
from charts_py.resources.postgresql import archive

GUIDE: Final = "docs/guides/postgresql.md#restore-from-the-archive"

_INCREASE: Final = "increase postgresql.rebuilds by one, merge, and run the command with --start-over"


@dataclass(frozen=True)
class Plan:
    action: Literal["keep", "await", "replace", "fail"]
    """With `await`, CloudNativePG restores the database. With `replace`, the live Cluster is in its way."""
    reason: str = ""


@dataclass(frozen=True, kw_only=True)
class Situation:
    region: Region
    live: Manifest | None
    """The CloudNativePG Cluster."""
    object_store: Manifest | None
    is_bucket_available: bool
    recovery_point: str


def directory(live: Manifest | None) -> str:
    return _archive_parameter(live, "serverName")


def _archive_parameter(live: Manifest | None, name: str) -> str:
    for plugin in mappings(live, "spec", "plugins"):
        if plugin["name"] == archive.PLUGIN:
            return text(plugin, "parameters", name)
    return ""


def desired_directory(region: Region) -> str:
    assert region.postgresql is not None
    return archive.server_name(region.postgresql.rebuilds, region.postgresql.upgraded_to)


def bucket_key(region: Region) -> str:
    return "backup.crossRegion" if archives_across_regions(region) else "backup.bucket"


def has_started(live: Manifest | None) -> bool:
    """Return whether the Cluster has ever had a primary. Until then, it has no data of its own."""
    return bool(text(live, "status", "currentPrimary"))


def has_condition(manifest: Manifest | None, kind: str) -> bool:
    conditions = mappings(manifest, "status", "conditions")
    return any(each["type"] == kind and each["status"] == "True" for each in conditions)


def decide(situation: Situation) -> Plan:
    live, region = situation.live, situation.region
    is_current = directory(live) == desired_directory(region)
    if is_current and has_started(live) and _predates_backup(situation):
        return _plan_for_survivor(situation)
    if not situation.is_bucket_available:
        return Plan(
            "fail",
            f"it is not restored, because its archive is only in {bucket_key(region)}, which is unavailable "
            f"or has no Velero backups. If that bucket still has the archive, follow {GUIDE}. Otherwise, see "
            "docs/guides/postgresql.md#survive-the-loss-of-the-bucket",
        )
    if archive.bootstrap_source(region) is None:
        return Plan("fail", f"the fleet file creates it empty; {_INCREASE}")
    if is_current and _started_empty(live):
        return Plan("fail", f"it was created empty; follow {GUIDE}")
    if is_current or live is None:
        return Plan("await")
    return _plan_for_predecessor(situation)


def _plan_for_survivor(situation: Situation) -> Plan:
    """A replacement can also predate the backup, but it cannot write to the lost database's directory."""
    live = situation.live
    is_locked_out = situation.is_bucket_available and not has_condition(live, "ContinuousArchiving")
    if _started_empty(live) and is_locked_out:
        return Plan("fail", f"it cannot archive its WAL. If it is an empty replacement, {_INCREASE}")
    return Plan(
        "keep", f"it has existed since before the backup. To return it to an earlier time, see {GUIDE}"
    )


def _plan_for_predecessor(situation: Situation) -> Plan:
    """Replace a Cluster with another directory, unless the archive is known to lack its data."""
    live, settings = situation.live, situation.region.postgresql
    assert settings is not None
    if not has_started(live):
        return Plan("replace")
    if directory(live) != archive.server_name(settings.rebuilds - 1, settings.upgraded_to):
        return Plan(
            "fail",
            f"it archives to {directory(live) or 'no directory'}, but postgresql.rebuilds is "
            f"{settings.rebuilds}; set the next number after that directory's",
        )

    # A standby is rebuilt from its source's archive.
    if settings.replica_of is not None:
        return Plan("replace")
    if _archive_parameter(live, "barmanObjectName") != archive.store_name(situation.region):
        # The ObjectStore of the earlier archive has just been recreated, so its status lists no backups.
        if settings.restore_to is not None:
            return Plan("replace")
        return Plan(
            "fail",
            f"it does not archive to {bucket_key(situation.region)}, so that archive lacks its latest data; "
            "restore from the bucket that it uses, or set postgresql.restoreTo to a time before the archive "
            "moved. Then merge, and run the command with --start-over",
        )
    if has_condition(live, "ContinuousArchiving"):
        if _started_empty(live) and not _predates_backup(situation):
            return Plan("fail", "the archive contains only a database that was created after the backup")
        window = value_at(situation.object_store, "status", "serverRecoveryWindow", directory(live))
        if not text(window, "lastSuccessfulBackupTime"):
            return Plan("fail", f"its archive has no base backup; take one as in {GUIDE}")
    return Plan("replace")


def _predates_backup(situation: Situation) -> bool:
    return text(situation.live, "metadata", "creationTimestamp") <= situation.recovery_point


def _started_empty(live: Manifest | None) -> bool:
    return value_at(live, "spec", "bootstrap", "recovery") is None
