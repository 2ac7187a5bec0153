"""Generate a region's PodMonitors and PrometheusRule, if `monitoring.prometheus` is enabled."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access.flows import region_workloads
from charts_py.contract.access.ports import METRICS_PORTS
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.monitoring import add_on_targets
from charts_py.resources.monitoring.alerts import region_alerts
from charts_py.resources.objects import manifest

API_VERSION: Final = "monitoring.coreos.com/v1"
COMPONENT: Final = "monitoring"
SCRAPE_INTERVAL: Final = "30s"

VELERO_PODS: Final = {"component": "velero"}
"""The label on all pods that `velero install` creates."""


def externals(region: Region) -> tuple[ExternalObject, ...]:
    """Return the third-party workloads that the PodMonitors select."""
    if not region.monitoring.prometheus:
        return ()
    # Only the pods' labels are known. The name is invalid, so that none of the user's Deployments has it.
    add_ons = [
        ExternalObject.create(
            "Deployment.apps",
            f"(target of {target.job})",
            "an add-on",
            namespace=target.namespace,
            labels=target.pod_labels,
            needed=False,
        )
        for target in add_on_targets.targets(region)
    ]
    return (*add_ons, *_velero_workloads(region))


def _velero_workloads(region: Region) -> tuple[ExternalObject, ...]:
    if not region.backup.enabled:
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
    monitors = []
    for workload in region_workloads(region):
        # The metrics port bypasses the sidecar, so Prometheus uses plain HTTP with or without a mesh.
        if port := METRICS_PORTS.get(workload.app):
            targets = _targets(workload.namespace, labels.selector(workload.app), port.name)
            spec = {"jobLabel": labels.APP, **targets}
            monitors.append(_object(region, "PodMonitor", workload.app, spec, app=workload.app))
    if region.backup.enabled:
        # The backup alerts need the metrics of both Velero's server and its node agents.
        spec = _targets(names.VELERO_NAMESPACE, VELERO_PODS, "metrics")
        monitors.append(_object(region, "PodMonitor", names.VELERO_SERVER, spec))
    for target in add_on_targets.targets(region):
        spec = _targets(
            target.namespace,
            target.pod_labels,
            target.port,
            path=target.path,
            relabelings=[{"action": "replace", "targetLabel": "job", "replacement": target.job}],
            metricRelabelings=target.metric_relabelings,
        )
        monitors.append(_object(region, "PodMonitor", target.job, spec))
    return [*monitors, _rules(region)]


def _targets(namespace: str, pod_labels: dict[str, str], port: str, **endpoint: Any) -> dict[str, Any]:
    return {
        "namespaceSelector": {"matchNames": [namespace]},
        "selector": {"matchLabels": dict(pod_labels)},
        "podMetricsEndpoints": [{"port": port, "path": "/metrics", "interval": SCRAPE_INTERVAL, **endpoint}],
    }


def _rules(region: Region) -> Manifest:
    apps = {workload.app for workload in region_workloads(region)}
    if region.postgresql is not None and region.backup.enabled:
        apps.add(names.POSTGRESQL_ARCHIVE)
    apps.update(target.job for target in add_on_targets.targets(region))
    rules = [
        alert.manifest(region) for alert in region_alerts(region) if alert.app is None or alert.app in apps
    ]
    return _object(
        region, "PrometheusRule", names.PRODUCT, {"groups": [{"name": names.PRODUCT, "rules": rules}]}
    )


def _object(region: Region, kind: str, name: str, spec: dict[str, Any], app: str = names.PRODUCT) -> Manifest:
    metadata: dict[str, Any] = {"namespace": region.monitoring.namespace, "labels": region.monitoring.labels}
    return manifest(API_VERSION, kind, name, app=app, component=COMPONENT, spec=spec, **metadata)
