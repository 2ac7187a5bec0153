from dataclasses import replace

import pytest

from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import parse
from charts_py.contract.settings.platform import Monitoring, ServiceMesh
from charts_py.contract.settings.workloads import Api, Strategy
from charts_py.resources import namespaces
from charts_py.resources.api import api
from charts_py.resources.mesh import traffic as mesh_traffic
from tests.lab import lab

LAB = lab(monitoring=Monitoring(prometheus=True))
CANARY = replace(LAB, api=Api(strategy="canary"))


def objects_by_name(region: Region) -> dict[str, Manifest]:
    """Return the objects by kind and name, because there can be two Services."""
    objects = [*api.manifests(region), *mesh_traffic.manifests(region)]
    return {f"{each['kind']}/{each['metadata']['name']}": each for each in objects}


def rollout_strategy(region: Region) -> dict[str, Manifest]:
    return objects_by_name(region)["Rollout/novacron-api"]["spec"]["strategy"]


@pytest.mark.parametrize("region", [CANARY, replace(CANARY, service_mesh=ServiceMesh(enabled=True))])
def test_canary_without_a_mesh_route_has_no_traffic_routing(region: Region) -> None:
    canary = rollout_strategy(region)["canary"]
    assert "trafficRouting" not in canary
    # A Service that selected only the old pods would leave the new pods without requests.
    assert "stableService" not in canary
    assert "Service/novacron-api-canary" not in objects_by_name(region)


@pytest.mark.parametrize("strategy", ["canary", "blueGreen"])
def test_switching_to_a_rollout_keeps_the_deployment_and_its_pod_template(strategy: Strategy) -> None:
    before = objects_by_name(LAB)
    after = objects_by_name(replace(LAB, api=Api(strategy=strategy)))
    for name in ("Deployment/novacron-api", "Service/novacron-api", "PodDisruptionBudget/novacron-api"):
        assert after[name] == before[name]
    spec = after["Rollout/novacron-api"]["spec"]
    assert spec["workloadRef"]["name"] == before["Deployment/novacron-api"]["metadata"]["name"]
    assert "template" not in spec


@pytest.mark.parametrize("strategy", ["canary", "blueGreen"])
def test_rollout_has_no_setting_that_lets_a_failed_version_skip_the_analysis(strategy: Strategy) -> None:
    """The end-to-end scenario `strategies` shows the effect of these settings with Argo Rollouts."""
    spec = objects_by_name(replace(LAB, api=Api(strategy=strategy)))["Rollout/novacron-api"]["spec"]
    assert "rollbackWindow" not in spec
    if strategy == "blueGreen":
        assert spec["strategy"]["blueGreen"]["scaleDownDelayRevisionLimit"] == 0


def test_quota_fits_old_and_new_version_during_a_rollout() -> None:
    rolling, canary = (parse(namespaces.quota(region)["pods"]).nano // 10**9 for region in (LAB, CANARY))
    assert canary - rolling >= LAB.api.max_replicas - 1


@pytest.mark.parametrize("strategy", ["canary", "blueGreen"])
def test_pods_with_sidecars_keep_a_service_that_the_rollout_never_switches(strategy: Strategy) -> None:
    without_mesh = replace(LAB, api=Api(strategy=strategy, host="api.example.com"))
    region = replace(without_mesh, service_mesh=ServiceMesh(enabled=True))
    objects = objects_by_name(region)
    assert objects["Service/novacron-api-all-versions"]["spec"] == objects["Service/novacron-api"]["spec"]
    assert "novacron-api-all-versions" not in rollout_strategy(region)[strategy].values()
    assert "Service/novacron-api-all-versions" not in objects_by_name(without_mesh)
