import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.review.effect import predict_effect
from charts_py.review.model import Effect, ObjectReview, Removal
from tests.fakes.reviewed_change import manifest, verdicts, workload


def verdict_of(old, new):
    (verdict,) = verdicts([old], [new])
    return verdict


def service(cluster_ip):
    address = {} if cluster_ip is None else {"clusterIP": cluster_ip}
    return manifest("Service", "web", {"spec": {"ports": [{"port": 80}], **address}})


@pytest.mark.parametrize(
    ("old", "new", "effect"),
    [
        (None, "None", Effect.REFUSED),
        ("10.0.0.1", "10.0.0.2", Effect.REFUSED),
        (None, "10.0.0.1", Effect.REFUSED),
        ("10.0.0.1", None, Effect.PATCHED),
    ],
)
def test_service_cannot_become_headless_or_change_its_address(old, new, effect):
    assert verdict_of(service(old), service(new)).effect is effect


@pytest.mark.parametrize(
    ("kind", "field"),
    [
        ("PersistentVolumeClaim", "storageClassName"),
        ("CustomResourceDefinition.apiextensions.k8s.io", "scope"),
    ],
)
def test_refusal_never_advises_deleting_an_object_that_holds_data(kind, field):
    verdict = verdict_of(*(manifest(kind, "web", {"spec": {field: value}}) for value in ("a", "b")))
    assert verdict.effect is Effect.REFUSED
    assert verdict.detail.startswith(f"spec.{field} is immutable")
    assert "delete" not in verdict.detail


def test_refusal_advises_deleting_an_object_that_holds_no_data():
    detail = verdict_of(service(None), service("None")).detail
    command = "kubectl delete service web -n shop --timeout=5m --context CONTEXT"
    assert detail.endswith(f"delete the object first: {command}")


@pytest.mark.parametrize(
    ("image", "default"),
    [
        ("web", "Always"),
        ("web:latest", "Always"),
        ("web:1", "IfNotPresent"),
        ("web@sha256:a", "IfNotPresent"),
    ],
)
def test_setting_the_pull_policy_restarts_pods_unless_it_is_the_default(image, default):
    old = workload("web", f"containers: [{{name: web, image: '{image}'}}]")
    for policy in ("Always", "IfNotPresent"):
        new = workload("web", f"containers: [{{name: web, image: '{image}', imagePullPolicy: {policy}}}]")
        assert verdict_of(old, new).effect is (Effect.PATCHED if policy == default else Effect.RESTARTED)


@pytest.mark.parametrize("effect", [Effect.PRUNED, Effect.LEFT])
def test_data_loss_is_mentioned_only_if_the_application_of_a_team_prunes_the_pvc(effect):
    claim = manifest("PersistentVolumeClaim", "data")
    review = ObjectReview(
        cluster="lab/one", object=ObjectId.of(claim), old=claim, new=None, removal=Removal(effect=effect)
    )
    predicted, detail, _ = predict_effect(review)
    assert (predicted, "its data is deleted" in detail) == (effect, effect is Effect.PRUNED)
