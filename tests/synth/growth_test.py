"""The work of `novacron synth` grows linearly. These tests count function calls, which load cannot change."""

import cProfile
import gc
from dataclasses import replace
from functools import partial

import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.contract.settings.additions import Pods
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.dwcp import Peer
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.read import read_sources
from charts_py.resources.additions import with_additions
from charts_py.resources.argocd import argocd
from charts_py.resources.argocd.deployed import HUB, Deployed, DeployedApplication
from charts_py.resources.argocd.projects import Destination
from charts_py.resources.dwcp import dwcp
from charts_py.synth.team_image_warnings import team_image_warnings
from charts_py.validation.agent_config import agent_settings
from charts_py.validation.checks import registry
from charts_py.validation.checks.memo import Memo
from tests.fakes.team_fleet import TeamFleet, deployment
from tests.lab import lab

SMALL, FACTOR = 25, 4


def count_calls(action):
    gc.disable()  # A collection would add the calls of finalizers and of Hypothesis's callback.
    try:
        with cProfile.Profile() as profile:
            action()
    finally:
        gc.enable()
    return sum(entry.callcount for entry in profile.getstats())


def manifest(api_version, kind, name, **body):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": "shop"}, **body}


def workloads(count):
    objects = []
    for number in range(count):
        name = f"web-{number}"
        labels = {"app": name}
        container = {
            "name": "web",
            "image": "example.com/web:1",
            "envFrom": [{"configMapRef": {"name": name}}],
        }
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
        selector = {"matchLabels": labels}
        objects += [
            manifest("apps/v1", "Deployment", name, spec={"selector": selector, "template": template}),
            manifest("v1", "Service", name, spec={"selector": labels, "ports": [{"port": 80}]}),
            manifest("v1", "ConfigMap", name, data={"MODE": "fast"}),
            manifest("policy/v1", "PodDisruptionBudget", name, spec={"selector": selector}),
            manifest("networking.k8s.io/v1", "NetworkPolicy", name, spec={"podSelector": selector}),
        ]
    return objects


def check_one_namespace(count):
    objects = workloads(count)
    return lambda: registry.run("lab/a", objects)


def team_objects(name, namespace):
    """Return a workload with every kind of object that refers to it or to its namespace."""
    labels = {"app": name}
    expression = {"matchExpressions": [{"key": "app", "operator": "In", "values": [name]}]}
    template = {"metadata": {"labels": labels}, "spec": {"serviceAccountName": name, "containers": [{}]}}
    peer = {"namespaceSelector": {"matchLabels": {"team": namespace}}, "podSelector": expression}
    subjects = [{"kind": "Group", "name": name}, {"kind": "ServiceAccount", "name": name}]
    exec_rule = {"apiGroups": [""], "resources": ["pods/exec"], "verbs": ["create"]}
    rbac, istio = "rbac.authorization.k8s.io/v1", "networking.istio.io/v1"
    objects = [
        manifest("apps/v1", "Deployment", name, spec={"selector": expression, "template": template}),
        manifest("v1", "Service", name, spec={"selector": labels}),
        manifest("v1", "ServiceAccount", name),
        manifest(rbac, "Role", name, rules=[exec_rule]),
        manifest(rbac, "RoleBinding", name, roleRef={"kind": "Role", "name": name}, subjects=subjects),
        manifest("monitoring.coreos.com/v1", "ServiceMonitor", name, spec={"selector": expression}),
        manifest("networking.k8s.io/v1", "NetworkPolicy", name, spec={"ingress": [{"from": [peer]}]}),
        manifest(istio, "ServiceEntry", name, spec={"hosts": [f"{name}.example.com"]}),
        manifest(istio, "DestinationRule", name, spec={"host": name}),
    ]
    for item in objects:
        item["metadata"] |= {"namespace": namespace, "labels": labels}
    return objects


def namespace_objects(name):
    quota = manifest("v1", "ResourceQuota", name, spec={"hard": {"pods": "1000"}})
    quota["metadata"]["namespace"] = name
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {"team": name}}},
        quota,
    ]


def check_teams_in_one_namespace(count):
    objects = namespace_objects("shop")
    for number in range(count):
        objects += team_objects(f"team-{number}", "shop")
    return lambda: registry.run("lab/a", objects)


def check_teams_in_their_own_namespaces(count):
    objects = []
    for number in range(count):
        objects += [*namespace_objects(f"team-{number}"), *team_objects(f"team-{number}", f"team-{number}")]
    return lambda: registry.run("lab/a", objects)


