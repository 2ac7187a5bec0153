"""The names of NovaCron's Kubernetes objects and namespaces.

Users type these names in kubectl, and runbooks, alerts and the guides depend on them.
"""

from __future__ import annotations

import hashlib
import re
from typing import Final

PRODUCT: Final = "novacron"

RUNBOOKS: Final = "https://github.com/novacron/novacron/blob/main/docs/runbooks"
GUIDES: Final = "https://github.com/novacron/novacron/blob/main/docs/guides"

NAMESPACE: Final = "novacron"
SYSTEM_NAMESPACE: Final = "novacron-system"
MONITORING_NAMESPACE: Final = "monitoring"
ARGOCD_NAMESPACE: Final = "argocd"
VELERO_NAMESPACE: Final = "velero"
ISTIO_NAMESPACE: Final = "istio-system"
KUBE_NAMESPACE: Final = "kube-system"
DNS_NAMESPACE: Final = KUBE_NAMESPACE

API: Final = "novacron-api"
API_CONTAINER: Final = "api"
API_SHARED: Final = "novacron-api-shared"
"""The objects for the API host name that several regions share."""
API_HPA: Final = "novacron-api-hpa"
API_VPA: Final = "novacron-api-vpa"
API_ALL_VERSIONS: Final = "novacron-api-all-versions"
API_CANARY: Final = "novacron-api-canary"
"""The Service for the canary pods, which receive a share of the requests during a rollout."""
API_PREVIEW: Final = "novacron-api-preview"
"""The Service for the preview pods of a blue-green rollout, before they take over."""
API_SIZE_POLICY: Final = "novacron-api-size"
"""The admission policy that starts a Rollout with as many pods as the Deployment has."""
API_TOKENS: Final = "novacron-api-tokens"
"""The Secret that lists the API tokens, one per line. An administrator creates it. Without it, the API
rejects every client.
"""

CONSENSUS: Final = "novacron-consensus"
CONSENSUS_CONTAINER: Final = "consensus"
CONSENSUS_HEADLESS: Final = "novacron-consensus-headless"
CONSENSUS_CLIENT: Final = "novacron-consensus"
CONSENSUS_DATA: Final = "data"
OPERATOR_FALLBACK_RBAC: Final = "novacron-operator-away"
"""The RBAC objects that the consensus agents use while no operator is reconciling the region."""
ETCD_CLUSTER_RECORD: Final = "novacron-consensus-group"
"""The ConfigMap in the operator's namespace that records the identity of the region's etcd cluster."""
CONSENSUS_BOOTSTRAP_LEASE: Final = "novacron-consensus-founding"
"""The Lease that records that the region's etcd cluster has been bootstrapped. It outlives pods and volumes,
so a member that lost its volume joins the existing cluster instead of bootstrapping a second one.
"""
CONSENSUS_BACKUP: Final = "novacron-consensus-backup"
CONSENSUS_BACKUP_CONTAINER: Final = "backup"

DWCP: Final = "novacron-dwcp-network"
DWCP_CONTAINER: Final = "dwcp-network"
DWCP_GATEWAY: Final = "novacron-dwcp-gateway"
DWCP_CONFIG: Final = "novacron-dwcp-config"
DWCP_CONFIG_FILE: Final = "dwcp.yaml"
DWCP_STORE: Final = "novacron-dwcp-store"
"""The StatefulSet and Service of the replica store, the agent that stores what the region receives."""
DWCP_TOKEN: Final = "novacron-dwcp-token"
"""The Secret with the token that authorizes the API's requests to the replica store."""
DWCP_TOKEN_KEY: Final = "token"
DWCP_HOSTS: Final = "novacron-dwcp-hosts"
"""The Secret with the certificates of all hypervisor hosts, if the operator issues them."""
DWCP_DATA: Final = "data"

OPERATOR: Final = "novacron-operator"
OPERATOR_CONTAINER: Final = "operator"
OPERATOR_AUTHORITY: Final = "novacron-ca"
"""The Secret, in the operator's namespace, with the certificate and key of the region's CA."""

