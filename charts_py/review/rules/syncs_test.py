"""The diff says when a sync does not start, skips an object, or cannot finish."""

import pytest

from charts_py.contract import labels
from charts_py.review.model import Effect
from tests.fakes.reviewed_change import REGION, manifest, ratings, verdicts, workload


def hook(phase="PreSync", pod="containers: [{name: main}]"):
    return workload("migrate", pod, kind="Job.batch", annotations={labels.HOOK: phase})


def settings(value, **metadata):
    return manifest("ConfigMap", "settings", {"data": {"key": value}}, **metadata)


def test_change_to_hooks_alone_starts_no_sync():
    assert ratings([settings("a")], [settings("a"), hook()]) == {"warning sync-not-started"}
    assert not ratings([settings("a")], [settings("b"), hook()])


def test_change_in_another_application_does_not_start_the_sync_of_a_hook():
    before = {f"{REGION}/core": [settings("a")]}
    after = {f"{REGION}/core": [settings("b")], f"{REGION}/app": [hook()]}
    assert ratings(before, after) == {"warning sync-not-started"}


@pytest.mark.parametrize("kind", ["EndpointSlice.discovery.k8s.io", "Endpoints", "Lease.coordination.k8s.io"])
def test_excluded_kind_is_neither_created_nor_pruned(kind):
    excluded = [manifest(kind, "legacy")]
    assert ratings([], excluded) == {"warning kind-ignored"}
    assert [verdict.effect for verdict in (*verdicts([], excluded), *verdicts(excluded, []))] == [
        Effect.NOT_APPLIED
    ] * 2


@pytest.mark.parametrize(
    ("pod", "kind"),
    [
        ("serviceAccountName: needed", "ServiceAccount"),
        ("containers: [{name: main, envFrom: [{configMapRef: {name: needed}}]}]", "ConfigMap"),
        ("volumes: [{name: a, secret: {secretName: needed}}]", "Secret"),
        ("volumes: [{name: a, projected: {sources: [{configMap: {name: needed}}]}}]", "ConfigMap"),
        ("volumes: [{name: a, persistentVolumeClaim: {claimName: needed}}]", "PersistentVolumeClaim"),
    ],
)
def test_pre_sync_hook_cannot_use_a_new_object_of_the_sync_phase(pod, kind):
    needed = manifest(kind, "needed")
    assert ratings([], [hook(pod=pod), needed], "Job") == {"danger hook-needs-later-object"}
    assert "warning hook-needs-later-object" in ratings([needed], [hook(pod=pod), needed], "Job")
    assert not ratings([], [hook("PostSync", pod), needed], "Job")


def test_hook_can_use_an_optional_object_and_an_object_of_its_own_phase():
    optional = "volumes: [{name: a, configMap: {name: settings, optional: true}}]"
    assert not ratings([], [hook(pod=optional), settings("a")])
    early = settings("a", annotations={labels.HOOK: "PreSync"})
    required = hook(pod="volumes: [{name: a, configMap: {name: settings}}]")
    assert not ratings([], [required, early, workload("web")])
