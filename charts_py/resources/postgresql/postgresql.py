"""Generate a region's PostgreSQL: a CloudNativePG Cluster with a primary and replicas, behind PgBouncer.

Clients connect to the Service `novacron-postgresql-pooler`. The user name, password and database name are in
the Secret `novacron-postgresql-app`, which CloudNativePG creates.

Four parameters follow the memory request: `shared_buffers` (1/4), `effective_cache_size` (3/4),
`maintenance_work_mem` (1/8) and `work_mem` (1/1024).

If the fullest of three zones has N instances, N replicas must confirm each commit.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names, third_party
from charts_py.contract.access import ports
from charts_py.contract.access.flows import POSTGRESQL_WORKLOADS
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region, local_archive
from charts_py.contract.schema.quantity import parse
from charts_py.contract.settings.compute import Resources, compute
from charts_py.contract.settings.databases import Postgresql
from charts_py.contract.zone_loss import servers_in_fullest_zone
from charts_py.resources import pods, volumes
from charts_py.resources.mesh import sidecar
from charts_py.resources.network import policies as network_policies
from charts_py.resources.nodes import lost_node
from charts_py.resources.objects import disruption_budget
from charts_py.resources.postgresql import archive as postgresql_archive
from charts_py.resources.postgresql import archive_policies, replica_repair

DATABASE: Final = "app"
"""The name of the application database, and of the user that owns it."""

POOLER_COUNT: Final = 2
POOLER_RESOURCES: Final[Resources] = compute("250m", "128Mi")

POOLED_CONNECTIONS: Final = 80
"""The maximum number of connections from each pooler to the primary. Each connection is a server process with
its own memory.
"""

SERVER_CONNECTIONS: Final = 200
"""Enough for both poolers, for replication and backups, and for clients that need their own session."""

SMART_SHUTDOWN_SECONDS: Final = 10
"""How long open sessions continue after an instance receives SIGTERM. An isolated primary is stopped after 30
seconds. With the default of 180, the poolers would still read outdated rows from it when its zone returns.
"""


def manifests(region: Region) -> list[Manifest]:
    settings = region.postgresql
    if settings is None:
        return []
    return [
        network_policies.client_ingress_policy(
            POSTGRESQL_WORKLOADS, ports.POSTGRESQL, labels.USES_POSTGRESQL
        ),
        *postgresql_archive.manifests(region),
        *archive_policies.manifests(region),
        *replica_repair.policy(),
        _cluster(region, settings),
        _pooler(region, settings),
        # This budget is for the poolers. CloudNativePG creates the budgets for the servers.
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
    """Return a workload that CloudNativePG creates. `app` is the `app` label of its pods."""
    return ExternalObject.create(
        kind, name, "CloudNativePG", namespace=names.NAMESPACE, labels=labels.selector(app)
    )


def parameters(settings: Postgresql) -> dict[str, str]:
    """Return the `postgresql.conf` parameters: defaults derived from the memory request, plus user overrides.

    A quarter of the memory is used for shared buffers, and three quarters are assumed to be cached by
    PostgreSQL and the kernel together. CloudNativePG sets the remaining parameters.
    """
    memory = parse(settings.resources.requests.memory).units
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


def synchronous_replication(servers: int) -> dict[str, Any]:
    """Return the settings for how many replicas must confirm a commit.

    As many replicas confirm as the fullest zone has servers, so each commit reaches two zones. That is also
    the lowest number with which CloudNativePG fails over after the loss of that zone: the reachable replicas
    plus those that confirm each commit must exceed the total number of replicas.
    """
    return {
        "method": "any",
        "number": servers_in_fullest_zone(servers),
        # With `preferred`, the primary would confirm commits alone when its replicas are gone.
        "dataDurability": "required",
        "failoverQuorum": True,
    }


def pooler_parameters(settings: Postgresql) -> dict[str, str]:
    """Return the `pgbouncer.ini` parameters. Each pooler accepts all clients, in case the other is down."""
    return {
        "max_client_conn": str(settings.max_connections),
        "default_pool_size": str(POOLED_CONNECTIONS),
        "max_db_connections": str(POOLED_CONNECTIONS),
        "max_prepared_statements": "200",
    }


def _format_size(amount: int) -> str:
    """Format a number of bytes for PostgreSQL, in the largest unit that gives a whole number."""
    kilobytes = max(amount // 1024, 64)
    for factor, unit in ((1024**2, "GB"), (1024, "MB")):
        if kilobytes % factor == 0:
            return f"{kilobytes // factor}{unit}"
    return f"{kilobytes}kB"


def _cluster(region: Region, settings: Postgresql) -> Manifest:
    source = postgresql_archive.bootstrap_source(region)
    pooler, namespace = names.POSTGRESQL_POOLER, names.NAMESPACE
    storage = {"size": settings.volume.size, "storageClass": volumes.postgresql_class(region, settings)}
    spec: dict[str, Any] = {
        "instances": 1 + settings.replicas,
        "imageName": region.images.of_others(settings.image),
        "inheritedMetadata": {
            "labels": {
                **labels.selector(names.POSTGRESQL),
                **sidecar.pod_labels(region, names.POSTGRESQL),
                # Velero would copy the volumes at different times. The archive is the database's backup.
                labels.NO_BACKUP: "true",
            }
        },
        "priorityClassName": names.PRIORITY_SERVING,
        "resources": settings.resources.manifest(),
        "storage": {key: value for key, value in storage.items() if value is not None},
        "affinity": {"topologyKey": labels.HOSTNAME, "podAntiAffinityType": "preferred"},
        "topologySpreadConstraints": [pods.spread_over_zones(region, names.POSTGRESQL)],
        # The poolers present the servers' certificate, so clients must find their name in it.
        "certificates": {"serverAltDNSNames": [pooler, f"{pooler}.{namespace}", f"{pooler}.{namespace}.svc"]},
        "primaryUpdateMethod": "switchover",
        "smartShutdownTimeout": SMART_SHUTDOWN_SECONDS,
        "postgresql": {
            "parameters": parameters(settings),
            "synchronous": synchronous_replication(1 + settings.replicas),
        },
        "bootstrap": _bootstrap(settings, source),
    }
    origin = postgresql_archive.replica_source(region)
    external = [cluster for cluster in (source, origin) if cluster is not None]
    if external:
        spec["externalClusters"] = external[:1] if source == origin else external
    if origin is not None:
        # A promoted server reads its source's archive to the end. Without a source, it would read its own.
        spec["replica"] = {"enabled": settings.replica_of is not None, "source": origin["name"]}
    if own_archive := local_archive(region):
        spec["plugins"] = [postgresql_archive.archiver_plugin(region, own_archive)]
    if identity := postgresql_archive.identity(region):
        spec["inheritedMetadata"]["labels"].update(identity.method.pod_labels)
        if identity.annotations:
            spec["serviceAccountTemplate"] = {"metadata": {"annotations": identity.annotations}}
    return _add_on("Cluster", names.POSTGRESQL, spec)


def _bootstrap(settings: Postgresql, source: dict[str, Any] | None) -> dict[str, Any]:
    database = {"database": DATABASE, "owner": DATABASE}
    if source is None:
        return {"initdb": {**database, "dataChecksums": True}}
    recovery = {"source": source["name"], **database}
    if settings.restore_to is not None:
        recovery["recoveryTarget"] = {"targetTime": settings.restore_to}
    return {"recovery": recovery}


def _pooler(region: Region, settings: Postgresql) -> Manifest:
    """Return the Pooler. It pools by transaction, so that a few connections serve many clients."""
    container: dict[str, Any] = {"name": "pgbouncer", "resources": POOLER_RESOURCES.manifest()}
    image = region.images.of_others(third_party.PGBOUNCER)
    if image != third_party.PGBOUNCER:  # otherwise let CloudNativePG choose the image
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
    return postgresql_archive.database_object("postgresql.cnpg.io/v1", kind, name, app=name, spec=spec)