DELIVERY: Final = "novacron-delivery"
"""The controller that applies the regions of NovaCronClusters with `management: Operator`. This is the name
of its workload, its Lease and its field manager.
"""
DELIVERY_FINALIZER: Final = "novacron.io/delivery"
"""The finalizer on a NovaCronCluster whose regions the controller applied. It removes the regions before the
object is deleted.
"""

POSTGRESQL: Final = "novacron-postgresql"
POSTGRESQL_POOLER: Final = "novacron-postgresql-pooler"
POSTGRESQL_VERSION_MARKER: Final = "-pg"
"""Precedes the major version in the names of an upgraded database's archive directory and backup schedule."""
POSTGRESQL_ARCHIVE: Final = "novacron-postgresql-archive"
"""The archive of the region's PostgreSQL, and the Secret with the credentials of its bucket."""
POSTGRESQL_CROSS_REGION: Final = "novacron-postgresql-cross-region"
"""The archive and its backup schedule, if they use `backup.crossRegion`."""
POSTGRESQL_ORIGIN: Final = "novacron-postgresql-origin"
"""The archive that a PostgreSQL replica follows, and the Secret with the credentials of its bucket."""
POSTGRESQL_OPERATOR_NAMESPACE: Final = "cnpg-system"

REDIS: Final = "novacron-redis"
REDIS_OPERATOR_NAMESPACE: Final = "ot-operators"

SECRET_STORE: Final = "novacron"
"""The ClusterSecretStore that NovaCron generates for a region."""

HOURLY_BACKUP: Final = "novacron-hourly-backup"
DAILY_BACKUP: Final = "novacron-daily-full-backup"
CROSS_REGION_BACKUP: Final = "novacron-cross-region-backup"
BACKUP_SCHEDULES: Final = (HOURLY_BACKUP, DAILY_BACKUP, CROSS_REGION_BACKUP)
SIDECAR_POLICY: Final = "novacron-sidecars"
VOLUME_POLICY: Final = "novacron-volume-policy"
BACKUP_LOCATION: Final = "novacron"
CROSS_REGION_LOCATION: Final = "novacron-cross-region"
ISSUER_POLICY: Final = f"{PRODUCT}-issuer"
PUBLIC_HOSTS_POLICY: Final = f"{PRODUCT}-public-hosts"
SECRET_STORE_POLICY: Final = f"{PRODUCT}-secret-store"
VELERO_PASSWORD_SECRET: Final = "velero-repo-credentials"
VELERO_PASSWORD_KEY: Final = "repository-password"
BACKUP_PASSWORD_POLICY: Final = f"{PRODUCT}-backup-password"
BACKUP_PASSWORD_GUIDE: Final = "docs/guides/backup-password.md"
VELERO_SERVER: Final = "velero"
AUTOSCALER_STATUS: Final = "cluster-autoscaler-status"
VELERO_NODE_AGENT: Final = "node-agent"
RESTORE_NAMESPACE: Final = "novacron-restore"
"""The namespace into which the etcd snapshot is restored, separate from the running workloads."""

BACKUP_COVERAGE: Final = "novacron-backup-coverage"
"""The ConfigMap and the Roles with which the operator and the restore test check the volumes' backups."""

DRILL: Final = "novacron-drill"
"""The restore test: its CronJob, its Velero Restore, and the ConfigMap with the latest result."""
DRILL_NAMESPACE: Final = "novacron-drill"
"""The namespace into which restore tests restore a backup, separate from the running workloads."""

VMS: Final = "novacron-vms"
"""The objects that replicate KubeVirt VMs. They are in the namespaces of the VMs."""
VM_CONTAINER: Final = "copy"

PROMETHEUS_SERVICE: Final = "prometheus"
PROMETHEUS_APP: Final = "prometheus"

TRACES: Final = "novacron-traces"
TRACES_SERVICE: Final = "novacron-traces-collector"
"""The Deployment and Service that the OpenTelemetry Operator creates for `TRACES`."""

