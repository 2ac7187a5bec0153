import pytest

API = "Deployment.apps novacron/novacron-api"
HPA = "HorizontalPodAutoscaler.autoscaling novacron/novacron-api-hpa"
VPA = "VerticalPodAutoscaler.autoscaling.k8s.io novacron/novacron-api-vpa"
REGION = "NovaCronRegion.novacron.io novacron/us-east-1"


@pytest.mark.parametrize(
    ("rule", "item", "field"),
    [
        ("scale-target-shared", HPA, "spec.scaleTargetRef"),
        ("scale-target-shared", VPA, "spec.targetRef"),
        ("pdb-overlap", "PodDisruptionBudget.policy novacron/novacron-api", "spec.selector"),
    ],
)
def test_second_autoscaler_or_pdb_for_one_workload_is_reported(baseline, rule, item, field):
    baseline.copy(item)
    assert baseline.locations(rule) == [(f"{item.partition('/')[0]}/second", field)]


def test_selector_that_matches_another_workloads_pods_is_reported(baseline):
    canary = baseline.copy(API, "canary")["spec"]
    canary["selector"]["matchLabels"]["version"] = "canary"
    canary["template"]["metadata"]["labels"]["version"] = "canary"
    assert baseline.locations("workload-selectors-overlap") == [(API, "spec.selector")]
    assert "novacron/canary" in baseline.message("workload-selectors-overlap")


@pytest.mark.parametrize(("voters", "public"), [(1, True), (3, False)])
def test_single_voter_region_or_internal_api_may_run_one_pod(baseline, voters, public):
    baseline.put(HPA, "spec.minReplicas", 1)
    assert baseline.locations("api-replicas-out-of-range") == [(HPA, "spec.minReplicas")]
    baseline.put(REGION, "spec.dwcp.acp", {"nodes": voters})
    if not public:
        baseline.put("Gateway.networking.istio.io novacron/public", "", None)
    assert baseline.locations("api-replicas-out-of-range") == []


def test_rollout_may_select_the_pods_of_its_workload_ref(baseline):
    baseline.add(
        "{apiVersion: argoproj.io/v1alpha1, kind: Rollout, metadata: {name: api, namespace: novacron},"
        f" spec: {{selector: {baseline.get(API)['spec']['selector']}}}}}"
    )
    rollout = "Rollout.argoproj.io novacron/api"
    assert baseline.locations("workload-selectors-overlap") == [(rollout, "spec.selector")]
    baseline.put(rollout, "spec.workloadRef", baseline.get(HPA)["spec"]["scaleTargetRef"])
    assert baseline.locations("workload-selectors-overlap") == []


def test_scaled_object_is_checked_like_an_hpa(baseline):
    baseline.add(
        "{apiVersion: keda.sh/v1alpha1, kind: ScaledObject, metadata: {name: api, namespace: novacron},"
        " spec: {scaleTargetRef: {name: novacron-api}}}"
    )
    scaled_object = "ScaledObject.keda.sh novacron/api"
    reference = [(scaled_object, "spec.scaleTargetRef")]
    assert baseline.locations("scale-target-shared") == reference
    assert baseline.locations("scale-target-missing") == []

    baseline.put(HPA, "", None)
    baseline.put(API, "spec.replicas", 2)
    assert baseline.locations("replicas-owned-elsewhere") == [(API, "spec.replicas")]

    baseline.put(scaled_object, "spec.maxReplicaCount", 4)
    for minimum, expected in ((0, []), (4, []), (5, [(scaled_object, "spec.minReplicaCount")])):
        baseline.put(scaled_object, "spec.minReplicaCount", minimum)
        assert baseline.locations("hpa-bounds-invalid") == expected

    baseline.put(scaled_object, "spec.scaleTargetRef.name", "novacron-ap")
    assert baseline.locations("scale-target-missing") == reference
