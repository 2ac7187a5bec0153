"""Generate Istio routing: the API's public gateway, retries, timeouts and outlier detection.

Requests stay in their zone while it has healthy endpoints, and then fail over to the region's other zones.
Istio merges Services of the same name across all clusters of a mesh, and each region is a cluster.
`_LOCALITY_FAILOVER` ranks other regions last, and their network policies reject the call, because each region
has its own state.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.api import rollout as api_rollout
from charts_py.resources.network import dns
from charts_py.resources.objects import add_on

_object: Final = partial(add_on, "networking.istio.io/v1", component="mesh", namespace=names.NAMESPACE)
REQUEST_TIMEOUT: Final = "30s"
"""The timeout of a request, including all retries."""

PER_TRY_TIMEOUT: Final = "10s"

RETRY_IF_UNSENT: Final = "connect-failure,refused-stream,reset-before-request"
"""Failures that occur before the server receives the request. Any request can be retried after them."""

RETRY_IF_READ_ONLY: Final = f"{RETRY_IF_UNSENT},gateway-error,reset"
"""Adds the failures after which the server may have received the request. Only read-only requests can be
retried after them.
"""

_EJECT_ON_CONNECTION_ERRORS: Final = {
    "splitExternalLocalOriginErrors": True,
    "consecutiveLocalOriginFailures": 5,
    "consecutive5xxErrors": 0,
    "consecutiveGatewayErrors": 0,
}
"""Only connection failures eject a pod. A pod that responds with 503 is not broken: an etcd member does so
while it has no leader, and so does every API pod during that time.
"""

_CLOSE_BEFORE_THE_AGENT: Final = {"idleTimeout": "60s"}
"""Members and agents close an idle connection after 75 s. A request that a proxy sent at that moment would
fail with an unknown outcome.
"""

_LOCALITY_FAILOVER: Final = {"enabled": True, "failoverPriority": ["topology.istio.io/cluster", labels.ZONE]}


def manifests(region: Region) -> list[Manifest]:
    """Return the DestinationRules, plus the Gateways and VirtualService if the API has a public host."""
    objects: list[Manifest] = []
    hosts = dns.api_hosts(region)
    if hosts:
        objects += [_gateway(region, name, hosts) for name in hosts]
        objects.append(_virtual_service(region, hosts))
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


def service_host(service: str) -> str:
    """Return the fully qualified name of a NovaCron Service, which is valid in every namespace."""
    return f"{service}.{names.NAMESPACE}.svc.cluster.local"


def max_ejection_percent(nodes: int) -> int:
    """Return the percentage of `nodes` etcd members that may be ejected, rounded down.

    It is always a minority, so that a quorum stays reachable. For a single member it is 0.
    """
    return (nodes - 1) // 2 * 100 // nodes


def _gateway(region: Region, name: str, hosts: Mapping[str, str]) -> Manifest:
    """Return the Gateway for one of `hosts`, which maps Gateway names to host names.

    All hosts share a certificate and an address, so a browser reuses one HTTP/2 connection for them. An HTTPS
    server responds with 404 to the hosts of another server, so a single server has all hosts. It belongs to
    the Gateway that external-dns ignores, if there is one.
    """
    # The `./` prefix lets only routes in this namespace bind to the host.
    https = {
        "port": {"number": 443, "name": "https", "protocol": "HTTPS"},
        "tls": {
            "mode": "SIMPLE",
            "credentialName": region.service_mesh.gateway_secret,
            "minProtocolVersion": "TLSV1_2",
        },
        "hosts": [f"./{host}" for host in hosts.values()],
    }
    redirect = {
        "port": {"number": 80, "name": "http", "protocol": "HTTP"},
        "tls": {"httpsRedirect": True},
        "hosts": [f"./{hosts[name]}"],
    }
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


def _virtual_service(region: Region, hosts: Mapping[str, str]) -> Manifest:
    destinations = _destinations(region)
    download, read, write = api_rollout.ROUTES
    downloads = {
        "name": download,
        "match": [
            {"uri": {"regex": each.pattern}, "method": {"regex": "|".join(each.streaming_methods)}}
            for each in http_paths.API_ROUTES
            if each.streaming_methods
        ],
        "route": destinations,
        # Downloading a disk has no time limit. Omit the timeout, because Istio's CRD rejects a value of 0.
        "retries": {"attempts": 2, "retryOn": RETRY_IF_UNSENT},
    }
    reads = {
        "name": read,
        "match": [{"method": {"regex": "GET|HEAD|OPTIONS"}}],
        "route": destinations,
        "timeout": REQUEST_TIMEOUT,
        "retries": {"attempts": 2, "perTryTimeout": PER_TRY_TIMEOUT, "retryOn": RETRY_IF_READ_ONLY},
    }
    writes = {
        "name": write,
        "route": destinations,
        "timeout": REQUEST_TIMEOUT,
        "retries": {"attempts": 2, "retryOn": RETRY_IF_UNSENT},
    }
    spec = {"hosts": list(hosts.values()), "gateways": list(hosts), "http": [downloads, reads, writes]}
    return _object("VirtualService", names.API, spec=spec)


def _destinations(region: Region) -> list[dict[str, Any]]:
    """Return the API's route destinations. A canary has two, with weights that Argo Rollouts changes."""

    def destination(service: str) -> dict[str, Any]:
        return {"destination": {"host": service_host(service), "port": {"number": ports.API_SERVICE_PORT}}}

    if not api_rollout.is_weighted(region):
        return [destination(names.API)]
    return [{**destination(names.API), "weight": 100}, {**destination(names.API_CANARY), "weight": 0}]


def _balanced_policy(tcp: dict[str, Any], http: dict[str, Any], **ejection: str | int) -> dict[str, Any]:
    return {
        "tls": {"mode": "ISTIO_MUTUAL"},
        "loadBalancer": {"simple": "LEAST_REQUEST", "localityLbSetting": _LOCALITY_FAILOVER},
        "connectionPool": {"tcp": tcp, "http": http},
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


_DIRECT_POOL: Final = {"tcp": {"connectTimeout": "2s"}, "http": _CLOSE_BEFORE_THE_AGENT}
_HEADLESS_POLICY: Final = {"tls": {"mode": "ISTIO_MUTUAL"}, "connectionPool": _DIRECT_POOL}
"""Clients address each member by name, so there is no load balancing or ejection."""
_AGENT_POLICY: Final = {"tls": {"mode": "DISABLE"}, "connectionPool": _DIRECT_POOL}
"""Agents have no sidecar. Behind a headless Service, a proxy cannot detect that and would use TLS."""


def _destination_rule(service: str, policy: dict[str, Any]) -> Manifest:
    return _object("DestinationRule", service, spec={"host": service_host(service), "trafficPolicy": policy})
