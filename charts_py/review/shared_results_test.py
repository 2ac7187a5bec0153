"""Regions share effects and risks only if everything that decides them is equal."""

from dataclasses import replace

from charts_py.contract.manifest import ObjectId
from charts_py.review.model import Effect, ObjectReview, Removal
from charts_py.review.review import judge_objects
from tests.fakes.reviewed_change import manifest, verdicts, workload

DEV, PRODUCTION = "dev/one/app", "production/one/app"


def web(container):
    return workload("web", f"containers: [{{name: main, {container}}}]")


def test_object_that_changes_differently_in_two_regions_has_its_own_risks_in_each():
    before = {DEV: [web("args: [a]")], PRODUCTION: [web("args: [a]")]}
    after = {DEV: [web("args: [b]")], PRODUCTION: [web("securityContext: {privileged: true}")]}
    rules = {each.clusters: [risk.rule for risk in each.risks] for each in verdicts(before, after)}
    assert rules == {("dev/one",): [], ("production/one",): ["pod-nearer-to-node"]}


def test_restart_uses_the_autoscaler_of_each_region():
    spec = "spec: {scaleTargetRef: {kind: Deployment, name: web}, minReplicas: 20, maxReplicas: 100}"
    autoscaler = manifest("HorizontalPodAutoscaler.autoscaling", "web", spec)
    before, after = (
        {DEV: [web(args)], PRODUCTION: [web(args), autoscaler]} for args in ("args: [a]", "args: [b]")
    )
    pods = {each.clusters: each.detail.partition(",")[0] for each in verdicts(before, after)}
    assert pods == {("dev/one",): "1 pod", ("production/one",): "20 to 100 pods"}


def test_removal_follows_the_sync_policy_of_each_cluster():
    claim = manifest("PersistentVolumeClaim", "orders")
    kept = ObjectReview(
        cluster="dev", object=ObjectId.of(claim), old=claim, new=None, removal=Removal(Effect.LEFT)
    )
    pruned = replace(kept, cluster="production", removal=Removal(Effect.PRUNED))
    results = judge_objects((review, "claim.yaml", "") for review in (kept, pruned))
    assert {each.clusters: each.effect for each in results} == {
        ("dev",): Effect.LEFT,
        ("production",): Effect.PRUNED,
    }
