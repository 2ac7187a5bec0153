"""Generate the API's public gateway, and the load balancing and outlier detection of NovaCron's Services.

Requests stay in their zone while it has healthy endpoints, and then fail over to the region's other zones.
Istio merges Services of the same name across all clusters of a mesh, and each region is a cluster.
`_LOCALITY_FAILOVER` ranks other regions last, and their network policies reject the call, because each region
has its own state.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.api import rollout as api_rollout
from charts_py.resources.mesh import routes
from charts_py.resources.network import dns
from charts_py.resources.objects import add_on

_object: Final = partial(add_on, "networking.istio.io/v1", component="mesh", namespace=names.NAMESPACE)

_EJECT_ON_CONNECTION_ERRORS: Final = {
    "splitExternalLocalOriginErrors": True,
    "consecutiveLocalOriginFailures": 1,
    "consecutive5xxErrors": 0,
    "consecutiveGatewayErrors": 0,
}
"""Only connection failures and timeouts eject a pod. A pod that responds with 503 is not broken: an etcd
member does so while it has no leader, and so does every API pod during that time.

The first failure ejects it. Envoy resets its count whenever a request gets a connection, and the sidecar of a
frozen container still accepts connections, so a higher count would never be reached.
"""

_KEEPALIVE: Final = {"tcpKeepalive": {"time": "5s", "interval": "2s", "probes": 3}}
"""Closes the connections to a dead node, including those of downloads and watches."""

_CLOSE_BEFORE_THE_AGENT: Final = {"idleTimeout": "60s"}
"""Members and agents close an idle connection after 75 s. A request that a proxy sent at that moment would
fail with an unknown outcome.
"""

_LOCALITY_FAILOVER: Final = {"enabled": True, "failoverPriority": ["topology.istio.io/cluster", labels.ZONE]}


def manifests(region: Region) -> list[Manifest]:
    """Return the routes and DestinationRules, plus the Gateways if the API has a public host."""
    hosts = dns.api_hosts(region)
    objects = [*(_gateway(region, name, hosts) for name in hosts), *routes.manifests(region)]
    new_version = api_rollout.new_version_service(region)
    objects += [
        *(_destination_rule(name, _API_POLICY) for name in (names.API, new_version) if name is not None),
        _destination_rule(names.CONSENSUS_CLIENT, _consensus_policy(region)),
        _destination_rule(names.CONSENSUS_HEADLESS, _HEADLESS_POLICY),
        *(
            _destination_rule(service, _AGENT_POLICY)
            for service in (names.DWCP, names.DWCP_STORE)
            if region.dwcp.enabled
        ),
    ]
    return objects


def max_ejection_percent(nodes: int) -> int:
    """Return the percentage that lets Envoy eject any minority of `nodes` etcd members, but no more.

    Envoy compares it with the exact share, so it is rounded up. For a single member it is 0.
    """
    return math.ceil((nodes - 1) // 2 * 100 / nodes)


def _gateway(region: Region, name: str, hosts: Mapping[str, str]) -> Manifest:
    """Return the Gateway for one of `hosts`, which maps Gateway names to host names.

    All hosts share a certificate and an address, so a browser reuses one HTTP/2 connection for them. An HTTPS
    server responds with 404 to the hosts of another server, so a single server has all hosts. It belongs to
    the Gateway that external-dns ignores, if there is one.
    """
    https = https_server(region.service_mesh.gateway_secret, hosts.values())
    redirect = redirect_server(hosts[name])
    terminates_tls = name == names.API_SHARED or names.API_SHARED not in hosts
    return _object(
        "Gateway",
        name,
        spec={
            "selector": {"istio": region.service_mesh.gateway},
            "servers": [https, redirect] if terminates_tls else [redirect],
        },
        annotations=dns.gateway_annotations(region, name),
    )


def https_server(secret: str, hosts: Iterable[str]) -> dict[str, Any]:
    # The `./` prefix lets only routes in the Gateway's namespace bind to the host.
    return {
        "port": {"number": 443, "name": "https", "protocol": "HTTPS"},
        "tls": {"mode": "SIMPLE", "credentialName": secret, "minProtocolVersion": "TLSV1_2"},
        "hosts": [f"./{host}" for host in hosts],
    }


def redirect_server(host: str) -> dict[str, Any]:
    return {
        "port": {"number": 80, "name": "http", "protocol": "HTTP"},
        "tls": {"httpsRedirect": True},
        "hosts": [f"./{host}"],
    }


def _balanced_policy(tcp: dict[str, Any], http: dict[str, Any], **ejection: str | int) -> dict[str, Any]:
    return {
        "tls": {"mode": "ISTIO_MUTUAL"},
        "loadBalancer": {"simple": "LEAST_REQUEST", "localityLbSetting": _LOCALITY_FAILOVER},
        "connectionPool": {"tcp": {**tcp, **_KEEPALIVE}, "http": http},
        "outlierDetection": {**_EJECT_ON_CONNECTION_ERRORS, **ejection},
    }


_API_POLICY: Final = _balanced_policy(
    {"maxConnections": 10000, "connectTimeout": "3s"},
    {"http1MaxPendingRequests": 1024, "http2MaxRequests": 10000, "idleTimeout": "5m"},
    interval="10s",
    baseEjectionTime="30s",
    maxEjectionPercent=50,
)


def _consensus_policy(region: Region) -> dict[str, Any]:
    return _balanced_policy(
        {"maxConnections": 1024, "connectTimeout": "2s"},
        {"http2MaxRequests": 1024, **_CLOSE_BEFORE_THE_AGENT},
        interval="5s",
        baseEjectionTime="15s",
        maxEjectionPercent=max_ejection_percent(region.dwcp.acp.nodes),
    )


_DIRECT_POOL: Final = {"tcp": {"connectTimeout": "2s", **_KEEPALIVE}, "http": _CLOSE_BEFORE_THE_AGENT}
_HEADLESS_POLICY: Final = {"tls": {"mode": "ISTIO_MUTUAL"}, "connectionPool": _DIRECT_POOL}
"""Clients address each member by name, so there is no load balancing or ejection."""
_AGENT_POLICY: Final = {"tls": {"mode": "DISABLE"}, "connectionPool": _DIRECT_POOL}
"""Agents have no sidecar. Behind a headless Service, a proxy cannot detect that and would use TLS."""


def _destination_rule(service: str, policy: dict[str, Any]) -> Manifest:
    spec = {"host": routes.service_host(service), "trafficPolicy": policy}
    return _object("DestinationRule", service, spec=spec)
