"""Every port of the platform: its number, the authentication that it requires, and the data that it exposes.

Services, probes, policies, monitors, the agents and `docs/concepts/security-model.md` all use these
definitions. `flows.py` defines who may connect to each port.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal
from urllib.parse import SplitResult

from charts_py.contract import labels, names
from charts_py.contract.access import http_paths

Protocol = Literal["TCP", "UDP"]


@dataclass(frozen=True, kw_only=True)
class Port:
    name: str
    """The name that Services and monitors refer to. It has at most 15 characters."""
    number: int
    protocol: Protocol = "TCP"
    app_protocol: str | None = None


API_SERVICE_PORT: Final = 80
API_HTTP: Final = Port(name="http", number=8080, app_protocol="http")
API_METRICS: Final = Port(name="metrics", number=8081, app_protocol="http")

CONSENSUS_HTTP: Final = Port(name="http", number=9090, app_protocol="http")
CONSENSUS_METRICS: Final = Port(name="metrics", number=8081, app_protocol="http")
ETCD_CLIENT: Final = Port(name="etcd-client", number=2379, app_protocol="tcp")
ETCD_PEER: Final = Port(name="etcd-peer", number=2380, app_protocol="tcp")

DWCP_TRANSPORT: Final = Port(name="dwcp", number=8888, app_protocol="tcp")
DWCP_ADMIN: Final = Port(name="http-admin", number=9101, app_protocol="http")

OPERATOR_HEALTH: Final = Port(name="health", number=8080, app_protocol="http")
OPERATOR_METRICS: Final = Port(name="metrics", number=8081, app_protocol="http")

POSTGRESQL: Final = Port(name="postgresql", number=5432, app_protocol="tcp")
POSTGRESQL_STATUS: Final = Port(name="status", number=8000)
"""Status port that CloudNativePG and the other PostgreSQL instances query."""
POSTGRESQL_METRICS: Final = Port(name="metrics", number=9187)
POOLER_METRICS: Final = Port(name="metrics", number=9127)
REDIS: Final = Port(name="redis", number=6379, app_protocol="tcp")
REDIS_BUS: Final = Port(name="redis-bus", number=16379)
REDIS_METRICS: Final = Port(name="redis-exporter", number=9121)
OBJECT_STORE: Final = Port(name="https", number=443)
OTLP_HTTP: Final = Port(name="otlp-http", number=4318, app_protocol="http")
JAEGER: Final = Port(name="jaeger", number=16686, app_protocol="http")

DNS_UDP: Final = Port(name="dns-udp", number=53, protocol="UDP")
DNS_TCP: Final = Port(name="dns-tcp", number=53)
KUBE_API_HTTPS: Final = Port(name="https", number=443)
KUBE_API_SECURE: Final = Port(name="kube-api", number=6443)
PROMETHEUS_HTTP: Final = Port(name="http", number=9090, app_protocol="http")
ISTIOD_XDS: Final = Port(name="istiod-xds", number=15012)
SIDECAR_METRICS: Final = Port(name="sidecar-metrics", number=15020)


def url_port(url: SplitResult) -> int:
    """Return the URL's port, or the default port of its scheme."""
    return url.port or (443 if url.scheme == "https" else 80)


@dataclass(frozen=True, kw_only=True)
class PortGuard:
    """The security properties of a port, as text for the documentation."""

    authentication: str
    exposes: str
    """What a client can read and change through the port."""
    label: str | None = None
    """User pods with this label may also connect to the port."""


_NO_AUTHENTICATION: Final = "none"
_METRICS_GUARD: Final = PortGuard(authentication=_NO_AUTHENTICATION, exposes="metrics")
_MEMBER_CERTIFICATE: Final = "etcd member certificate"
_AGENT_STATUS: Final = "metrics, link status, and the names, sizes and errors of files and transfers."

_TRANSPORT_GUARD: Final = PortGuard(
    authentication="client certificate that names a configured region",
    exposes="which blocks of a disk image are already stored. Accepts files",
)

