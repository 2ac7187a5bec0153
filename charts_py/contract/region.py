"""The settings of a region, from the fleet file's `defaults` to the merged `Region` that components receive.

`RegionSettings` holds the settings that fleet files and the NovaCronRegion CRD share. `FleetSettings` adds
those that only fleet files have, and `FleetRegion` is one entry of a fleet file's `regions`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, ClassVar, Final

from charts_py.contract import names
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.clouds import CLOUDS, S3, Cloud, Provider
from charts_py.contract.processes.backup_drill import BackupDrill
from charts_py.contract.schema.patterns import (
    DNS_LABEL,
    DNS_NAME,
    KUBE_CONTEXT,
    KUBERNETES,
    REGION_NAME,
    SEMVER,
)
from charts_py.contract.schema.setting import CelRule, optional, setting, settings_class
from charts_py.contract.settings import conditions
from charts_py.contract.settings.add_ons import AddOns
from charts_py.contract.settings.additions import Additions
from charts_py.contract.settings.checks import Checks
from charts_py.contract.settings.cluster_region import ClusterRegion
from charts_py.contract.settings.databases import Archive, Postgresql, Redis
from charts_py.contract.settings.dwcp import Dwcp, Host, Peer
from charts_py.contract.settings.images import Images
from charts_py.contract.settings.nodes import Nodes
from charts_py.contract.settings.platform import (
    Access,
    Backup,
    Copies,
    Dashboards,
    Disks,
    Dns,
    FederatedRegion,
    Federation,
    ImagePolicy,
    Monitoring,
    Network,
    Secrets,
    Security,
    ServiceMesh,
    Traces,
)
from charts_py.contract.settings.vms import ProtectedVms
from charts_py.contract.settings.workloads import Agent, Api, Consensus, Store
from charts_py.contract.third_party import DEFAULT_KUBERNETES, WITHOUT_MUTATING_POLICIES


def _azure_rule(key: str) -> CelRule:
    """Return the rule that a bucket on Azure names the storage account that contains its blob container."""
    return CelRule(
        path=("backup", key, "account"),
        message=f"on Azure, backup.{key} requires account, the storage account that contains the container",
        cel="!has(self.provider) || self.provider != 'azure' || !has(self.backup) "
        f"|| !has(self.backup.{key}) || has(self.backup.{key}.account)",
    )


_S3_PROVIDERS: Final = [provider for provider, cloud in CLOUDS.items() if cloud.object_store is S3]


def _endpoint_rule(key: str) -> CelRule:
    """Return the rule that only S3 buckets have a custom endpoint.

    Only S3 has third-party implementations.
    """
    return CelRule(
        path=("backup", key, "endpoint"),
        message=f"backup.{key}.endpoint applies only to S3, "
        f"so it requires provider {' or '.join(_S3_PROVIDERS)}",
        cel=f"!has(self.provider) || self.provider in {_S3_PROVIDERS} || !has(self.backup) "
        f"|| !has(self.backup.{key}) || !has(self.backup.{key}.endpoint)",
    )


@dataclass(frozen=True, kw_only=True)
class RegionSettings:
    """Settings that `defaults` can set for all regions and that a region can override."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        _azure_rule("bucket"),
        _azure_rule("crossRegion"),
        CelRule(
            path=("redis",),
            message="Redis uses TLS with a certificate from cert-manager: set security.certificates to "
            "cert-manager",
            cel="!has(self.redis) || self.security.certificates == 'cert-manager'",
        ),
        CelRule(
            path=("postgresql", "rebuilds"),
            message="postgresql.rebuilds restores the database from its archive: set backup.enabled to true",
            cel="!has(self.postgresql) || self.postgresql.rebuilds == 0 || self.backup.enabled",
        ),
        _endpoint_rule("bucket"),
        _endpoint_rule("crossRegion"),
        CelRule(
            path=("api", "strategy"),
            message="canary and blueGreen analyze the metrics of a new version: set monitoring.prometheus "
            "to true, or use strategy: rolling",
            cel="!has(self.api.strategy) || self.api.strategy == 'rolling' || self.monitoring.prometheus",
        ),
        CelRule(
            path=("api", "strategy"),
            message="canary and blueGreen require Kubernetes 1.36 or later, where an admission policy "
            "preserves the number of pods when the strategy changes",
            cel="!has(self.api.strategy) || self.api.strategy == 'rolling' "
            f"|| !(self.kubernetes in {list(WITHOUT_MUTATING_POLICIES)})",
        ),
    )

    kubernetes: str = setting(
        "Kubernetes minor version of the region's cluster. The manifests are validated against this version, "
        "or against NovaCron's newest schemas if it is newer.",
        default=DEFAULT_KUBERNETES,
        pattern=KUBERNETES,
    )
    provider: Provider = setting(
        "Cloud provider of the cluster, or `none` for on-premises clusters. It determines the "
        "StorageClasses, load balancer annotations and object storage plugins.",
        default="none",
    )
    api: Api = setting(
        "Regional API: autoscaling, resources, public host name and rollout strategy.",
        default_factory=Api,
    )
    consensus: Consensus = setting(
        "Pods, volumes and access control of the region's etcd cluster. `dwcp.acp.nodes` sets the number of "
        "members.",
        default_factory=Consensus,
    )
    agent: Agent = setting(
        "DWCP node agents, which run as a DaemonSet and transfer files between regions.",
        default_factory=Agent,
    )
    store: Store = setting(
        "Replica store: the StatefulSet that keeps the files and VM recovery points that the region "
        "receives.",
        default_factory=Store,
        only_if=(conditions.DWCP,),
    )
    dwcp: Dwcp = setting(
        "Tuning of DWCP (Distributed WAN Communication Protocol), and the size of the etcd cluster.",
        default_factory=Dwcp,
    )
    security: Security = setting(
        "Source of the TLS certificates that etcd and DWCP use.", default_factory=Security
    )
    service_mesh: ServiceMesh = setting(
        "Istio service mesh: mutual TLS, authorization policies and the API's ingress gateway.",
        default_factory=ServiceMesh,
    )
    backup: Backup = setting(
        "Scheduled Velero backups and the buckets that store them.", default_factory=Backup
    )
    monitoring: Monitoring = setting(
        "Prometheus monitors and alert rules for the region.", default_factory=Monitoring
    )
    network: Network = setting(
        "Addresses that the NetworkPolicies allow, and the region's external DWCP endpoint.",
        default_factory=Network,
    )
    postgresql: Postgresql | None = optional(
        "PostgreSQL cluster for your applications, run by CloudNativePG. `{}` enables it with the defaults.",
        "disabled",
    )

    redis: Redis | None = optional(
        "Redis Cluster as a cache for your applications, run by the Opstree Redis operator. `{}` enables it "
        "with the defaults. Requires `security.certificates: cert-manager`.",
        "disabled",
    )
    vms: tuple[ProtectedVms, ...] | None = optional(
        "KubeVirt VMs in this region to replicate to another region for disaster recovery. If several "
        "entries select a VM, the first one applies.",
        "none",
        max_items=100,
        implied=(),
    )

    @property
    def cloud(self) -> Cloud:
        return CLOUDS[self.provider]


