"""Generate the VirtualServices, which set the timeouts and retries of requests to the API and to etcd.

A proxy notices a silent pod only when its own timeout expires. A client that gives up first teaches the proxy
nothing, so each attempt has a timeout that is shorter than the clients' timeouts.

Reads are retried after a timeout, a reset or a 503, and a retry can go to another zone. An attempt times out
after 10 seconds for the API. For etcd, the limit is 3 seconds for a read and 8 seconds for a write.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.api import rollout as api_rollout
from charts_py.resources.network import dns
from charts_py.resources.objects import add_on

_virtual_service: Final = partial(
    add_on, "networking.istio.io/v1", "VirtualService", component="mesh", namespace=names.NAMESPACE
)

API_REQUEST_SECONDS: Final = 30
"""The timeout of a request to the API, including all retries."""

API_ATTEMPT_SECONDS: Final = 10

MEMBER_READ_SECONDS: Final = 3
"""A healthy member responds sooner, even during an election. Three attempts fit into the client's timeout."""

MEMBER_WRITE_SECONDS: Final = 8
"""A healthy member reports an unknown outcome sooner, and the Python client waits longer."""

MEMBER_SNAPSHOT_SECONDS: Final = 310
"""A healthy member reports sooner that its snapshot is still in progress."""

RETRY_IF_UNSENT: Final = "connect-failure,refused-stream,reset-before-request"
"""Failures that occur before the server receives the request. Any request can be retried after them."""

RETRY_IF_REPEATABLE: Final = f"{RETRY_IF_UNSENT},503,reset"
"""Adds the failures after which the server may have received the request, including a timeout. Only a request
that does no harm when it arrives twice can be retried after them.

The API responds with 502 if the replica store is unreachable. Another pod would do the same, and a retry
could reach a dead pod and replace that clear error with the proxy's.
"""

_READ_METHODS: Final = {"method": {"regex": "GET|HEAD|OPTIONS"}}

_Route = dict[str, Any]


def manifests(region: Region) -> list[Manifest]:
    """Return the routes of the gateway if the API has a public host, and those of the sidecars."""
    hosts = dns.api_hosts(region)
    # The first VirtualService is the default child of the mesh's construct.
    return [
        *([_for_gateway(region, hosts)] if hosts else []),
        _for_sidecars(names.API, _api_routes([_destination(names.API)]), ports.API_SERVICE_PORT),
        _for_sidecars(names.CONSENSUS_CLIENT, _consensus_routes(), ports.CONSENSUS_HTTP.number),
    ]


def service_host(service: str) -> str:
    """Return the fully qualified name of a NovaCron Service, which is valid in every namespace."""
    return f"{service}.{names.NAMESPACE}.svc.cluster.local"


def sidecar_routes_name(service: str) -> str:
    """Return the name of the VirtualService that sidecars use for a NovaCron Service."""
    return f"{service}-internal"


def _for_gateway(region: Region, hosts: Mapping[str, str]) -> Manifest:
    destinations = [_destination(names.API)]
    if api_rollout.is_weighted(region):
        # Argo Rollouts changes these weights.
        destinations = [{**destinations[0], "weight": 100}, {**_destination(names.API_CANARY), "weight": 0}]
    spec = {"hosts": list(hosts.values()), "gateways": list(hosts), "http": _api_routes(destinations)}
    return _virtual_service(names.API, spec=spec)


def _for_sidecars(service: str, routes: list[_Route], port: int) -> Manifest:
    """Return the VirtualService for one port of a Service. Its other ports keep Istio's defaults."""
    http = []
    for route in routes:
        matches = [{**match, "port": port} for match in route.get("match", [{}])]
        http.append({**route, "match": matches})
    return _virtual_service(
        sidecar_routes_name(service), spec={"hosts": [service_host(service)], "http": http}
    )


def _api_routes(destinations: list[dict[str, Any]]) -> list[_Route]:
    download, read, write = api_rollout.ROUTES
    transfers = [
        {"uri": {"regex": each.pattern}, "method": {"regex": "|".join(each.streaming_methods)}}
        for each in http_paths.API_ROUTES
        if each.streaming_methods
    ]
    bounded = {"route": destinations, "timeout": f"{API_REQUEST_SECONDS}s"}
    return [
        # A transfer has a stall limit instead of a timeout. See `proxy_timeouts`.
        {"name": download, "match": transfers, "route": destinations, "retries": _retries(RETRY_IF_UNSENT)},
        {
            "name": read,
            "match": [_READ_METHODS],
            **bounded,
            "retries": _retries(RETRY_IF_REPEATABLE, API_ATTEMPT_SECONDS),
        },
        {"name": write, **bounded, "retries": _retries(RETRY_IF_UNSENT, API_ATTEMPT_SECONDS)},
    ]


def _consensus_routes() -> list[_Route]:
    """Return routes without a total timeout. An attempt ends with the response headers, so a watch lasts."""
    members = [_destination(names.CONSENSUS_CLIENT, ports.CONSENSUS_HTTP.number)]
    renewal = {
        "uri": {"regex": f"{re.escape(http_paths.CONSENSUS_LEASES)}/[^/]+"},
        "method": {"exact": "PUT"},
    }
    snapshot = {"uri": {"exact": http_paths.CONSENSUS_SNAPSHOTS}, "method": {"exact": "POST"}}
    return [
        {
            "name": "read",
            "match": [_READ_METHODS, renewal],
            "route": members,
            "retries": _retries(RETRY_IF_REPEATABLE, MEMBER_READ_SECONDS),
        },
        {
            "name": "snapshot",
            "match": [snapshot],
            "route": members,
            "retries": _retries(RETRY_IF_UNSENT, MEMBER_SNAPSHOT_SECONDS),
        },
        {"name": "write", "route": members, "retries": _retries(RETRY_IF_UNSENT, MEMBER_WRITE_SECONDS)},
    ]


def _retries(conditions: str, attempt_seconds: int | None = None) -> dict[str, Any]:
    """Return a policy whose retries can leave the zone.

    Istio makes only the second retry leave it. The first one leaves it if the failed pod is ejected by then,
    which takes a moment and is the reason for the backoff.
    """
    policy = {"attempts": 2, "retryOn": conditions, "retryRemoteLocalities": True, "backoff": "250ms"}
    return policy if attempt_seconds is None else {**policy, "perTryTimeout": f"{attempt_seconds}s"}


def _destination(service: str, port: int = ports.API_SERVICE_PORT) -> dict[str, Any]:
    return {"destination": {"host": service_host(service), "port": {"number": port}}}
