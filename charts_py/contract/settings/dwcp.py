"""Settings of DWCP, the WAN transfer protocol, and of the etcd cluster's size.

The fleet file, the CRDs, the agents' ConfigMap and the agent's configuration loader all use these classes.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar, Literal

from charts_py.contract.schema.patterns import (
    CIDR,
    DNS_LABEL,
    DNS_NAME,
    ENDPOINT,
    QUANTITY,
    REGION_NAME,
    VM_NAME_GLOB,
)
from charts_py.contract.schema.setting import CelRule, optional, setting, settings_class
from charts_py.contract.settings import conditions
from charts_py.contract.settings.rates import RATE_SCHEDULE_PATTERN

CONSENSUS_SIZES = (1, 3, 5, 7, 9, 11)

DEFAULT_KEEP_DAILY = 7

MAX_MIN_AGE_HOURS = 366 * 24


def quorum(nodes: int) -> int:
    """Return how many of `nodes` voters form a majority: floor(n/2) + 1 (Raft, section 5.1)."""
    return nodes // 2 + 1


@dataclass(frozen=True, kw_only=True)
class Amst:
    """Adaptive multi-stream transport."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("minStreams",),
            message="minStreams must not exceed maxStreams",
            cel="self.minStreams <= self.maxStreams",
        ),
    )

    min_streams: int = setting(
        "Number of parallel TCP streams that an agent switches to when packet loss slows the start of a "
        "transfer without BBR congestion control or a rate limit. Transfers start with up to 8 streams, and "
        "close those that add no throughput.",
        default=conditions.DEFAULT_MIN_STREAMS,
        minimum=1,
        maximum=512,
        only_if=(conditions.NO_RATE_LIMIT,),
    )
    max_streams: int = setting(
        "Maximum number of parallel TCP streams that an agent opens. More streams need more agent memory.",
        default=512,
        minimum=1,
        maximum=512,
    )


@dataclass(frozen=True, kw_only=True)
class Hde:
    """Hierarchical data encoding."""

    compression_level: int = setting(
        "Maximum zstd compression level. The agent picks a level up to this one, based on the link's "
        "bandwidth and the available CPU.",
        default=9,
        minimum=1,
        maximum=19,
    )
    algorithm: Literal["zstd"] = setting(
        "Compression algorithm for transfers. Only `zstd` is supported.", default="zstd"
    )


