import inspect
from dataclasses import replace
from pathlib import Path
from urllib.parse import urlsplit

import cdk8s
import pytest

import charts_py
from charts_py import (
    Api,
    CoreChart,
    MissingObjectError,
    ObjectId,
    Region,
    RegionApp,
    load_region,
    render,
    settings,
)
from charts_py.charts.component import BuiltIn
from charts_py.resources import region_layers

ROOT = Path(__file__).parents[2]
REGION = Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0")
PUBLIC = [getattr(charts_py, name) for name in charts_py.__all__]
CONSTRUCTS = [each for each in PUBLIC if isinstance(each, type) and "NAME" in vars(each)]


@pytest.fixture(scope="module")
def apps() -> list[RegionApp]:
    names = ("production/us-east-1", "production/eu-west-1")
    return [RegionApp(load_region(name, ROOT)) for name in names]


def properties(construct: BuiltIn) -> dict[str, str]:
    """Return the return type of each property that the construct's own class defines."""
    members = vars(type(construct)).items()
    return {name: each.fget.__annotations__["return"] for name, each in members if isinstance(each, property)}


def test_app_holds_the_same_objects_that_the_operator_applies(apps: list[RegionApp]) -> None:
    for app in apps:
        expected = {
            layer: [
                (component, manifest) for component, objects in components.items() for manifest in objects
            ]
            for layer, components in region_layers.manifests(app.region).items()
        }
        assert {chart.LAYER: rendered for chart in app.layers if (rendered := render(chart))} == expected


@pytest.mark.parametrize("construct", CONSTRUCTS, ids=lambda each: each.__name__)
@pytest.mark.filterwarnings("ignore:.* has no objects")
def test_construct_works_alone_in_any_chart(construct: type[BuiltIn], apps: list[RegionApp]) -> None:
    assert inspect.getdoc(construct) == construct.__doc__
    for app in apps:
        chart = cdk8s.Chart(cdk8s.App(), "own", namespace="elsewhere")
        construct(chart, "any id", region=app.region)
        expected = region_layers.manifests(app.region).get(construct.LAYER, {}).get(construct.NAME, [])
        assert [manifest for _, manifest in render(chart)] == expected


def test_every_handle_finds_its_objects_in_some_region(apps: list[RegionApp]) -> None:
    handle_exists: dict[str, bool] = {}
    for component in (each for app in apps for chart in app.layers for each in chart.components.values()):
        for name, returns in properties(component).items():
            try:
                exists = bool(getattr(component, name))
            except MissingObjectError:
                exists = False
            if "ApiObject" in returns:
                key = f"{type(component).__name__}.{name}"
                handle_exists[key] = handle_exists.get(key, False) or exists
    assert {key for key, exists in handle_exists.items() if not exists} <= {
        "ImagePolicy.policies",
        "Nodes.node_pools",
    }


def test_every_address_names_a_service_and_its_port(apps: list[RegionApp]) -> None:
    app = apps[0]
    ports = {
        f"{each['metadata']['name']}.{each['metadata']['namespace']}.svc": [
            p["port"] for p in each["spec"]["ports"]
        ]
        for chart in app.layers
        for _, each in render(chart)
        if each["kind"] == "Service"
    }
    consensus = app.core.consensus
    for address in (app.core.api.url, consensus.endpoint, consensus.health_url, f"//{app.dwcp.dwcp.gateway}"):
        url = urlsplit(address)
        assert url.port in ports[url.hostname], address


def test_api_object_of_a_component_is_its_workload() -> None:
    app = RegionApp(REGION)
    assert cdk8s.ApiObject.of(app.core.consensus).node.path == app.core.consensus.stateful_set.node.path
    assert cdk8s.ApiObject.of(app.core.api).node.path == app.core.api.deployment.node.path


def test_patch_and_chart_labels_show_in_testing_synth() -> None:
    app = RegionApp(REGION, labels={"team": "a"})
    app.core.consensus.stateful_set.add_json_patch(cdk8s.JsonPatch.add("/spec/minReadySeconds", 30))
    (stateful_set,) = (each for each in cdk8s.Testing.synth(app.core) if each["kind"] == "StatefulSet")
    assert (stateful_set["spec"]["minReadySeconds"], stateful_set["metadata"]["labels"]["team"]) == (30, "a")


def test_missing_object_is_explained(apps: list[RegionApp]) -> None:
    with pytest.raises(MissingObjectError, match=r"eu-west-1 is federated.*app\.federation\.api"):
        _ = apps[1].core.api.deployment
    region = replace(REGION, patches={"HorizontalPodAutoscaler/novacron-api-hpa": {"$patch": "delete"}})
    app = RegionApp(region)
    with pytest.raises(MissingObjectError, match="`patches` in the fleet file omits HorizontalPodAutoscaler"):
        _ = app.core.api.autoscaler
    with pytest.raises(
        MissingObjectError, match=r"core/redis has no RedisCluster: .* not enabled in lab/lab-1"
    ):
        _ = app.core.redis.cluster


def test_chart_omits_existing_objects() -> None:
    name = "PriorityClass.scheduling.k8s.io novacron-serving"
    chart = CoreChart(cdk8s.App(), replace(REGION, existing={name: "the platform team"}))
    assert name not in {str(ObjectId.of(manifest)) for _, manifest in render(chart)}


def test_two_environments_with_one_region_name_fit_in_one_app() -> None:
    app = cdk8s.App()
    assert CoreChart(app, REGION).node.id == "lab-1-core"
    assert render(CoreChart(app, replace(REGION, environment="test"), id="test"))


def test_construct_refuses_an_invalid_region() -> None:
    region = replace(REGION, api=settings.Api(min_replicas=9, max_replicas=2))
    with pytest.raises(charts_py.RegionError, match=r"api\.m..Replicas: "):
        Api(cdk8s.Chart(cdk8s.App(), "own"), "api", region=region)


def test_subclass_that_sets_part_is_refused_instead_of_generating_another_layer():
    with pytest.raises(TypeError, match=r"Agents sets PART.*rename it to LAYER"):
        type("Agents", (CoreChart,), {"PART": "dwcp"})
