"""What differs between clouds, a row for each."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple


class NodeLabel(NamedTuple):
    """Of nodes. Where they have a taint for the same reason, it has the same key and value."""

    key: str
    value: str


@dataclass(frozen=True, kw_only=True)
class ObjectStore:
    """Where backups lie, and the archives of databases."""

    velero_provider: str
    """Velero's name for it."""
    velero_plugin: str
    """Velero's image for it is `velero-plugin-for-` this."""
    url_template: str
    """Of a bucket, for archives."""
    credentials_field: str
    """How an archive is opened, in the words of the barman-cloud plugin: the field for it."""
    secret_keys: Mapping[str, str]
    """The fields of that, each with the key of the Secret that has the value."""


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
    """Who runs a cluster's machines. The defaults are for machines that no cloud runs."""

    is_cloud: bool = True
    """Whether each node has the label of its zone, and a certificate of the cluster's authority, and nobody
    may look into the control plane."""
    object_store: ObjectStore = S3
    snapshot_config: Mapping[str, str] = field(default_factory=dict)
    """How Velero snapshots volumes that CSI can't; nothing where there is nobody to ask for that."""
    csi_driver: str = ""
    """The CSI driver of its disks."""
    ssd_parameters: Mapping[str, str] = field(default_factory=dict)
    """The driver's parameters for encrypted SSDs: every commit waits until the disk has written it."""
    spot_labels: tuple[NodeLabel, ...] = ()
    """What spot nodes really have, whoever makes them."""
    no_autoscaler_message: str = ""
    """What to do instead where the tree brings no autoscaler for nodes."""
    built_in_add_ons: frozenset[str] = frozenset()
    """Add-ons that its clusters have, as `contract.settings.add_ons` calls them."""
    istio_platform: str = ""
    """Istio's name for it, if it needs to know."""
    load_balancer_annotations: Mapping[str, str] = field(default_factory=dict)
    """Annotations of a Service whose balancer passes TCP through, for however long it is silent."""
    load_balancer_scope_annotations: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Further ones, by `network.dwcpBalancer`: from where it is reached."""
    load_balancer_is_sticky: bool = False
    """Whether those make it lead all connections of a sender to one node. Elsewhere the Service does."""
    load_balancer_drain_seconds: int = 35
    """For so long it may still send new connections to a node that takes no more. AWS checks each every 10 s
    and reacts to the third failure; Google and Azure are quicker."""


KARPENTER_SPOT: Final = NodeLabel("karpenter.sh/capacity-type", "spot")

_AWS_LOAD_BALANCER: Final = "service.beta.kubernetes.io/aws-load-balancer"

CLOUDS: Final[Mapping[str, Cloud]] = {
    "aws": Cloud(
        snapshot_config={"region": "{region}"},
        csi_driver="ebs.csi.aws.com",
        ssd_parameters={"type": "gp3", "encrypted": "true"},
        spot_labels=(NodeLabel("eks.amazonaws.com/capacityType", "SPOT"), KARPENTER_SPOT),
        # Its default balancer is closed to new clusters, and ends idle streams after a minute.
        load_balancer_annotations={
            f"{_AWS_LOAD_BALANCER}-type": "nlb",
            f"{_AWS_LOAD_BALANCER}-cross-zone-load-balancing-enabled": "true",
            f"{_AWS_LOAD_BALANCER}-target-group-attributes": "stickiness.enabled=true,stickiness.type=source_ip",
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
        no_autoscaler_message="GKE adds and removes nodes itself: remove this key, and create its node pools with "
        "--enable-autoscaling",
        built_in_add_ons=frozenset({"metrics_server", "snapshot_controller"}),
        istio_platform="gke",
        load_balancer_scope_annotations={
            "private": {
                "networking.gke.io/load-balancer-type": "Internal",
                # Else it answers its own region only.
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
        no_autoscaler_message="AKS adds and removes nodes itself: remove this key, and create its node pools with "
        "--enable-cluster-autoscaler",
        built_in_add_ons=frozenset({"metrics_server", "snapshot_controller"}),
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
"""By `provider` of the fleet file."""
