"""Settings of a region's PostgreSQL and Redis."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar, Final

from charts_py.contract import third_party
from charts_py.contract.schema.patterns import DNS_NAME, IMAGE, QUANTITY, REGION_NAME, SINGLE_LINE, UTC_TIME
from charts_py.contract.schema.setting import CelRule, optional, setting, settings_class
from charts_py.contract.settings import conditions
from charts_py.contract.settings.compute import Resources, compute
from charts_py.contract.settings.platform import Bucket

MAX_POSTGRESQL_REPLICAS: Final = 9


@dataclass(frozen=True, kw_only=True)
class DatabaseVolume:
    """The data volume of each PostgreSQL server."""

    size: str = setting(
        "Requested size of each PostgreSQL instance's volume.", default="100Gi", pattern=QUANTITY
    )
    storage_class: str | None = optional(
        "Name of an existing StorageClass for new PostgreSQL volumes.",
        "NovaCron's class on a cloud provider, otherwise the cluster's default",
        pattern=DNS_NAME,
    )


@dataclass(frozen=True, kw_only=True)
class Postgresql:
    """A PostgreSQL primary and its replicas, run by CloudNativePG behind PgBouncer."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("promotedFrom",),
            message="replicaOf and promotedFrom are mutually exclusive: remove replicaOf to promote the "
            "database",
            cel="!has(self.promotedFrom) || !has(self.replicaOf)",
        ),
        CelRule(
            path=("restoreTo",),
            message="restoreTo applies only to a restore from the region's own archive: increase rebuilds by "
            "one and remove replicaOf, or remove restoreTo",
            cel="!has(self.restoreTo) || (self.rebuilds > 0 && !has(self.replicaOf))",
        ),
    )

    image: str = setting(
        "PostgreSQL container image. It must be compatible with CloudNativePG.",
        default=third_party.POSTGRESQL,
        pattern=IMAGE,
    )
    replicas: int = setting(
        "Number of replicas in addition to the primary. Replication is synchronous: enough replicas confirm "
        "each commit that it survives the loss of a zone. With 3, and only then, the loss of one of three "
        "zones can block writes.",
        default=4,
        minimum=2,
        maximum=MAX_POSTGRESQL_REPLICAS,
    )
    max_connections: int = setting(
        "Maximum number of concurrent client connections to PgBouncer. PostgreSQL's own `max_connections` "
        "is set under `configuration`.",
        default=1000,
        minimum=100,
        maximum=10000,
    )
    resources: Resources = setting(
        "CPU and memory of each PostgreSQL instance. The buffer sizes are derived from the memory request.",
        default_factory=lambda: compute("8", "16Gi"),
    )
    configuration: Mapping[str, str] | None = optional(
        "Parameters of `postgresql.conf`, such as `work_mem: 32MB`. They override the values that NovaCron "
        "derives from the memory request, and apply to the primary and its replicas.",
        "none",
        pattern=SINGLE_LINE,
        implied={},
    )
    volume: DatabaseVolume = setting(
        "Data volume of each PostgreSQL instance.", default_factory=DatabaseVolume
    )
    replica_of: str | None = optional(
        "Name of another region whose PostgreSQL this region replicates as a read-only standby. To promote "
        "the standby, replace this key with `promotedFrom`.",
        "none",
        pattern=REGION_NAME,
    )
    promoted_from: str | None = optional(
        "Name of the region that this PostgreSQL replicated before its promotion. The database replays the "
        "rest of that region's archive and then accepts writes.",
        "none",
        pattern=REGION_NAME,
    )
    rebuilds: int = setting(
        "Number of times that the database was restored from its archive. Increase it by one after the "
        "Cluster was lost or deleted, so that the new Cluster starts from the last archived state.",
        default=0,
        minimum=0,
    )
    restore_to: str | None = optional(
        "Time in UTC to which the restore recovers the database, such as `2026-03-01T09:30:00Z`. The "
        "restored database lacks all later transactions. It takes effect only when the Cluster is recreated.",
        "the end of the archive",
        pattern=UTC_TIME,
    )
    upgraded_to: int | None = optional(
        "Major version of `image` after a major upgrade, such as 18. Change both in one commit, which gives "
        "the database a new archive directory and a base backup. Keep it afterwards.",
        "none",
        minimum=16,
        only_if=(conditions.POSTGRESQL_ARCHIVE,),
    )

    archive_in_region: bool | None = optional(
        "Keeps the archive in `backup.bucket` instead of `backup.crossRegion`. The database then survives "
        "the loss of its region only through a standby.",
        "false",
        implied=False,
        only_if=(conditions.CROSS_REGION_BUCKET,),
    )

    @property
    def origin(self) -> str | None:
        """The region whose archive this database reads, if any."""
        return self.replica_of or self.promoted_from


@settings_class
class Archive:
    """The location of a region's PostgreSQL archive, which holds its base backups and WAL."""

    region: str = setting("Name of the region.", pattern=REGION_NAME)
    provider: str = setting("Cloud provider of the region.")
    bucket: Bucket = setting("The bucket that holds the archive.")
    rebuilds: int = setting(
        "The region's `postgresql.rebuilds`. Each rebuild archives to its own directory.", minimum=0
    )
    upgraded_to: int | None = optional("The region's `postgresql.upgradedTo`.")


@dataclass(frozen=True, kw_only=True)
class Redis:
    """A Redis Cluster for caching, run by the Opstree Redis operator."""

    image: str = setting(
        "Redis container image. It must be compatible with the Opstree Redis operator.",
        default=third_party.REDIS,
        pattern=IMAGE,
    )
    masters: int = setting(
        "Number of Redis masters (shards). Each master has one replica.", default=3, minimum=3, maximum=100
    )
    resources: Resources = setting(
        "CPU and memory of each Redis server. By default, `maxmemory` is 80% of the memory request, and "
        "Redis evicts the least recently used keys beyond that.",
        default_factory=lambda: compute("1", "10Gi"),
    )
    users: bool | None = optional(
        "Lets your apps create their own Redis users with `add_user`. It requires `secrets`, and changing it "
        "restarts the Redis pods.",
        "false",
        implied=False,
    )
    configuration: Mapping[str, str] | None = optional(
        "Directives of `redis.conf`, such as `maxmemory-policy: volatile-lru`. They override NovaCron's "
        "values and apply to masters and replicas. A change restarts the Redis pods.",
        "none",
        pattern=SINGLE_LINE,
        implied={},
    )
