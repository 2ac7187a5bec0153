from __future__ import annotations

import pytest

from charts_py.validation.schemas.check import SchemaCheck
from tests.fakes.crd_schemas import crd_with_spec


def config_map(name="settings", **fields):
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "novacron"},
        **fields,
    }


@pytest.fixture
def check(tmp_path):
    checks = SchemaCheck(tmp_path / "schemas")

    def run(*manifests, cluster="production/us-east-1", kubernetes="1.37"):
        return checks.run(cluster, kubernetes, manifests)

    return run


def test_schema_finding_has_cluster_object_field_and_message(check):
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "api", "namespace": "novacron"},
        "spec": {
            "selector": {},
            "template": {"spec": {"containers": [{"name": "api", "ports": [{"containerPort": "80"}]}]}},
        },
    }
    (finding,) = check(deployment)
    assert finding.rule == "schema"
    assert finding.cluster == "production/us-east-1"
    assert str(finding.object) == "Deployment.apps novacron/api"
    assert finding.field == "spec.template.spec.containers[0].ports[0].containerPort"
    assert 'got string "80", expected integer' in finding.message


def test_kind_without_schema_is_reported_and_other_objects_are_still_checked(check):
    widget = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}}
    missing, unknown = check(widget, config_map(dat={}))
    assert (missing.rule, unknown.rule) == ("schema-missing", "schema")
    assert "CRD as a YAML file in schemas/" in missing.message


def test_error_shared_by_two_regions_is_reported_for_each(check):
    broken = config_map(data={"a": 1})
    clusters = [each.cluster for each in (*check(broken, cluster="lab/a"), *check(broken, cluster="lab/b"))]
    assert clusters == ["lab/a", "lab/b"]


def test_each_region_uses_its_own_kubernetes_version_and_crds(check):
    widget = config_map(kind="Widget", apiVersion="example.com/v1", spec=1)
    (finding,) = check(crd_with_spec({"type": "string"}), widget)
    assert finding.field == "spec"
    assert check(crd_with_spec({"type": "integer"}), widget) == []
    assert [each.rule for each in check(widget)] == ["schema-missing"]
    assert check(config_map(), kubernetes="1.36") == check(config_map(), kubernetes="1.37.2") == []


def test_crd_without_properties_accepts_any_fields(check):
    crd = crd_with_spec({})
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    crd["spec"]["versions"][0]["schema"] = {"openAPIV3Schema": schema}
    assert check(crd, config_map(kind="Widget", apiVersion="example.com/v1", spec=1)) == []


def test_invalid_crd_is_reported(check):
    broken = crd_with_spec({"type": "string"})
    del broken["spec"]["versions"][0]["schema"]
    (finding,) = check(broken)
    assert "not a valid v1 CRD" in finding.message


def test_list_kind_is_reported(check):
    items = {"apiVersion": "v1", "kind": "List", "metadata": {"name": "a"}, "items": [config_map(dat={})]}
    (finding,) = check(items)
    assert (finding.rule, "individually" in finding.message) == ("schema-missing", True)


@pytest.mark.parametrize(
    ("container", "fields"),
    [
        ({"resources": {"limits": {"memory": "512Mi", "cpu": 1}}}, []),
        ({"resources": {"limits": None}}, []),
        ({"resources": {"limits": {"memory": "512MB"}}}, ["resources.limits.memory"]),
        ({"name": "Web Server"}, ["name"]),
    ],
)
def test_pods_of_a_rollout_are_checked_like_those_of_a_deployment(check, container, fields):
    pod = {"containers": [{"name": "web", "image": "web:1", **container}]}
    rollout = {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Rollout",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"selector": {}, "template": {"spec": pod}},
    }
    expected = [f"spec.template.spec.containers[0].{field}" for field in fields]
    assert [finding.field for finding in check(rollout)] == expected
