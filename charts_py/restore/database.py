"""Return PostgreSQL from its archive, and verify it.

CloudNativePG restores a database only when its Cluster is created. This module deletes the Cluster that is in
the way, and Argo CD creates the new one from Git.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import integer, mappings, text, value_at
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region, archives_across_regions
from charts_py.resources.postgresql import archive
from charts_py.restore import retention
from charts_py.restore.cluster import Cluster, Container
from charts_py.restore.decisions.database_plan import (
    GUIDE,
    Situation,
    bucket_key,
    decide,
    desired_directory,
    directory,
    has_condition,
    has_started,
)
from charts_py.restore.decisions.inventory import uid
from charts_py.restore.decisions.progress import Progress
from charts_py.restore.decisions.selection import Backup
from charts_py.restore.ownership import Owner
from charts_py.restore.polling import poll
from charts_py.restore.recovery import Recovery

_CLUSTERS: Final = "clusters.postgresql.cnpg.io"
_OBJECT_STORES: Final = "objectstores.barmancloud.cnpg.io"
_OF_DATABASE: Final = f"cnpg.io/cluster={names.POSTGRESQL}"
_CLIENT_SECRETS: Final = (f"{names.POSTGRESQL}-app", f"{names.POSTGRESQL}-ca")
_FENCE: Final = "cnpg.io/fencedInstances"
_MAX_FAILED_ATTEMPTS: Final = 3
"""The recovery Job itself gives up only after more than ten minutes."""

_LIST_DATABASES: Final = (
    "SELECT string_agg(datname || ' (' || pg_size_pretty(pg_database_size(oid)) || ')', ', ') "
    "FROM pg_database WHERE NOT datistemplate AND datname <> 'postgres'"
)


def select(cluster: Cluster, region: Region, progress: Progress, backups: Sequence[Backup]) -> None:
    """Record whether the restore includes PostgreSQL, and which Cluster it may delete."""
    if region.postgresql is None:
        return
    poll(cluster, lambda: _sync_obstacle(cluster, region))
    live = _find(cluster)
    location = names.CROSS_REGION_LOCATION if archives_across_regions(region) else names.BACKUP_LOCATION
    situation = Situation(
        region=region,
        live=live,
        object_store=cluster.find(_OBJECT_STORES, archive.store_name(region), names.NAMESPACE),
        # Barman recreates a deleted bucket, so only its content shows that it has survived.
        is_bucket_available=any(backup.location == location for backup in backups),
        recovery_point=progress.recovery_point,
    )
    plan = decide(situation)
    if plan.action == "keep":
        progress.not_restored.append(f"PostgreSQL: {plan.reason}")
    elif plan.action == "fail":
        progress.failures.append(f"PostgreSQL: {plan.reason}")
    elif plan.action == "replace" and progress.keep_volumes:
        progress.not_restored.append("PostgreSQL: you passed --keep-volumes")
    else:
        progress.restores_database = True
        if plan.action == "replace":
            progress.replaced_database = text(live, "metadata", "uid")


def _sync_obstacle(cluster: Cluster, region: Region) -> str | None:
    """Argo CD creates the new Cluster from the merged fleet file, which may differ from the local one."""
    assert region.postgresql is not None
    synced = cluster.find(f"novacronregions.{names.API_GROUP}", region.name, names.NAMESPACE)
    rebuilds = integer(synced, "spec", "postgresql", "rebuilds", default=0)
    restore_to = text(synced, "spec", "postgresql", "restoreTo") or None
    if (rebuilds, restore_to) != (region.postgresql.rebuilds, region.postgresql.restore_to):
        return "postgresql.rebuilds and restoreTo of the local fleet file are not synced"
    if cluster.find(_OBJECT_STORES, archive.store_name(region), names.NAMESPACE) is None:
        return "PostgreSQL's ObjectStore is not synced"
    _find(cluster)  # This fails until CloudNativePG's CRDs are installed.
    return None


def delete_previous(recovery: Recovery) -> None:
    """Delete the previous Cluster, or one whose recovery failed before the bucket's Secret was restored.

    The recovery then runs alongside the remaining steps.
    """
    cluster, progress = recovery.cluster, recovery.progress
    live = _find(cluster) if progress.restores_database else None
    if live is None:
        return
    if live["metadata"]["uid"] == progress.replaced_database:
        _stop(recovery.owner, live)
    elif not _failed_attempts(cluster, live):
        return

    owner, storage = recovery.owner, cluster.storage([names.NAMESPACE])
    for name, claim in storage.claims.items():
        is_owned = any(each["uid"] == uid(live) for each in mappings(claim, "metadata", "ownerReferences"))
        if is_owned and (volume := storage.volume_of(name)):
            retention.retain(owner, name, volume, is_temporary=False)
    # Clients may already have this password and CA, which would be deleted with their owner.
    for name in _CLIENT_SECRETS:
        if secret := cluster.find("secrets", name, names.NAMESPACE):
            owner.update(secret, {"metadata": {"ownerReferences": None}})
    # CloudNativePG has updated the status in the meantime.
    if (current := _find(cluster)) and uid(current) == uid(live):
        owner.delete(current)


def restart_if_stopped(owner: Owner) -> None:
    """Start the Cluster again that an interrupted restore stopped, but did not delete."""
    live = _find(owner.cluster) if owner.progress.stopped_database else None
    if live is not None and uid(live) == owner.progress.replaced_database:
        owner.update(live, {"metadata": {"annotations": {_FENCE: None}}})
    owner.progress.stopped_database = False


def _stop(owner: Owner, live: Manifest) -> None:
    """Shut PostgreSQL down, so that the primary archives its last changes."""
    cluster = owner.cluster
    if not text(live, "metadata", "annotations", _FENCE):
        owner.progress.stopped_database = True
    owner.update(live, {"metadata": {"annotations": {_FENCE: '["*"]'}}})

    def obstacle() -> str | None:
        for pod in cluster.items("pods", names.NAMESPACE, f"{_OF_DATABASE},cnpg.io/instanceRole=primary"):
            name = pod["metadata"]["name"]
            if _is_running(pod) and "PID" in cluster.execute(_server(name), "sh", "-c", "pg_ctl status || :"):
                return f"PostgreSQL is shutting down in pod {name}"
        return None

    owner.retry_until_done(obstacle)


def _is_running(pod: Manifest) -> bool:
    is_started = any("running" in each["state"] for each in mappings(pod, "status", "containerStatuses"))
    return is_started and "deletionTimestamp" not in pod["metadata"]


def verify(recovery: Recovery) -> None:
    cluster, progress = recovery.cluster, recovery.progress
    if not progress.restores_database:
        return
    _wait_for_recovery(recovery)
    live = _find(cluster)
    if live is None or not has_started(live):
        progress.failures.append(
            "PostgreSQL: it was not restored. Check postgresql.rebuilds, and that "
            f"{bucket_key(recovery.request.target)} has the archive. Read "
            f"`kubectl --context {shlex.quote(cluster.context)} logs -n "
            f"{names.NAMESPACE} -l cnpg.io/jobRole=full-recovery --all-containers`, and see {GUIDE}"
        )
        return

    databases = cluster.execute(_server(live["status"]["currentPrimary"]), "psql", "-Atc", _LIST_DATABASES)
    source = live["spec"]["bootstrap"]["recovery"]
    target = text(source, "recoveryTarget", "targetTime") or "the end"
    recovery.record_check(
        f"PostgreSQL was restored at {live['metadata']['creationTimestamp']} from the archive "
        f"{source['source']}, up to {target}: {databases.strip()}"
    )
    _take_base_backup(recovery)

    authority = cluster.find("secrets", f"{names.POSTGRESQL}-ca", names.NAMESPACE)
    if text(authority, "metadata", "creationTimestamp") > progress.recovery_point:
        progress.not_restored.append(
            "PostgreSQL's passwords and CA: they are new. Update your copies, and restart the clients"
        )


def _wait_for_recovery(recovery: Recovery) -> None:
    """Wait until the restored database is ready, or its recovery keeps failing."""
    cluster = recovery.cluster
    started_at = cluster.now()

    def obstacle() -> str | None:
        live = _find(cluster)
        if live is None or directory(live) != desired_directory(recovery.request.target):
            return "the new PostgreSQL Cluster is not synced. If Argo CD does not retry, sync it yourself"
        if _failed_attempts(cluster, live) >= _MAX_FAILED_ATTEMPTS:
            return None
        # A recovery, and the copy to each replica, report no progress. They fail if they cannot continue.
        if any(
            _is_running(pod)
            for pod in cluster.items("pods", names.NAMESPACE, f"{_OF_DATABASE},cnpg.io/jobRole")
        ):
            return f"PostgreSQL is copying its data ({(cluster.now() - started_at) // 60:.0f} min)"
        ready, instances = integer(live, "status", "readyInstances", default=0), live["spec"]["instances"]
        if ready < instances or not has_condition(live, "Ready"):
            phase = text(live, "status", "phase") or "new"
            return f"{ready} of {instances} PostgreSQL instances are ready ({phase})"
        is_standby = value_at(live, "spec", "replica", "enabled")
        if not is_standby and not has_condition(live, "ContinuousArchiving"):
            return "PostgreSQL has not archived a WAL file"
        return None

    recovery.owner.retry_until_done(obstacle)


def _take_base_backup(recovery: Recovery) -> None:
    """The restored database has a new directory, from which it cannot be restored without a base backup."""
    cluster, progress = recovery.cluster, recovery.progress
    name = f"{names.POSTGRESQL}-restored-{progress.id}"
    recovery.owner.create_if_missing(archive.base_backup(name))
    started_at = cluster.now()

    def obstacle() -> str | None:
        backup = cluster.find("backups.postgresql.cnpg.io", name, names.NAMESPACE)
        phase = text(backup, "status", "phase")
        if phase == "completed":
            recovery.record_check("PostgreSQL has a new base backup")
        elif phase == "failed":
            error = text(backup, "status", "error")
            progress.failures.append(f"PostgreSQL's new base backup: {error}; take one as in {GUIDE}")
        elif phase in ("started", "running"):
            return f"PostgreSQL's base backup is running ({(cluster.now() - started_at) // 60:.0f} min)"
        else:
            return f"PostgreSQL's base backup is {phase or 'pending'}"
        return None

    recovery.owner.retry_until_done(obstacle)


def _find(cluster: Cluster) -> Manifest | None:
    return cluster.find(_CLUSTERS, names.POSTGRESQL, names.NAMESPACE)


def _failed_attempts(cluster: Cluster, live: Manifest) -> int:
    """Return how often the Cluster's recovery has failed, or 0 if an attempt is running or has succeeded."""
    if has_started(live):
        return 0
    for job in cluster.items("jobs.batch", names.NAMESPACE, f"{_OF_DATABASE},cnpg.io/jobRole=full-recovery"):
        owners = [each["uid"] for each in mappings(job, "metadata", "ownerReferences")]
        can_succeed = value_at(job, "status", "active") or value_at(job, "status", "succeeded")
        if live["metadata"]["uid"] in owners and not can_succeed:
            return integer(job, "status", "failed", default=0)
    return 0


def _server(pod: str) -> Container:
    return Container(namespace=names.NAMESPACE, pod=pod, name="postgres")
