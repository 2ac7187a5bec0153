"""Tests for the Argo Rollouts rules. They use a real region's objects, which are few and interdependent."""

from __future__ import annotations

from typing import Any

import pytest

from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Monitoring, ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources.api import api
from charts_py.resources.mesh import mesh
from charts_py.validation.checks.registry import run

STRATEGY = "spec.strategy"
ROUTING = f"{STRATEGY}.canary.trafficRouting.istio.virtualService"


def region_objects(strategy):
    lab = Region(
        environment="lab",
        name="lab-1",
        cluster="lab-1",
        version="3.7.0",
        api=Api(strategy=strategy, host="api.lab.example"),
        monitoring=Monitoring(prometheus=True),
        service_mesh=ServiceMesh(enabled=True),
    )
    prometheus = {"kind": "Service", "metadata": {"name": "prometheus", "namespace": "monitoring"}}
    return [*api.manifests(lab), *mesh.manifests(lab), {"apiVersion": "v1", **prometheus}]


def rollout_findings(objects: list[Any]):
    """Return the rule and field of each rollout or analysis finding."""
    rules = ("rollout-", "analysis-")
    return [(each.rule, each.field) for each in run("lab/lab-1", objects) if each.rule.startswith(rules)]


def without(objects: list[Any], kind, name):
    remaining = [each for each in objects if (each["kind"], each["metadata"]["name"]) != (kind, name)]
    assert len(remaining) == len(objects) - 1
    return remaining


@pytest.mark.parametrize("strategy", ["canary", "blueGreen"])
def test_generated_region_has_no_rollout_findings(strategy):
    assert rollout_findings(region_objects(strategy)) == []


@pytest.mark.parametrize(
    ("strategy", "kind", "name", "field"),
    [
        ("canary", "Deployment", "novacron-api", "spec.workloadRef"),
        ("canary", "Service", "novacron-api", f"{STRATEGY}.canary.stableService"),
        ("canary", "Service", "novacron-api-canary", f"{STRATEGY}.canary.canaryService"),
        ("canary", "VirtualService", "novacron-api", f"{ROUTING}.name"),
        ("canary", "AnalysisTemplate", "novacron-api", f"{STRATEGY}.canary.steps[1].analysis.templates[0]"),
        ("blueGreen", "Service", "novacron-api", f"{STRATEGY}.blueGreen.activeService"),
        ("blueGreen", "Service", "novacron-api-preview", f"{STRATEGY}.blueGreen.previewService"),
        (
            "blueGreen",
            "AnalysisTemplate",
            "novacron-api",
            f"{STRATEGY}.blueGreen.postPromotionAnalysis.templates[0]",
        ),
    ],
)
def test_missing_rollout_reference_is_reported(strategy, kind, name, field):
    assert rollout_findings(without(region_objects(strategy), kind, name)) == [
        ("rollout-reference-missing", field)
    ]


def test_missing_rollout_route_is_reported():
    objects = region_objects("canary")
    (routes,) = (each for each in objects if each["kind"] == "VirtualService" and "gateways" in each["spec"])
    routes["spec"]["http"][1]["name"] = "other"
    assert rollout_findings(objects) == [("rollout-route-missing", f"{ROUTING}.routes[1]")]


def test_missing_prometheus_service_of_analysis_is_reported():
    field = "spec.metrics[{}].provider.prometheus.address"
    missing = [("analysis-prometheus-missing", field.format(index)) for index in range(6)]
    assert rollout_findings(without(region_objects("canary"), "Service", "prometheus")) == missing


def test_prometheus_address_that_is_not_a_url_is_reported():
    objects = region_objects("canary")
    (analysis,) = (each for each in objects if each["kind"] == "AnalysisTemplate")
    analysis["spec"]["metrics"][0]["provider"]["prometheus"]["address"] = "http://[fd00::1:9090"
    analysis["spec"]["metrics"][1]["provider"]["prometheus"]["address"] = "http://[{{args.host}}]:9090"
    field = "spec.metrics[0].provider.prometheus.address"
    assert rollout_findings(objects) == [("analysis-prometheus-missing", field)]
