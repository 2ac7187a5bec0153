"""Settings of the infrastructure around the workloads.

This covers certificates, the service mesh, backups, monitoring, networking, federation, RBAC, tracing, DNS
and secret stores.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar, Final, Literal

from charts_py.contract import names, third_party
from charts_py.contract.schema.patterns import (
    AZURE_ACCOUNT,
    BUCKET,
    CIDR,
    CONTINENT,
    CURRENCY,
    DNS_LABEL,
    DNS_NAME,
    ENDPOINT,
    GOOGLE_PROJECT,
    HTTP_URL,
    IMAGE,
    IMAGE_REGISTRY,
    LABEL_VALUE,
    PRICE,
    REGION_NAME,
    SECRET_PREFIX,
    UUID,
)
from charts_py.contract.schema.setting import CelRule, optional, setting, settings_class
from charts_py.contract.settings import conditions
from charts_py.contract.settings.backup_schedules import BackupSchedules
from charts_py.contract.settings.compute import Resources, compute

DNS_NETWORKS: Final = (
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "169.254.0.0/16",
    "34.118.224.0/20",
    "fc00::/7",
)
"""The ranges that clusters use for Services, including GKE's own, and the link-local range of node resolvers.

A node-local DNS cache takes over the address of the DNS Service, and no label selector matches it there.
"""


@settings_class
class Issuer:
    """A cert-manager issuer that exists in the cluster."""

    name: str = setting("Name of an existing cert-manager issuer.", pattern=DNS_NAME)
    kind: Literal["Issuer", "ClusterIssuer"] = setting(
        "Kind of the cert-manager issuer.", default="ClusterIssuer"
    )


@dataclass(frozen=True, kw_only=True)
class Security:
    """Where the certificates of etcd and DWCP come from."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("issuer",),
            message="certificates: cert-manager needs issuer.name, the issuer that signs them",
            cel="self.certificates != 'cert-manager' || has(self.issuer)",
        ),
    )

    certificates: Literal["cert-manager", "self-signed"] = setting(
        "Who issues the TLS certificates. With `cert-manager`, NovaCron generates Certificate objects. With "
        "`self-signed`, the operator issues them from a separate CA in each region, so agents in different "
        "regions cannot authenticate each other.",
        default="self-signed",
    )
    issuer: Issuer | None = optional(
        "cert-manager issuer that signs the certificates. Required with `certificates: cert-manager`. The "
        "issuers of all regions that exchange data must chain to the same CA.",
        "none",
        only_if=(conditions.CERT_MANAGER,),
    )


@dataclass(frozen=True, kw_only=True)
class ServiceMesh:
    """Istio service mesh settings."""

    enabled: bool = setting(
        "Whether the region uses Istio. Istio and its CNI plugin must be installed.", default=False
    )
    gateway: str = setting(
        "Value of the `istio` label on the ingress gateway's pods.",
        default="ingressgateway",
        pattern=DNS_LABEL,
        only_if=(conditions.MESH,),
    )
    gateway_secret: str = setting(
        "Name of the TLS Secret for `api.host`, in the ingress gateway's namespace.",
        default="novacron-api-public-tls",
        pattern=DNS_NAME,
        only_if=(conditions.MESH, conditions.API_HOST),
    )
    load_balancer_class: Literal["auto", "none"] | None = optional(
        "Like `network.dwcpBalancerClass`, for the ingress gateway of the Istio add-on.",
        "`none`",
        implied="none",
    )


@dataclass(frozen=True, kw_only=True)
class Disks:
    """The disks of NovaCron's StorageClasses."""

    driver: str | None = optional(
        "CSI driver, such as `ebs.csi.eks.amazonaws.com` on EKS Auto Mode.",
        "the provider's standard driver",
        pattern=DNS_NAME,
    )
    type: str | None = optional(
        "Disk type, such as `hyperdisk-balanced`.",
        "`gp3`, `pd-ssd` or `Premium_LRS`",
        pattern=LABEL_VALUE,
        only_if=(conditions.OWN_STORAGE_CLASS,),
    )


@settings_class
class Bucket:
    """An object storage bucket."""

    name: str = setting(
        "Name of the bucket. On Azure, this is the name of the blob container.", pattern=BUCKET
    )
    region: str = setting("Cloud region of the bucket, such as `eu-west-1`.", pattern=DNS_LABEL)
    account: str | None = optional(
        "Azure storage account that contains the blob container. Required on Azure.",
        "none",
        pattern=AZURE_ACCOUNT,
        only_if=(conditions.AZURE,),
    )
    endpoint: str | None = optional(
        "URL of an S3-compatible service other than Amazon S3.", "Amazon S3", pattern=HTTP_URL
    )


