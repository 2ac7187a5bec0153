"""Settings of the cluster add-ons, such as cert-manager and Istio, that Argo CD installs."""
# ruff: noqa: RUF009 (`_add_on` returns a dataclass field)

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from charts_py.contract.schema.patterns import CHART_REPOSITORY, SEMVER
from charts_py.contract.schema.setting import optional, setting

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


_add_on: Final = partial(setting, default_factory=AddOnSettings)


@dataclass(frozen=True, kw_only=True)
class AddOns:
    """Add-ons that Argo CD installs when the region's other settings need them."""

    metrics_server: AddOnSettings = _add_on(
        "metrics-server, which the API's autoscaler needs. Chart: `metrics-server`."
    )
    cert_manager: AddOnSettings = _add_on(
        "cert-manager, which issues TLS certificates. Chart: `cert-manager`."
    )
    external_secrets: AddOnSettings = _add_on(
        "External Secrets Operator, needed by `secrets`. Chart: `external-secrets`."
    )
    istio: AddOnSettings = _add_on(
        "Istio, needed by `serviceMesh.enabled`. Charts: `base`, `cni`, `istiod` and `gateway`."
    )
    external_dns: AddOnSettings = _add_on("external-dns, needed by `dns`. Chart: `external-dns`.")
    prometheus: AddOnSettings = _add_on(
        "Prometheus, Alertmanager and Grafana, needed by `monitoring.prometheus`. Chart: "
        "`kube-prometheus-stack`."
    )
    prometheus_adapter: AddOnSettings = _add_on(
        "Prometheus Adapter, needed by `api.requestsPerSecond`. Chart: `prometheus-adapter`."
    )
    open_telemetry: AddOnSettings = _add_on(
        "OpenTelemetry Operator, which runs Jaeger for `traces`. Chart: `opentelemetry-operator`."
    )
    argo_rollouts: AddOnSettings = _add_on(
        "Argo Rollouts, needed by the `canary` and `blueGreen` strategies. Chart: `argo-rollouts`."
    )
    snapshot_controller: AddOnSettings = _add_on(
        "CSI snapshot controller, needed for volume backups and by `vms`. Chart: `snapshot-controller`."
    )
    velero: AddOnSettings = _add_on("Velero, needed by `backup.enabled`. Chart: `velero`.")
    vertical_pod_autoscaler: AddOnSettings = _add_on(
        "Vertical Pod Autoscaler, needed by `api.recommender`. Chart: `vertical-pod-autoscaler`."
    )
    cloud_native_pg: AddOnSettings = _add_on(
        "CloudNativePG operator, needed by `postgresql`. Chart: `cloudnative-pg`."
    )
    barman_cloud: AddOnSettings = _add_on(
        "Barman Cloud plugin for CloudNativePG, which archives PostgreSQL to `backup.bucket`. Chart: "
        "`plugin-barman-cloud`."
    )
    redis_operator: AddOnSettings = _add_on(
        "Opstree Redis operator, needed by `redis`. Chart: `redis-operator`."
    )


DEPENDENCIES: Final = {
    "barmanCloud": ("certManager", "cloudNativePg"),
    "istio": ("metricsServer",),
    "openTelemetry": ("certManager",),
    "prometheusAdapter": ("prometheus",),
}
"""The add-ons without which an add-on does not become healthy, by their keys under `addOns`."""
