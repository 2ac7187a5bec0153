"""List the pods of Istio, cert-manager and External Secrets that a region's alerts need scraped.

The namespaces, labels and port names are the defaults of the add-ons' Helm charts.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.resources.monitoring import gateway_metrics

CERT_MANAGER_JOB: Final = f"{names.PRODUCT}-cert-manager"
EXTERNAL_SECRETS_JOB: Final = f"{names.PRODUCT}-external-secrets"

CERTIFICATE_EXPIRY: Final = "certmanager_certificate_expiration_timestamp_seconds"
EXTERNAL_SECRET_CONDITION: Final = "externalsecret_status_condition"


@dataclass(frozen=True, kw_only=True)
class Target:
    job: str
    """The name of the PodMonitor, and the `job` label of its series."""
    namespace: str
    pod_labels: dict[str, str]
    port: str
    path: str = "/metrics"
    metric_relabelings: list[dict[str, Any]]


def targets(region: Region) -> list[Target]:
    result = []
    if gateway_metrics.is_scraped(region):
        result.append(_gateway(region))
        if region.dns is not None and region.dns.issuer is not None:
            result.append(_cert_manager(region))
    if region.secrets is not None:
        result.append(_external_secrets())
    return result


def _gateway(region: Region) -> Target:
    return Target(
        job=gateway_metrics.JOB,
        namespace=names.ISTIO_NAMESPACE,
        pod_labels={"istio": region.service_mesh.gateway},
        port=gateway_metrics.PORT,
        path="/stats/prometheus",
        metric_relabelings=gateway_metrics.metric_relabelings(region),
    )


def _cert_manager(region: Region) -> Target:
    # Prometheus renames the Certificate's `namespace` label, because the pod has one too.
    only_public_certificate = {
        "action": "keep",
        "sourceLabels": ["__name__", "exported_namespace", "name"],
        "regex": f"{CERTIFICATE_EXPIRY};{names.ISTIO_NAMESPACE};{region.service_mesh.gateway_secret}",
    }
    return Target(
        job=CERT_MANAGER_JOB,
        namespace="cert-manager",
        pod_labels={"app.kubernetes.io/name": "cert-manager", "app.kubernetes.io/component": "controller"},
        port="http-metrics",
        metric_relabelings=[only_public_certificate],
    )


def _external_secrets() -> Target:
    only_conditions = {"action": "keep", "sourceLabels": ["__name__"], "regex": EXTERNAL_SECRET_CONDITION}
    return Target(
        job=EXTERNAL_SECRETS_JOB,
        namespace="external-secrets",
        pod_labels={"app.kubernetes.io/name": "external-secrets"},
        port="metrics",
        metric_relabelings=[only_conditions],
    )
