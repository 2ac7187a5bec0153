"""Settings of the cluster add-ons, such as cert-manager and Istio, that Argo CD installs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.schema.patterns import CHART_REPOSITORY, SEMVER
from charts_py.contract.schema.setting import optional, setting
from charts_py.contract.settings import conditions

VALUES: Final = "values"
"""The key of a chart's Helm values. Nulls below it are preserved when settings are merged."""


@dataclass(frozen=True, kw_only=True)
class AddOnSettings:
    """Installation settings of one add-on."""

    managed: bool = setting(
        "Whether Argo CD installs the add-on. Set it to `false` if the cluster already has the add-on.",
        default=True,
    )
    version: str | None = optional(
        "Version of the add-on's Helm charts, without a leading `v`.",
        "the version that NovaCron pins",
        pattern=SEMVER,
    )
    repository: str | None = optional(
        "URL of the Helm repository (`https://`) or OCI registry path (`oci://`) that serves the add-on's "
        "charts, such as a mirror in an air-gapped site. Configure credentials for it in Argo CD.",
        "the project's public repository",
        pattern=CHART_REPOSITORY,
    )
    values: Mapping[str, Mapping[str, Any]] = setting(
        "Helm values, keyed by chart name. They are merged over NovaCron's values, and `null` deletes a "
        "default of the chart.",
        default_factory=dict,
    )


def _add_on(doc: str, *, needed_by: str) -> Any:
    return setting(
        doc,
        default_factory=AddOnSettings,
        only_if=(conditions.MANAGED, conditions.add_on_installed(needed_by)),
    )


@dataclass(frozen=True, kw_only=True)
class AddOns:
    """Add-ons that Argo CD installs when the region's other settings need them."""

    metrics_server: AddOnSettings = _add_on(
        "metrics-server. Chart: `metrics-server`.", needed_by="the API's autoscaler"
    )
    cert_manager: AddOnSettings = _add_on(
        "cert-manager, which issues TLS certificates. Chart: `cert-manager`.",
        needed_by="`security.certificates`, `dns.issuer`, Jaeger or the PostgreSQL archive",
    )
    external_secrets: AddOnSettings = _add_on(
        "External Secrets Operator. Chart: `external-secrets`.", needed_by="`secrets`"
    )
    istio: AddOnSettings = _add_on(
        "Istio. Charts: `base`, `cni`, `istiod` and `gateway`.", needed_by="`serviceMesh.enabled`"
    )
    external_dns: AddOnSettings = _add_on("external-dns. Chart: `external-dns`.", needed_by="`dns`")
    prometheus: AddOnSettings = _add_on(
        "Prometheus, Alertmanager and Grafana. Chart: `kube-prometheus-stack`.",
        needed_by="`monitoring.prometheus`",
    )
    prometheus_adapter: AddOnSettings = _add_on(
        "Prometheus Adapter. Chart: `prometheus-adapter`.", needed_by="`api.requestsPerSecond`"
    )
    open_telemetry: AddOnSettings = _add_on(
        "OpenTelemetry Operator, which runs Jaeger. Chart: `opentelemetry-operator`.",
        needed_by="`traces` without an `endpoint`",
    )
    argo_rollouts: AddOnSettings = _add_on(
        "Argo Rollouts. Chart: `argo-rollouts`.", needed_by="the `canary` or `blueGreen` strategy"
    )
    snapshot_controller: AddOnSettings = _add_on(
        "CSI snapshot controller. Chart: `snapshot-controller`.",
        needed_by="`vms` or by backups with a cloud `provider`",
    )
    velero: AddOnSettings = _add_on("Velero. Chart: `velero`.", needed_by="`backup.enabled`")
    vertical_pod_autoscaler: AddOnSettings = _add_on(
        "Vertical Pod Autoscaler. Chart: `vertical-pod-autoscaler`.", needed_by="`api.recommender`"
    )
    cloud_native_pg: AddOnSettings = _add_on(
        "CloudNativePG operator. Chart: `cloudnative-pg`.", needed_by="`postgresql`"
    )
    barman_cloud: AddOnSettings = _add_on(
        "Barman Cloud plugin for CloudNativePG, which archives PostgreSQL. Chart: `plugin-barman-cloud`.",
        needed_by="`postgresql` with backups",
    )
    redis_operator: AddOnSettings = _add_on(
        "Opstree Redis operator. Chart: `redis-operator`.", needed_by="`redis`"
    )


DEPENDENCIES: Final = {
    "barmanCloud": ("certManager", "cloudNativePg"),
    "istio": ("metricsServer",),
    "openTelemetry": ("certManager",),
    "prometheusAdapter": ("prometheus",),
}
"""The add-ons without which an add-on does not become healthy, by their keys under `addOns`."""