@dataclass(frozen=True, kw_only=True)
class FleetSettings(Additions, RegionSettings):
    """Settings of a region in a fleet file."""

    existing: Mapping[str, str] = setting(
        "Objects that you manage outside NovaCron, which NovaCron then does not generate. Each key names an "
        "object as findings print it (`Kind.group namespace/name`), and its value says who provides the "
        "object.",
        default_factory=dict,
        max_length=253,
    )
    values: Mapping[str, Any] = setting(
        "Settings for your cdk8s app, which reads them into its own dataclass with `read_values`.",
        default_factory=dict,
    )
    checks: Checks = setting(
        "Severity of validation findings about your own objects.", default_factory=Checks
    )
    dns: Dns | None = optional(
        "DNS records for the region's public host names, managed by external-dns.",
        "none: you manage the records",
        only_if=(conditions.PUBLISHED_NAMES,),
    )
    secrets: Secrets | None = optional(
        "Secret store from which the External Secrets Operator fills the Secrets that you would otherwise "
        "create manually. Set exactly one of `aws`, `gcp`, `vault` and `store`.",
        "none: you create the Secrets",
    )
    disks: Disks | None = optional(
        "CSI driver and disk type of NovaCron's StorageClasses. Requires a cloud `provider`. Kubernetes "
        "cannot change them in an existing StorageClass or volume.",
        "the provider's SSDs",
    )
    nodes: Nodes | None = optional("Node autoscaling and spare capacity.", "none")
    dashboards: Dashboards | None = optional(
        "Grafana dashboards. `{}` enables them. Requires `monitoring.prometheus`.", "disabled"
    )
    traces: Traces | None = optional(
        "Distributed tracing of API requests and transfers. `{}` enables it and deploys Jaeger.", "disabled"
    )

    add_ons: AddOns | None = optional(
        "Lets Argo CD install the add-ons that you list, and those that the region needs, such as "
        "cert-manager and Istio. `{}` installs only the needed ones.",
        "none: you install the add-ons",
    )
    federation: Federation | None = optional(
        "Lets Karmada scale the API across all regions that set this key.",
        "none: each region scales its own API",
    )
    drill: BackupDrill | None = optional(
        "Monthly restore test of the latest Velero backup. `{}` enables it. Requires `backup.enabled`.",
        "disabled",
    )
    access: Access = setting(
        "Groups from the cluster's identity provider that get NovaCron's RBAC roles.", default_factory=Access
    )
    image_policy: ImagePolicy | None = optional(
        "Admission policy that allows only digest-pinned container images from the listed registries in "
        "NovaCron's namespaces.",
        "none: any image is allowed",
    )


