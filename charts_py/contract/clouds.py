"""The differences between cloud providers: object storage, disks, spot nodes and load balancers.

To support another provider, add an entry to `CLOUDS`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple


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
    url_template: str
    """Format string for the URL of a bucket, used for PostgreSQL archives."""
    credentials_field: str
    """The field of the Barman Cloud plugin's configuration that holds the credentials."""
    secret_keys: Mapping[str, str]
    """Maps each subfield of `credentials_field` to the Secret key that holds its value."""


S3: Final = ObjectStore(
    velero_provider="aws",
    velero_plugin="aws",
    url_template="s3://{name}",
    credentials_field="s3Credentials",
    secret_keys={"accessKeyId": "ACCESS_KEY_ID", "secretAccessKey": "ACCESS_SECRET_KEY"},
)
GOOGLE_STORAGE: Final = ObjectStore(
    velero_provider="gcp",
    velero_plugin="gcp",
    url_template="gs://{name}",
    credentials_field="googleCredentials",
    secret_keys={"applicationCredentials": "gcsCredentials"},
)
AZURE_BLOBS: Final = ObjectStore(
    velero_provider="azure",
    velero_plugin="microsoft-azure",
    url_template="https://{account}.blob.core.windows.net/{name}",
    credentials_field="azureCredentials",
    secret_keys={"connectionString": "AZURE_CONNECTION_STRING"},
)


@dataclass(frozen=True, kw_only=True)
class Cloud:
    """The provider of a cluster's nodes. Most defaults also apply to on-premises clusters."""

    is_cloud: bool = True
    """Whether every node has a zone label and a certificate from the cluster's CA, and the control plane is
    hidden from users.
    """
    object_store: ObjectStore = S3
    snapshot_config: Mapping[str, str] = field(default_factory=dict)
    """Velero's configuration for volumes that CSI cannot snapshot. Empty without a provider API."""
    csi_driver: str = ""
    ssd_parameters: Mapping[str, str] = field(default_factory=dict)
    """The CSI parameters for encrypted SSDs. Latency matters, because every commit waits for its write."""
    spot_labels: tuple[NodeLabel, ...] = ()
    """The labels that spot nodes carry, for each tool that can create them."""
    no_autoscaler_message: str = ""
    """What to do instead, if NovaCron configures no node autoscaler for the provider."""
    built_in_add_ons: frozenset[str] = frozenset()
    """The add-ons that the provider's clusters already include, by their field names in `AddOns`."""
    webhook_selector_keys: tuple[str, ...] = ()
    """The label keys that the provider adds to the `namespaceSelector` of every admission webhook."""
    istio_platform: str = ""
    """Istio's platform name for the provider, if Istio needs one."""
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
    AWS checks each node every 10 s and reacts to the third failure. Google Cloud and Azure are faster.
    """


KARPENTER_SPOT: Final = NodeLabel("karpenter.sh/capacity-type", "spot")

_AWS_LOAD_BALANCER: Final = "service.beta.kubernetes.io/aws-load-balancer"

CLOUDS: Final[Mapping[str, Cloud]] = {
    "aws": Cloud(
        snapshot_config={"region": "{region}"},
        csi_driver="ebs.csi.aws.com",
        ssd_parameters={"type": "gp3", "encrypted": "true"},
        spot_labels=(NodeLabel("eks.amazonaws.com/capacityType", "SPOT"), KARPENTER_SPOT),
        # AWS's default load balancer is not available to new clusters, and it closes idle streams after a
        # minute.
        load_balancer_annotations={
            f"{_AWS_LOAD_BALANCER}-type": "nlb",
            f"{_AWS_LOAD_BALANCER}-cross-zone-load-balancing-enabled": "true",
            f"{_AWS_LOAD_BALANCER}-target-group-attributes": (
                "stickiness.enabled=true,stickiness.type=source_ip"
            ),
        },
        load_balancer_scope_annotations={
            "public": {f"{_AWS_LOAD_BALANCER}-scheme": "internet-facing"},
            "private": {f"{_AWS_LOAD_BALANCER}-scheme": "internal"},
        },
        load_balancer_is_sticky=True,
    ),
    "gcp": Cloud(
        object_store=GOOGLE_STORAGE,
        snapshot_config={"snapshotLocation": "{region}"},
        csi_driver="pd.csi.storage.gke.io",
        ssd_parameters={"type": "pd-ssd"},
        spot_labels=(NodeLabel("cloud.google.com/gke-spot", "true"),),
        no_autoscaler_message="GKE adds and removes nodes itself: remove this key, "
        "and create its node pools with --enable-autoscaling",
        built_in_add_ons=frozenset({"metrics_server", "snapshot_controller"}),
        istio_platform="gke",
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
        snapshot_config={"incremental": "true"},
        csi_driver="disk.csi.azure.com",
        ssd_parameters={"skuName": "Premium_LRS"},
        spot_labels=(NodeLabel("kubernetes.azure.com/scalesetpriority", "spot"),),
        no_autoscaler_message="AKS adds and removes nodes itself: remove this key, "
        "and create its node pools with --enable-cluster-autoscaler",
        built_in_add_ons=frozenset({"metrics_server", "snapshot_controller"}),
        webhook_selector_keys=("control-plane", "kubernetes.azure.com/managedby"),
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
