"""Settings of the cluster add-ons, such as cert-manager and Istio, that Argo CD installs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.schema.patterns import CHART_NAME, CHART_REPOSITORY, CHART_VERSION, DNS_LABEL, SEMVER
from charts_py.contract.schema.setting import OTHER_KEYS, optional, setting, setting_keys, settings_class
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


@settings_class
class ChartAddOn(AddOnSettings):
    """Installation settings of an add-on that is not built in."""

    version: str = setting("Exact version of the chart.", pattern=CHART_VERSION)
    repository: str = setting(
        "URL of the Helm repository (`https://`) or OCI registry path (`oci://`) that serves the chart.",
        pattern=CHART_REPOSITORY,
    )
    chart: str = setting("Name of the Helm chart.", pattern=CHART_NAME)
    namespace: str | None = optional("Namespace of the Helm release.", "the add-on's name", pattern=DNS_LABEL)


def _add_on(doc: str, *, needed_by: str) -> Any:
    return setting(
        f"{doc} Needed by {needed_by}.",
        default_factory=AddOnSettings,
        only_if=(conditions.MANAGED, conditions.NOT_FROM_PROVIDER),
    )


@dataclass(frozen=True, kw_only=True)
class AddOns:
    """Add-ons that Argo CD installs if the region lists them, or if its other settings need them."""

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
    charts: Mapping[str, ChartAddOn] = setting(
        "Any other Helm chart. The key is the name of the add-on and of its Helm release.",
        default_factory=dict,
        key=OTHER_KEYS,
    )

    def __getitem__(self, key: str) -> AddOnSettings:
        """Return the settings of an add-on by its key in a fleet file."""
        return getattr(self, BUILT_IN_FIELDS[key]) if key in BUILT_IN_FIELDS else self.charts[key]


BUILT_IN_FIELDS: Final = {key: name for name, key in setting_keys(AddOns) if key != OTHER_KEYS}
"""The field of each built-in add-on, by its key."""

DEPENDENCIES: Final = {
    "barmanCloud": ("certManager", "cloudNativePg"),
    "istio": ("metricsServer",),
    "openTelemetry": ("certManager",),
    "prometheusAdapter": ("prometheus",),
}
"""The add-ons without which an add-on does not become healthy, by their keys under `addOns`."""
