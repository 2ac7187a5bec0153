"""Generates the metrics reference."""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.processes.metrics import METRICS, Metric
from tools.docgen import markdown

_INTRODUCTION: Final = """
NovaCron's components export these Prometheus metrics at `/metrics`. With `monitoring.prometheus: true`, the
generated manifests configure Prometheus to scrape them and to evaluate the [alerts](alerts.md). See
[Monitoring](../guides/monitoring.md) for setup and dashboards, and the
[security model](../concepts/security-model.md#ports-and-network-policies) for the port numbers.
"""

_COMPONENTS: Final = {
    names.API: "Regional API",
    names.CONSENSUS: "Consensus (etcd)",
    names.DWCP: "Node agents and replica store",
    names.OPERATOR: "Operator",
}


def page() -> str:
    rows: dict[str, list[tuple[str, ...]]] = {title: [] for title in _COMPONENTS.values()}
    for metric in METRICS:
        rows[_COMPONENTS[metric.app]].append(_row(metric))
    head = ("Metric", "Type", "Labels", "Description")
    sections = (f"## {title}\n\n{markdown.table(head, each)}" for title, each in rows.items())
    return markdown.page("Metrics", "charts_py/contract/processes/metrics.py", _INTRODUCTION, *sections)


def _row(metric: Metric) -> tuple[str, ...]:
    labels = ", ".join(f"`{label}`" for label in metric.labels)
    return f"`{metric.name}`", metric.kind, labels, f"{markdown.text(metric.help)} {metric.details}".strip()
