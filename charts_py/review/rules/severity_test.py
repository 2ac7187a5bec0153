"""Changes that resemble a danger but are none, and remedies that must not cause an outage."""

import pytest

from charts_py.review.rules.applications import delete_hook_risks
from tests.fakes.reviewed_change import manifest, ratings, risks, workload


@pytest.mark.parametrize(
    ("old_policy", "new_policy", "is_danger"),
    [("Retain", "Retain", False), ("Delete", "Delete", True), ("Delete", "Retain", True)],
)
def test_deleted_claim_loses_data_unless_its_volume_is_already_retained(old_policy, new_policy, is_danger):
    def volume(policy):
        return manifest("PersistentVolume", "disk", f"spec: {{persistentVolumeReclaimPolicy: {policy}}}", "")

    claim = manifest("PersistentVolumeClaim", "data", "spec: {volumeName: disk}")
    assert ("danger data-deleted" in ratings([claim, volume(old_policy)], [volume(new_policy)])) is is_danger


@pytest.mark.parametrize(
    ("values", "is_danger"),
    [
        ({"url": "example.com/charts", "type": "helm", "enableOCI": "true"}, False),
        ({"url": "https://ci:Zk3vq8LmT2@example.com/charts"}, True),
        ({"password": "Zk3vq8LmT2"}, True),
    ],
)
def test_repository_secret_is_a_danger_only_with_a_credential(values, is_danger):
    labels = {"argocd.argoproj.io/secret-type": "repository"}
    secret = manifest("Secret", "charts", {"stringData": values}, labels=labels)
    assert ("danger secret-in-git" in ratings([], [secret])) is is_danger


def test_secret_with_a_script_and_placeholders_is_a_warning():
    script = "#!/bin/sh\nPASSWORD=<path:kv/data/shop#password>\nexec migrate\n"
    secret = manifest("Secret", "migrate", {"stringData": {"run.sh": script}})
    assert ratings([], [secret]) == {"warning secret-in-git"}


@pytest.mark.parametrize(("name", "severity"), [("tailscale", "warning"), ("example.com/edge", "danger")])
def test_load_balancer_of_a_private_class_is_a_warning(name, severity):
    service = manifest("Service", "web", {"spec": {"type": "LoadBalancer", "loadBalancerClass": name}})
    assert ratings([], [service]) == {f"{severity} service-exposed"}


@pytest.mark.parametrize(("kind", "count"), [("Job.batch", 1), ("ServiceAccount", 0)])
def test_only_a_delete_hook_that_runs_is_a_danger(kind, count):
    hook = manifest(kind, "cleanup", annotations={"helm.sh/hook": "post-delete"})
    assert len(delete_hook_risks([hook])) == count


def test_workload_with_a_claim_is_not_told_to_use_rolling_updates():
    def database(tag):
        pod = f"{{containers: [{{name: db, image: 'db:{tag}'}}], volumes: [persistentVolumeClaim: {{}}]}}"
        deployment = workload("db", pod)
        deployment["spec"]["strategy"] = {"type": "Recreate"}
        return deployment

    (risk,) = risks([database("1.0")], [database("1.1")])
    assert "keep Recreate" in risk.fix
    assert "RollingUpdate" not in risk.fix


@pytest.mark.parametrize(
    ("layer", "keeps_policy", "is_danger"),
    [("federation", False, False), ("federation", True, True), ("core", False, True)],
)
def test_only_the_namespace_of_an_ended_federation_holds_no_data(layer, keeps_policy, is_danger):
    namespace = manifest("Namespace", "novacron", namespace="", labels={"app.kubernetes.io/component": layer})
    policy = manifest("PropagationPolicy.policy.karmada.io", "novacron-api", namespace="novacron")
    directory = f"production/east/{layer}"
    found = ratings({directory: [namespace, policy]}, {directory: [policy] if keeps_policy else []})
    assert ("danger data-deleted" in found) is is_danger
