"""The options of a consensus agent, and their defaults from the pod's environment."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.access.certificates import Identity
from charts_py.contract.processes import commands
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema import quantity
from dwcp_runtime.consensus.decisions import peer_map
from dwcp_runtime.consensus.decisions.key_permissions import KeyPermission
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, PeerMap
from dwcp_runtime.consensus.member.bootstrap_lock import FileGrant, GrantStore, NoGrant
from dwcp_runtime.consensus.member.lease_grant import LeaseGrant
from dwcp_runtime.process.api_server import ApiServer
from dwcp_runtime.process.options import check_insecure

ALL_INTERFACES: Final = "0.0.0.0"
"""The listen address that accepts connections on every interface."""


DEFAULT_QUOTA_BYTES: Final = quantity.parse(commands.KEY_STORE_LIMIT).nano // 10**9


@dataclass(frozen=True, kw_only=True)
class MemberOptions:
    me: PeerAddress
    """The local member's entry in `peers`."""
    peers: PeerMap
    data: Path = Path(commands.DATA_MOUNT)
    tls: Path | None = Path(commands.TLS_MOUNT)
    holder: Identity | None = None
    """The role and region of the member's certificate, if it runs in a region. Only that region's members are
    accepted.
    """
    plain_keys: bool = False
    """With TLS, whether the API also accepts all requests from clients without a certificate."""
    permissions: tuple[KeyPermission, ...] = ()
    """With TLS, the keys that non-member certificates may read and write."""
    mesh_rights: bool = False
    """Whether `permissions` also applies to the ServiceAccounts that the pod's Istio sidecar verified."""
    allowed_hosts: tuple[str, ...] = ()
    """Additional names that the Host header of a plain HTTP request may contain."""
    grant: Path | None = None
    """The bootstrap grant file, for a manually started cluster."""
    namespace: str | None = None
    """The namespace of the Lease that holds the bootstrap grant in Kubernetes."""
    api_server: ApiServer | None = None
    """None outside Kubernetes."""
    store_bytes: int = DEFAULT_QUOTA_BYTES
    """The database size at which etcd rejects writes."""
    tools: Path | None = None
    """The directory that contains etcd and etcdutl, or None to search PATH."""
    synced: bool = True
    """Whether etcd syncs its write-ahead log to disk. Only tests disable this."""

    @property
    def listen(self) -> str:
        """The address to listen on: the member's host if that is an IP address, or else all interfaces."""
        return peer_map.bracketed(self.me.host) if self.me.address is not None else ALL_INTERFACES

    @property
    def local_url(self) -> str:
        """The URL at which the agent reaches the local etcd without a DNS lookup."""
        return self._local_url(self.me.client_port)

    @property
    def local_peer_url(self) -> str:
        """The same as `local_url`, for etcd's peer port."""
        return self._local_url(self.me.peer_port)

    def _local_url(self, port: int) -> str:
        host = self.me.host if self.me.address is not None else "127.0.0.1"
        scheme = "http" if self.tls is None else "https"
        return f"{scheme}://{peer_map.bracketed(host)}:{port}"


def resolve_member(
    *, name: str | None, peers: str | None, environment: Mapping[str, str]
) -> tuple[PeerAddress, PeerMap]:
    """Return the local member's address and the peer map, from the options or else the pod's environment.

    Raises:
        UserError: The name or the peers are missing or invalid.
    """
    name = name or environment.get(commands.POD_NAME_VARIABLE)
    namespace = environment.get(commands.POD_NAMESPACE_VARIABLE)
    if not name:
        raise UserError(f"the member name is not set; pass --name or set {commands.POD_NAME_VARIABLE}")
    if peer_map.ordinal_of(name) is None:
        raise UserError(f"--name {name!r} has no ordinal; the name must end in -N, for example consensus-0")
    if not peers and not namespace:
        raise UserError(
            f"the member addresses are not set; pass --peers PATTERN or set {commands.POD_NAMESPACE_VARIABLE}"
        )
    try:
        addresses = peer_map.parse(peers) if peers else peer_map.in_namespace(namespace or "")
    except UserError as error:
        raise UserError(f"--peers {error}") from error
    me = addresses.by_name(name)
    if me is None:
        examples = ", ".join(peer.name for peer in addresses.members[:3])
        raise UserError(f"--name {name!r} is not one of the members ({examples}, ...)")
    return me, addresses


def check_insecure_member(options: MemberOptions, *, forced: bool) -> None:
    """Raise UserError if a member without TLS would be reachable from other hosts, unless `forced` is set."""
    if options.tls is None:
        host = options.me.host
        check_insecure(host, address=host, danger="modify the etcd cluster", forced=forced)


def create_grant_store(options: MemberOptions) -> GrantStore:
    """Return the grant file if one is configured, or else the namespace's Lease, or else `NoGrant`."""
    if options.grant is not None:
        return FileGrant(options.grant)
    if options.api_server is not None and options.namespace is not None:
        return LeaseGrant(options.api_server, namespace=options.namespace)
    return NoGrant()