TRANSFER_ATTRIBUTE: Final = "novacron.transfer.id"
"""The span attribute with a transfer's ID, which the sender and the receiver share."""

PRIORITY_CRITICAL: Final = "novacron-critical"
PRIORITY_SERVING: Final = "novacron-serving"
CONSENSUS_STORAGE_CLASS: Final = "novacron-consensus"
STORE_STORAGE_CLASS: Final = "novacron-store"
POSTGRESQL_STORAGE_CLASS: Final = "novacron-postgresql"
STORAGE_CLASSES: Final = (CONSENSUS_STORAGE_CLASS, STORE_STORAGE_CLASS, POSTGRESQL_STORAGE_CLASS)
"""The StorageClass of all NovaCron volumes that outlive their pods, including the replica store's."""
SNAPSHOT_CLASS: Final = "novacron-snapshots"

NODE_AUTOSCALER: Final = "cluster-autoscaler"
SPARE_ROOM: Final = "novacron-spare-room"
"""The placeholder pods that reserve spare capacity, and the PriorityClass that lets pods preempt them."""

CONSENSUS_SCALE_POLICY: Final = "novacron-consensus-scale"
CONSENSUS_VOLUMES_POLICY: Final = "novacron-consensus-volumes"
"""The admission policy that lets the fleet file increase the size of volumes of NovaCron's StorageClass."""
HOST_NETWORK_POLICY: Final = "novacron-host-network"

IMAGE_POLICY: Final = "novacron-images"

ACCESS_VIEWER: Final = "novacron-access-viewer"
ACCESS_OPERATOR: Final = "novacron-access-operator"
ACCESS_INSIDE: Final = "novacron-access-inside"
"""The role that lets the operators group work inside pods. It exists only in namespaces whose pods have no
more permissions than that group.
"""
ACCESS_BACKUPS: Final = "novacron-access-backups"
"""The admission policy that keeps the backups of the operators group from running arbitrary commands."""
ACCESS_ROLLOUT: Final = "novacron-access-rollout"
"""The role and admission policy that let the operators group abort, promote and scale the API's Rollout."""
ACCESS_REFRESH: Final = "novacron-access-refresh"
"""The role and admission policy that let the operators group read and refresh ExternalSecrets."""
ACCESS_CLUSTER: Final = "novacron-access-cluster"
"""The role that gives the viewers and operators groups read access to cluster-scoped objects."""
ACCESS_BREAK_GLASS: Final = "novacron-access-break-glass"

ALL_READY: Final = "AllReady"
"""The reason of the Ready condition if there is nothing else to report."""

API_GROUP: Final = "novacron.io"
API_VERSION: Final = "novacron.io/v1"

FEDERATION: Final = "federation"
"""The layer that is synced to Karmada instead of the region's cluster."""

ADD_ONS: Final = "add-ons"
"""The add-ons that Argo CD installs from Helm charts. They are not a layer of the generated manifests."""

PARTS: Final = ("core", "dwcp", "monitoring", FEDERATION)
"""The layers of a region's generated manifests. Each has one Argo CD root Application, `novacron-<part>`."""

APP_PART: Final = "app"
"""The layer that holds the charts of the user's app. It exists only in fleets that have an app."""

ALL_PARTS: Final = (*PARTS, APP_PART)


def consensus_members(count: int) -> list[str]:
    """Return the pod names of the first `count` etcd members."""
    return [f"{CONSENSUS}-{ordinal}" for ordinal in range(count)]


def consensus_claim(member: str) -> str:
    """Return the name of a consensus member's PVC, given the name of its pod."""
    return f"{CONSENSUS_DATA}-{member}"


_MAX_CHART_NAME_LENGTH: Final = 40


def is_chart_layer(layer: str) -> bool:
    """Return whether a layer is `app/NAME`: a chart or manifest directory with its own Application."""
    return layer.startswith(f"{APP_PART}/")