@settings_class
class Copies:
    """Another region's cross-region backups, which this region can restore but never writes."""

    region: str = setting("Name of the other region.", pattern=REGION_NAME)
    provider: str = setting("Cloud provider of the other region.")
    bucket: Bucket = setting("Bucket that stores the other region's cross-region backups.")


@dataclass(frozen=True, kw_only=True)
class BackupIdentity:
    """The cloud identities that access the buckets."""

    velero: str | None = optional(
        "Identity of the ServiceAccount `velero/velero-server`.",
        "none: a stored key",
        max_length=2048,
        only_if=(conditions.BACKUPS,),
    )
    postgresql: str | None = optional(
        "Identity of the ServiceAccount `novacron/novacron-postgresql`.",
        "none: a stored key",
        max_length=2048,
        only_if=(conditions.POSTGRESQL_ARCHIVE,),
    )


@dataclass(frozen=True, kw_only=True)
class Backup:
    """Velero backup settings."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("bucket",),
            message="an enabled backup needs bucket.name and bucket.region",
            cel="!self.enabled || has(self.bucket)",
        ),
    )

    enabled: bool = setting("Whether Velero backs up the region on a schedule.", default=False)
    bucket: Bucket | None = optional(
        "Bucket for the hourly and daily backups, and for the PostgreSQL archive unless `crossRegion` is "
        "set. Required if backups are enabled.",
        "none",
        only_if=(conditions.BACKUPS,),
    )
    cross_region: Bucket | None = optional(
        "Bucket for the cross-region backup and the PostgreSQL archive. Choose a distant cloud region, so "
        "that they survive the loss of this one.",
        "none",
        only_if=(conditions.BACKUPS,),
    )
    schedules: BackupSchedules | None = optional(
        "Start times and retention of the three backup schedules. The backup alerts follow them.",
        "the defaults of its keys",
        implied=BackupSchedules(),
        only_if=(conditions.BACKUPS,),
    )
    identity: BackupIdentity | None = optional(
        "Workload identities that access the buckets without stored keys. Each is the ARN of an IAM role or "
        "`podIdentity` on EKS, a service account's email address on GKE, or a client ID on AKS.",
        "none",
        implied=BackupIdentity(),
    )
    namespaces: tuple[str, ...] | None = optional(
        "Further namespaces to back up: those that the fleet does not deploy, or that have only Secrets to "
        "keep. NovaCron's namespaces and those in which the fleet has volumes are always included.",
        "none",
        pattern=DNS_LABEL,
        only_if=(conditions.BACKUPS,),
    )
    recovering: bool | None = optional(
        "Whether the region is being restored. While this is true, Velero neither creates nor expires "
        "backups, and external-dns does not publish the region's API host or DWCP endpoint. If the region "
        "is also in `argocd.lostRegions`, the external-dns add-on publishes no names at all.",
        "`false`",
        only_if=(conditions.BACKUPS_MESH_OR_DNS,),
    )


@dataclass(frozen=True, kw_only=True)
class Monitoring:
    """Prometheus settings."""

    prometheus: bool = setting(
        "Whether to generate monitors and alert rules. Requires the Prometheus Operator in the region.",
        default=False,
    )
    namespace: str = setting(
        "Namespace of Prometheus and Grafana. NovaCron's monitors, alert rules, dashboards and Jaeger are "
        "created there.",
        default=names.MONITORING_NAMESPACE,
        pattern=DNS_LABEL,
        only_if=(conditions.PROMETHEUS_OR_JAEGER,),
    )
    labels: Mapping[str, str] = setting(
        "Labels to add to the monitors and alert rules so that your Prometheus selects them, such as "
        "`release: kube-prometheus-stack`.",
        default_factory=dict,
        pattern=LABEL_VALUE,
        only_if=(conditions.PROMETHEUS,),
    )


@dataclass(frozen=True, kw_only=True)
class Network:
    """Networks that the NetworkPolicies allow, and the region's external DWCP endpoint."""

    kube_api_cidrs: tuple[str, ...] = setting(
        "Networks of the Kubernetes API server, to which NetworkPolicies allow egress. If the API server "
        "runs on a node of the cluster, Cilium matches it only with `policyCIDRMatchMode: nodes`.",
        default=("0.0.0.0/0",),
        pattern=CIDR,
        min_items=1,
    )
    dns_cidrs: tuple[str, ...] = setting(
        "Networks to which NetworkPolicies allow DNS queries (port 53), in addition to the cluster's DNS "
        "pods. Include the address of the DNS Service and of any node-local DNS cache.",
        default=DNS_NETWORKS,
        pattern=CIDR,
        only_if=(conditions.RESTRICTED_DNS,),
    )
    dns_anywhere: bool | None = optional(
        "Whether NetworkPolicies allow port 53 to every destination instead of `dnsCidrs`. Cilium needs this "
        "if a resolver runs on the node itself, as LocalDNS does on AKS.",
        "`false`",
        implied=False,
    )
    api_cidrs: tuple[str, ...] = setting(
        "External networks from which clients or your load balancer may connect to the API pods. Only for "
        "regions without a service mesh.",
        default=(),
        pattern=CIDR,
    )
    dwcp_cidrs: tuple[str, ...] = setting(
        "Source networks of this region's DWCP agents, as other regions see them. The other regions allow "
        "DWCP connections from these networks.",
        default=(),
        pattern=CIDR,
        default_text="any",
        only_if=(conditions.DWCP, conditions.RESTRICTING_RECEIVER),
    )
    dwcp_endpoint: str | None = optional(
        "Address at which other regions and hosts reach this region's DWCP gateway, as `host:port`. Setting "
        "it creates a LoadBalancer Service.",
        "none: other regions cannot send to this one",
        pattern=ENDPOINT,
        only_if=(conditions.DWCP,),
    )
    dwcp_balancer: Literal["public", "private"] = setting(
        "Whether the cloud load balancer of `dwcpEndpoint` is reachable from the internet (`public`) or "
        "only from connected networks (`private`). Changing it gives the load balancer a new address.",
        default="public",
        only_if=(conditions.DWCP, conditions.DWCP_ENDPOINT, conditions.CLOUD),
    )
    dwcp_balancer_class: Literal["auto", "none"] | None = optional(
        "Whether the Service of `dwcpEndpoint` names its load balancer controller. On AWS, `auto` selects "
        "the AWS Load Balancer Controller, or EKS Auto Mode if `disks.driver` does. A running region needs "
        "it to get a load balancer. `none` leaves the choice to the cluster. It cannot change while the load "
        "balancer exists.",
        "`none`, with a warning for a private load balancer on AWS",
    )