def hub(regions):
    settings = ArgoCd(mode="hub", repo_url="https://git.example.com/fleet.git")
    return [Environment(name="lab", version="3.7.0", argocd=settings, regions=tuple(regions))]


def order_dependent_charts(count):
    environments = hub([lab(separate_applications=True)])
    objects = [ObjectId.of(manifest("v1", "ConfigMap", "settings"))]
    charts = [f"app/chart-{number}" for number in range(count)]
    layer_objects = {("lab", environments[0].regions[0].name, chart): objects for chart in charts}
    dependencies = {"lab": {(chart, charts[0]) for chart in charts[1:]}}
    return lambda: argocd.files(environments, layer_objects, dependencies=dependencies)


def generate_argo_cd_files_after_a_commit(count):
    environments = hub(replace(lab(), name=f"region-{number}", position=number) for number in range(count))
    objects = [ObjectId.of(manifest("v1", "ConfigMap", "settings"))]
    layer_objects = {("lab", region.name, "core"): objects for region in environments[0].regions}
    application = DeployedApplication(
        name="core", instance=HUB, project="core", destination=Destination.in_cluster(), namespace="shop"
    )
    deployed = Deployed(applications={f"generated/{'/'.join(key)}": application for key in layer_objects})
    return lambda: argocd.files(environments, layer_objects, deployed)


def apply_fleet_defaults(count):
    objects, region = workloads(count), lab(pods=Pods(env={"HTTPS_PROXY": "http://proxy"}))
    return lambda: with_additions(region, objects, user=True)


def check_an_argo_cd_in_each_cluster(count):
    files = {}
    for number in range(count):
        region = f"lab/region-{number}"
        spec = {"source": {"path": f"generated/{region}/core"}}
        files[f"argocd/{region}/core/a.yaml"] = [
            manifest("argoproj.io/v1alpha1", "Application", "a", spec=spec)
        ]
        files[f"generated/{region}/core/a.yaml"] = workloads(1)
    return lambda: registry.run_argocd(files)


@pytest.mark.slow
@pytest.mark.parametrize(
    "step",
    [
        check_one_namespace,
        check_teams_in_one_namespace,
        check_teams_in_their_own_namespaces,
        order_dependent_charts,
        generate_argo_cd_files_after_a_commit,
        apply_fleet_defaults,
        check_an_argo_cd_in_each_cluster,
    ],
)
def test_four_times_the_input_takes_four_times_the_calls(step):
    small, large = count_calls(step(SMALL)), count_calls(step(SMALL * FACTOR))
    assert large < 1.1 * FACTOR * small


@pytest.mark.slow
def test_four_times_the_image_files_take_four_times_the_calls(tmp_path):
    def calls(count):
        fleet = TeamFleet.create(tmp_path / str(count), regions=("one",))
        files = {}
        for name in (f"team-{number}" for number in range(count)):
            fleet.set_directory(name, deployment(name))
            fleet.write(f"fleet/images/{name}/lab.yaml", "web: {image: 'registry.example.com/web:2'}")
            files[f"app/Deployment.apps_{name}_web.yaml"] = b"image: registry.example.com/web:2"
        sources, warnings = read_sources(fleet.root / "fleet"), []
        check = partial(team_image_warnings, fleet.root / "fleet", sources, {"generated/lab/one": files})
        total = count_calls(lambda: warnings.extend(check()))
        assert len(warnings) == count  # Each manifest has a tag that its image file replaces.
        return total

    small, large = calls(SMALL), calls(SMALL * FACTOR)
    assert large < 1.1 * FACTOR * small


def test_second_region_with_the_same_objects_has_the_same_findings_for_fewer_calls():
    objects, memo = workloads(SMALL), Memo()
    findings = []
    first = count_calls(lambda: registry.run("lab/a", objects, memo=memo))
    second = count_calls(lambda: findings.extend(registry.run("lab/b", objects, memo=memo)))
    assert second < 0.7 * first
    assert findings == registry.run("lab/b", objects) != []


def test_reading_the_agents_settings_does_not_depend_on_the_number_of_peers():
    def calls(count):
        peers = [Peer(region=f"region-{number}", endpoint="dwcp.example.com:8888") for number in range(count)]
        objects = dwcp.manifests(replace(lab(), peers=tuple(peers)))
        (config,) = (item["data"]["dwcp.yaml"] for item in objects if "dwcp.yaml" in item.get("data", ()))
        assert config.count("endpoint:") == count
        agent_settings(config)  # Earlier tests may or may not have filled the YAML loader's cache of scalars.
        agent_settings.cache_clear()
        return count_calls(lambda: agent_settings(config))

    assert calls(SMALL * FACTOR) == calls(SMALL) > 10