@dataclass(frozen=True, kw_only=True)
class Acp:
    """Size of a region's etcd cluster."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("nodes",),
            message="consensus needs an odd number of nodes: an even number tolerates no more failures "
            "than the odd number below it",
            cel="self.nodes % 2 == 1",
        ),
        CelRule(
            path=("quorumSize",),
            message="quorumSize must be floor(nodes / 2) + 1; omit it or set it to that number",
            cel="!has(self.quorumSize) || self.quorumSize == self.nodes / 2 + 1",
        ),
    )

    nodes: int = setting(
        "Number of voting etcd members. It must be odd, such as 1 for development, 3 for staging and 5 for "
        "production.",
        default=5,
        minimum=1,
        maximum=11,
    )
    quorum_size: int | None = optional(
        "Number of voters that must acknowledge a write. It is derived from `nodes`, and any other value is "
        "rejected.",
        "floor(nodes / 2) + 1",
        minimum=1,
        maximum=6,
    )
    consensus_engine: Literal["raft"] = setting(
        "Consensus algorithm. Only `raft` is supported.", default="raft"
    )

    @property
    def quorum(self) -> int:
        """The number of voters that form a majority."""
        return quorum(self.nodes)


@dataclass(frozen=True, kw_only=True)
class Networking:
    """How an agent uses the network."""

    mtu: int = setting(
        "Expected MTU of the node network, in bytes. The agent probes the path MTU and reports the result. "
        "It never reconfigures an interface.",
        default=1500,
        minimum=1280,
        maximum=9216,
    )
    tcp_nodelay: bool = setting(
        "Whether to set TCP_NODELAY on DWCP connections, so that small frames are sent without delay.",
        default=True,
        key="tcp_nodelay",
    )
    host_network: bool = setting(
        "Whether the agents run in the node's network namespace. Their pods then no longer meet the "
        "restricted Pod Security level.",
        default=False,
    )
    rate_limit: int | None = optional(
        "Bandwidth limit of each transfer, in bits per second.", "unlimited", minimum=1_000_000
    )
    agent_rate_limit: int | None = optional(
        "Total bandwidth limit of all transfers that one agent sends, in bits per second. Running transfers "
        "share it equally.",
        "unlimited",
        minimum=1_000_000,
    )
    rate_by_time: str | None = optional(
        "Total bandwidth limit of one agent by time of day, in UTC. For example, `08:00-18:00=50M,200M` "
        "allows 50 Mbit/s from 08:00 to 18:00 and 200 Mbit/s otherwise. If several limits apply, the lowest "
        "wins.",
        "unlimited",
        pattern=RATE_SCHEDULE_PATTERN,
    )


@dataclass(frozen=True, kw_only=True)
class Dwcp:
    """DWCP (Distributed WAN Communication Protocol) settings."""

    enabled: bool = setting(
        "Whether the region runs the DWCP node agents and the replica store.", default=True
    )
    amst: Amst = setting(
        "AMST (adaptive multi-stream transport): the number of parallel TCP streams.",
        default_factory=Amst,
        only_if=(conditions.DWCP,),
    )
    hde: Hde = setting(
        "HDE (hierarchical data encoding): compression of transferred data.",
        default_factory=Hde,
        only_if=(conditions.DWCP,),
    )
    acp: Acp = setting(
        "ACP (Adaptive Consensus Protocol): the size of the region's etcd cluster.", default_factory=Acp
    )
    networking: Networking = setting(
        "Bandwidth limits and network options of the DWCP agents.",
        default_factory=Networking,
        only_if=(conditions.DWCP,),
    )


@settings_class
class Peer:
    """A region that the DWCP agents exchange data with."""

    region: str = setting("Name of the peer region.", pattern=REGION_NAME, max_length=31)
    endpoint: str = setting("Address of the peer region's DWCP gateway, as `host:port`.", pattern=ENDPOINT)
    cidrs: tuple[str, ...] = setting(
        "Source networks from which the peer region's agents connect, in CIDR notation.",
        default=(),
        pattern=CIDR,
    )


@settings_class
class Host:
    """A hypervisor host outside the clusters that replicates its VMs to the region."""

    name: str = setting(
        "DNS name of the host, as it appears in the host's client certificate.",
        pattern=DNS_NAME,
        max_length=200,
    )
    cidrs: tuple[str, ...] = setting(
        "Source networks from which the host connects, in CIDR notation.",
        default=(),
        pattern=CIDR,
        default_text="any",
        only_if=(conditions.RESTRICTED_SENDERS,),
    )
    group: str | None = optional(
        "Name of a group of hosts between which VMs migrate. A VM that moves within the group keeps a "
        "single series of recovery points.",
        "none: the host's VMs do not migrate",
        pattern=DNS_LABEL,
        only_if=(conditions.SHARED_GROUP,),
    )


@settings_class
class GroupQuota:
    """A limit on the disk space that the recovery points of one host group take."""

    group: str = setting("The `group` of the hosts in `store.hosts` that share the quota.", pattern=DNS_LABEL)
    size: str = setting("Disk space that their recovery points may take, such as `500Gi`.", pattern=QUANTITY)


@dataclass(frozen=True, kw_only=True)
class HostQuota:
    """A `GroupQuota` as an agent reads it."""

    hosts: tuple[str, ...] = setting("DNS names of the hosts in the group.", pattern=DNS_NAME)
    size: str = setting("Disk space that their recovery points may take.", pattern=QUANTITY)


@dataclass(frozen=True, kw_only=True)
class History:
    """Retention policy that the replica store applies to the recovery points of every VM."""

    keep_hourly: int = setting(
        "Number of hourly recovery points to retain per VM. The first recovery point of each hour is kept.",
        default=0,
        minimum=0,
        maximum=10_000,
    )
    keep_daily: int | None = optional(
        "Number of daily recovery points to retain per VM. The first recovery point of each day is kept.",
        "7. On a file system without reflinks, such as ext4, these count towards the host's `--keep`",
        minimum=0,
        maximum=10_000,
    )
    keep_weekly: int = setting(
        "Number of weekly recovery points to retain per VM. The first recovery point of each week is kept.",
        default=0,
        minimum=0,
        maximum=10_000,
    )
    min_age_hours: int | None = optional(
        "Hours for which every recovery point is retained, whatever its host requests. Without reflinks "
        "(as on ext4), each of these recovery points is a full copy of the disks that changed.",
        "0. `novacron init` sets 24 on a cloud",
        minimum=0,
        maximum=MAX_MIN_AGE_HOURS,
    )


@dataclass(frozen=True, kw_only=True)
class Scrub:
    """Background verification of the stored recovery points, which detects bit rot."""

    mib_per_second: int = setting(
        "Read budget of the scrub for all VMs together, in MiB per second.",
        default=32,
        minimum=1,
        maximum=100_000,
    )
    interval_days: int = setting(
        "Days between two verifications of a VM's recovery points. Verification is overdue after three "
        "intervals.",
        default=7,
        minimum=1,
        maximum=365,
    )


@settings_class
class RecoveryGroup:
    """VMs that start together during a failover."""

    machines: tuple[str, ...] = setting(
        "Names of the VMs in the group, or shell patterns such as `db-*`. A VM belongs to the first group "
        "that matches it.",
        min_items=1,
        max_items=1000,
        pattern=VM_NAME_GLOB,
    )


@dataclass(frozen=True, kw_only=True)
class Recovery:
    """Failover plan for the VMs that are replicated to the region."""

    order: tuple[RecoveryGroup, ...] = setting(
        "Groups of VMs in the order in which `dwcp failover` starts them, for example databases before "
        "applications. VMs that match no group start last.",
        default=(),
        max_items=100,
    )
    drill_days: int | None = optional(
        "Maximum age, in days, of the last successful test failover (`dwcp failover --drill`). The region "
        "reports an overdue test after that.",
        "none: test failovers are never overdue",
        minimum=1,
        maximum=3660,
    )


@dataclass(frozen=True, kw_only=True)
class AgentConfig:
    """The configuration that an agent reads from its ConfigMap: its settings, its region and its peers.

    A running agent reloads every field except `environment` and `region`. The number of etcd voters is
    deliberately absent, because it does not concern the agent.

    Declare a new field with `optional`. Older agents reject unknown keys, so the key must appear only in
    fleets that set it.
    """

    environment: str = setting(
        "Environment of the region. All peers are in the same environment.", pattern=DNS_LABEL
    )
    region: str = setting("Name of the agent's own region.", pattern=REGION_NAME)
    amst: Amst = setting("Number of parallel TCP streams.", default_factory=Amst)
    hde: Hde = setting("Compression of transferred data.", default_factory=Hde)
    networking: Networking = setting("Bandwidth limits and network options.", default_factory=Networking)
    peers: tuple[Peer, ...] = setting("The regions to exchange data with.", default=())
    hosts: tuple[str, ...] | None = optional(
        "DNS names in the certificates of the hosts that may send VM recovery points, and nothing else.",
        pattern=DNS_NAME,
    )
    together: tuple[tuple[str, ...], ...] | None = optional(
        "Groups of hosts between which VMs migrate, as one list of DNS names per group.", pattern=DNS_NAME
    )
    quotas: tuple[HostQuota, ...] | None = optional("Limits on the disk space of host groups.")
    history: History | None = optional("Retention policy for every VM, regardless of what its host requests.")
    scrub: Scrub | None = optional("Background verification of the stored recovery points.", implied=Scrub())
    recovery: Recovery | None = optional("Order in which VMs start during a failover.")