@settings_class
class Federation:
    """Karmada federation, which divides the API pods among regions."""

    karmada: str = setting(
        "Name under which Karmada's API server is registered as a cluster in Argo CD.", pattern=DNS_NAME
    )


@settings_class
class FederatedRegion:
    """The facts about a federated region that the other regions of the federation need."""

    cluster: str = setting("Name of the region's cluster in Argo CD and in Karmada.", pattern=DNS_NAME)
    min_replicas: int = setting("Minimum number of API pods in the region.", minimum=1)
    max_replicas: int = setting("Maximum number of API pods in the region.", minimum=1)


@dataclass(frozen=True, kw_only=True)
class Access:
    """Groups from the cluster's identity provider that get NovaCron's RBAC roles."""

    viewers: tuple[str, ...] = setting(
        "Groups with read-only access. They cannot read Secrets.", default=(), max_length=253
    )
    operators: tuple[str, ...] = setting(
        "Groups that have read-only access and can also follow the runbooks: restart pods, scale workloads, "
        "abort or promote an API release, refresh ExternalSecrets, create backups, and run commands in the "
        "pods of the `novacron` namespace.",
        default=(),
        max_length=253,
    )
    break_glass: tuple[str, ...] = setting(
        "Groups with full cluster access, for emergencies. Keep these groups empty until someone needs that "
        "access.",
        default=(),
        max_length=253,
    )


@settings_class
class ImagePolicy:
    """Allows only digest-pinned container images from the listed registries."""

    registries: tuple[str, ...] = setting(
        "Registries or registry paths from which pods may pull images, such as `ghcr.io/acme`.",
        pattern=IMAGE_REGISTRY,
        min_items=1,
    )


@settings_class
class Prices:
    """Monthly unit prices from your provider's bill."""

    cpu: str = setting("Monthly price of one CPU core.", pattern=PRICE)
    memory: str = setting("Monthly price of one GiB of memory.", pattern=PRICE)
    volumes: str = setting("Monthly price of one GiB of persistent volume storage.", pattern=PRICE)
    currency: str = setting("ISO 4217 code of the prices' currency.", default="USD", pattern=CURRENCY)


@dataclass(frozen=True, kw_only=True)
class Dashboards:
    """Dashboards for the region's Grafana."""

    labels: Mapping[str, str] = setting(
        "Labels by which Grafana's sidecar discovers the dashboard ConfigMaps. The default matches "
        "kube-prometheus-stack.",
        default_factory=lambda: {"grafana_dashboard": "1"},
        pattern=LABEL_VALUE,
    )
    prices: Prices | None = optional(
        "Monthly unit prices for the cost dashboard.", "none: no cost dashboard is generated"
    )


