"""The allowed connections of a region, from which NetworkPolicies and AuthorizationPolicies are generated."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, Literal

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.access.ports import Port
from charts_py.contract.region import Region

ExternalPeer = Literal[
    "dns",
    "kube-api",
    "peer-regions",
    "ingress-gateway",
    "cluster",
    "prometheus",
    "istiod",
    "cloudnative-pg",
    "redis-operator",
    "object-stores",
    "traces",
]


@dataclass(frozen=True, kw_only=True, order=True)
class Workload:
    """NovaCron pods, selected by namespace and `app` label. Their ServiceAccount is named after the app."""

    namespace: str
    app: str


API: Final = Workload(namespace=names.NAMESPACE, app=names.API)
CONSENSUS: Final = Workload(namespace=names.NAMESPACE, app=names.CONSENSUS)
DWCP: Final = Workload(namespace=names.NAMESPACE, app=names.DWCP)
STORE: Final = Workload(namespace=names.NAMESPACE, app=names.DWCP_STORE)
OPERATOR: Final = Workload(namespace=names.SYSTEM_NAMESPACE, app=names.OPERATOR)
CONSENSUS_BACKUP: Final = Workload(namespace=names.NAMESPACE, app=names.CONSENSUS_BACKUP)
POSTGRESQL: Final = Workload(namespace=names.NAMESPACE, app=names.POSTGRESQL)
POSTGRESQL_POOLER: Final = Workload(namespace=names.NAMESPACE, app=names.POSTGRESQL_POOLER)
REDIS: Final = Workload(namespace=names.NAMESPACE, app=names.REDIS)
DRILL: Final = Workload(namespace=names.DRILL_NAMESPACE, app=names.DRILL)

AGENTS: Final = (DWCP, STORE)
"""The workloads that exist only in regions with DWCP enabled."""

WORKLOADS: Final = (API, CONSENSUS, *AGENTS, OPERATOR)
"""The workloads that serve requests, and are therefore scraped. `CONSENSUS_BACKUP` is only a client."""

TRACED: Final = (API, CONSENSUS, *AGENTS)
"""The workloads that export spans for requests and transfers when tracing is enabled."""

POSTGRESQL_WORKLOADS: Final = (POSTGRESQL, POSTGRESQL_POOLER)
"""The workloads that CloudNativePG runs when PostgreSQL is enabled."""


OPTIONAL: Final = (CONSENSUS_BACKUP, *POSTGRESQL_WORKLOADS, REDIS, DRILL)
"""The workloads that a region has in addition to `WORKLOADS` if its settings enable them."""


def region_workloads(region: Region) -> list[Workload]:
    absent: set[Workload] = set()
    for enabled, workloads in (
        (region.dwcp.enabled, AGENTS),
        (region.backup.enabled, (CONSENSUS_BACKUP,)),
        (region.postgresql is not None, POSTGRESQL_WORKLOADS),
        (region.redis is not None, (REDIS,)),
        (region.drill is not None, (DRILL,)),
    ):
        if not enabled:
            absent.update(workloads)
    return [workload for workload in (*WORKLOADS, *OPTIONAL) if workload not in absent]


@dataclass(frozen=True)
class AllowedRequest:
    """A path and the methods that a client may use on one of NovaCron's HTTP ports."""

    path: str
    """In Istio's path syntax: `/files/*` matches everything below `/files`."""
    methods: tuple[str, ...] = ("GET",)


@dataclass(frozen=True)
class Flow:
    """An allowed connection from a source to some ports of a target."""

    source: Workload | ExternalPeer
    """The side that opens the connection."""
    target: Workload | ExternalPeer
    ports: tuple[Port, ...]
    """The ports of the target."""
    reason: str
    requests: tuple[AllowedRequest, ...] = ()
    """Every request that the source sends, for HTTP between NovaCron's own workloads. A service mesh rejects
    all other requests. NetworkPolicies cannot filter by request.
    """
    when: Literal["always", "mesh", "no-mesh"] = "always"
    """Whether the flow exists always, only with a service mesh, or only without one."""


_KUBE_API: Final = (ports.KUBE_API_HTTPS, ports.KUBE_API_SECURE)
_AGENT_STATUS_REQUESTS: Final = (
    AllowedRequest(http_paths.DWCP_LINKS),
    AllowedRequest(http_paths.DWCP_TRANSFERS),
)

