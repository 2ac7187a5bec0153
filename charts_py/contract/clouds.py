"""The differences between cloud providers: object storage, identities, disks, nodes and load balancers.

To add a provider, extend `Provider` and `CLOUDS`. These facts were not observed on a cloud, so comments
name their sources. "EKS guide" is the GitHub repository awsdocs/amazon-eks-user-guide, "AKS docs" is
MicrosoftDocs/azure-aks-docs, and "GKE docs" is cloud.google.com/kubernetes-engine/docs.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple

from charts_py.contract.schema.patterns import AWS_ROLE, UUID


class NodeLabel(NamedTuple):
    """A node label. If the nodes also have a taint for the same purpose, it has the same key and value."""

    key: str
    value: str


@dataclass(frozen=True, kw_only=True)
class ObjectStore:
    """An object storage service, which holds Velero backups and PostgreSQL archives."""

    velero_provider: str
    velero_plugin: str
    """Suffix of the Velero plugin image, which is named `velero-plugin-for-SUFFIX`."""
    velero_plugin_version: str = "v1.14.2"
    url_template: str
    """Format string for the URL of a bucket, used for PostgreSQL archives."""
    credentials_field: str
    """The field of the Barman Cloud plugin's configuration that holds the credentials."""
    secret_keys: Mapping[str, str]
    """Maps each subfield of `credentials_field` to the Secret key that holds its value."""
    identity_field: str
    """The subfield of `credentials_field` that selects the pod's workload identity instead."""


# Velero's provider and plugin names: velero-install.md in vmware-tanzu/velero.
# The archive's fields: object_stores.md and the CRD in cloudnative-pg/plugin-barman-cloud.
S3: Final = ObjectStore(
    velero_provider="aws",
    velero_plugin="aws",
    # Version 1.14.2 corrupts backups on some S3-compatible services: velero-io/velero#9951.
    velero_plugin_version="v1.14.3",
    url_template="s3://{name}",
    credentials_field="s3Credentials",
    secret_keys={"accessKeyId": "ACCESS_KEY_ID", "secretAccessKey": "ACCESS_SECRET_KEY"},
    identity_field="inheritFromIAMRole",
)
GOOGLE_STORAGE: Final = ObjectStore(
    velero_provider="gcp",
    velero_plugin="gcp",
    url_template="gs://{name}",
    credentials_field="googleCredentials",
    secret_keys={"applicationCredentials": "gcsCredentials"},
    identity_field="gkeEnvironment",
)
AZURE_BLOBS: Final = ObjectStore(
    velero_provider="azure",
    velero_plugin="microsoft-azure",
    url_template="https://{account}.blob.core.windows.net/{name}",
    credentials_field="azureCredentials",
    secret_keys={"connectionString": "AZURE_CONNECTION_STRING"},
    identity_field="useDefaultAzureCredentials",
)


class TokenEndpoint(NamedTuple):
    """An address on its node from which a pod gets credentials."""

    cidr: str
    port: int


@dataclass(frozen=True, kw_only=True)
class IdentityMethod:
    """A way to give a pod a cloud identity without a stored key."""

    pattern: str
    """Matches the values under `backup.identity` that select this method."""
    description: str
    annotation: str = ""
    """The ServiceAccount annotation that names the identity."""
    pod_labels: Mapping[str, str] = field(default_factory=dict)
    endpoints: tuple[TokenEndpoint, ...] = ()
    """Empty if the pod exchanges its token over HTTPS."""


# EKS guide, service-accounts.adoc.
EKS_ROLE: Final = IdentityMethod(
    pattern=AWS_ROLE, description="the ARN of an IAM role", annotation="eks.amazonaws.com/role-arn"
)
# EKS guide, pod-identities.adoc.
EKS_POD_IDENTITY: Final = IdentityMethod(
    pattern="^podIdentity$",
    description="podIdentity",
    endpoints=(TokenEndpoint("169.254.170.23/32", 80), TokenEndpoint("fd00:ec2::23/128", 80)),
)
# README.md in velero-io/velero-plugin-for-gcp. The endpoints, with and without Dataplane V2:
# gke-labs/kube-agents#805, which also says that Google recommends port 987, for gRPC's ALTS handshake.
GKE_IDENTITY: Final = IdentityMethod(
    pattern=r"^[^@\s]+@[-a-z0-9.]+\.gserviceaccount\.com$",
    description="the email address of a Google service account",
    annotation="iam.gke.io/gcp-service-account",
    endpoints=(TokenEndpoint("169.254.169.254/32", 80), TokenEndpoint("169.254.169.252/32", 988)),
)
# README.md in vmware-tanzu/velero-plugin-for-microsoft-azure.
AKS_IDENTITY: Final = IdentityMethod(
    pattern=UUID,
    description="the client ID of a managed identity",
    annotation="azure.workload.identity/client-id",
    pod_labels={"azure.workload.identity/use": "true"},
)


