"""Every HTTP path that one of our processes asks of another. Probe paths are in `ports.HEALTH_PATHS`."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final, Literal

METRICS: Final = "/metrics"
"""Prometheus text format, on the metrics port of every workload."""

CONSENSUS_HEALTH: Final = "/health"
"""For people and scripts: 200 and a JSON status while the member is part of a quorum, else 503."""

CONSENSUS_STATUS: Final = "/status"
"""What a member knows of itself and of its group, as JSON."""

CONSENSUS_MEMBERS: Final = "/v1/members"
"""GET lists voters and learners; the operator POSTs how many voters it wants: `{"voters": 5}`."""

CONSENSUS_SNAPSHOTS: Final = "/v1/snapshots"
"""POST takes a verified snapshot; GET tells the last one."""

CONSENSUS_WATCH: Final = "/v1/watch"
"""GET follows changes of keys, one JSON a line."""

CONSENSUS_KEYS: Final = "/v1/keys"
"""Linearizable reads and writes of the region's state, below this prefix."""

CONSENSUS_TRANSACTIONS: Final = "/v1/transactions"
"""POST writes several keys at once if conditions hold: all or nothing."""

CONSENSUS_LEASES: Final = "/v1/leases"
"""POST gives a lease, with which keys end. Below it, by id: PUT keeps it, GET tells of it, DELETE ends it."""

DWCP_LINKS: Final = "/links"
"""GET lists the links to peer regions: streams, round trip, loss, path MTU."""

DWCP_TRANSFERS: Final = "/transfers"
"""GET lists an agent's transfers, POST starts one. Below it, by id: GET, DELETE cancels, GET `.../events`
follows."""

DWCP_FILES: Final = "/files"
"""GET lists the files that an agent has. Below it, by name: GET tells of one, DELETE removes
it."""

DWCP_RECOVERY_POINTS: Final = "/points"
"""GET lists the machines that an agent has copies of. Below it, by name: GET tells of one, DELETE forgets it,
POST and DELETE of `.../takeover` say whether somebody runs a copy. Below that, by instant: GET tells of one
copy, and further below of its disks."""

DWCP_RECOVERY: Final = "/recovery"
"""GET tells in which order an agent's copies of machines are started. POST of `.../drill` says how a drill of
all of them ended."""

API_PREFIX: Final = "/v1"
"""Everything that clients of the API server ask for lies below this prefix."""

API_REGION: Final = f"{API_PREFIX}/region"
"""GET tells how the region is now: consensus, agents, links and transfers under way."""

API_IMAGES: Final = f"{API_PREFIX}/images"
"""GET lists what the region's store has. Below it, by name: GET tells of one, DELETE removes it."""

API_REPLICATIONS: Final = f"{API_PREFIX}/replications"
"""GET lists the copies between the store and other regions, POST starts one. Below it, by id: GET, DELETE
cancels."""

API_SCHEDULES: Final = f"{API_PREFIX}/schedules"
"""GET lists the images that are copied again and again, POST adds one. Below it, by id: GET,
DELETE ends it."""

API_VMS: Final = f"{API_PREFIX}/vms"
"""GET lists the machines that the region's store has copies of. Below it, by name: GET tells of one, DELETE
forgets it."""

API_RECOVERY: Final = f"{API_PREFIX}/recovery"
"""GET tells in which order the machines are started that the region's store has copies of. POST of
`.../drill` says how a drill of all of them ended."""

API_WEB_UI: Final = "/"
"""For people with a browser. What it consists of lies below `/page`, and is no secret."""

API_WEB_UI_ASSETS: Final = "/page"

API_SCHEMA: Final = "/openapi.json"
"""The API server's own description, OpenAPI 3.1."""

RequiredRole = Literal["nobody", "reader", "admin"]
"""Whose token GET needs. Every other method changes something, and needs an admin's."""


@dataclass(frozen=True, kw_only=True)
class ApiRoute:
    """Paths of the API server. `{name}` stands for one part of a path, `{name:any}` for one or more."""

    path: str
    role: RequiredRole = "reader"
    streaming_methods: tuple[str, ...] = ()
    """Methods with a body that takes as long as it takes: the mesh sets them no limit."""

    @property
    def pattern(self) -> str:
        """Matches whole paths, in the words that Python and Envoy share."""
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
"""All of them. What has no row here is not served: the API's guard, the mesh and tests read this."""

_PATTERNS: Final = tuple((re.compile(route.pattern, re.DOTALL), route.role) for route in API_ROUTES)


def required_roles(path: str) -> frozenset[RequiredRole]:
    """Those of all rows that a path fits; none: there is no such path. With several, the weakest lets in,
    and the route asks for more: an image may be called `x/content`."""
    return frozenset(role for pattern, role in _PATTERNS if pattern.fullmatch(path))
