"""Who an agent talks with: the allow list, and by which name each region's agents prove themselves."""

from __future__ import annotations

from dataclasses import dataclass, field

from charts_py.contract.access.certificates import Identity, agent_name, parse_identities
from charts_py.contract.settings.dwcp import AgentConfig, Peer
from dwcp_runtime.vms.recovery_points.identity import Owner, owner_of


@dataclass(frozen=True, kw_only=True)
class Peers:
    by_region: dict[str, Peer] = field(default_factory=dict)
    names: dict[str, str] = field(default_factory=dict)
    """From the DNS name in a peer's certificate to its region."""
    hosts: frozenset[str] = frozenset()
    """DNS names in the certificates of hosts that may bring copies of their machines."""
    together: tuple[tuple[str, ...], ...] = ()
    """Those between which machines move."""
    host_role: Identity | None = None
    """The role that this region writes into its hosts' certificates."""

    @classmethod
    def from_config(cls, config: AgentConfig) -> Peers:
        return cls(
            by_region={peer.region: peer for peer in config.peers},
            names={agent_name(config.environment, peer.region): peer.region for peer in config.peers},
            hosts=frozenset(config.hosts or ()),
            together=config.together or (),
            host_role=Identity(config.environment, config.region, "host"),
        )

    @property
    def allowed(self) -> frozenset[str]:
        """DNS names of which the certificate of whoever connects must have one."""
        return frozenset(self.names) | self.hosts

    def is_foreign_host(self, name: str, certified: frozenset[str]) -> bool:
        """Whether a certificate with the host name `name` was issued for another region's host.

        Regions can share a CA. A certificate that names no region is accepted, and so is that of a KubeVirt
        namespace, whose host name includes its own region.
        """
        roles = parse_identities(certified)
        if not roles or self.host_role is None or self.host_role in roles:
            return False
        return not any(name.endswith(f".{role.name}") for role in roles)

    def owner(self, name: str) -> Owner:
        """Whose the machines are that come under this name."""
        return owner_of(name, self.allowed, self.together)

    def expected_names(self, endpoint: str, region: str | None = None) -> frozenset[str]:
        """The names that whoever answers at `endpoint` may have: that of `region` where it was named, else
        its own region's for a configured endpoint, any peer's for another."""
        if region is not None:
            # Two regions may have one endpoint by mistake: a file for one must not end up at the other.
            return frozenset(name for name, each in self.names.items() if each == region)
        configured = {name for name, each in self.names.items() if self.by_region[each].endpoint == endpoint}
        return frozenset(configured) or frozenset(self.names)
