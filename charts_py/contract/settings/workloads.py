"""Settings of NovaCron's workloads: the API, the consensus members, the DWCP agents and the replica store."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, ClassVar, Literal

from charts_py.contract import names
from charts_py.contract.processes import commands
from charts_py.contract.schema.patterns import DNS_LABEL, DNS_NAME, KEY_PREFIX, QUANTITY
from charts_py.contract.schema.setting import CelRule, optional, setting, settings_class
from charts_py.contract.settings import conditions
from charts_py.contract.settings.compute import Resources, compute
from charts_py.contract.settings.dwcp import GroupQuota, History, Host, Recovery, Scrub

Strategy = Literal["rolling", "canary", "blueGreen"]


def uses_rollout_analysis(strategy: str | None) -> bool:
    """Return whether Argo Rollouts manages the API's pods, analyzes each new version and can roll it back."""
    return strategy not in (None, "rolling")


@settings_class
class SignOn:
    """Single sign-on through an authenticating proxy such as oauth2-proxy.

    The proxy sends an API token, and identifies the user in X-Forwarded-Email or X-Forwarded-User and in
    X-Forwarded-Groups.
    """

    proxy: str = setting(
        "Name of the API token that the single sign-on proxy sends. No user gets a higher role than this "
        "token has.",
        pattern=DNS_LABEL,
    )
    readers: tuple[str, ...] = setting(
        "Groups whose members get read-only access to the API. A group name must not contain a comma.",
        default=(),
    )
    admins: tuple[str, ...] = setting(
        "Groups whose members get the admin role, which can also make changes. A group name must not "
        "contain a comma.",
        default=(),
    )


@dataclass(frozen=True, kw_only=True)
class Api:
    """The regional API. An autoscaler sets the number of pods."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("minReplicas",),
            message="minReplicas must not exceed maxReplicas",
            cel="self.minReplicas <= self.maxReplicas",
        ),
    )

    min_replicas: int = setting(
        "Minimum number of API pods. In a federation, it is also the region's weight.",
        default=3,
        minimum=1,
        maximum=100,
    )
    max_replicas: int = setting("Maximum number of API pods.", default=100, minimum=1, maximum=100)
    cpu_utilization: int = setting(
        "Target CPU utilization of the API's autoscaler, in percent of the CPU request.",
        default=70,
        minimum=1,
        maximum=100,
        only_if=(conditions.OWN_AUTOSCALER,),
    )
    requests_per_second: int | None = optional(
        "Target requests per second per pod, as a second autoscaling metric. Requires "
        "a custom metrics API that serves `http_requests_per_second`.",
        "none: the API scales on CPU only",
        minimum=1,
        only_if=(conditions.PROMETHEUS, conditions.OWN_AUTOSCALER),
    )
    resources: Resources = setting(
        "CPU and memory of each API pod.", default_factory=lambda: compute("500m", "512Mi")
    )
    recommender: bool = setting(
        "Whether to create a VerticalPodAutoscaler that recommends resource requests for the API. It never "
        "changes pods.",
        default=False,
    )
    spot: bool = setting(
        "Whether API pods tolerate and prefer spot nodes.", default=False, only_if=(conditions.CLOUD,)
    )
    host: str | None = optional(
        "Public DNS name of the region's API.", "none", pattern=DNS_NAME, only_if=(conditions.MESH,)
    )
    sign_on: SignOn | None = optional(
        "Single sign-on (SSO) through an authenticating proxy such as oauth2-proxy.",
        "none: clients authenticate with API tokens only",
    )
    strategy: Strategy | None = optional(
        "Rollout strategy of the API. `rolling` replaces pods one at a time. `canary` first sends 10% of "
        "requests to the new version, and `blueGreen` switches all requests at once. With those two, Argo "
        "Rollouts rolls back a version whose error rate or latency is too high.",
        "rolling",
        implied="rolling",
    )

    @property
    def is_judged(self) -> bool:
        """Whether Argo Rollouts analyzes new versions of the API."""
        return uses_rollout_analysis(self.strategy)


@dataclass(frozen=True, kw_only=True)
class Volume:
    """A persistent data volume."""

    size: str = setting(
        "Requested size of the persistent volume. Increasing it later requires Kubernetes 1.36 or newer and "
        "a StorageClass that allows volume expansion. A volume never shrinks.",
        default="20Gi",
        pattern=QUANTITY,
    )
    storage_class: str | None = optional(
        "Name of an existing StorageClass for the volume. It cannot be changed after the region is deployed.",
        "NovaCron's StorageClass for the provider, otherwise the cluster's default",
        pattern=DNS_NAME,
    )


@settings_class
class KeyRight:
    """Grants a client access to a range of etcd keys."""

    name: str = setting(
        "DNS name in the certificate of the client that gets access or, with `namespace`, the name of its "
        "ServiceAccount.",
        pattern=DNS_NAME,
        max_length=253,
    )
    namespace: str | None = optional(
        "Namespace of the ServiceAccount that gets access through the service mesh.",
        "none: `name` is a DNS name in a certificate. In a mesh, the entry then applies only to connections "
        "that bypass the sidecar, unless it names the regional API",
        pattern=DNS_LABEL,
        only_if=(conditions.MESH,),
    )
    prefix: str = setting(
        "Percent-encoded prefix of the keys that the client can access.",
        default="",
        pattern=KEY_PREFIX,
        max_length=1024,
        default_text="none: all keys",
    )
    may: Literal["read", "write"] = setting(
        "Access level: `read` is read-only, and `write` allows both reading and writing.", default="read"
    )

    def __str__(self) -> str:
        """Format the entry as the value of a consensus member's `--right` option."""
        client = self.name if self.namespace is None else names.mesh_client(self.namespace, self.name)
        return f"{client}:{self.may}:{self.prefix}"


