"""Generate a region's PodMonitors and PrometheusRule, if `monitoring.prometheus` is enabled."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access.flows import Workload, region_workloads
from charts_py.contract.access.ports import METRICS_PORTS
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.monitoring.alerts import ALERTS
from charts_py.resources.objects import manifest

API_VERSION: Final = "monitoring.coreos.com/v1"
COMPONENT: Final = "monitoring"
SCRAPE_INTERVAL: Final = "30s"

VELERO_PODS: Final = {"component": "velero"}
"""The label on all pods that `velero install` creates."""


def externals(region: Region) -> tuple[ExternalObject, ...]:
    """Return the Velero workloads that the PodMonitor expects to exist."""
    if not (region.monitoring.prometheus and region.backup.enabled):
        return ()
    return tuple(
        ExternalObject.create(
            f"{kind}.apps",
            name,
            f"Velero, installed with {option}",
            namespace=names.VELERO_NAMESPACE,
            labels=VELERO_PODS,
        )
        for kind, name, option in (
            ("Deployment", names.VELERO_SERVER, "--features=EnableCSI"),
            ("DaemonSet", names.VELERO_NODE_AGENT, "--use-node-agent"),
        )
    )


def manifests(region: Region) -> list[Manifest]:
    if not region.monitoring.prometheus:
        return []
    velero = [_velero_monitor(region)] if region.backup.enabled else []
    scraped = [workload for workload in region_workloads(region) if workload.app in METRICS_PORTS]
    return [*(_pod_monitor(region, workload) for workload in scraped), *velero, _rules(region)]


def _pod_monitor(region: Region, workload: Workload) -> Manifest:
    # The metrics port bypasses the sidecar, so Prometheus uses plain HTTP with or without a mesh.
    spec = {
        "jobLabel": labels.APP,
        "namespaceSelector": {"matchNames": [workload.namespace]},
        "selector": labels.match_labels(workload.app),
        "podMetricsEndpoints": [
            {"port": METRICS_PORTS[workload.app].name, "path": "/metrics", "interval": SCRAPE_INTERVAL}
        ],
    }
    return _object(region, "PodMonitor", workload.app, spec, app=workload.app)


def _velero_monitor(region: Region) -> Manifest:
    """Return the PodMonitor for Velero's server and node agents. The backup alerts need metrics from both."""
    spec = {
        "namespaceSelector": {"matchNames": [names.VELERO_NAMESPACE]},
        "selector": {"matchLabels": dict(VELERO_PODS)},
        "podMetricsEndpoints": [{"port": "metrics", "path": "/metrics", "interval": SCRAPE_INTERVAL}],
    }
    return _object(region, "PodMonitor", names.VELERO_SERVER, spec)


def _rules(region: Region) -> Manifest:
    apps = {workload.app for workload in region_workloads(region)}
    if region.postgresql is not None and region.backup.enabled:
        apps.add(names.POSTGRESQL_ARCHIVE)
    rules = [alert.manifest(region) for alert in ALERTS if alert.app is None or alert.app in apps]
    return _object(
        region, "PrometheusRule", names.PRODUCT, {"groups": [{"name": names.PRODUCT, "rules": rules}]}
    )


def _object(region: Region, kind: str, name: str, spec: dict[str, Any], app: str = names.PRODUCT) -> Manifest:
    metadata: dict[str, Any] = {"namespace": region.monitoring.namespace, "labels": region.monitoring.labels}
    return manifest(API_VERSION, kind, name, app=app, component=COMPONENT, spec=spec, **metadata)