def chart_name(layer: str) -> str:
    """Return the `NAME` of `app/NAME` as a DNS label. A digest keeps names distinct that had to change."""
    directory = layer.partition("/")[2]
    words = re.findall(r"[a-z0-9]+", re.sub(r"%[0-9A-F]{2}", " ", directory).lower())
    name = "-".join(words)[:_MAX_CHART_NAME_LENGTH].rstrip("-")
    if name == directory:
        return name
    return f"{name}-{hashlib.sha256(directory.encode()).hexdigest()[:6]}".lstrip("-")


def _suffix(layer: str) -> str:
    return f"{APP_PART}-{chart_name(layer)}" if is_chart_layer(layer) else layer


def layer_project(environment: str, layer: str) -> str:
    """Return the AppProject of a layer's regions. A chart has its own in each environment."""
    if is_chart_layer(layer):
        return f"{PRODUCT}-{environment}-{_suffix(layer)}"
    return argocd_application(layer)


def charts_application(environment: str) -> str:
    """Return the name of the Application that creates the Applications of an environment's charts."""
    return f"{PRODUCT}-{environment}-{APP_PART}-charts"


def add_ons_application(environment: str) -> str:
    """Return the name of the Application that creates the add-ons of an environment with freezes."""
    return f"{PRODUCT}-{environment}-{ADD_ONS}-charts"


def argocd_application(part: str) -> str:
    """Return the name of a layer's root Application, as in `argocd app sync novacron-core`."""
    return f"{PRODUCT}-{part}"


def region_application(environment: str, region: str, part: str) -> str:
    return f"{PRODUCT}-{environment}-{region}-{_suffix(part)}"


def mesh_client(namespace: str, account: str) -> str:
    """Return a ServiceAccount's name in a consensus member's `--right`. No DNS name contains a slash."""
    return f"{namespace}/{account}"


def needs_certificate(client: str) -> bool:
    """Return whether a client in a member's `--right` can never match a request from the member's sidecar.

    A sidecar forwards no client certificate, but the API keeps the names from its certificate.
    """
    is_api = client.partition(".")[0] == API or client.endswith(f".api.{API_GROUP}")
    return "/" not in client and not is_api


def service_account_user(namespace: str, name: str) -> str:
    return f"system:serviceaccount:{namespace}:{name}"


def application_set(environment: str, part: str) -> str:
    """Name the ApplicationSet that generates a layer's Applications for an environment's regions."""
    return f"{PRODUCT}-{environment}-{part}"


def rollout_application(environment: str, part: str) -> str:
    """Return the name of the Application that rolls out a layer's Applications region by region.

    The suffix keeps it distinct from the names of those Applications, which end with a layer.
    """
    return f"{PRODUCT}-{environment}-{_suffix(part)}-rollout"


def copies_location(region: str) -> str:
    """Return the name of the Velero storage location for another region's cross-region backups."""
    return f"{PRODUCT}-of-{region}"


def fleet_project(part: str) -> str:
    """Return the AppProject of a layer's root Application. The regions use `argocd_application(part)`."""
    return f"{PRODUCT}-{part}-fleet"


def rollout_project(part: str) -> str:
    return f"{PRODUCT}-{part}-rollout"


def vm_pods(receiver: str) -> str:
    """Return the name of the PodTemplate for pods that replicate KubeVirt VMs to the region `receiver`."""
    return f"{VMS}-{receiver}"


def host_secret(host: str) -> str:
    """Return the name of the Secret with a hypervisor host's certificate, if cert-manager issues it."""
    return f"{PRODUCT}-host-{host}"


def host_file(host: str, file: str) -> str:
    """Return the name of one of a host's `TLS_FILES` in the Secret or directory that all hosts share."""
    return f"{host}.{file}"


TLS_FILES: Final = ("tls.crt", "tls.key", "ca.crt")
"""The certificate with its chain, its private key, and the bundle of trusted CAs."""


def tls_secret(workload: str) -> str:
    """Return the name of the Secret that holds a workload's `TLS_FILES`."""
    return f"{workload}-tls"