@dataclass(frozen=True, kw_only=True)
class Traces:
    """Distributed tracing of API requests and transfers."""

    percent: int = setting(
        "Sampling rate, in percent, for read-only traces that succeeded in less than one second. All other "
        "traces are always kept.",
        default=10,
        minimum=0,
        maximum=100,
        only_if=(conditions.JAEGER,),
    )
    endpoint: str | None = optional(
        "URL of your own OTLP/HTTP collector. If it is set, NovaCron deploys no Jaeger, so "
        "configure sampling in your collector.",
        "a Jaeger instance in the region",
        pattern=HTTP_URL,
    )
    image: str = setting(
        "Container image of Jaeger.", default=third_party.JAEGER, pattern=IMAGE, only_if=(conditions.JAEGER,)
    )
    resources: Resources = setting(
        "CPU and memory of Jaeger, which keeps the most recent traces in memory.",
        default_factory=lambda: compute("200m", "1Gi"),
        only_if=(conditions.JAEGER,),
    )


@settings_class
class SharedName:
    """A host name that resolves to the API of one of several regions."""

    host: str = setting(
        "Shared host name. Set the same name in every region that serves it.", pattern=DNS_NAME
    )
    health_check: str | None = optional(
        "ID of the Route 53 health check for this region's `api.host`. Route 53 stops sending clients to "
        "the region while the check fails.",
        "none; required with `provider: route53`",
        pattern=UUID,
        only_if=(conditions.ROUTE_53,),
    )
    by: Literal["latency", "weight", "place"] = setting(
        "Route 53 routing policy: `latency` picks the fastest region, `weight` splits clients by weight, "
        "and `place` routes by the client's continent.",
        default="latency",
        only_if=(conditions.ROUTE_53,),
    )
    aws_region: str | None = optional(
        "AWS region nearest to this region.",
        "the region's name",
        pattern=DNS_LABEL,
        only_if=(conditions.ROUTE_53, conditions.routed_by("latency")),
    )
    weight: int = setting(
        "Relative share of clients that this region receives.",
        default=100,
        minimum=0,
        maximum=255,
        only_if=(conditions.ROUTE_53, conditions.routed_by("weight")),
    )
    continent: str | None = optional(
        "Continent whose clients this region serves: AF, AN, AS, EU, NA, OC or SA.",
        "all continents that no other region serves",
        pattern=CONTINENT,
        only_if=(conditions.ROUTE_53, conditions.routed_by("place")),
    )


@settings_class
class Dns:
    """DNS records for the region's public host names, managed by external-dns."""

    provider: Literal["route53", "cloudflare", "google", "other"] = setting(
        "DNS provider that hosts the zone."
    )
    shared: SharedName | None = optional(
        "Global host name that routes clients to one of several regions, with failover. Requires `api.host` "
        "and the service mesh. The region's gateway serves the name. external-dns creates its record in "
        "Route 53; with another provider, you create the load balancer or routing policy.",
        "none",
    )
    issuer: Issuer | None = optional(
        "Publicly trusted cert-manager issuer for the API's host names and the hosts of `expose`.",
        "none: you provide the Secret named by `serviceMesh.gatewaySecret`",
        only_if=(conditions.MESH, conditions.PUBLIC_HOSTS),
    )


@dataclass(frozen=True, kw_only=True)
class AwsSecretsManager:
    """AWS Secrets Manager."""

    region: str | None = optional(
        "AWS region that stores the secrets.", "the region's name", pattern=DNS_LABEL
    )


@settings_class
class GoogleSecretManager:
    """Google Cloud Secret Manager."""

    project: str = setting("ID of the Google Cloud project that stores the secrets.", pattern=GOOGLE_PROJECT)


@settings_class
class Vault:
    """HashiCorp Vault or OpenBao, with the KV version 2 secrets engine."""

    server: str = setting("URL of the Vault server.", pattern=HTTP_URL)
    path: str = setting("Mount path of the KV version 2 secrets engine.", default="secret")
    auth: str = setting("Mount path of the Kubernetes auth method for this cluster.", default="kubernetes")
    role: str = setting("Vault role that the External Secrets Operator logs in with.", default="novacron")


@dataclass(frozen=True, kw_only=True)
class Secrets:
    """Secret store from which the External Secrets Operator fills Secrets."""

    aws: AwsSecretsManager | None = optional("Read secrets from AWS Secrets Manager.", "none")
    gcp: GoogleSecretManager | None = optional("Read secrets from Google Cloud Secret Manager.", "none")
    vault: Vault | None = optional("Read secrets from HashiCorp Vault or OpenBao.", "none")
    store: str | None = optional(
        "Name of an existing ClusterSecretStore, for any other secret store.", "none", pattern=DNS_NAME
    )
    prefix: str | None = optional(
        "Prefix of the entry names in the secret store. Regions with the same prefix share their entries.",
        "novacron_ENVIRONMENT_REGION_",
        pattern=SECRET_PREFIX,
    )
