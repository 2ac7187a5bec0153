"""Configure the archive of a region's PostgreSQL, and the bootstrap of a database from an archive.

CloudNativePG's Barman Cloud plugin writes a daily base backup and all WAL files. Together they allow
point-in-time recovery to any moment in the last 30 days.

The directory is `novacron-postgresql-REBUILDS`, followed by `-pgVERSION` with `postgresql.upgradedTo`. It is
in `backup.crossRegion`, or in `backup.bucket` without that bucket or with `postgresql.archiveInRegion`.
Releases before 4.0.0 use only `backup.bucket`.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Any, Final
from urllib.parse import urlsplit

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.clouds import CLOUDS, S3
from charts_py.contract.labels import NO_BACKUP
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region, archives_across_regions, local_archive
from charts_py.contract.settings.compute import Resources, compute
from charts_py.contract.settings.databases import Archive
from charts_py.resources import pods, workload_identity
from charts_py.resources.objects import add_on

PLUGIN: Final = "barman-cloud.cloudnative-pg.io"
RETENTION_DAYS: Final = 30

SIDECAR_RESOURCES: Final[Resources] = compute("100m", "512Mi")
"""The resources of the plugin's sidecar in each server pod."""

PARALLEL_WAL_FILES: Final = 4
"""The sidecar runs one Python process for each file, and eight of them reach its memory limit.

A replica also runs them before it streams from a new primary, and commits wait for that replica meanwhile.
"""

database_object: Final = partial(
    add_on, namespace=names.NAMESPACE, app=names.POSTGRESQL, component="database", labels={NO_BACKUP: "true"}
)

_BACKUP_HOUR: Final = 1
_MINUTES_BETWEEN_REGIONS: Final = 7


def _archives(region: Region) -> dict[str, Archive]:
    """Return the archives that the database writes or reads, by the name of their Secret."""
    local, origin = local_archive(region), region.postgresql_origin
    used = {names.POSTGRESQL_ARCHIVE: local, names.POSTGRESQL_ORIGIN: origin}
    return {name: archive for name, archive in used.items() if archive is not None}


def store_name(region: Region) -> str:
    """Return the name of the ObjectStore that the database writes.

    Each bucket has its own name. The plugin caches an ObjectStore, so after an update in place, the first
    base backup could still reach the old bucket, and the status would list that bucket's backups.
    """
    return names.POSTGRESQL_CROSS_REGION if archives_across_regions(region) else names.POSTGRESQL_ARCHIVE


def schedule_prefix(region: Region) -> str:
    return names.POSTGRESQL_CROSS_REGION if archives_across_regions(region) else names.POSTGRESQL


def is_used(region: Region) -> bool:
    return bool(_archives(region))


def manifests(region: Region) -> list[Manifest]:
    local, origin = local_archive(region), region.postgresql_origin
    objects = []
    if local is not None:
        objects.append(_object_store(region, store_name(region), names.POSTGRESQL_ARCHIVE, local))
        objects.append(_scheduled_backup(region, local))
    if origin is not None:
        objects.append(_object_store(region, names.POSTGRESQL_ORIGIN, names.POSTGRESQL_ORIGIN, origin))
    return objects


def secrets(region: Region) -> dict[str, tuple[str, ...]]:
    """Return the required keys of each Secret with object storage credentials, by Secret name."""
    return {
        name: tuple(CLOUDS[archive.provider].object_store.secret_keys.values())
        for name, archive in _archives(region).items()
        if not _accepts_identity(region, archive)
    }


def identity(region: Region) -> workload_identity.Identity | None:
    """Return the workload identity of the database's pods, if any archive accepts it."""
    if any(_accepts_identity(region, archive) for archive in _archives(region).values()):
        return workload_identity.of_postgresql(region)
    return None


def _accepts_identity(region: Region, archive: Archive) -> bool:
    """Return whether the region has an identity for the archive. Another provider's storage needs a key."""
    is_same_cloud = archive.provider == region.provider and archive.bucket.endpoint is None
    return is_same_cloud and workload_identity.of_postgresql(region) is not None


def _credentials(region: Region, secret: str, archive: Archive) -> dict[str, Any]:
    store = CLOUDS[archive.provider].object_store
    if _accepts_identity(region, archive):
        return {store.identity_field: True}
    return {field: {"name": secret, "key": key} for field, key in store.secret_keys.items()}


def store_ports(region: Region) -> list[int]:
    """Return the ports of the object storage endpoints that the database reads or writes, if any."""
    endpoints = [archive.bucket.endpoint for archive in _archives(region).values()]
    return sorted({ports.url_port(urlsplit(endpoint or "https:")) for endpoint in endpoints})