PORT_GUARDS: Final[Mapping[str, Mapping[Port, PortGuard]]] = {
    names.API: {
        API_HTTP: PortGuard(
            authentication=f"API token, except for health checks and `{http_paths.API_SCHEMA}`",
            exposes="region status, disk images and their replication. An admin token can change them",
        ),
        API_METRICS: _METRICS_GUARD,
    },
    names.CONSENSUS: {
        CONSENSUS_HTTP: PortGuard(
            authentication="client certificate of an etcd member, the regional API or your application, "
            "except for "
            f"health checks and `{http_paths.CONSENSUS_STATUS}`. In a mesh, the sidecars' mutual TLS "
            "replaces it. `consensus.plainKeys` turns it off",
            exposes="etcd cluster status, and the keys that `consensus.rights` grants. Members and the "
            "operator can use all keys and change the membership",
        ),
        CONSENSUS_METRICS: _METRICS_GUARD,
        ETCD_CLIENT: PortGuard(
            authentication=_MEMBER_CERTIFICATE, exposes="read and write access to the whole etcd database"
        ),
        ETCD_PEER: PortGuard(authentication=_MEMBER_CERTIFICATE, exposes="Raft traffic between members"),
    },
    names.DWCP: {
        DWCP_TRANSPORT: _TRANSPORT_GUARD,
        DWCP_ADMIN: PortGuard(
            authentication="none for reading; changes are accepted only from inside the pod",
            exposes=f"{_AGENT_STATUS} Accepts replication jobs",
        ),
    },
    names.DWCP_STORE: {
        DWCP_TRANSPORT: _TRANSPORT_GUARD,
        DWCP_ADMIN: PortGuard(
            authentication=f"none for reading status; the token in `{names.DWCP_TOKEN}` for everything else",
            exposes=f"{_AGENT_STATUS} Accepts replication jobs, deletes files and serves the contents of VMs",
        ),
    },
    names.OPERATOR: {
        OPERATOR_HEALTH: PortGuard(authentication=_NO_AUTHENTICATION, exposes="health status"),
        OPERATOR_METRICS: _METRICS_GUARD,
    },
    names.POSTGRESQL: {
        POSTGRESQL: PortGuard(
            authentication="database user's password, or a replica's certificate",
            exposes="the database",
            label=labels.USES_POSTGRESQL,
        ),
        POSTGRESQL_STATUS: PortGuard(authentication=_NO_AUTHENTICATION, exposes="instance status, over TLS"),
        POSTGRESQL_METRICS: _METRICS_GUARD,
    },
    names.POSTGRESQL_POOLER: {
        POSTGRESQL: PortGuard(
            authentication="database user's password", exposes="the database", label=labels.USES_POSTGRESQL
        ),
        POOLER_METRICS: _METRICS_GUARD,
    },
    names.REDIS: {
        REDIS: PortGuard(
            authentication="Redis password, over TLS", exposes="the cache", label=labels.USES_REDIS
        ),
        REDIS_BUS: PortGuard(
            authentication="client certificate", exposes="cluster topology and slot assignment"
        ),
        REDIS_METRICS: _METRICS_GUARD,
    },
    names.TRACES: {
        OTLP_HTTP: PortGuard(authentication=_NO_AUTHENTICATION, exposes="no data; accepts spans"),
        JAEGER: PortGuard(
            authentication=_NO_AUTHENTICATION, exposes="request paths, file names and error messages"
        ),
    },
}
"""The ports of each workload, by `app` label. A test compares each entry with the real program."""

CONTAINER_PORTS: Final = {app: tuple(guards) for app, guards in PORT_GUARDS.items() if app != names.TRACES}
"""The ports that the containers of each NovaCron workload listen on, by `app` label."""

METRICS_PORTS: Final[dict[str, Port]] = {
    names.API: API_METRICS,
    names.CONSENSUS: CONSENSUS_METRICS,
    names.DWCP: DWCP_ADMIN,
    names.DWCP_STORE: DWCP_ADMIN,
    names.OPERATOR: OPERATOR_METRICS,
    names.POSTGRESQL: POSTGRESQL_METRICS,
    names.POSTGRESQL_POOLER: POOLER_METRICS,
    names.REDIS: REDIS_METRICS,
}
"""The port on which Prometheus scrapes `/metrics`, for each workload."""

HEALTH_PATHS: Final[dict[str, tuple[Port, str, str]]] = {
    names.API: (API_HTTP, "/healthz", "/ready"),
    names.CONSENSUS: (CONSENSUS_HTTP, "/livez", "/ready"),
    names.DWCP: (DWCP_ADMIN, "/healthz", "/ready"),
    names.DWCP_STORE: (DWCP_ADMIN, "/healthz", "/ready"),
    names.OPERATOR: (OPERATOR_HEALTH, "/healthz", "/healthz"),
}
"""Port, liveness path and readiness path of each workload's probes."""

NATIVE_MTLS_PORTS: Final[dict[str, tuple[Port, ...]]] = {
    names.CONSENSUS: (ETCD_CLIENT, ETCD_PEER),
    names.DWCP: (DWCP_TRANSPORT,),
    names.DWCP_STORE: (DWCP_TRANSPORT,),
}
"""Ports that implement mutual TLS themselves. A service mesh must not intercept them."""