def key_rights() -> Any:
    """Declare `consensus.rights`, which a fleet file and a NovaCronCluster share."""
    return optional(
        "The etcd keys that each of your clients can use, by client certificate or ServiceAccount. The "
        "members, the operator and the regional API need no entry.",
        "none: your clients can use no key",
        max_items=100,
        implied=(),
    )


@dataclass(frozen=True, kw_only=True)
class Consensus:
    """Pods of the etcd cluster. `dwcp.acp.nodes` sets their number."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("rights",),
            message="rights has no effect with plainKeys, which gives every client full access: set only "
            "one of the two",
            cel="!has(self.rights) || !has(self.plainKeys) || !self.plainKeys",
        ),
    )

    resources: Resources = setting(
        "CPU and memory of each etcd member.", default_factory=lambda: compute("500m", "1Gi")
    )
    volume: Volume = setting("Data volume of each etcd member.", default_factory=Volume)
    store_limit: str = setting(
        "Size quota of the etcd database, including the last few minutes of key history. A full database "
        "rejects writes. etcd is designed for at most 8Gi, and the volume must be at least three times as "
        "large as the quota.",
        default=commands.KEY_STORE_LIMIT,
        pattern=QUANTITY,
    )
    plain_keys: bool = setting(
        "Whether clients without a certificate can read and change keys and members over plain HTTP. If "
        "enabled, only the network restricts access.",
        default=False,
        only_if=(conditions.PLAIN_HTTP,),
    )
    rights: tuple[KeyRight, ...] | None = key_rights()


@dataclass(frozen=True, kw_only=True)
class AgentVolume:
    """Storage of a DWCP node agent: an ephemeral PVC if `size` is set, otherwise the node's disk."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("storageClass",),
            message="a storageClass needs size, the capacity of each agent's volume",
            cel="!has(self.storageClass) || has(self.size)",
        ),
    )

    size: str | None = optional(
        "Size of an ephemeral PVC that is created and deleted with each agent pod.",
        "none: the agent uses the node's disk, up to `nodeDisk`",
        pattern=QUANTITY,
    )
    node_disk: str = setting(
        "Ephemeral storage reserved for each agent when `size` is not set. An agent cannot be scheduled on "
        "a node with less, and is evicted if it uses more.",
        default="20Gi",
        pattern=QUANTITY,
        only_if=(conditions.NO_AGENT_PVC,),
    )
    storage_class: str | None = optional(
        "Name of an existing StorageClass for the agents' PVCs, preferably one with `reclaimPolicy: "
        "Delete`. Requires `size`.",
        "the cluster's default",
        pattern=DNS_NAME,
    )

    @property
    def capacity(self) -> str:
        """The agent's storage capacity, whether it is a PVC or the node's disk."""
        return self.size or self.node_disk


@dataclass(frozen=True, kw_only=True)
class Agent:
    """Pods of the DWCP node agents."""

    resources: Resources = setting(
        "CPU and memory of each DWCP node agent.",
        default_factory=lambda: compute("250m", "512Mi", memory_limit="2Gi"),
        only_if=(conditions.DWCP,),
    )
    volume: AgentVolume = setting(
        "Storage for the files of each DWCP node agent.",
        default_factory=AgentVolume,
        only_if=(conditions.DWCP,),
    )
    max_nodes: int = setting(
        "Maximum number of nodes that you expect in the cluster. The namespace's ResourceQuota allows one "
        "agent for each.",
        default=100,
        minimum=1,
        maximum=5000,
        only_if=(conditions.DWCP_OR_NODE_GROUPS,),
    )


@dataclass(frozen=True, kw_only=True)
class Store:
    """The replica store, which keeps the files and VM recovery points that the region receives."""

    resources: Resources = setting(
        "CPU and memory of the replica store.",
        # Enough for a volume of any size, with the default number of streams.
        default_factory=lambda: compute("250m", "512Mi", memory_limit="2304Mi"),
    )
    volume: Volume = setting(
        "Persistent volume that stores the received files and recovery points.", default_factory=Volume
    )
    file_system: Literal["ext4", "xfs"] = setting(
        "File system of the replica store's volume, if NovaCron's StorageClass provisions it. With `xfs`, "
        "each additional recovery point uses space only for changed blocks. An existing volume keeps its "
        "file system.",
        default="ext4",
        only_if=(conditions.OWN_STORE_CLASS,),
    )
    hosts: tuple[Host, ...] = setting(
        "Hypervisor hosts outside the clusters that may replicate their VMs to this region with `dwcp "
        "protect`.",
        default=(),
        max_items=200,
    )
    quotas: tuple[GroupQuota, ...] | None = optional(
        "Limits on the disk space of host groups, so that one group cannot fill the volume for the others.",
        "none: every host may fill the volume",
        max_items=200,
        implied=(),
    )
    history: History = setting(
        "Retention policy for every VM, in addition to its most recent recovery points. Hosts cannot "
        "shorten it. Periods are in UTC by the replica store's clock, and only periods that have a recovery "
        "point count.",
        default_factory=History,
    )
    scrub: Scrub | None = optional(
        "Background verification of the stored recovery points, which detects bit rot.",
        "enabled, with the default budget and interval",
        implied=Scrub(),
    )
    recovery: Recovery = setting(
        "Failover plan for the VMs replicated to this region: their start order, and how often a test "
        "failover is due.",
        default_factory=Recovery,
    )
