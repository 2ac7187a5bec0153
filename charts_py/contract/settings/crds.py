"""The `spec` of the NovaCronCluster, NovaCronRegion and DWCPFederation resources, as settings classes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar, Literal

from charts_py.contract.region import RegionSettings
from charts_py.contract.schema.patterns import REGION_NAME, SEMVER
from charts_py.contract.schema.setting import CelRule, optional, setting
from charts_py.contract.settings.cluster_region import MAX_REGIONS, ClusterRegion
from charts_py.contract.settings.dwcp import Dwcp, Peer
from charts_py.contract.settings.platform import Security
from charts_py.contract.settings.workloads import KeyRight, key_rights

Management = Literal["GitOps", "Operator"]
Topology = Literal["Mesh", "HubAndSpoke", "Hierarchy"]


@dataclass(frozen=True, kw_only=True)
class ClusterMonitoring:
    """Observability features. Each requires its add-on in the region's cluster."""

    prometheus: bool = setting(
        "Whether to create Prometheus monitors and alert rules. Requires the Prometheus Operator.",
        default=False,
    )
    grafana: bool = setting("Whether to create Grafana dashboards.", default=False)
    jaeger: bool = setting(
        "Whether to deploy Jaeger and enable tracing. Requires the OpenTelemetry Operator.", default=False
    )


@dataclass(frozen=True, kw_only=True)
class ClusterMesh:
    """Service mesh."""

    enabled: bool = setting(
        "Whether to use the Istio service mesh. Istio must be installed in each cluster.", default=False
    )


@dataclass(frozen=True, kw_only=True)
class ClusterConsensus:
    """Access to etcd."""

    rights: tuple[KeyRight, ...] | None = key_rights()


@dataclass(frozen=True, kw_only=True)
class NovaCronClusterSpec:
    """Desired state of a NovaCron platform with one or more regions."""

    version: str = setting(
        "NovaCron version to run. It is also the tag of the container images.", pattern=SEMVER, max_length=64
    )
    management: Management = setting(
        "Who applies the platform's objects. With `Operator`, the NovaCron operator creates and updates "
        "them. With `GitOps`, Argo CD applies them and the operator reports their status.",
        default="Operator",
    )
    regions: tuple[ClusterRegion, ...] = setting(
        "Regions of the platform. Each region is one Kubernetes cluster.",
        min_items=1,
        max_items=MAX_REGIONS,
        list_key="name",
    )
    dwcp: Dwcp = setting(
        "Tuning of DWCP (Distributed WAN Communication Protocol), and the default size of each region's "
        "etcd cluster.",
        default_factory=Dwcp,
    )
    monitoring: ClusterMonitoring = setting(
        "Observability features of all regions. With `management: GitOps`, this reports the features of "
        "the home region.",
        default_factory=ClusterMonitoring,
    )
    service_mesh: ClusterMesh = setting(
        "Istio service mesh settings of all regions.", default_factory=ClusterMesh
    )
    consensus: ClusterConsensus | None = optional(
        "Access of your clients to etcd in all regions.", "your clients can use no key"
    )
    security: Security | None = optional(
        "Source of the TLS certificates. Regions that exchange data need cert-manager issuers that chain to "
        "the same CA.",
        "each region has its own self-signed CA",
    )
    deletion_policy: Literal["Retain", "Delete"] | None = optional(
        "Whether the operator keeps (`Retain`) or deletes (`Delete`) a region's PVCs when it removes the "
        "region.",
        "Retain",
    )


@dataclass(frozen=True, kw_only=True)
class NovaCronRegionSpec(RegionSettings):
    """Desired state of one region, with all defaults applied."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("region",),
            message="region is immutable: create a new NovaCronRegion instead",
            cel="self.region == oldSelf.region",
        ),
    )

    region: str = setting("Name of the region. This field is immutable.", pattern=REGION_NAME, max_length=31)
    cluster: str = setting(
        "Name of the NovaCronCluster that the region belongs to.", pattern=REGION_NAME, max_length=31
    )
    version: str = setting("NovaCron version that the region should run.", pattern=SEMVER, max_length=64)
    management: Management = setting(
        "Who applies the region's objects. With `Operator`, the NovaCron operator creates and updates them. "
        "With `GitOps`, Argo CD applies them and the operator reports their status.",
        default="Operator",
    )


@dataclass(frozen=True, kw_only=True)
class FederationPeer(Peer):
    """A region that takes part in a DWCPFederation."""

    parent: str | None = optional(
        "Parent of this region in the `Hierarchy` topology.",
        "none: the region is at the top level",
        pattern=REGION_NAME,
        max_length=31,
    )


@dataclass(frozen=True, kw_only=True)
class DWCPFederationSpec:
    """Regions that exchange data over DWCP, and the links between them."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("hub",),
            message="the HubAndSpoke topology requires hub, which must be a region in peers; other "
            "topologies must not set hub",
            cel="self.topology == 'HubAndSpoke' ? has(self.hub) && self.peers.exists(peer, peer.region == "
            "self.hub) : !has(self.hub)",
        ),
        CelRule(
            path=("peers",),
            message="parent requires the Hierarchy topology, and must name another region in peers",
            cel="self.peers.all(peer, !has(peer.parent) || self.topology == 'Hierarchy' && peer.parent != "
            "peer.region && self.peers.exists(above, above.region == peer.parent))",
        ),
    )

    cluster: str | None = optional(
        "Name of the NovaCronCluster that the regions belong to.",
        "the name of this DWCPFederation",
        pattern=REGION_NAME,
        max_length=31,
    )
    topology: Topology = setting(
        "Which regions exchange data. `Mesh` links every pair of regions. `HubAndSpoke` links each region "
        "to the hub only. `Hierarchy` links each region to its parent, and the top-level regions to each "
        "other.",
        default="Mesh",
    )
    hub: str | None = optional(
        "Central region of the `HubAndSpoke` topology. It must be listed in `peers`.",
        "none",
        pattern=REGION_NAME,
        max_length=31,
    )
    peers: tuple[FederationPeer, ...] = setting(
        "Regions that exchange data, with their DWCP endpoints.",
        min_items=1,
        max_items=MAX_REGIONS,
        list_key="region",
    )
