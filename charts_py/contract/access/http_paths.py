"""The HTTP paths that NovaCron's processes serve and request. Probe paths are in `ports.HEALTH_PATHS`."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final, Literal

METRICS: Final = "/metrics"
"""Metrics in the Prometheus text format, on the metrics port of every workload."""

CONSENSUS_HEALTH: Final = "/health"
"""For users and scripts: 200 and a JSON status while the member is in a quorum, otherwise 503."""

CONSENSUS_STATUS: Final = "/status"
"""A member's view of itself and of its etcd cluster, as JSON."""

CONSENSUS_MEMBERS: Final = "/v1/members"
"""GET lists voters and learners. The operator POSTs the desired number of voters: `{"voters": 5}`."""

CONSENSUS_SNAPSHOTS: Final = "/v1/snapshots"
"""POST takes a verified snapshot. GET describes the latest one."""

CONSENSUS_WATCH: Final = "/v1/watch"
"""GET streams key changes, one JSON object per line."""

CONSENSUS_KEYS: Final = "/v1/keys"
"""Prefix for linearizable reads and writes of the region's keys."""

CONSENSUS_TRANSACTIONS: Final = "/v1/transactions"
"""POST writes several keys atomically if the given conditions are met."""

CONSENSUS_LEASES: Final = "/v1/leases"
"""POST grants a lease, whose keys expire with it. On `/{id}`, PUT renews the lease, GET describes it and
DELETE revokes it.
"""

DWCP_LINKS: Final = "/links"
"""GET lists the links to peer regions with their streams, round-trip time, packet loss and path MTU."""

DWCP_TRANSFERS: Final = "/transfers"
"""GET lists an agent's transfers, and POST starts one. On `/{id}`, GET describes the transfer and DELETE
cancels it. GET on `/{id}/events` streams its events.
"""

DWCP_FILES: Final = "/files"
"""GET lists an agent's files. On `/{name}`, GET describes the file and DELETE removes it."""

DWCP_RECOVERY_POINTS: Final = "/points"
"""GET lists the VMs that an agent has recovery points of.

On `/{name}`, GET describes the VM and DELETE removes it. POST and DELETE on `/{name}/takeover` set and clear
its failover record. GET on `/{name}/{instant}` describes one recovery point, whose disks are below that path.
"""

DWCP_RECOVERY: Final = "/recovery"
"""GET returns the order in which an agent's VMs start in a failover. POST on `/drill` records the result of a
test failover of all VMs.
"""

API_PREFIX: Final = "/v1"

API_REGION: Final = f"{API_PREFIX}/region"
"""GET returns the region's current status: consensus, agents, links and active transfers."""

API_IMAGES: Final = f"{API_PREFIX}/images"
"""GET lists the disk images in the replica store. On `/{name}`, GET describes one and DELETE removes it."""

API_REPLICATIONS: Final = f"{API_PREFIX}/replications"
"""GET lists the replication jobs between the replica store and other regions, and POST starts one. On
`/{id}`, GET describes the job and DELETE cancels it.
"""

API_SCHEDULES: Final = f"{API_PREFIX}/schedules"
"""GET lists the schedules that replicate disk images periodically, and POST adds one. On `/{id}`, GET
describes the schedule and DELETE removes it.
"""

API_VMS: Final = f"{API_PREFIX}/vms"
"""GET lists the VMs that have recovery points in the replica store. On `/{name}`, GET describes the VM and
DELETE removes it.
"""

API_RECOVERY: Final = f"{API_PREFIX}/recovery"
"""GET returns the order in which the replicated VMs start in a failover. POST on `/drill` records the result
of a test failover of all VMs.
"""

API_WEB_UI: Final = "/"
"""The web UI. Its static assets are below `/page` and contain nothing confidential."""

API_WEB_UI_ASSETS: Final = "/page"

API_SCHEMA: Final = "/openapi.json"
"""The OpenAPI 3.1 document of the regional API."""

STALL_SECONDS: Final = 30
"""An HTTP transfer has stalled when its peer makes no progress for this long. Its total time has no limit.

The failover scripts, the runtime and the gateway's routes derive their limits from this value.
"""

RETRY_SECONDS: Final = 120
"""How long a failover repeats a request that makes no progress. Kubernetes needs about a minute to notice a
dead node and to stop routing requests to its pods.
"""

RequiredRole = Literal["nobody", "reader", "admin"]
"""The token role that GET requires; `nobody` means that it needs no token. All other methods make changes and
require the admin role.
"""


@dataclass(frozen=True, kw_only=True)
class ApiRoute:
    """A route of the regional API. In `path`, `{name}` matches one segment and `{name:any}` one or more."""

    path: str
    role: RequiredRole = "reader"
    streaming_methods: tuple[str, ...] = ()
    """The methods whose bodies can take arbitrarily long to transfer. The mesh sets no timeout for them."""

    @property
    def pattern(self) -> str:
        """A regular expression for the whole path, in the syntax that Python and Envoy share."""
        return re.sub(r"\\{\w+(:any)?\\}", lambda part: ".+" if part[1] else "[^/]+", re.escape(self.path))


API_ROUTES: Final = (
    ApiRoute(path=API_SCHEMA, role="nobody"),
    ApiRoute(path=API_WEB_UI, role="nobody"),
    ApiRoute(path=f"{API_WEB_UI_ASSETS}/{{name}}", role="nobody"),
    ApiRoute(path=API_REGION),
    ApiRoute(path=API_VMS),
    ApiRoute(path=f"{API_VMS}/{{name}}"),
    ApiRoute(path=f"{API_VMS}/{{name}}/takeover"),
    ApiRoute(path=f"{API_VMS}/{{name}}/start", role="admin"),
    ApiRoute(
        path=f"{API_VMS}/{{name}}/points/{{point:any}}", role="admin", streaming_methods=("GET", "HEAD")
    ),
    ApiRoute(path=API_RECOVERY, role="admin"),
    ApiRoute(path=f"{API_RECOVERY}/drill", role="admin"),
    ApiRoute(path=API_IMAGES),
    ApiRoute(path=f"{API_IMAGES}/{{name:any}}"),
    ApiRoute(
        path=f"{API_IMAGES}/{{name:any}}/content", role="admin", streaming_methods=("GET", "HEAD", "PUT")
    ),
    ApiRoute(path=API_REPLICATIONS),
    ApiRoute(path=f"{API_REPLICATIONS}/{{id}}"),
    ApiRoute(path=API_SCHEDULES),
    ApiRoute(path=f"{API_SCHEDULES}/{{id}}"),
)
"""Every route of the regional API. A path that is not listed is not served. The API's authorization, the mesh
configuration and the tests read this table.
"""

_PATTERNS: Final = tuple((re.compile(route.pattern, re.DOTALL), route.role) for route in API_ROUTES)


def required_roles(path: str) -> frozenset[RequiredRole]:
    """Return the required roles of all routes that match `path`, or an empty set for an unknown path.

    Several routes can match, because a disk image may be named `x/content`. The weakest role then admits the
    request, and the route itself checks for the stronger one.
    """
    return frozenset(role for pattern, role in _PATTERNS if pattern.fullmatch(path))
