"""List the third-party add-ons that a region's cluster can require, with their Helm charts.

Individual objects that the manifests depend on are listed in `externals.py`.

After you raise a chart version, run `novacron diff --fetch` to see what changes and which kinds the chart
creates. Argo CD allows only `COMMON_KINDS` and the kinds in `Chart.extra_kinds`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.clouds import CLOUDS
from charts_py.contract.region import Region
from charts_py.contract.schema.setting import setting_keys
from charts_py.contract.settings.add_ons import AddOns
from charts_py.resources.api import api
from charts_py.resources.monitoring import traces
from charts_py.resources.nodes import nodes
from charts_py.resources.postgresql import archive as postgresql_archive
from charts_py.resources.prerequisites import helm
from charts_py.resources.prerequisites.helm import Chart
from charts_py.resources.volumes import csi_driver, has_volume_without_class

YOU: Final = "you"
PROVIDER: Final = "your cloud provider or you"


@dataclass(frozen=True, kw_only=True)
class AddOn:
    """A third-party add-on: when a region needs it, how to detect it, and how to install it."""

    name: str
    project: str | None = None
    """The project name in `schemas/lock.yaml`, which records the release that the manifests target."""
    setting: str
    """The fleet setting that requires the add-on, as the documentation shows it."""
    runtime_needs: Callable[[Region], bool]
    """Returns whether the settings of a region with the runtime require the add-on."""
    if_missing: str
    paths: Callable[[Region], tuple[str, ...]]
    """Returns the Kubernetes API paths that show whether the add-on is installed."""
    install: str = "default settings"
    """Installation instructions, or the required settings that differ from the defaults."""
    owner: str = YOU
    field: str | None = None
    """The add-on's field in `contract.settings.add_ons`, if it is built in and has charts."""
    charts: tuple[Chart, ...] = ()
    """The charts that Argo CD installs, in order."""
    part_of: str | None = None
    """The key of the add-on whose chart includes this one."""
    in_eks_auto_mode: bool = False
    """Whether EKS Auto Mode replaces the add-on."""

    @property
    def key(self) -> str | None:
        """The add-on's key under `addOns` in a fleet file."""
        if self.field is not None:
            return dict(setting_keys(AddOns))[self.field]
        return self.name if self.charts else None

    @property
    def default_version(self) -> str:
        return self.charts[0].version.removeprefix("v")

    def is_needed_by_runtime(self, region: Region) -> bool:
        return region.runtime and self.runtime_needs(region)

    def is_required(self, region: Region) -> bool:
        return self.key in region.listed_add_ons or self.is_needed_by_runtime(region)


def _apis(version: str) -> Callable[[Region], tuple[str, ...]]:
    return lambda _: (f"/apis/{version}",)


def _needs_csi_driver(region: Region) -> bool:
    """Return whether any volume uses the StorageClass that NovaCron generates for the cloud provider."""
    return bool(region.cloud.csi_driver) and has_volume_without_class(region)


def _needs_cert_manager(region: Region) -> bool:
    """Return whether NovaCron, or the webhook or plugin of another add-on, needs cert-manager."""
    return (
        region.security.certificates == "cert-manager"
        or (region.dns is not None and region.dns.issuer is not None)
        or traces.runs_jaeger(region)
        or postgresql_archive.is_used(region)
    )


_PROMETHEUS: Final = "https://prometheus-community.github.io/helm-charts"
_CLOUD_NATIVE_PG: Final = "https://cloudnative-pg.github.io/charts"

_WITH_DISKS: Final = [provider for provider, cloud in CLOUDS.items() if cloud.csi_driver]
_CERTIFICATES: Final = ("Certificate.cert-manager.io", "Issuer.cert-manager.io")


