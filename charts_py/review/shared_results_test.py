"""Regions share effects and risks only if everything that decides them is equal."""

import json

from charts_py.contract.argocd.application import ArgoApplication
from charts_py.generated_files.git_tree import ChangedFile, WorkingTree
from charts_py.review.fleet.files import review_files
from charts_py.review.model import Effect
from charts_py.review.pairing import ClusterObject, pair_objects
from charts_py.review.review import judge_objects
from charts_py.review.sync import Fate, review_pairs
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
    old = [ClusterObject(cluster=name, manifest=claim, path="claim.yaml") for name in ("dev", "production")]
    fates = {"dev": Fate(application=ArgoApplication(manifest={})), "production": Fate()}
    results = judge_objects(review_pairs(pair_objects(old, []), lambda old, _: fates[old.cluster]))
    assert {each.clusters: each.effect for each in results} == {
        ("dev",): Effect.LEFT,
        ("production",): Effect.PRUNED,
    }


def test_equal_objects_of_two_regional_argo_cd_instances_share_a_verdict_with_both_files(tmp_path):
    paths = tuple(f"argocd/lab/{region}/core/settings.yaml" for region in ("east", "west"))
    content = json.dumps(manifest("ConfigMap", "settings")).encode()
    files = [ChangedFile(path=path, old=None, new=content) for path in paths]
    (verdict,) = review_files(files, WorkingTree(tmp_path))
    assert verdict.files == paths
