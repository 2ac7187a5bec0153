"""Changes that delete or abandon data, or lose an image's version, without removing a PVC."""

import pytest

from charts_py.contract import labels
from charts_py.review.model import Effect
from tests.fakes.reviewed_change import REGION, manifest, ratings, verdicts, workload

NAMESPACE = manifest("Namespace", "shop", namespace="")


def options(value):
    return {"annotations": {labels.SYNC_OPTIONS: value}} if value else {}


def database(name="db", image="postgres:17", claim="data", when_deleted="Retain", **metadata):
    stateful_set = workload(
        name, f"containers: [{{name: main, image: '{image}'}}]", "StatefulSet.apps", **metadata
    )
    stateful_set["spec"]["persistentVolumeClaimRetentionPolicy"] = {"whenDeleted": when_deleted}
    stateful_set["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": claim}}] if claim else []
    return stateful_set


def web(image, **metadata):
    return workload("web", f"containers: [{{name: main, image: '{image}'}}]", **metadata)


@pytest.mark.parametrize(
    ("old", "new"),
    [("Force=true,Replace=true", ""), ("", "Force=true,Replace=true"), ("Force=true", "Replace=true")],
)
def test_force_and_replace_count_from_either_version(old, new):
    (verdict,) = verdicts(*([database(when_deleted="Delete", **options(value))] for value in (old, new)))
    assert verdict.effect is Effect.RECREATED
    assert [risk.rule for risk in verdict.risks] == ["data-deleted"]


def test_new_object_with_data_with_force_and_replace_is_a_danger():
    claim = manifest("PersistentVolumeClaim", "orders", **options("Force=true,Replace=true"))
    assert ratings([], [claim]) == {"danger volumes-deleted-later"}


def test_namespace_is_updated_despite_force_and_replace():
    forced = manifest("Namespace", "shop", namespace="", **options("Force=true,Replace=true"))
    (verdict,) = verdicts([NAMESPACE], [forced])
    assert (verdict.effect, verdict.risks) == (Effect.PATCHED, ())


def test_protected_claim_is_deleted_with_its_namespace_only_in_that_region():
    claim = manifest("PersistentVolumeClaim", "orders", **options("Prune=false"))
    before = {f"{REGION}/app": [NAMESPACE, claim], "production/two/app": [NAMESPACE, claim]}
    after = {"production/two/app": [NAMESPACE]}
    claims = {each.clusters: each for each in verdicts(before, after) if each.object.name == "orders"}
    deleted, kept = claims[REGION,], claims["production/two",]
    assert (deleted.effect, deleted.risks[0].rule) == (Effect.PRUNED, "data-deleted")
    assert "deleted with the Namespace shop" in deleted.detail
    assert kept.effect is Effect.LEFT
    assert "a cluster that has not synced that option yet prunes it" in kept.detail


def test_pruned_namespace_names_the_objects_that_are_still_in_git():
    (verdict,) = verdicts([NAMESPACE, web("web:1")], [web("web:1")])
    assert any("Deployment.apps shop/web" in risk.problem for risk in verdict.risks)


@pytest.mark.parametrize(
    "successor",
    [
        database(namespace="store", image="other:1"),
        database("orders"),
        database(claim="disk", **options("Force=true,Replace=true")),
    ],
)
def test_stateful_set_that_starts_on_other_claims_is_a_danger(successor):
    assert "danger volume-replaced" in ratings([database()], [successor])


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ([database()], [database(), database("second")]),
        ([database()], [database("cache", "redis:8")]),
        ([database(claim="")], [database(claim="", namespace="store")]),
    ],
)
def test_unrelated_or_stateless_stateful_set_replaces_no_volume(before, after):
    assert "danger volume-replaced" not in ratings(before, after)


@pytest.mark.parametrize("namespace", ["shop", "store"])
def test_image_that_loses_its_tag_is_a_danger(namespace):
    untagged = web("registry:5000/web", namespace=namespace)
    assert "danger image-tag-lost" in ratings([web("registry:5000/web:2.0.0")], [untagged])
    assert "danger image-tag-lost" not in ratings([web("registry:5000/web:latest")], [untagged])
    assert not ratings([], [untagged])


@pytest.mark.parametrize(
    ("namespace", "expected"), [("shop", set()), ("blog", {"warning autoscaler-removed"})]
)
def test_removed_autoscaler_is_no_risk_if_its_own_workload_sets_replicas(namespace, expected):
    target = "spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}"
    autoscaler = manifest("HorizontalPodAutoscaler.autoscaling", "web", target)
    fixed = workload("web", namespace=namespace)
    fixed["spec"]["replicas"] = 4

    before = [workload("web"), autoscaler]
    assert ratings(before, [workload("web"), fixed], kind="HorizontalPodAutoscaler") == expected
