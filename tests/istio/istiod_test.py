"""istioctl and istiod accept the manifests of every region, and reject deliberately broken ones."""

import json
import re

import cdk8s
import pytest

from charts_py import Manifests, RegionApp, final_objects
from charts_py.contract import names
from charts_py.contract.accessors import walk_mappings
from charts_py.contract.exposure import is_platform_half
from tests.fakes.exposed_fleet import HOST, default_deny, team_objects
from tests.harness.kubectl import CommandError
from tests.harness.processes import Supervisor
from tests.istio.mesh import GATEWAY, containers_of, find, generated_objects, regions, start_mesh

WITH_MESH = [path for path, region in regions().items() if region.service_mesh.enabled]
PRODUCTION = regions()["production/us-east-1"]


@pytest.fixture
def supervisor():
    with Supervisor() as processes:
        yield processes


@pytest.mark.long(seconds=30)
@pytest.mark.parametrize("path", regions())
def test_istioctl_analyze_reports_no_warning_for_region(supervisor, path):
    mesh = start_mesh(supervisor, regions()[path])
    mesh.load(generated_objects(regions()[path]))
    assert mesh.analyze() == []


@pytest.mark.long(seconds=30)
def test_istioctl_analyze_reports_route_to_unknown_service(supervisor):
    objects = generated_objects(PRODUCTION)
    find(objects, "VirtualService", names.API)["spec"]["http"][0]["route"][0]["destination"]["host"] = "typo"
    mesh = start_mesh(supervisor, PRODUCTION)
    mesh.load(objects)
    assert [finding.split()[0] for finding in mesh.analyze()] == ["IST0101"]


@pytest.mark.long(seconds=30)
@pytest.mark.parametrize("path", WITH_MESH)
def test_istiod_injects_sidecars_and_rejects_nothing_in_region(supervisor, path):
    mesh = start_mesh(supervisor, regions()[path])
    pods = mesh.load(generated_objects(regions()[path]))
    with_proxy = {name for name, pod in pods.items() if "istio-proxy" in containers_of(pod)}
    assert with_proxy == {GATEWAY, names.API, names.CONSENSUS, names.OPERATOR}
    with mesh.simulated_proxies(pods.values()):
        assert mesh.rejections() == []
        assert regions()[path].api.host in mesh.proxy_configuration(f"{GATEWAY}.{names.ISTIO_NAMESPACE}")
        for proxy in (f"{GATEWAY}.{names.ISTIO_NAMESPACE}", f"{names.API}.{names.NAMESPACE}"):
            assert re.search(r'delayed_?close_?timeout": *"60s"', mesh.proxy_configuration(proxy), re.I)
            assert re.search(r'stream_?idle_?timeout": *"90s"', mesh.proxy_configuration(proxy), re.I)


def is_of_team(manifest):
    return manifest["metadata"].get("namespace") in ("blog", "cart", "wiki") or is_platform_half(manifest)


@pytest.mark.long(seconds=30)
def test_gateway_routes_each_path_of_an_exposed_host_to_its_team(supervisor):
    app = RegionApp(PRODUCTION)
    for team, path in (("blog", "/"), ("cart", "/cart"), ("wiki", "/wiki")):
        objects = Manifests(cdk8s.Chart(app, team), "objects", [*team_objects(team), *default_deny(team)])
        objects.object("Deployment").add_json_patch(cdk8s.JsonPatch.replace("/metadata/name", team))
        route = app.core.mesh.expose(objects, host=HOST, path=path)
    # The claim of /wiki is kept, and its release no longer has the route.
    removed = route.virtual_service.name
    added = [each for each in final_objects(app) if is_of_team(each) and each["metadata"]["name"] != removed]

    mesh = start_mesh(supervisor, PRODUCTION)
    pods = mesh.load([*generated_objects(PRODUCTION), *added])
    with mesh.simulated_proxies(pods.values()):
        assert mesh.rejections() == []
        configuration = json.loads(mesh.proxy_configuration(f"{GATEWAY}.{names.ISTIO_NAMESPACE}"))

    hosts = [each for _, each in walk_mappings(configuration) if HOST in each.get("domains", ())]
    (secure,) = (each for each in hosts if each["name"].endswith(":443"))
    (redirect,) = (each for each in hosts if each is not secure)
    assert "ALL" in redirect.values()
    routes = [
        (each["match"].get("path") or each["match"]["prefix"], each["route"]["cluster"])
        for each in secure["routes"]
    ]
    cart, blog = (f"outbound|80||web.{team}.svc.cluster.local" for team in ("cart", "blog"))
    assert routes == [("/cart", cart), ("/cart/", cart), ("/", blog)]


@pytest.mark.long(seconds=20)
def test_istiod_rejects_invalid_retry_condition_that_the_crd_allows(supervisor):
    objects = generated_objects(PRODUCTION)
    find(objects, "VirtualService", names.API)["spec"]["http"][0]["retries"]["retryOn"] = "typo"
    with pytest.raises(CommandError, match=r"validation\.istio\.io.* denied the request.*typo"):
        start_mesh(supervisor, PRODUCTION).load(objects)


@pytest.mark.long(seconds=30)
def test_istiod_reports_two_gateways_for_one_host(supervisor):
    objects = generated_objects(PRODUCTION)
    gateway = find(objects, "Gateway", names.API_SHARED)
    duplicate = {**gateway, "metadata": {**gateway["metadata"], "name": "duplicate"}}
    mesh = start_mesh(supervisor, PRODUCTION)
    with mesh.simulated_proxies(mesh.load([*objects, duplicate]).values()):
        assert any(each.startswith("pilot_total_rejected_configs") for each in mesh.rejections())
