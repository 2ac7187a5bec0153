"""Where a region's PostgreSQL is archived, and how a database begins with what lies in an archive.

The barman-cloud plugin of CloudNativePG writes it: a base backup each day, and every change since. From both
a database is made as it was at any moment of the last month.
"""

from __future__ import annotations

from typing import Any, Final
from urllib.parse import urlsplit

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.clouds import CLOUDS, S3
from charts_py.contract.labels import NO_BACKUP
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import Resources, compute
from charts_py.contract.settings.databases import Archive
from charts_py.resources.objects import add_on

PLUGIN: Final = "barman-cloud.cloudnative-pg.io"
RETENTION_DAYS: Final = 30

SIDECAR_RESOURCES: Final[Resources] = compute("100m", "512Mi")
"""Of the plugin's container beside each server."""

_BACKUP_HOUR: Final = 1
_MINUTES_BETWEEN_REGIONS: Final = 7


def local_archive(region: Region) -> Archive | None:
    """The region's own archive, in the bucket of its backups; None without backups."""
    if region.postgresql is None or not region.backup.enabled or region.backup.bucket is None:
        return None
    return Archive(
        region=region.name,
        provider=region.provider,
        bucket=region.backup.bucket,
        rebuilds=region.postgresql.rebuilds,
    )


def is_used(region: Region) -> bool:
    """Whether the database writes an archive or begins with one."""
    return local_archive(region) is not None or region.postgresql_origin is not None


def manifests(region: Region) -> list[Manifest]:
    local, origin = local_archive(region), region.postgresql_origin
    objects = []
    if local is not None:
        objects += [_object_store(region, names.POSTGRESQL_ARCHIVE, local), _scheduled_backup(region)]
    if origin is not None:
        objects.append(_object_store(region, names.POSTGRESQL_ORIGIN, origin))
    return objects


def secrets(region: Region) -> dict[str, tuple[str, ...]]:
    """The keys of the Secrets that open the stores, by name."""
    local, origin = local_archive(region), region.postgresql_origin
    used = {names.POSTGRESQL_ARCHIVE: local, names.POSTGRESQL_ORIGIN: origin}
    return {
        name: tuple(CLOUDS[archive.provider].object_store.secret_keys.values())
        for name, archive in used.items()
        if archive is not None
    }


def store_ports(region: Region) -> list[int]:
    """The ports on which the stores answer that the database writes and reads; none without an archive."""
    endpoints = [
        archive.bucket.endpoint
        for archive in (local_archive(region), region.postgresql_origin)
        if archive is not None
    ]
    return sorted({ports.url_port(urlsplit(endpoint or "https:")) for endpoint in endpoints})


def archiver_plugin(local: Archive) -> dict[str, Any]:
    """The plugin as a Cluster names it, to archive."""
    return {**_plugin(names.POSTGRESQL_ARCHIVE, local.rebuilds), "isWALArchiver": True}


def bootstrap_source(region: Region) -> dict[str, Any] | None:
    """The external cluster that a database begins with: the one that it follows, or the one that it was
    before it was made anew. None for one that begins empty."""
    local, followed = local_archive(region), replica_source(region)
    follows = region.postgresql is not None and region.postgresql.replica_of is not None
    if local is not None and local.rebuilds and not follows:
        # What was written since a promotion lies here alone.
        previous = local.rebuilds - 1
        return {"name": _server_name(previous), "plugin": _plugin(names.POSTGRESQL_ARCHIVE, previous)}
    return followed


def replica_source(region: Region) -> dict[str, Any] | None:
    """The external cluster that a database follows, or followed until it was promoted."""
    origin = region.postgresql_origin
    if origin is None:
        return None
    return {"name": origin.region, "plugin": _plugin(names.POSTGRESQL_ORIGIN, origin.rebuilds)}


def _plugin(store: str, rebuilds: int) -> dict[str, Any]:
    return {"name": PLUGIN, "parameters": {"barmanObjectName": store, "serverName": _server_name(rebuilds)}}


def _server_name(rebuilds: int) -> str:
    """A database never writes where another one wrote: the plugin refuses an archive that is not empty."""
    return f"{names.POSTGRESQL}-{rebuilds}"


def _object_store(region: Region, name: str, archive: Archive) -> Manifest:
    """An ObjectStore, opened by the Secret of the same name."""
    store = CLOUDS[archive.provider].object_store
    address = store.url_template.format(name=archive.bucket.name, account=archive.bucket.account)
    configuration: dict[str, Any] = {
        "destinationPath": f"{address}/postgresql/{region.environment}/{archive.region}",
        store.credentials_field: {
            field: {"name": name, "key": key} for field, key in store.secret_keys.items()
        },
    }
    if archive.bucket.endpoint is not None:
        configuration["endpointURL"] = archive.bucket.endpoint
    configuration["wal"] = {"compression": "zstd", "maxParallel": 8}
    configuration["data"] = {"compression": "lz4"}
    sidecar: dict[str, Any] = {"resources": SIDECAR_RESOURCES.manifest()}
    if store is S3:
        variables = {"AWS_DEFAULT_REGION": archive.bucket.region}
        if archive.bucket.endpoint is not None:
            # Other stores than Amazon's don't know the checksums that its library adds.
            variables["AWS_REQUEST_CHECKSUM_CALCULATION"] = "when_required"
            variables["AWS_RESPONSE_CHECKSUM_VALIDATION"] = "when_required"
        sidecar["env"] = [{"name": key, "value": value} for key, value in variables.items()]
    return _object(
        "barmancloud.cnpg.io/v1",
        "ObjectStore",
        name,
        {
            "configuration": configuration,
            "retentionPolicy": f"{RETENTION_DAYS}d",
            "instanceSidecarConfiguration": sidecar,
        },
    )


def _scheduled_backup(region: Region) -> Manifest:
    """The first one at once: without a base backup an archive is worth nothing."""
    minute = _MINUTES_BETWEEN_REGIONS * region.position % 60
    return _object(
        "postgresql.cnpg.io/v1",
        "ScheduledBackup",
        names.POSTGRESQL,
        {
            # Its cron begins with seconds.
            "schedule": f"0 {minute} {_BACKUP_HOUR} * * *",
            "immediate": True,
            "cluster": {"name": names.POSTGRESQL},
            "method": "plugin",
            "pluginConfiguration": {"name": PLUGIN},
        },
    )


def _object(api_version: str, kind: str, name: str, spec: dict[str, Any]) -> Manifest:
    return add_on(
        api_version,
        kind,
        name,
        namespace=names.NAMESPACE,
        app=names.POSTGRESQL,
        component="database",
        labels={NO_BACKUP: "true"},
        spec=spec,
    )
