"""A region's PostgreSQL: CloudNativePG runs a primary and its replicas, and PgBouncer stands before them.

Clients connect to the Service `novacron-postgresql-pooler`. The user, its password and the database are in
the Secret `novacron-postgresql-app`, which CloudNativePG makes.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names, third_party
from charts_py.contract.access import ports
from charts_py.contract.access.flows import POSTGRESQL_WORKLOADS
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import parse
from charts_py.contract.settings.compute import Resources, compute
from charts_py.contract.settings.databases import Postgresql
from charts_py.resources import pods
from charts_py.resources.mesh import sidecar
from charts_py.resources.network import policies as network_policies
from charts_py.resources.nodes import lost_node
from charts_py.resources.objects import add_on, disruption_budget
from charts_py.resources.postgresql import archive as postgresql_archive

DATABASE: Final = "app"
"""The database that is made for the clients, and the user that owns it."""

ZONES: Final = 3
"""Over so many a region spreads its servers."""

POOLER_COUNT: Final = 2
POOLER_RESOURCES: Final[Resources] = compute("250m", "128Mi")

POOLED_CONNECTIONS: Final = 80
"""What each pooler opens to the primary at most. A connection is a process there, with memory of its own."""

SERVER_CONNECTIONS: Final = 200
"""Room for both poolers, for replication and backups, and for clients that need a session of their own."""


def manifests(region: Region) -> list[Manifest]:
    settings = region.postgresql
    if settings is None:
        return []
    return [
        network_policies.client_ingress_policy(
            POSTGRESQL_WORKLOADS, ports.POSTGRESQL, labels.USES_POSTGRESQL
        ),
        *postgresql_archive.manifests(region),
        _cluster(region, settings),
        _pooler(region, settings),
        # For the poolers. The servers have budgets from CloudNativePG.
        disruption_budget(
            names.POSTGRESQL_POOLER, component="database", unhealthy_eviction=None, maxUnavailable=1
        ),
    ]


def externals(region: Region) -> tuple[ExternalObject, ...]:
    if region.postgresql is None:
        return ()
    return (
        _managed_workload("Pod", f"{names.POSTGRESQL}-1", names.POSTGRESQL),
        _managed_workload("Deployment.apps", names.POSTGRESQL_POOLER, names.POSTGRESQL_POOLER),
        *(
            ExternalObject.secret(name, "you, with the bucket's credentials", *keys)
            for name, keys in postgresql_archive.secrets(region).items()
        ),
    )


def _managed_workload(kind: str, name: str, app: str) -> ExternalObject:
    """app: the label of its pods."""
    return ExternalObject.create(
        kind, name, "CloudNativePG", namespace=names.NAMESPACE, labels=labels.selector(app)
    )


def parameters(settings: Postgresql) -> dict[str, str]:
    """Of `postgresql.conf`. A quarter of the memory is PostgreSQL's own cache, and three quarters are what it
    may expect to be cached by it and the kernel. The rest of the configuration is CloudNativePG's."""
    memory = parse(settings.resources.requests.memory).nano // 10**9
    derived = {
        "max_connections": str(SERVER_CONNECTIONS),
        "shared_buffers": _format_size(memory // 4),
        "effective_cache_size": _format_size(memory * 3 // 4),
        "work_mem": _format_size(memory // 1024),
        "maintenance_work_mem": _format_size(memory // 8),
    }
    configured = settings.configuration or {}
    # PostgreSQL ignores the case of parameter names.
    overridden = {name.lower() for name in configured}
    return {name: value for name, value in derived.items() if name not in overridden} | dict(configured)


def synchronous_replication(servers: int, zones: int = ZONES) -> dict[str, Any]:
    """How many replicas have a commit before the client hears of it. zones: two or more.

    CloudNativePG makes no replica the primary that could lack a commit: those that it reaches and those that
    confirm each commit must together be more than there are. That holds without the fullest zone if as many
    confirm as it has servers. Where fewer are left then to confirm the next commits, these have to do.
    """
    fullest = -(-servers // zones)
    remaining = servers - fullest - 1
    return {
        "method": "any",
        "number": fullest,
        "dataDurability": "required" if remaining >= fullest else "preferred",
        "failoverQuorum": True,
    }


def pooler_parameters(settings: Postgresql) -> dict[str, str]:
    """Of `pgbouncer.ini`. Each pooler takes all clients, because the other one may be gone."""
    return {
        "max_client_conn": str(settings.max_connections),
        "default_pool_size": str(POOLED_CONNECTIONS),
        "max_db_connections": str(POOLED_CONNECTIONS),
        "max_prepared_statements": "200",
    }


def _format_size(amount: int) -> str:
    """Bytes as PostgreSQL spells them, in the largest unit that is whole."""
    kilobytes = max(amount // 1024, 64)
    for factor, unit in ((1024**2, "GB"), (1024, "MB")):
        if kilobytes % factor == 0:
            return f"{kilobytes // factor}{unit}"
    return f"{kilobytes}kB"


def _cluster(region: Region, settings: Postgresql) -> Manifest:
    local_archive, source = (
        postgresql_archive.local_archive(region),
        postgresql_archive.bootstrap_source(region),
    )
    database = {"database": DATABASE, "owner": DATABASE}
    storage = {"size": settings.volume.size, "storageClass": settings.volume.storage_class}
    spec: dict[str, Any] = {
        "instances": 1 + settings.replicas,
        "imageName": region.images.of_others(settings.image),
        "inheritedMetadata": {
            "labels": {
                **labels.selector(names.POSTGRESQL),
                **sidecar.pod_labels(region, names.POSTGRESQL),
                # Copies of its volumes are of different instants. Its archive is its backup.
                labels.NO_BACKUP: "true",
            }
        },
        "priorityClassName": names.PRIORITY_SERVING,
        "resources": settings.resources.manifest(),
        "storage": {key: value for key, value in storage.items() if value is not None},
        "affinity": {"topologyKey": labels.HOSTNAME, "podAntiAffinityType": "preferred"},
        "topologySpreadConstraints": [pods.spread_over_zones(region, names.POSTGRESQL)],
        "primaryUpdateMethod": "switchover",
        "postgresql": {
            "parameters": parameters(settings),
            "synchronous": synchronous_replication(1 + settings.replicas),
        },
        "bootstrap": (
            {"initdb": {**database, "dataChecksums": True}}
            if source is None
            else {"recovery": {"source": source["name"], **database}}
        ),
    }
    origin = postgresql_archive.replica_source(region)
    if external := [each for each in (source, origin) if each is not None]:
        spec["externalClusters"] = external[:1] if source == origin else external
    if origin is not None:
        # A promoted server reads the archive of its source to the end, and without one its own.
        spec["replica"] = {"enabled": settings.replica_of is not None, "source": origin["name"]}
    if local_archive is not None:
        spec["plugins"] = [postgresql_archive.archiver_plugin(local_archive)]
    return _add_on("Cluster", names.POSTGRESQL, spec)


def _pooler(region: Region, settings: Postgresql) -> Manifest:
    """Connections are lent for a transaction each, so that few serve many clients."""
    container: dict[str, Any] = {"name": "pgbouncer", "resources": POOLER_RESOURCES.manifest()}
    image = region.images.of_others(third_party.PGBOUNCER)
    if image != third_party.PGBOUNCER:  # else CloudNativePG knows best
        container["image"] = image
    spec = {
        "cluster": {"name": names.POSTGRESQL},
        "type": "rw",
        "instances": POOLER_COUNT,
        "pgbouncer": {"poolMode": "transaction", "parameters": pooler_parameters(settings)},
        "template": {
            "metadata": {
                "labels": {
                    **labels.selector(names.POSTGRESQL_POOLER),
                    **sidecar.pod_labels(region, names.POSTGRESQL_POOLER),
                }
            },
            "spec": {
                "priorityClassName": names.PRIORITY_SERVING,
                "tolerations": lost_node.tolerations(),
                "topologySpreadConstraints": [pods.spread_over_zones(region, names.POSTGRESQL_POOLER)],
                "containers": [container],
            },
        },
    }
    return _add_on("Pooler", names.POSTGRESQL_POOLER, spec)


def _add_on(kind: str, name: str, spec: dict[str, Any]) -> Manifest:
    return add_on(
        "postgresql.cnpg.io/v1",
        kind,
        name,
        namespace=names.NAMESPACE,
        app=name,
        component="database",
        labels={labels.NO_BACKUP: "true"},
        spec=spec,
    )
