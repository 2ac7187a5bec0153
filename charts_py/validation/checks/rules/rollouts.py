"""Rules for Argo Rollouts: a Rollout's routes, and the Prometheus that an analysis queries."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final
from urllib.parse import urlsplit

from charts_py.contract.accessors import text, walk
from charts_py.contract.finding import Finding
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation

ROUTING: Final = "spec.strategy.canary.trafficRouting.istio.virtualService"


@rule("rollout-route-missing", RuleSeverity.REFERENCE)
def rollout_route_missing(view: ClusterView) -> Iterator[Finding]:
    """Every route whose weights a Rollout sets exists in the Rollout's VirtualService."""
    for identity, field, routing in view.fields("Rollout.argoproj.io", ROUTING):
        name = text(routing, "name")
        routes = view.get("VirtualService.networking.istio.io", identity.namespace, name)
        defined = [text(route) for _, route in walk(routes, "spec.http[].name")]
        for route_field, route in walk(routing, "routes[]", field) if routes else ():
            if isinstance(route, str) and route not in defined:
                problem = f"the VirtualService has no route {route!r}{suggest(route, defined)}"
                yield violation(
                    identity, route_field, problem, "correct the name", missing=route, candidates=defined
                )


@rule("analysis-prometheus-missing", RuleSeverity.REFERENCE)
def analysis_prometheus_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Service that an AnalysisTemplate queries for metrics exists."""
    path = "spec.metrics[].provider.prometheus.address"
    for identity, field, address in view.fields("AnalysisTemplate.argoproj.io", path):
        try:
            host = urlsplit(text(address)).hostname or ""
        except ValueError:
            if "{{" not in text(address):  # Argo Rollouts fills in the arguments first.
                yield violation(identity, field, "the address is not a valid URL", "correct the address")
            continue
        name, _, rest = host.partition(".")
        namespace, _, domain = rest.partition(".")
        if domain.partition(".")[0] == "svc":
            yield from view.check_reference(identity, field, "Service", namespace, name)
