"""The rules understand a Rollout wherever they understand a Deployment, and a ScaledObject like an HPA."""

import pytest

from charts_py.review.model import Effect
from tests.fakes.reviewed_change import manifest, ratings, risks, verdicts, workload

ROLLOUT, HPA, KEDA = "Rollout.argoproj.io", "HorizontalPodAutoscaler.autoscaling", "ScaledObject.keda.sh"
DEPLOYMENT = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
BOUNDS = {HPA: ("minReplicas", "maxReplicas"), KEDA: ("minReplicaCount", "maxReplicaCount")}


def web(kind="Deployment.apps", version=1, volume="configMap: {name: settings}", **spec):
    container = f"{{name: a, image: 'web:{version}', volumeMounts: [{{name: v}}]}}"
    result = workload("web", f"{{containers: [{container}], volumes: [{{name: v, {volume}}}]}}", kind)
    result["spec"].update(spec)
    return result


def autoscaler(kind, minimum=3, maximum=10):
    target = DEPLOYMENT if kind == HPA else {"name": "web"}
    bounds = dict(zip(BOUNDS[kind], (minimum, maximum), strict=True))
    return manifest(kind, "web", {"spec": {"scaleTargetRef": target, **bounds}})


def referring_rollout(scale_down="onsuccess", name="web"):
    return manifest(ROLLOUT, name, {"spec": {"workloadRef": {**DEPLOYMENT, "scaleDown": scale_down}}})


@pytest.mark.parametrize("kind", [HPA, KEDA])
@pytest.mark.parametrize(
    ("bounds", "expected"),
    [
        ((2, 10), {"warning fewer-pods-at-least"}),
        ((0, 10), {"warning fewer-pods-at-least"}),
        ((3, 5), {"warning capacity-reduced"}),
        ((4, 20), set()),
    ],
)
def test_lower_bound_of_an_autoscaler_is_a_warning(kind, bounds, expected):
    assert ratings([web(), autoscaler(kind)], [web(), autoscaler(kind, *bounds)]) == expected


@pytest.mark.parametrize(("kind", "other"), [(HPA, KEDA), (KEDA, HPA)])
def test_removed_autoscaler_is_reported_unless_something_else_sets_the_replicas(kind, other):
    before = [web(), autoscaler(kind)]
    assert ratings(before, [web()]) == {"warning autoscaler-removed"}
    assert ratings(before, [web(replicas=3)]) == set()
    assert ratings(before, [web(), autoscaler(other)]) == set()
    assert ratings(before, []) == {"warning workload-removed"}


@pytest.mark.parametrize(
    ("scale_down", "remaining", "is_outage"),
    [
        ("onsuccess", [web(), autoscaler(HPA)], True),
        ("progressively", [web()], True),
        ("never", [web(replicas=0)], True),
        ("never", [web()], False),
        ("onsuccess", [web(replicas=3)], False),
        ("onsuccess", [web(), autoscaler(KEDA)], False),
        ("onsuccess", [web(), referring_rollout(name="renamed")], False),
        ("onsuccess", [], False),
    ],
)
def test_removed_rollout_is_a_danger_if_its_deployment_stays_without_pods(scale_down, remaining, is_outage):
    expected = "danger scaled-to-zero" if is_outage else "warning workload-removed"
    assert ratings([referring_rollout(scale_down), *remaining], remaining) == {expected}


def test_selector_of_a_rollout_can_be_added_but_not_changed():
    old, new = (web(ROLLOUT, selector={"matchLabels": {"app": app}}) for app in ("web", "other"))
    assert [each.effect for each in verdicts([old], [new])] == [Effect.REFUSED]
    assert [each.effect for each in verdicts([web(ROLLOUT)], [new])] == [Effect.PATCHED]


@pytest.mark.parametrize(
    ("kind", "others", "is_shared"),
    [(ROLLOUT, [], True), ("Deployment.apps", [referring_rollout()], True), ("Deployment.apps", [], False)],
)
def test_config_that_changes_together_with_a_canary_also_reaches_the_stable_pods(kind, others, is_shared):
    before, after = (
        [manifest("ConfigMap", "settings", f"data: {{format: v{version}}}"), web(kind, version), *others]
        for version in (1, 2)
    )
    assert ["stable pods" in risk.problem for risk in risks(before, after, "ConfigMap")] == [True] * is_shared


def test_rollout_that_gets_an_exclusive_volume_stalls():
    claim = manifest("PersistentVolumeClaim", "data", "spec: {accessModes: [ReadWriteOncePod]}")
    with_claim = web(ROLLOUT, volume="persistentVolumeClaim: {claimName: data}")
    assert "warning rollout-waits-for-volume" in ratings([claim, web(ROLLOUT)], [claim, with_claim])
