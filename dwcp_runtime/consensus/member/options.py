"""How one agent of consensus is started."""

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
"""The host to listen on for every address of the machine."""


DEFAULT_QUOTA_BYTES: Final = quantity.parse(commands.KEY_STORE_LIMIT).nano // 10**9


@dataclass(frozen=True, kw_only=True)
class MemberOptions:
    me: PeerAddress
    """One of `peers`."""
    peers: PeerMap
    data: Path = Path(commands.DATA_MOUNT)
    tls: Path | None = Path(commands.TLS_MOUNT)
    holder: Identity | None = None
    """Whose certificate that is, in a region: only members of this one are let in."""
    hosts: Path | None = None
    """A file that names the hosts which bring copies of machines: their certificates open nothing here."""
    plain_keys: bool = False
    """With TLS: whether its API takes everything from those without a certificate, too."""
    permissions: tuple[KeyPermission, ...] | None = None
    """With TLS: which keys the certificates of others may read and change; None: all of them."""
    allowed_hosts: tuple[str, ...] = ()
    """What the member is called besides, where a plain request names it."""
    grant: Path | None = None
    """The file with the founding grant, for a group that is started by hand."""
    namespace: str | None = None
    """Where the Lease is that serves as the founding grant in Kubernetes."""
    api_server: ApiServer | None = None
    """None outside of Kubernetes."""
    store_bytes: int = DEFAULT_QUOTA_BYTES
    """The size of its store at which etcd takes no more writes."""
    tools: Path | None = None
    """The folder of etcd and etcdutl; None: they are on PATH."""
    synced: bool = True
    """Whether etcd waits until its log is on the disk. Only tests do without."""

    @property
    def listen(self) -> str:
        """The host to listen on: the own one where it is an address, else every one of the machine."""
        return peer_map.bracketed(self.me.host) if self.me.address is not None else ALL_INTERFACES

    @property
    def local_url(self) -> str:
        """The own member's client URL as the agent uses it, without asking a name service."""
        host = self.me.host if self.me.address is not None else "127.0.0.1"
        scheme = "http" if self.tls is None else "https"
        return f"{scheme}://{peer_map.bracketed(host)}:{self.me.client_port}"


def resolve_member(
    *, name: str | None, peers: str | None, environment: Mapping[str, str]
) -> tuple[PeerAddress, PeerMap]:
    """Who the agent is and where its peers are: by its options, or else by what Kubernetes tells a pod.
    Raises UserError."""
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
    """Refuse a member without TLS that others could reach. Raises UserError."""
    if options.tls is None:
        host = options.me.host
        check_insecure(host, address=host, danger="modify the etcd cluster", forced=forced)


def create_grant_store(options: MemberOptions) -> GrantStore:
    """The file that was named, else the Lease of the own namespace, else none."""
    if options.grant is not None:
        return FileGrant(options.grant)
    if options.api_server is not None and options.namespace is not None:
        return LeaseGrant(options.api_server, namespace=options.namespace)
    return NoGrant()
