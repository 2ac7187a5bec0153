"""The maximum permissions of each kind of client, regardless of what the network allows.

Each port enforces these permissions itself. Ports without authentication (see `ports.PORT_GUARDS`) respond to
any client that can reach them. The security model shows this table, and a test compares it with the programs.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import Role
from charts_py.contract.access.ports import Port

Endpoint = tuple[str, Port]
"""The `app` label of a workload's pods, and one of their ports."""

API: Final = (names.API, ports.API_HTTP)
KEYS: Final = (names.CONSENSUS, ports.CONSENSUS_HTTP)
ETCD: Final = (names.CONSENSUS, ports.ETCD_CLIENT)
RAFT: Final = (names.CONSENSUS, ports.ETCD_PEER)
AGENT: Final = (names.DWCP, ports.DWCP_TRANSPORT)
STORE: Final = (names.DWCP_STORE, ports.DWCP_TRANSPORT)
STORE_ADMIN: Final = (names.DWCP_STORE, ports.DWCP_ADMIN)
DATABASE: Final = (names.POSTGRESQL, ports.POSTGRESQL)
POOLER: Final = (names.POSTGRESQL_POOLER, ports.POSTGRESQL)
CACHE: Final = (names.REDIS, ports.REDIS)

AUTHENTICATED_ENDPOINTS: Final = (API, KEYS, ETCD, RAFT, AGENT, STORE, STORE_ADMIN, DATABASE, POOLER, CACHE)
"""The endpoints at which a client without credentials can read nothing except status information."""


@dataclass(frozen=True, kw_only=True)
class Client:
    """A kind of client, as the security documentation describes it."""

    description: str
    credential: str
    permissions: Mapping[Endpoint, str]
    """What the client may do at each endpoint. It has no access to the other `AUTHENTICATED_ENDPOINTS`."""
    role: Role | None = None


_FULL_ACCESS: Final = "full read and write access"


def _member_client(description: str) -> Client:
    """Return a client that authenticates with the certificate of the etcd members."""
    permissions = {KEYS: _FULL_ACCESS, ETCD: _FULL_ACCESS, RAFT: "vote and replicate the Raft log"}
    return Client(
        description=description,
        credential="etcd member certificate",
        permissions=permissions,
        role="consensus",
    )


CLIENTS: Final[Mapping[str, Client]] = {
    "host": Client(
        description="[hypervisor host](../guides/vm-replication.md#enroll-a-host)",
        credential="host certificate",
        permissions=dict.fromkeys(
            (AGENT, STORE), "send recovery points of its VMs, and renew its own certificate"
        ),
        role="host",
    ),
    "agent": Client(
        description="DWCP agent of another region",
        credential="that region's agent certificate",
        permissions=dict.fromkeys(
            (AGENT, STORE), "send files and recovery points, and query which blocks are already stored"
        ),
        role="dwcp",
    ),
    "api": Client(
        description="regional API",
        credential=f"API certificate, and the token in `{names.DWCP_TOKEN}`",
        permissions={
            KEYS: "read and write keys under `api/`",
            STORE_ADMIN: "read and delete files and recovery points, and start transfers",
        },
        role="api",
    ),
    "member": _member_client("etcd member"),
    "operator": _member_client("NovaCron operator"),
    "backup": _member_client("etcd snapshot pod for backups"),
    "program": Client(
        description="your application",
        credential="certificate from the region's CA, or its ServiceAccount in a mesh",
        permissions={KEYS: "the keys that `consensus.rights` grants it"},
    ),
    "reader": Client(
        description="API user with the reader role",
        credential="API token",
        permissions={API: "read-only access, except to VM and disk image contents"},
    ),
    "admin": Client(
        description="API user with the admin role",
        credential="API token",
        permissions={API: "full read and write access"},
    ),
    "start": Client(
        description="[failover script](../guides/vm-failover.md#fail-over-one-vm)",
        credential="token scoped to one recovery point, valid for 24 hours",
        permissions={API: "download the disks of that recovery point, and commit the failover"},
    ),
    "postgresql": Client(
        description=f"pods with the label `{labels.USES_POSTGRESQL}`",
        credential="database user's password",
        permissions=dict.fromkeys((DATABASE, POOLER), "the privileges of that database user"),
    ),
    "redis": Client(
        description=f"pods with the label `{labels.USES_REDIS}`",
        credential="Redis password",
        permissions={CACHE: _FULL_ACCESS},
    ),
    "prometheus": Client(description="Prometheus", credential="none", permissions={}),
}