@dataclass(frozen=True, kw_only=True)
class FleetRegion(FleetSettings):
    """A region: one Kubernetes cluster. Its settings override `defaults`."""

    name: str = setting(
        "Name of the region. It is used in directory names, Argo CD Application names and certificates.",
        pattern=REGION_NAME,
    )
    cluster: str | None = optional(
        "Name under which the region's cluster is registered in Argo CD and, with `federation`, in Karmada.",
        "the region's name",
        pattern=DNS_NAME,
    )
    context: str | None = optional(
        "Kubeconfig context of the region's cluster, for `novacron` commands and the commands in alerts.",
        "`cluster`, or the region's name if that is `in-cluster`. If the fleet records no context at all, "
        "commands other than `restore` use the current context",
        pattern=KUBE_CONTEXT,
    )
    version: str | None = optional(
        "NovaCron version that this region runs. Set it to upgrade or hold back a single region.",
        "the top-level `version`",
        pattern=SEMVER,
        only_if=(conditions.RUNTIME,),
    )
    images: Images = setting(
        "Container image settings of this region. They override the top-level `images`.",
        default_factory=Images,
        only_if=(conditions.RUNTIME,),
    )


@settings_class
class Region(FleetSettings):
    """The settings of one region, with defaults and overrides merged. Every component takes one.

    Get one from `load_region`, or construct one with keyword arguments: `environment`, `name`, `cluster` and
    `version` are required. Some fields, such as `peers`, have no fleet key: `load_region` derives them from
    the rest of the fleet.
    """

    environment: str = setting("Environment the region belongs to.", pattern=DNS_LABEL)
    name: str = setting("Name of the region.", pattern=REGION_NAME)
    cluster: str = setting("Name of the region's cluster in Argo CD.", pattern=DNS_NAME)
    context: str | None = optional(
        "Kubeconfig context of the region's cluster.", "see `kube_context`", pattern=KUBE_CONTEXT
    )
    version: str = setting("Platform version.", pattern=SEMVER)
    images: Images = setting(
        "Registry, tags and digests of the region's container images.", default_factory=Images
    )
    peers: tuple[Peer, ...] = setting("Peer regions that this region exchanges data with.", default=())
    vm_hosts: tuple[Host, ...] = setting(
        "Clients that replicate other regions' `vms` to this region, one per source namespace.", default=()
    )
    copies: tuple[Copies, ...] = setting("The other regions' cross-region backups.", default=())
    postgresql_origin: Archive | None = optional(
        "Archive of the PostgreSQL cluster that this region replicates, or was promoted from.", "none"
    )
    is_postgresql_origin: bool | None = optional(
        "Whether another region replicates this region's PostgreSQL, or was promoted from it.", "false"
    )
    is_postgresql_replaced: bool | None = optional(
        "Whether another region was promoted from this region's PostgreSQL.", "false"
    )
    position: int = setting("Zero-based index of the region in the fleet file.", default=0, minimum=0)
    members: tuple[ClusterRegion, ...] = setting(
        "All regions of the environment. Set only in the home region, whose cluster holds the "
        "NovaCronCluster, so that a change to one region does not touch the others.",
        default=(),
    )

    federated: tuple[FederatedRegion, ...] = setting(
        "All regions of the federation. Set only in the first of its regions.", default=()
    )
    federated_others: tuple[Region, ...] = setting(
        "The other regions of the federation. Set only in the first of its regions.", default=()
    )
    neighbors: tuple[Region, ...] = setting(
        "The settings of the other environments' regions in the same cluster.", default=()
    )
    runtime: bool = setting("Whether the region runs NovaCron's own workloads.", default=True)
    listed_add_ons: tuple[str, ...] = setting(
        "The keys that the fleet file lists under `addOns`.", default=()
    )
    add_on_objects: Mapping[str, tuple[Mapping[str, Any], ...]] = setting(
        "The objects in the chart of each add-on that is not built in. Only CRDs have more than their names.",
        default_factory=dict,
    )
    add_on_volume_namespaces: tuple[str, ...] = setting(
        "The namespaces in which Argo CD installs volumes with those charts.", default=()
    )
    has_gateways: bool = setting(
        "Whether a Gateway in the cluster selects the ingress gateway. Set only for the add-ons, after your "
        "app has run.",
        default=False,
    )
    synced_by_argocd: bool = setting("Whether Argo CD applies the region's manifests.", default=False)
    separate_applications: bool = setting(
        "Whether Argo CD syncs each chart and manifest directory with its own Application.", default=False
    )
    manifests: tuple[Mapping[str, Any], ...] = setting(
        "Custom manifests that the fleet adds to the region.", default=()
    )
    manifest_directories: tuple[str, ...] = setting(
        "The app directory of each of the `manifests`, or an empty string for one that is in none.",
        default=(),
    )
    team_images: Mapping[str, Mapping[str, str]] = setting(
        "The image references from `fleet/images/`, by namespace and by the name that a container uses.",
        default_factory=dict,
    )

    @property
    def path(self) -> str:
        """`ENVIRONMENT/REGION`, as in findings and in the paths under `generated/`."""
        return f"{self.environment}/{self.name}"

    @property
    def is_postgresql_primary(self) -> bool:
        """Whether the region's PostgreSQL is neither a standby nor replaced by a promoted one."""
        is_source = self.postgresql is not None and self.postgresql.replica_of is None
        return is_source and not self.is_postgresql_replaced

    @property
    def kube_context(self) -> str:
        """The kubeconfig context in alerts and printed commands: `context`, or its default."""
        return self.context or (self.name if self.cluster == IN_CLUSTER else self.cluster)

    @property
    def senders(self) -> tuple[Peer | Host, ...]:
        """The peer regions and hosts that connect to the region's DWCP gateway."""
        return (*self.peers, *self.store.hosts, *self.vm_hosts)

    def cluster_of(self, part: str) -> str:
        """Return the Argo CD name of the cluster that a layer, such as `core`, is synced to."""
        return self.federation.karmada if part == names.FEDERATION and self.federation else self.cluster

    def image(self, image: str) -> str:
        return self.images.reference(image, self.version)


def archives_across_regions(region: Region) -> bool:
    """Return whether the region's PostgreSQL archive is in `backup.crossRegion`."""
    has_bucket = region.backup.enabled and region.backup.cross_region is not None
    return has_bucket and region.postgresql is not None and not region.postgresql.archive_in_region


def local_archive(region: Region) -> Archive | None:
    """Return the archive that the region's own PostgreSQL writes, or None if it has no backups."""
    bucket = region.backup.cross_region if archives_across_regions(region) else region.backup.bucket
    if region.postgresql is None or not region.backup.enabled or bucket is None:
        return None
    return Archive(
        region=region.name,
        provider=region.provider,
        bucket=bucket,
        rebuilds=region.postgresql.rebuilds,
        upgraded_to=region.postgresql.upgraded_to,
    )
