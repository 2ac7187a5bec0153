"""Check a region's monitors, alert rules and dashboards against what its Prometheus has scraped."""

from __future__ import annotations

import json
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from charts_py.contract import names
from charts_py.contract.access.ports import METRICS_PORTS
from charts_py.resources.monitoring.add_on_targets import EXTERNAL_SECRETS_JOB
from tests.harness.kubectl import Kubectl, Object
from tests.harness.report import CheckError

_NOT_INSTALLED = (names.VELERO_SERVER, EXTERNAL_SECRETS_JOB)
"""The monitors of the add-ons that do not run on this cluster."""


@dataclass(frozen=True)
class Prometheus:
    """A client of Prometheus' HTTP API."""

    url: str

    def get(self, path: str, **parameters: object) -> Any:
        query = urllib.parse.urlencode(parameters)
        try:
            with urllib.request.urlopen(f"{self.url}/api/v1/{path}?{query}", timeout=30) as response:
                return json.load(response)["data"]
        except urllib.error.HTTPError as error:
            raise CheckError(f"{path} {parameters}: {error.read().decode()}") from None

    def query(self, expression: str) -> list[Object]:
        return list(self.get("query", query=expression)["result"])

    def has_series(self, selector: str) -> bool:
        """Return whether any scrape so far has matched the selector."""
        return bool(self.get("series", **{"match[]": selector, "limit": 1}))

    def rules(self) -> list[Object]:
        rules: list[Object] = []
        for group in self.get("rules")["groups"]:
            rules += group["rules"]
        return rules


def target_problems(prometheus: Prometheus, kubectl: Kubectl, namespace: str) -> list[str]:
    """Describe each target that is down, and each running NovaCron pod that is not a target."""
    problems = []
    scraped_pods = set()
    pools = set()
    for target in prometheus.get("targets", state="active")["activeTargets"]:
        scraped_pods.add(target["labels"].get("pod"))
        pools.add(target["scrapePool"])
        if target["health"] != "up":
            problems.append(
                f"{target['scrapePool']} {target['scrapeUrl']}: {target['health']} {target['lastError']}"
            )
    for monitor in kubectl.items("podmonitors,servicemonitors", "-n", namespace):
        name = monitor["metadata"]["name"]
        kind = "podMonitor" if monitor["kind"] == "PodMonitor" else "serviceMonitor"
        if f"{kind}/{namespace}/{name}/0" not in pools and name not in _NOT_INSTALLED:
            problems.append(f"{monitor['kind']} {name} has no target")
    for pod in kubectl.items("pods", "--all-namespaces", "--field-selector=status.phase=Running"):
        metadata = pod["metadata"]
        is_ours = metadata["namespace"] in (names.NAMESPACE, names.SYSTEM_NAMESPACE)
        if is_ours and _has_metrics_port(pod) and metadata["name"] not in scraped_pods:
            problems.append(f"pod {metadata['name']} is not a target")
    return problems


def _has_metrics_port(pod: Object) -> bool:
    port_names = set()
    for container in pod["spec"]["containers"]:
        port_names.update(port.get("name") for port in container.get("ports", ()))
    return bool(port_names & {port.name for port in METRICS_PORTS.values()})


def dashboard_queries(kubectl: Kubectl, namespace: str) -> dict[str, str]:
    """Return the query of each graph in the deployed dashboards, by dashboard, panel and legend."""
    queries = {}
    for config_map in kubectl.items("configmaps", "-n", namespace, "-l", "grafana_dashboard=1"):
        (text,) = config_map["data"].values()
        dashboard = json.loads(text)
        for panel in dashboard["panels"]:
            for target in panel["targets"]:
                title = f"{dashboard['title']} / {panel['title']} / {target['legendFormat']}"
                # Grafana uses at least four scrape intervals.
                queries[title] = target["expr"].replace("$__rate_interval", "2m")
    return queries


def selectors(syntax_tree: object) -> Iterator[tuple[str, str]]:
    """Yield the metric name and the text of each selector in a result of Prometheus' `parse_query`."""
    if isinstance(syntax_tree, list):
        for child in syntax_tree:
            yield from selectors(child)
    elif isinstance(syntax_tree, dict) and syntax_tree.get("type") in ("vectorSelector", "matrixSelector"):
        matchers = [
            f"{matcher['name']}{matcher['type']}{json.dumps(matcher['value'])}"
            for matcher in syntax_tree["matchers"]
            if matcher["name"] != "__name__"
        ]
        yield syntax_tree["name"], f"{syntax_tree['name']}{{{', '.join(matchers)}}}"
    elif isinstance(syntax_tree, dict):
        yield from selectors(list(syntax_tree.values()))


def absent_series(prometheus: Prometheus, queries: list[str]) -> set[str]:
    """Return the metrics in the queries that do not exist, and the selectors whose labels match nothing."""
    used: set[tuple[str, str]] = set()
    for query in queries:
        used.update(selectors(prometheus.get("parse_query", query=query)))
    return {
        selector if prometheus.has_series(name) else name
        for name, selector in used
        if not prometheus.has_series(selector)
    }


def absence_reasons() -> dict[str, str]:
    """Return the reason for each metric or selector that has no series in a run."""
    reasons = {}
    for group in yaml.safe_load(Path(__file__).with_name("absent_metrics.yaml").read_text()):
        reasons.update(dict.fromkeys(group["absent"], group["reason"]))
    return reasons


def absence_problems(absent: set[str], reasons: Mapping[str, str]) -> list[str]:
    """Describe each absent series without a reason, and each reason that no longer applies."""
    return [
        *(
            f"{name} has no series, and absent_metrics.yaml gives no reason"
            for name in sorted(absent - reasons.keys())
        ),
        *(
            f"{name} is in absent_metrics.yaml, but it exists, or no query uses it"
            for name in sorted(reasons.keys() - absent)
        ),
    ]
