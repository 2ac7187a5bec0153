"""Rules that check Prometheus monitors against their targets, and dashboards against exported metrics."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from charts_py.contract import labels, selectors
from charts_py.contract.accessors import mapping, mappings, string_map, text, texts, value_at, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.processes.exporters import EXPORTERS
from charts_py.contract.processes.metrics import METRICS
from charts_py.inputs.documents import parse_json
from charts_py.resources.monitoring import gateway_metrics
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.label_index import LabelIndex
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation

POD_MONITOR, SERVICE_MONITOR = "PodMonitor.monitoring.coreos.com", "ServiceMonitor.monitoring.coreos.com"


@rule("monitor-selects-nothing", RuleSeverity.REFERENCE)
def monitor_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every PodMonitor selects pods and every ServiceMonitor selects Services."""
    for identity, manifest in view.of_kinds(f"{POD_MONITOR} {SERVICE_MONITOR}"):
        selector = mapping(manifest, "spec", "selector")
        namespaces = _monitored_namespaces(view, identity, manifest)
        noun, find = ("pod", ClusterView.selects) if identity.kind == "PodMonitor" else ("Service", _services)
        if not find(view, selector, namespaces):
            problem = (
                f"no {noun} in {', '.join(namespaces) or 'any namespace'} matches "
                f"{selectors.render(selector)}"
            )
            fix = "correct the selector or the namespaces"
            yield violation(identity, "spec.selector", problem, fix, missing=selectors.render(selector))


@rule("monitor-port-missing", RuleSeverity.REFERENCE)
def monitor_port_missing(view: ClusterView) -> Iterator[Finding]:
    """Every port name that a monitor scrapes exists on the selected pods or Services."""
    for identity, manifest in view.of_kinds(f"{POD_MONITOR} {SERVICE_MONITOR}"):
        selector = mapping(manifest, "spec", "selector")
        namespaces = _monitored_namespaces(view, identity, manifest)
        if identity.kind == "PodMonitor":
            path = "spec.podMetricsEndpoints[].port"
            targets = [(pod.owner, _port_names(pod)) for pod in view.matching_pods(selector, namespaces)]
        else:
            path = "spec.endpoints[].port"
            targets = [
                (service, [text(name) for _, name in walk(service_manifest, "spec.ports[].name")])
                for service, service_manifest in _services(view, selector, namespaces)
            ]
        for field, port in walk(manifest, path):
            for owner, ports in targets:
                if text(port) and port not in ports:
                    problem = f"{owner} has no port named {port!r}{suggest(port, ports)}"
                    yield violation(
                        identity, field, problem, "use a declared name", missing=port, candidates=ports
                    )


def _port_names(pod: PodTemplate) -> list[str]:
    declared = [name for name, _, _ in pod.ports]
    # Istio replaces the image `auto` with its proxy, and adds the proxy's metrics port.
    is_injected = any(text(container.spec, "image") == "auto" for container in pod.containers)
    return [*declared, gateway_metrics.PORT] if is_injected else declared


def _monitored_namespaces(view: ClusterView, identity: ObjectId, manifest: Manifest) -> list[str]:
    if value_at(manifest, "spec", "namespaceSelector", "any") is True:
        return list(view.namespace_labels)
    named = texts(manifest, "spec", "namespaceSelector", "matchNames")
    return named or [identity.namespace]


def _services(
    view: ClusterView, selector: selectors.Selector, namespaces: list[str]
) -> list[tuple[ObjectId, Manifest]]:
    indexes = view.derived(_service_indexes)
    matching = []
    for namespace in indexes.keys() & namespaces:
        for identity, manifest in indexes[namespace].candidates(selector):
            if selectors.matches(selector, string_map(manifest, "metadata", "labels")):
                matching.append((identity, manifest))
    return matching


def _service_indexes(view: ClusterView) -> dict[str, LabelIndex[tuple[ObjectId, Manifest]]]:
    indexes: dict[str, LabelIndex[tuple[ObjectId, Manifest]]] = defaultdict(LabelIndex)
    for identity, manifest in view.of_kinds("Service"):
        indexes[identity.namespace].add(string_map(manifest, "metadata", "labels"), (identity, manifest))
    return indexes


KNOWN_SERIES: Final = frozenset(series for metric in METRICS for series in metric.series).union(
    *EXPORTERS.values()
)
"""Every series that NovaCron's processes export, and the series of third-party exporters that it queries."""


@rule("dashboard-metric-unknown", RuleSeverity.STYLE, per_object=True)
def dashboard_metric_unknown(view: ClusterView) -> Iterator[Finding]:
    """Every metric in a NovaCron dashboard is exported by NovaCron or by a known exporter."""
    for identity, manifest in view.of_kinds("ConfigMap"):
        if string_map(manifest, "metadata", "labels").get(labels.MANAGED_BY_KEY) != labels.MANAGED_BY:
            continue
        for file, content in string_map(manifest, "data").items():
            dashboard = parse_json(content) if file.endswith(".json") else None
            for panel in mappings(dashboard, "panels"):
                queried = [metric_names(text(query)) for _, query in walk(panel, "targets[].expr")]
                unknown = [name for names in queried for name in sorted(names - KNOWN_SERIES)]
                for name in unknown:
                    problem = (
                        f"panel {text(panel, 'title')!r} queries {name}, which no known exporter "
                        f"provides{suggest(name, sorted(KNOWN_SERIES))}"
                    )
                    fix = (
                        "correct the name, or add it to its exporter in "
                        "charts_py/contract/processes/exporters.py"
                    )
                    yield violation(identity, f"data[{file}]", problem, fix)


_STRINGS_AND_COMMENTS: Final = re.compile(
    r'"(?:[^"\\]|\\.)*"'  # Strings may contain any other syntax.
    r"|'(?:[^'\\]|\\.)*'"
    r"|`[^`]*`"
    r"|#.*"
)
_LABELS_AND_RANGES: Final = re.compile(
    r"\{[^}]*\}|\[[^]]*\]|\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)", re.IGNORECASE
)
_METRIC_NAME: Final = re.compile(r"(?<![\w:.$])[A-Za-z_:][\w:]*(?!\s*\()(?![\w:])")
_PROMQL_KEYWORDS: Final = frozenset(
    {"and", "or", "unless", "atan2", "bool", "offset", "inf", "nan", "by", "without"}
    | {"on", "ignoring", "group_left", "group_right", "start", "end"}
)


def metric_names(expression: str) -> frozenset[str]:
    """Return the metric names in a PromQL expression as written, including a suffix such as `_bucket`."""
    stripped = _LABELS_AND_RANGES.sub(" ", _STRINGS_AND_COMMENTS.sub('""', expression))
    return frozenset(name for name in _METRIC_NAME.findall(stripped) if name.lower() not in _PROMQL_KEYWORDS)