def archiver_plugin(region: Region, local: Archive) -> dict[str, Any]:
    return {**_plugin(store_name(region), local), "isWALArchiver": True}


def bootstrap_source(region: Region) -> dict[str, Any] | None:
    """Return the external cluster from which the database is bootstrapped, or None if it starts empty.

    This is either the database that it replicates, or its own predecessor before a rebuild.
    """
    local, followed = local_archive(region), replica_source(region)
    follows = region.postgresql is not None and region.postgresql.replica_of is not None
    if local is not None and local.rebuilds and not follows:
        # Only the region's own archive contains the data that was written after a promotion.
        previous = replace(local, rebuilds=local.rebuilds - 1)
        name = server_name(previous.rebuilds, previous.upgraded_to)
        return {"name": name, "plugin": _plugin(store_name(region), previous)}
    return followed


def replica_source(region: Region) -> dict[str, Any] | None:
    """Return the external cluster that the database replicates, or replicated until it was promoted."""
    origin = region.postgresql_origin
    if origin is None:
        return None
    return {"name": origin.region, "plugin": _plugin(names.POSTGRESQL_ORIGIN, origin)}


def _plugin(store: str, archive: Archive) -> dict[str, Any]:
    directory = server_name(archive.rebuilds, archive.upgraded_to)
    return {"name": PLUGIN, "parameters": {"barmanObjectName": store, "serverName": directory}}


def server_name(rebuilds: int, upgraded_to: int | None) -> str:
    """Return the archive directory.

    Each rebuild has its own, because the plugin rejects a non-empty one. So does each major upgrade, because
    `pg_upgrade` returns to the first timeline, and the new WAL files could overwrite the old ones.
    """
    return f"{names.POSTGRESQL}-{rebuilds}{_version_suffix(upgraded_to)}"


def _version_suffix(upgraded_to: int | None) -> str:
    return "" if upgraded_to is None else f"{names.POSTGRESQL_VERSION_MARKER}{upgraded_to}"


def _object_store(region: Region, name: str, secret: str, archive: Archive) -> Manifest:
    """Return an ObjectStore that uses the workload identity, or otherwise the Secret `secret`."""
    store = CLOUDS[archive.provider].object_store
    address = store.url_template.format(name=archive.bucket.name, account=archive.bucket.account)
    configuration: dict[str, Any] = {
        "destinationPath": f"{address}/postgresql/{region.environment}/{archive.region}",
        store.credentials_field: _credentials(region, secret, archive),
    }
    if archive.bucket.endpoint is not None:
        configuration["endpointURL"] = archive.bucket.endpoint
    configuration["wal"] = {"compression": "zstd", "maxParallel": PARALLEL_WAL_FILES}
    configuration["data"] = {"compression": "lz4"}
    sidecar: dict[str, Any] = {"resources": SIDECAR_RESOURCES.manifest()}
    if store is S3:
        variables = {"AWS_DEFAULT_REGION": archive.bucket.region}
        if archive.bucket.endpoint is not None:
            # S3-compatible services do not support the checksums that the AWS SDK adds by default.
            variables["AWS_REQUEST_CHECKSUM_CALCULATION"] = "when_required"
            variables["AWS_RESPONSE_CHECKSUM_VALIDATION"] = "when_required"
        sidecar["env"] = pods.variables(variables)
    spec = {
        "configuration": configuration,
        "retentionPolicy": f"{RETENTION_DAYS}d",
        "instanceSidecarConfiguration": sidecar,
    }
    if region.backup.recovering:
        del spec["retentionPolicy"]
    return database_object("barmancloud.cnpg.io/v1", "ObjectStore", name, spec=spec)


def _scheduled_backup(region: Region, local: Archive) -> Manifest:
    """Return the daily backup. The first one runs immediately, because WAL files are useless without it.

    A major upgrade or a move to the other bucket renames the schedule, so that the new directory also gets an
    immediate backup.
    """
    name = schedule_prefix(region) + _version_suffix(local.upgraded_to)
    minute = _MINUTES_BETWEEN_REGIONS * region.position % 60
    spec = {
        # CloudNativePG's cron format begins with a seconds field.
        "schedule": f"0 {minute} {_BACKUP_HOUR} * * *",
        "immediate": True,
        **_backup_spec(),
    }
    return database_object("postgresql.cnpg.io/v1", "ScheduledBackup", name, spec=spec)


def base_backup(name: str) -> Manifest:
    return database_object("postgresql.cnpg.io/v1", "Backup", name, spec=_backup_spec())


def _backup_spec() -> dict[str, Any]:
    return {
        "cluster": {"name": names.POSTGRESQL},
        "method": "plugin",
        "pluginConfiguration": {"name": PLUGIN},
    }