@dataclass(frozen=True, kw_only=True)
class Cloud:
    """The provider of a cluster's nodes. Most defaults also apply to on-premises clusters."""

    is_cloud: bool = True
    """Whether every node has a zone label and a certificate from the cluster's CA, and the control plane is
    hidden from users.

    - The zone: controllers/node/node_controller.go in kubernetes/cloud-provider.
    - The certificate matters only where NovaCron installs the metrics server. The EKS guide installs it with
      verification (metrics-server.adoc). On AKS, it needs serving certificate rotation (AKS docs,
      certificate-rotation.md).
    - The control plane: EKS guide, clusters.adoc; AKS docs, support-policies.md; GKE docs,
      concepts/cluster-trust.
    """
    object_store: ObjectStore = S3
    identity_methods: tuple[IdentityMethod, ...] = ()
    snapshot_config: Mapping[str, str] = field(default_factory=dict)
    """Velero's configuration for volumes that CSI cannot snapshot. Empty without a provider API."""
    csi_driver: str = ""
    ssd_parameters: Mapping[str, str] = field(default_factory=dict)
    """The CSI parameters for encrypted SSDs. Latency matters, because every commit waits for its write."""
    disk_type_parameter: str = "type"
    usual_storage_classes: tuple[str, ...] = ()
    """The built-in or customary names of the StorageClasses for the provider's disks."""
    in_tree_provisioner: str = ""
    """The provisioner of old StorageClasses, whose volumes Kubernetes hands to `csi_driver`."""
    virtual_nodes: NodeLabel | None = None
    """The label of serverless nodes, which cannot run the pods of a DaemonSet."""
    has_host_dns: bool = False
    """Whether the nodes may run a DNS resolver that no peer of a NetworkPolicy can match."""
    spot_labels: tuple[NodeLabel, ...] = ()
    """The labels that spot and preemptible nodes carry, for each tool that can create them."""
    no_autoscaler_message: str | None
    """The error for `nodes.autoscaler`, which says what to do instead. None allows the key.

    There is no default, because `resources/nodes/` configures both autoscalers only for AWS.
    """
    built_in_add_ons: frozenset[str] = frozenset()
    """The add-ons that the provider's clusters already include, by their field names in `AddOns`."""
    webhook_selector_keys: tuple[str, ...] = ()
    """The label keys that the provider adds to the `namespaceSelector` of every admission webhook."""
    istio_platform: str = ""
    """Istio's platform name for the provider, if Istio needs one."""
    cni_directory: str = ""
    """The nodes' directory of network plugins, if it is not the standard one."""
    load_balancer_class: str | None = None
    """The class that the provider's controller assigns only to a Service created as a LoadBalancer."""
    load_balancer_annotations: Mapping[str, str] = field(default_factory=dict)
    """Service annotations for a TCP passthrough load balancer that keeps idle connections open."""
    load_balancer_scope_annotations: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Additional Service annotations for each value of `network.dwcpBalancer` (public or private)."""
    load_balancer_is_sticky: bool = False
    """Whether the annotations make the load balancer send all connections of one sender to the same node.
    Otherwise the Service's session affinity does that.
    """
    load_balancer_drain_seconds: int = 35
    """How long the load balancer may keep sending new connections to a node that has stopped accepting them.

    The default health check intervals and failure thresholds, with `externalTrafficPolicy: Local`:

    - AWS: 10 s and 2 failures, or 3 for IP targets (pkg/service/model_builder.go in
      kubernetes-sigs/aws-load-balancer-controller).
    - Google Cloud: 3 s and 2 failures, formerly 8 s and 3 (healthchecksl4.go in kubernetes/ingress-gce).
    - Azure: 5 s and 2 failures (pkg/consts/consts.go in kubernetes-sigs/cloud-provider-azure).
    """

    def identity_method(self, identity: str) -> IdentityMethod | None:
        """Return the method that a value under `backup.identity` selects, or None if it is invalid."""
        return next((each for each in self.identity_methods if re.fullmatch(each.pattern, identity)), None)


# pkg/apis/v1/labels.go in kubernetes-sigs/karpenter.
KARPENTER_SPOT: Final = NodeLabel("karpenter.sh/capacity-type", "spot")

# EKS guide, automode/: associate-workload.adoc and create-storage-class.adoc. Auto Mode provides DNS and load
# balancers without any pods, and its `system` pool can add arm64 nodes (set-builtin-node-pools.adoc).
EKS_AUTO_NODES: Final = NodeLabel("eks.amazonaws.com/compute-type", "auto")
EKS_AUTO_CSI_DRIVER: Final = "ebs.csi.eks.amazonaws.com"
EKS_AUTO_LOAD_BALANCER_CLASS: Final = "eks.amazonaws.com/nlb"

# The allocatable part of a 20 GiB disk: terraform-aws-modules/terraform-aws-eks#1845, and the instance type
# reference of aws/karpenter-provider-aws.
EKS_DEFAULT_NODE_DISK: Final = "17Gi"

# These machines cannot attach `pd-` disks: kubernetes-sigs/gcp-compute-persistent-disk-csi-driver#1820 and
# hashicorp/terraform-provider-google#20247.
GKE_HYPERDISK_MACHINES: Final = ("n4-", "c4-", "c4a-")
GKE_HYPERDISK: Final = "hyperdisk-balanced"

_AWS_LOAD_BALANCER: Final = "service.beta.kubernetes.io/aws-load-balancer"
AWS_SCHEME: Final = f"{_AWS_LOAD_BALANCER}-scheme"
LOAD_BALANCER_GUIDE: Final = "docs/guides/load-balancers.md"


def bypasses_legacy_aws_controller(annotations: Mapping[str, object]) -> bool:
    """Return whether kubernetes/cloud-provider-aws ignores a Service without a class (`isLBExternal`)."""
    return annotations.get(f"{_AWS_LOAD_BALANCER}-type") in ("external", "nlb-ip")


def is_public_under_legacy_aws_controller(annotations: Mapping[str, object]) -> bool:
    """Return the choice of `EnsureLoadBalancer` in cloud-provider-aws, which never reads `AWS_SCHEME`."""
    return annotations.get(f"{_AWS_LOAD_BALANCER}-internal") in (None, "", "false")


Provider = Literal["aws", "gcp", "azure", "none"]

CLOUDS: Final[Mapping[str, Cloud]] = {
    "aws": Cloud(
        identity_methods=(EKS_ROLE, EKS_POD_IDENTITY),
        # volumesnapshotlocation.md in the Velero plugin's repository, as for the other providers.
        snapshot_config={"region": "{region}"},
        # EKS guide, create-storage-class.adoc and ebs-csi-migration-faq.adoc.
        in_tree_provisioner="kubernetes.io/aws-ebs",
        csi_driver="ebs.csi.aws.com",
        ssd_parameters={"type": "gp3", "encrypted": "true"},
        usual_storage_classes=("auto-ebs-sc", "ebs-csi-default-sc", "ebs-sc", "gp2", "gp3"),
        # aws/amazon-cloudwatch-agent-operator#183.
        virtual_nodes=NodeLabel(EKS_AUTO_NODES.key, "fargate"),
        # EKS guide, managed-node-groups.adoc and create-node-pool.adoc.
        spot_labels=(NodeLabel("eks.amazonaws.com/capacityType", "SPOT"), KARPENTER_SPOT),
        no_autoscaler_message=None,
        # Without the AWS Load Balancer Controller, the default is a Classic Load Balancer (EKS guide,
        # aws-load-balancer-controller.adoc), which closes idle streams after a minute (config-idle-timeout.md
        # in awsdocs/elb-classic-load-balancers-user-guide).
        # The annotations: EKS guide, auto-configure-nlb.adoc.
        load_balancer_annotations={
            f"{_AWS_LOAD_BALANCER}-type": "nlb",
            f"{_AWS_LOAD_BALANCER}-cross-zone-load-balancing-enabled": "true",
            f"{_AWS_LOAD_BALANCER}-target-group-attributes": (
                "stickiness.enabled=true,stickiness.type=source_ip"
            ),
        },
        load_balancer_scope_annotations={
            "public": {AWS_SCHEME: "internet-facing"},
            "private": {AWS_SCHEME: "internal"},
        },
        load_balancer_is_sticky=True,
        # webhooks/core/service_mutator.go in kubernetes-sigs/aws-load-balancer-controller.
        load_balancer_class="service.k8s.aws/nlb",
    ),
    "gcp": Cloud(
        object_store=GOOGLE_STORAGE,
        identity_methods=(GKE_IDENTITY,),
        snapshot_config={"snapshotLocation": "{region}"},
        # README.md in kubernetes-sigs/gcp-compute-persistent-disk-csi-driver.
        in_tree_provisioner="kubernetes.io/gce-pd",
        csi_driver="pd.csi.storage.gke.io",
        ssd_parameters={"type": "pd-ssd"},
        usual_storage_classes=("premium-rwo", "standard-rwo"),
        # gce_price_model.go in kubernetes/autoscaler.
        spot_labels=(
            NodeLabel("cloud.google.com/gke-spot", "true"),
            NodeLabel("cloud.google.com/gke-preemptible", "true"),
        ),
        # GKE docs, how-to/cluster-autoscaler.
        no_autoscaler_message="GKE adds and removes nodes itself: remove this key, "
        "and create its node pools with --enable-autoscaling",
        # Users' reports: Smana/cloud-native-ref#1892 for the metrics server, and
        # kubernetes-csi/csi-driver-nfs#586 for the snapshot controller. The requirements for snapshots do not
        # include installing it: GKE docs, how-to/persistent-volumes/backup-pd-volume-snapshots.
        built_in_add_ons=frozenset({"metrics_server", "snapshot_controller"}),
        # Istio's chart looks for `-gke` in the Kubernetes version, which Argo CD removes: istio/istio#54719.
        istio_platform="gke",
        # manifests/charts/istio-cni/templates/daemonset.yaml in istio/istio.
        cni_directory="/home/kubernetes/bin",
        # GKE docs, concepts/service-load-balancer-parameters.
        load_balancer_scope_annotations={
            "private": {
                "networking.gke.io/load-balancer-type": "Internal",
                # Without global access, the load balancer serves only clients in its own cloud region.
                "networking.gke.io/internal-load-balancer-allow-global-access": "true",
            }
        },
    ),
    "azure": Cloud(
        object_store=AZURE_BLOBS,
        identity_methods=(AKS_IDENTITY,),
        snapshot_config={"incremental": "true"},
        # AKS docs, csi-storage-drivers.md and create-volume-azure-disk.md.
        in_tree_provisioner="kubernetes.io/azure-disk",
        csi_driver="disk.csi.azure.com",
        ssd_parameters={"skuName": "Premium_LRS"},
        disk_type_parameter="skuName",
        usual_storage_classes=("default", "managed", "managed-csi", "managed-csi-premium", "managed-premium"),
        # AKS docs, virtual-nodes-cli.md.
        virtual_nodes=NodeLabel("type", "virtual-kubelet"),
        # AKS docs, localdns-custom.md: Cilium does not match LocalDNS by its address.
        has_host_dns=True,
        # AKS docs, spot-node-pool.md and cluster-autoscaler.md.
        spot_labels=(NodeLabel("kubernetes.azure.com/scalesetpriority", "spot"),),
        no_autoscaler_message="AKS adds and removes nodes itself: remove this key, "
        "and create its node pools with --enable-cluster-autoscaler",
        # AKS docs, use-metrics-server-vertical-pod-autoscaler.md and csi-storage-drivers.md.
        built_in_add_ons=frozenset({"metrics_server", "snapshot_controller"}),
        # Users' reports: Azure/AKS#1771 shows the first key, and Kong/kong-operator#239 shows both.
        webhook_selector_keys=("control-plane", "kubernetes.azure.com/managedby"),
        # AKS docs, internal-lb.md.
        load_balancer_scope_annotations={
            "private": {"service.beta.kubernetes.io/azure-load-balancer-internal": "true"}
        },
    ),
    "none": Cloud(
        is_cloud=False,
        no_autoscaler_message="needs provider: aws, because NovaCron configures node autoscaling only on AWS",
        load_balancer_drain_seconds=0,
    ),
}
"""Each provider, by the value of `provider` in the fleet file."""


NO_SOURCE: Final = "192.0.2.0/32"
"""The source range of a load balancer that admits nobody, because an empty list would admit everyone.

RFC 5737 reserves this address for documentation, so it is not routed.
"""
