from dataclasses import replace

import pytest

from charts_py.contract import names
from charts_py.contract.settings.additions import PodAdditions, Pods
from charts_py.contract.settings.databases import Postgresql
from charts_py.resources.additions import with_additions
from charts_py.resources.api import api
from charts_py.resources.consensus import consensus
from charts_py.resources.operator import operator
from charts_py.resources.postgresql import postgresql
from tests.lab import lab

LAB = lab()


def objects_by_kind(region, module=api):
    return {each["kind"]: each for each in with_additions(region, module.manifests(region))}


def pod(region, module=api, kind="Deployment"):
    return objects_by_kind(region, module)[kind]["spec"]["template"]


def test_region_labels_are_added_to_objects_and_pods_but_not_selectors():
    region = replace(LAB, labels={"team": "platform"})
    for module in (api, consensus, operator):
        for manifest in objects_by_kind(region, module).values():
            assert manifest["metadata"]["labels"]["team"] == "platform"
            assert "team" not in str(manifest.get("spec", {}).get("selector"))
    assert pod(region)["metadata"]["labels"]["team"] == "platform"


def test_region_labels_are_not_added_to_immutable_pvc_templates():
    region = replace(LAB, labels={"team": "platform"})
    pvc_templates = objects_by_kind(region, consensus)["StatefulSet"]["spec"]["volumeClaimTemplates"]
    assert pvc_templates == objects_by_kind(LAB, consensus)["StatefulSet"]["spec"]["volumeClaimTemplates"]


def test_workload_pod_settings_are_merged_over_shared_pod_settings():
    dedicated, gpu = {"key": "dedicated", "operator": "Exists"}, {"key": "gpu", "operator": "Exists"}
    region = replace(
        LAB,
        pods=Pods(
            env={"HTTPS_PROXY": "http://proxy", "NO_PROXY": "lab"},
            node_selector={"pool": "all"},
            tolerations=(dedicated,),
            image_pull_secrets=("registry",),
            api=PodAdditions(env={"NO_PROXY": "*"}, node_selector={"pool": "api"}, tolerations=(gpu,)),
        ),
    )
    before = pod(LAB)["spec"]
    spec, others = pod(region)["spec"], pod(region, consensus, "StatefulSet")["spec"]
    assert spec["nodeSelector"] == {"pool": "api"}
    assert others["nodeSelector"] == {"pool": "all"}
    assert spec["tolerations"] == [*before.get("tolerations", []), dedicated, gpu]
    assert spec["imagePullSecrets"] == [{"name": "registry"}]
    assert spec["containers"][0]["env"] == [
        *before["containers"][0]["env"],
        {"name": "HTTPS_PROXY", "value": "http://proxy"},
        {"name": "NO_PROXY", "value": "*"},
    ]


def test_patch_changes_only_the_object_that_it_names():
    region = replace(LAB, patches={f"Service/{names.API}": {"spec": {"type": "NodePort"}}})
    changed = {kind for kind, each in objects_by_kind(region).items() if each != objects_by_kind(LAB)[kind]}
    assert changed == {"Service"}
    assert objects_by_kind(region)["Service"]["spec"]["type"] == "NodePort"


@pytest.mark.parametrize(
    ("extra_env", "no_proxy"),
    [
        ({}, "$(KUBERNETES_SERVICE_HOST)"),
        ({"NO_PROXY": "lab"}, "lab,$(KUBERNETES_SERVICE_HOST)"),
        ({"no_proxy": "lab"}, "lab,$(KUBERNETES_SERVICE_HOST)"),
    ],
)
def test_postgresql_pods_bypass_the_proxy_for_the_api_server(extra_env, no_proxy):
    env = {"HTTPS_PROXY": "http://proxy", **extra_env}
    objects = objects_by_kind(replace(LAB, pods=Pods(env=env), postgresql=Postgresql()), postgresql)
    (pooler,) = objects["Pooler"]["spec"]["template"]["spec"]["containers"]
    for variables in (objects["Cluster"]["spec"]["env"], pooler["env"]):
        assert {each["name"]: each["value"] for each in variables} == {**env, "NO_PROXY": no_proxy}


def test_variables_reserved_by_cloudnativepg_are_dropped():
    env = {"PGHOST": "db", "pod_name": "x", "CNPG_A": "1", "TZ": "UTC"}
    objects = objects_by_kind(replace(LAB, pods=Pods(env=env), postgresql=Postgresql()), postgresql)
    assert objects["Cluster"]["spec"]["env"] == [{"name": "TZ", "value": "UTC"}]
