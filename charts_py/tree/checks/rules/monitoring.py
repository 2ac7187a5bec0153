"""Monitors against what they scrape, and dashboards against the metrics that somebody tells."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.processes.exporters import EXPORTERS
from charts_py.contract.processes.metrics import METRICS
from charts_py.tree.checks import selectors
from charts_py.tree.checks.accessors import at, mapping, mappings, string_map, text, texts, walk
from charts_py.tree.checks.cluster_view import ClusterView
from charts_py.tree.checks.rule import Problem, nearest, rule

POD_MONITOR, SERVICE_MONITOR = "PodMonitor.monitoring.coreos.com", "ServiceMonitor.monitoring.coreos.com"


@rule("monitor-selects-nothing")
def monitor_selects_nothing(view: ClusterView) -> Iterator[Problem]:
    """Every PodMonitor selects pods and every ServiceMonitor selects Services."""
    for identity, manifest in view.of(f"{POD_MONITOR} {SERVICE_MONITOR}"):
        selector = mapping(manifest, "spec", "selector")
        namespaces = _namespaces(view, identity, manifest)
        of_pods = identity.kind == "PodMonitor"
        if not (view.selects(selector, namespaces) if of_pods else _services(view, selector, namespaces)):
            message = (
                f"no {'pod' if of_pods else 'Service'} in {', '.join(namespaces) or 'any namespace'} "
                f"matches {selectors.spell(selector)}. Correct the selector or the namespaces."
            )
            yield identity, "spec.selector", message


@rule("monitor-port-missing")
def monitor_port_missing(view: ClusterView) -> Iterator[Problem]:
    """Every port name that a monitor scrapes exists on the selected pods or Services."""
    for identity, manifest in view.of(f"{POD_MONITOR} {SERVICE_MONITOR}"):
        selector = mapping(manifest, "spec", "selector")
        namespaces = _namespaces(view, identity, manifest)
        if identity.kind == "PodMonitor":
            path = "spec.podMetricsEndpoints[].port"
            there = [
                (pod.owner, [name for name, _, _ in pod.ports]) for pod in view.own_pods(selector, namespaces)
            ]
        else:
            path = "spec.endpoints[].port"
            there = [
                (service, [text(name) for _, name in walk(found, "spec.ports[].name")])
                for service, found in _services(view, selector, namespaces)
            ]
        for field, port in walk(manifest, path):
            for owner, known in there:
                if text(port) and port not in known:
                    message = (
                        f"{owner} has no port named {port!r}{nearest(port, known)}. Use a declared name."
                    )
                    yield identity, field, message


def _namespaces(view: ClusterView, identity: ObjectId, manifest: Manifest) -> list[str]:
    if at(manifest, "spec", "namespaceSelector", "any") is True:
        return list(view.namespace_labels)
    named = texts(manifest, "spec", "namespaceSelector", "matchNames")
    return named or [identity.namespace]


def _services(
    view: ClusterView, selector: selectors.Selector, namespaces: list[str]
) -> list[tuple[ObjectId, Manifest]]:
    return [
        (identity, manifest)
        for identity, manifest in view.of("Service")
        if identity.namespace in namespaces
        and selectors.matches(selector, string_map(manifest, "metadata", "labels"))
    ]


KNOWN: Final = frozenset(series for metric in METRICS for series in metric.series).union(*EXPORTERS.values())
"""Every series of the platform's own processes, and those of others that are read."""


@rule("dashboard-metric-unknown")
def dashboard_metric_unknown(view: ClusterView) -> Iterator[Problem]:
    """Every metric in a NovaCron dashboard is exported by NovaCron or by a known exporter."""
    for identity, manifest in view.of("ConfigMap"):
        if string_map(manifest, "metadata", "labels").get(labels.MANAGED_BY_KEY) != labels.MANAGED_BY:
            continue
        for file, content in string_map(manifest, "data").items():
            board = _json(content) if file.endswith(".json") else None
            for panel in mappings(board, "panels"):
                asked = [metrics_of(text(query)) for _, query in walk(panel, "targets[].expr")]
                for name in (name for found in asked for name in sorted(found - KNOWN)):
                    message = (
                        f"panel {text(panel, 'title')!r} queries {name}, which no known exporter "
                        f"provides{nearest(name, sorted(KNOWN))}. Correct the name, or add it to its "
                        "exporter in charts_py/contract/processes/exporters.py."
                    )
                    yield identity, f"data[{file}]", message


def _json(content: str) -> Any:
    try:
        return json.loads(content)
    except ValueError:
        return None


_LEFT_OUT: Final = re.compile(
    r'"(?:[^"\\]|\\.)*"'  # texts, which may hold every other sign
    r"|'(?:[^'\\]|\\.)*'"
    r"|`[^`]*`"
    r"|#.*"
)
_LABELS: Final = re.compile(
    r"\{[^}]*\}|\[[^]]*\]|\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)", re.IGNORECASE
)
_NAME: Final = re.compile(r"(?<![\w:.$])[A-Za-z_:][\w:]*(?!\s*\()(?![\w:])")
_WORDS: Final = frozenset(
    {"and", "or", "unless", "atan2", "bool", "offset", "inf", "nan", "by", "without"}
    | {"on", "ignoring", "group_left", "group_right", "start", "end"}
)


def metrics_of(expression: str) -> frozenset[str]:
    """Names of metrics, as they are written: a histogram's with `_bucket`."""
    left = _LABELS.sub(" ", _LEFT_OUT.sub('""', expression))
    return frozenset(name for name in _NAME.findall(left) if name.lower() not in _WORDS)