FLOWS: Final[tuple[Flow, ...]] = (
    Flow("ingress-gateway", API, (ports.API_HTTP,), "client requests", when="mesh"),
    Flow("cluster", API, (ports.API_HTTP,), "client requests", when="no-mesh"),
    Flow(
        API,
        CONSENSUS,
        (ports.CONSENSUS_HTTP,),
        "cluster status, keys and replication jobs",
        requests=(
            AllowedRequest(http_paths.CONSENSUS_STATUS),
            AllowedRequest(http_paths.CONSENSUS_KEYS),
            AllowedRequest(f"{http_paths.CONSENSUS_KEYS}/*"),
            AllowedRequest(http_paths.CONSENSUS_WATCH),
            AllowedRequest(http_paths.CONSENSUS_TRANSACTIONS, ("POST",)),
            AllowedRequest(http_paths.CONSENSUS_LEASES, ("POST",)),
            AllowedRequest(f"{http_paths.CONSENSUS_LEASES}/*", ("GET", "PUT", "DELETE")),
        ),
    ),
    Flow(API, DWCP, (ports.DWCP_ADMIN,), "status of links and transfers", requests=_AGENT_STATUS_REQUESTS),
    Flow(
        API,
        STORE,
        (ports.DWCP_ADMIN,),
        "received files, VM recovery points and transfers",
        requests=(
            *_AGENT_STATUS_REQUESTS,
            AllowedRequest(f"{http_paths.DWCP_TRANSFERS}/*", ("GET", "PUT", "DELETE")),
            AllowedRequest(http_paths.DWCP_FILES),
            AllowedRequest(f"{http_paths.DWCP_FILES}/*", ("GET", "HEAD", "PUT", "DELETE")),
            AllowedRequest(http_paths.DWCP_RECOVERY_POINTS),
            AllowedRequest(f"{http_paths.DWCP_RECOVERY_POINTS}/*", ("GET", "HEAD", "POST", "DELETE")),
        ),
    ),
    Flow(
        CONSENSUS,
        CONSENSUS,
        (ports.ETCD_PEER, ports.ETCD_CLIENT, ports.CONSENSUS_HTTP, ports.CONSENSUS_METRICS),
        "Raft replication, membership and latency probes",
        requests=(AllowedRequest(http_paths.CONSENSUS_STATUS),),
    ),
    Flow(CONSENSUS_BACKUP, CONSENSUS, (ports.ETCD_CLIENT,), "etcd snapshots for backups"),
    Flow(
        OPERATOR,
        CONSENSUS,
        (ports.CONSENSUS_HTTP,),
        "membership and status",
        requests=(
            AllowedRequest(http_paths.CONSENSUS_STATUS),
            AllowedRequest(http_paths.CONSENSUS_MEMBERS, ("POST",)),
        ),
    ),
    Flow(
        OPERATOR,
        STORE,
        (ports.DWCP_ADMIN,),
        "status of the links to other regions",
        requests=(AllowedRequest(http_paths.DWCP_LINKS),),
    ),
    Flow(CONSENSUS, "kube-api", _KUBE_API, "the bootstrap Lease, which outlives pods and volumes"),
    Flow(DRILL, "kube-api", _KUBE_API, "creating and watching the restore of a restore test"),
    Flow(OPERATOR, "kube-api", _KUBE_API, "watching and reconciling objects"),
    *(
        Flow(sender, "peer-regions", (ports.DWCP_TRANSPORT,), "transfers to other regions")
        for sender in AGENTS
    ),
    Flow("peer-regions", DWCP, (ports.DWCP_TRANSPORT,), "transfers from other regions and from hosts"),
    Flow(
        POSTGRESQL,
        POSTGRESQL,
        (ports.POSTGRESQL, ports.POSTGRESQL_STATUS),
        "replication and peer health checks",
    ),
    Flow(POSTGRESQL_POOLER, POSTGRESQL, (ports.POSTGRESQL,), "transactions"),
    Flow(
        "cloudnative-pg",
        POSTGRESQL,
        (ports.POSTGRESQL, ports.POSTGRESQL_STATUS),
        "instance status and failover",
    ),
    Flow(POSTGRESQL, "object-stores", (ports.OBJECT_STORE,), "WAL archive and base backups"),
    *(
        Flow(workload, "kube-api", _KUBE_API, "watching the Cluster and Pooler objects")
        for workload in POSTGRESQL_WORKLOADS
    ),
    Flow(REDIS, REDIS, (ports.REDIS, ports.REDIS_BUS), "replication and cluster gossip"),
    Flow("redis-operator", REDIS, (ports.REDIS,), "creating and repairing the Redis cluster"),
    Flow(DWCP, STORE, (ports.DWCP_TRANSPORT,), "forwarded transfers from other regions"),
    *(
        Flow(workload, "dns", (ports.DNS_UDP, ports.DNS_TCP), "name resolution")
        for workload in (*WORKLOADS, *OPTIONAL)
    ),
    *(
        Flow("prometheus", workload, (ports.METRICS_PORTS[workload.app],), "metrics")
        for workload in (*WORKLOADS, *POSTGRESQL_WORKLOADS, REDIS)
    ),
    *(Flow(workload, "traces", (ports.OTLP_HTTP,), "spans") for workload in TRACED),
    *(
        Flow(workload, "istiod", (ports.ISTIOD_XDS,), "sidecar configuration", when="mesh")
        for workload in (API, CONSENSUS, OPERATOR)
    ),
    *(
        Flow("prometheus", workload, (ports.SIDECAR_METRICS,), "sidecar metrics", when="mesh")
        for workload in (API, CONSENSUS, OPERATOR)
    ),
)
"""All traffic that is allowed in a region. Without a service mesh, every pod in the cluster may call the API,
because any of them could be the ingress controller.
"""
