"""Where backups lie: the region's own buckets, and how another cluster reads them."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.clouds import AZURE_BLOBS, CLOUDS, S3
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Bucket, Copies
from charts_py.resources.objects import add_on

API_VERSION: Final = "velero.io/v1"


def manifests(region: Region) -> list[Manifest]:
    """Locations to write to, and snapshot locations.

    Velero shows every backup that it finds in a location: each cluster has a prefix of its own, so that no
    cluster takes another's backups for its own and lets them expire. Other regions' locations come with a
    restore: Velero looks at each location every minute, and their number would grow with the square of the
    fleet.
    """
    locations: list[Manifest] = []
    backup = region.backup
    prefix = f"{region.environment}/{region.name}"
    if backup.bucket is not None:
        locations.append(
            _storage_location(
                names.BACKUP_LOCATION, region.provider, backup.bucket, prefix, "ReadWrite", default=True
            )
        )
        locations += _snapshot_locations(region.provider, backup.bucket)
    if backup.cross_region is not None:
        locations.append(
            _storage_location(
                names.CROSS_REGION_LOCATION, region.provider, backup.cross_region, prefix, "ReadWrite"
            )
        )
    return locations


def read_only_location(environment: str, backups: Copies) -> Manifest:
    """Where another region finds `copies`. Read-only, so that it can neither change them nor let them
    expire."""
    name = names.copies_location(backups.region)
    prefix = f"{environment}/{backups.region}"
    return _storage_location(name, backups.provider, backups.bucket, prefix, "ReadOnly")


def snapshot_location_names(region: Region) -> list[str]:
    bucket = region.backup.bucket
    locations = [] if bucket is None else _snapshot_locations(region.provider, bucket)
    return [location["metadata"]["name"] for location in locations]


def _storage_location(
    name: str, provider: str, bucket: Bucket, prefix: str, access: str, *, default: bool = False
) -> Manifest:
    store = CLOUDS[provider].object_store
    spec: dict[str, Any] = {
        "provider": store.velero_provider,
        "objectStorage": {"bucket": bucket.name, "prefix": prefix},
        "accessMode": access,
    }
    if default:
        spec["default"] = True
    if store is S3:
        spec["config"] = {"region": bucket.region}
        if bucket.endpoint is not None:
            # Such stores seldom have a DNS name for each bucket.
            spec["config"] |= {"s3Url": bucket.endpoint, "s3ForcePathStyle": "true"}
    elif store is AZURE_BLOBS and bucket.account is not None:
        spec["config"] = {"storageAccount": bucket.account, "useAAD": "true"}
    return _object("BackupStorageLocation", name, spec)


def _snapshot_locations(provider: str, bucket: Bucket) -> list[Manifest]:
    """For volumes that CSI can't snapshot; outside a cloud there is nobody to ask for those."""
    config = {
        key: value.format(region=bucket.region) for key, value in CLOUDS[provider].snapshot_config.items()
    }
    if not config:
        return []
    spec = {"provider": provider, "config": config}
    return [_object("VolumeSnapshotLocation", names.BACKUP_LOCATION, spec)]


def _object(kind: str, name: str, spec: dict[str, Any]) -> Manifest:
    return add_on(API_VERSION, kind, name, component="backup", namespace=names.VELERO_NAMESPACE, spec=spec)