ADD_ONS: Final = (
    AddOn(
        name="metrics-server",
        setting="always",
        runtime_needs=lambda _: True,
        owner=PROVIDER,
        install="default settings; on kubeadm clusters, --kubelet-insecure-tls",
        if_missing="Without it, the API does not autoscale, Argo CD reports the region as Degraded, and "
        "later regions wait.",
        paths=_apis("metrics.k8s.io/v1beta1"),
        field="metrics_server",
        charts=(
            Chart(
                "metrics-server",
                "https://kubernetes-sigs.github.io/metrics-server/",
                "3.13.1",
                names.KUBE_NAMESPACE,
                values=helm.metrics_server,
                extra_kinds=("APIService.apiregistration.k8s.io",),
            ),
        ),
    ),
    AddOn(
        name="CSI driver of the cloud's disks",
        setting=f"`provider` is {', '.join(_WITH_DISKS[:-1])} or {_WITH_DISKS[-1]}",
        runtime_needs=_needs_csi_driver,
        in_eks_auto_mode=True,
        owner=PROVIDER,
        install="on EKS, the aws-ebs-csi-driver add-on with its IAM role and "
        "defaultStorageClass.enabled=true",
        if_missing="Without it, etcd, the replica store and PostgreSQL get no volumes and do not start. "
        "Redis also needs a default StorageClass.",
        paths=lambda region: (f"/apis/storage.k8s.io/v1/csidrivers/{csi_driver(region)}",),
    ),
    AddOn(
        name="AWS Load Balancer Controller",
        setting="`provider: aws` and `network.dwcpEndpoint`",
        runtime_needs=lambda region: region.provider == "aws" and region.network.dwcp_endpoint is not None,
        in_eks_auto_mode=True,
        install="2.5 or later, with enableServiceMutatorWebhook left enabled",
        if_missing="Without it, the DWCP endpoint gets no load balancer, or one that other regions cannot "
        "reach.",
        paths=lambda _: (
            "/api/v1/pods?labelSelector=app.kubernetes.io%2Fname%3Daws-load-balancer-controller",
        ),
    ),
    AddOn(
        name="Karpenter",
        project="karpenter",
        setting="`nodes.autoscaler: karpenter`",
        runtime_needs=lambda region: bool(nodes.node_pools(region)),
        install="with its IAM roles and an EC2NodeClass",
        if_missing="Without it, no nodes are added to the cluster.",
        paths=_apis("karpenter.sh/v1"),
    ),
    AddOn(
        name="cert-manager",
        project="cert-manager",
        setting="`security.certificates: cert-manager`, `dns.issuer`, `traces`, or `postgresql` with backups",
        runtime_needs=_needs_cert_manager,
        install="default settings, and issuers that chain to the same CA in all regions",
        if_missing="Without it, the etcd members and DWCP agents do not start.",
        paths=_apis("cert-manager.io/v1"),
        field="cert_manager",
        charts=(
            Chart(
                "cert-manager",
                "https://charts.jetstack.io",
                "v1.21.1",
                "cert-manager",
                values=lambda _: {"crds": {"enabled": True}},
            ),
        ),
    ),
    AddOn(
        name="External Secrets Operator",
        project="external-secrets",
        setting="`secrets`",
        runtime_needs=lambda region: region.secrets is not None,
        install="with an identity that can read the entries in your secret store",
        if_missing="Without it, the Secrets are not created. If `imagePullSecrets` names one of them, no pod "
        "starts.",
        paths=_apis("external-secrets.io/v1"),
        field="external_secrets",
        charts=(
            Chart("external-secrets", "https://charts.external-secrets.io", "2.9.0", "external-secrets"),
        ),
    ),
    AddOn(
        name="Prometheus Operator",
        project="prometheus-operator",
        setting="`monitoring.prometheus`",
        runtime_needs=lambda region: region.monitoring.prometheus,
        install="with a Prometheus that selects the monitors and rules in `monitoring.namespace`",
        if_missing="Without it, the monitoring layer fails to sync and no alerts fire.",
        paths=_apis("monitoring.coreos.com/v1"),
        field="prometheus",
        charts=(
            Chart(
                "kube-prometheus-stack",
                _PROMETHEUS,
                "88.5.3",
                names.MONITORING_NAMESPACE,
                ignore_differences=helm.GRAFANA_PASSWORD,
                values=helm.prometheus,
                has_privileged_pods=helm.runs_node_exporter,
                extra_kinds=(
                    "Alertmanager.monitoring.coreos.com",
                    # Grafana may be configured with a volume.
                    "PersistentVolumeClaim",
                    "Prometheus.monitoring.coreos.com",
                    "PrometheusRule.monitoring.coreos.com",
                    "ServiceMonitor.monitoring.coreos.com",
                ),
            ),
        ),
    ),
    AddOn(
        name="Grafana, with kube-state-metrics",
        setting="`dashboards`",
        part_of="prometheus",
        runtime_needs=lambda region: region.dashboards is not None,
        install="with a dashboard sidecar that watches `dashboards.labels` in `monitoring.namespace`, as "
        "in kube-prometheus-stack",
        if_missing="Without it, the dashboards are not available.",
        paths=lambda _: (
            "/api/v1/pods?labelSelector=app.kubernetes.io%2Fname%3Dgrafana",
            "/api/v1/pods?labelSelector=app.kubernetes.io%2Fname%3Dkube-state-metrics",
        ),
    ),
    AddOn(
        name="Istio",
        project="istio",
        setting="`serviceMesh.enabled`",
        runtime_needs=lambda region: region.service_mesh.enabled,
        install="components.cni.enabled=true; on AWS, a gateway Service with the annotation "
        "service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing",
        if_missing="Without the CNI plugin, Pod Security rejects every pod that has a sidecar.",
        paths=lambda _: (
            "/apis/networking.istio.io/v1",
            "/apis/security.istio.io/v1",
            "/apis/telemetry.istio.io/v1",
            "/api/v1/pods?labelSelector=k8s-app%3Distio-cni-node",
        ),
        field="istio",
        charts=(
            helm.istio("base", lambda _: helm.FAIL_CLOSED),
            helm.istio("cni", helm.istio_cni, depends_on=("istio-base",)),
            # Both charts have autoscalers, which are healthy only if metrics are available.
            helm.istio("istiod", helm.istiod, depends_on=("istio-base", "istio-cni", "metrics-server")),
            helm.istio("gateway", helm.gateway, depends_on=("istiod", "metrics-server")),
        ),
    ),
    AddOn(
        name="external-dns",
        project="external-dns",
        setting="`dns`",
        runtime_needs=lambda region: region.dns is not None,
        install="--source=service --source=istio-gateway --source=crd --policy=sync, and a different "
        "--txt-owner-id in each cluster",
        if_missing="Without it, no DNS records are created.",
        paths=_apis("externaldns.k8s.io/v1alpha1"),
        field="external_dns",
        charts=(
            Chart(
                "external-dns",
                "https://kubernetes-sigs.github.io/external-dns/",
                "1.21.1",
                "external-dns",
                depends_on=("istio-base",),
                required_value=("provider", "name"),
                values=helm.external_dns,
            ),
        ),
    ),
    AddOn(
        name="Karmada",
        project="karmada",
        setting="`federation`",
        runtime_needs=lambda region: region.federation is not None,
        install="outside the regions, with karmada-metrics-adapter and each region joined as a member "
        "cluster",
        if_missing="Without it, the region has no API pods.",
        # Karmada itself has nothing to detect in the region's cluster.
        paths=lambda _: (),
    ),
    AddOn(
        name="OpenTelemetry Operator",
        project="opentelemetry-operator",
        setting="`traces` without an `endpoint`",
        runtime_needs=traces.runs_jaeger,
        if_missing="Without it, no traces are stored. Everything else works.",
        paths=_apis("opentelemetry.io/v1beta1"),
        field="open_telemetry",
        charts=(
            Chart(
                "opentelemetry-operator",
                "https://open-telemetry.github.io/opentelemetry-helm-charts",
                "0.122.0",
                "opentelemetry-operator-system",
                depends_on=("cert-manager",),
                extra_kinds=_CERTIFICATES,
            ),
        ),
    ),
    AddOn(
        name="Prometheus Adapter",
        setting="`api.requestsPerSecond`",
        runtime_needs=api.scales_by_requests,
        install=f"with a rule for {api.REQUESTS_METRIC}",
        if_missing="Without it, the API never scales down, and later regions wait.",
        paths=_apis("custom.metrics.k8s.io/v1beta1"),
        field="prometheus_adapter",
        charts=(
            Chart(
                "prometheus-adapter",
                _PROMETHEUS,
                "5.3.0",
                names.MONITORING_NAMESPACE,
                depends_on=("kube-prometheus-stack",),
                values=helm.prometheus_adapter,
                extra_kinds=("APIService.apiregistration.k8s.io",),
            ),
        ),
    ),
    AddOn(
        name="Argo Rollouts",
        project="argo-rollouts",
        setting="`api.strategy: canary` or `blueGreen`",
        runtime_needs=lambda region: region.api.is_judged,
        if_missing="Without it, the API does not autoscale or roll out new versions.",
        # Check the CRD, because Argo CD has kinds in the same API group.
        paths=lambda _: ("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/rollouts.argoproj.io",),
        field="argo_rollouts",
        charts=(Chart("argo-rollouts", "https://argoproj.github.io/argo-helm", "2.41.0", "argo-rollouts"),),
    ),
    AddOn(
        name="Snapshot controller",
        project="external-snapshotter",
        setting="`backup.enabled` and a `provider`, or `vms`",
        runtime_needs=lambda region: bool((region.backup.enabled and region.cloud.csi_driver) or region.vms),
        owner=PROVIDER,
        install="with its CRDs",
        if_missing="Without it, backups omit your own volumes, and KubeVirt VMs are not replicated.",
        paths=_apis("snapshot.storage.k8s.io/v1"),
        field="snapshot_controller",
        charts=(
            Chart("snapshot-controller", "https://piraeus.io/helm-charts/", "5.2.0", names.KUBE_NAMESPACE),
        ),
    ),
    AddOn(
        name="KubeVirt",
        setting="`vms`",
        runtime_needs=lambda region: bool(region.vms),
        install="1.8 or later, with a default VolumeSnapshotClass for VM disks or `vms[].snapshotClass`",
        if_missing="Without it, there are no VMs to replicate.",
        paths=_apis("kubevirt.io/v1"),
    ),
    AddOn(
        name="Velero",
        project="velero",
        setting="`backup.enabled`",
        runtime_needs=lambda region: region.backup.enabled,
        install="1.18.3 or later, with --features=EnableCSI --use-node-agent",
        if_missing="Without it, no backups are made. Without its node agent, "
        "backups contain no etcd snapshot.",
        paths=lambda _: (
            "/apis/velero.io/v1",
            f"/apis/apps/v1/namespaces/{names.VELERO_NAMESPACE}/daemonsets/{names.VELERO_NODE_AGENT}",
        ),
        field="velero",
        charts=(
            Chart(
                "velero",
                "https://vmware-tanzu.github.io/helm-charts",
                "12.1.0",
                names.VELERO_NAMESPACE,
                depends_on=("kube-prometheus-stack", "snapshot-controller"),
                values=helm.velero,
                has_privileged_pods=lambda values: bool(values.get("deployNodeAgent")),
                extra_kinds=("PodMonitor.monitoring.coreos.com", "ServiceMonitor.monitoring.coreos.com"),
            ),
        ),
    ),
    AddOn(
        name="Vertical Pod Autoscaler",
        project="vertical-pod-autoscaler",
        setting="`api.recommender`",
        runtime_needs=lambda region: region.api.recommender,
        install="only the recommender is needed",
        if_missing="Without it, there are no resource recommendations, and later regions wait.",
        paths=_apis("autoscaling.k8s.io/v1"),
        field="vertical_pod_autoscaler",
        charts=(
            # The recommender is enough, because NovaCron never lets the VPA change pods.
            Chart(
                "vertical-pod-autoscaler",
                "https://kubernetes.github.io/autoscaler",
                "0.11.0",
                names.KUBE_NAMESPACE,
                values=lambda _: {"admissionController": {"enabled": False}, "updater": {"enabled": False}},
            ),
        ),
    ),
    AddOn(
        name="CloudNativePG",
        project="cloudnative-pg",
        setting="`postgresql`",
        runtime_needs=lambda region: region.postgresql is not None,
        if_missing="Without it, PostgreSQL does not run.",
        paths=_apis("postgresql.cnpg.io/v1"),
        field="cloud_native_pg",
        charts=(Chart("cloudnative-pg", _CLOUD_NATIVE_PG, "0.29.0", names.POSTGRESQL_OPERATOR_NAMESPACE),),
    ),
    AddOn(
        name="Barman Cloud plugin of CloudNativePG",
        project="plugin-barman-cloud",
        setting="`postgresql` and `backup.enabled`",
        runtime_needs=postgresql_archive.is_used,
        install="in CloudNativePG's namespace",
        if_missing="Without it, PostgreSQL is not archived and cannot be restored or replicated from an "
        "archive.",
        paths=_apis("barmancloud.cnpg.io/v1"),
        field="barman_cloud",
        charts=(
            Chart(
                "plugin-barman-cloud",
                _CLOUD_NATIVE_PG,
                "0.7.0",
                names.POSTGRESQL_OPERATOR_NAMESPACE,
                depends_on=("cert-manager", "cloudnative-pg"),
                values=helm.barman_cloud,
                extra_kinds=_CERTIFICATES,
            ),
        ),
    ),
    AddOn(
        name="Redis operator",
        project="redis-operator",
        setting="`redis`",
        runtime_needs=lambda region: region.redis is not None,
        if_missing="Without it, Redis does not run.",
        paths=_apis("redis.redis.opstreelabs.in/v1beta2"),
        field="redis_operator",
        charts=(
            Chart(
                "redis-operator",
                "https://ot-container-kit.github.io/helm-charts",
                "0.26.1",
                names.REDIS_OPERATOR_NAMESPACE,
            ),
        ),
    ),
)
"""The built-in add-ons, in installation order."""

BUILT_IN_RELEASES: Final = {chart.release_name: add_on for add_on in ADD_ONS for chart in add_on.charts}
