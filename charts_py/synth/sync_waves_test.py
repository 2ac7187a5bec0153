import random
from dataclasses import replace

import pytest

from charts_py.causes.attribution import PlacedObject
from charts_py.contract.labels import SYNC_WAVE
from charts_py.synth.placement import InvalidObjectError
from charts_py.synth.sync_waves import with_sync_waves
from tests.lab import lab

REGION = lab()
VERSIONS = {"Deployment": "apps/v1", "Job": "batch/v1", "CronJob": "batch/v1"}


def placed(path, kind="Deployment", annotations=None, **spec):
    chart = path.partition("/")[0]
    metadata = {"name": path.replace("/", "-"), "namespace": "shop", "annotations": annotations or {}}
    manifest = {"apiVersion": VERSIONS.get(kind, "v1"), "kind": kind, "metadata": metadata, "spec": spec}
    return PlacedObject("core/app" if chart == "core" else f"app/{chart}", manifest, path, None)


def order(objects, *dependencies, region=REGION):
    """Return the wave of each object that has one by path, and the messages of the problems."""
    ordering = with_sync_waves(region, objects, dependencies)
    waves = {item.path: item.manifest["metadata"]["annotations"].get(SYNC_WAVE) for item in ordering.objects}
    messages = [finding.message for finding in ordering.problems]
    return {path: int(wave) for path, wave in waves.items() if wave is not None}, messages


def test_dependent_moves_to_a_later_wave_and_other_objects_stay():
    objects = [placed("a/web"), placed("a/migrate", "Job"), placed("a/database"), placed("a/other")]
    dependencies = ("a/web", "a/migrate"), ("a/migrate", "a/database")
    assert order(objects, *dependencies) == ({"a/migrate": 1, "a/web": 2}, [])


def test_dependency_between_charts_of_one_application_orders_all_their_objects():
    objects = [placed("a/web"), placed("a/settings", "ConfigMap"), placed("b/operator")]
    assert order(objects, ("a", "b")) == ({"a/web": 1, "a/settings": 1}, [])


@pytest.mark.parametrize("kind", ["Namespace", "ConfigMap", "PersistentVolumeClaim"])
def test_dependency_that_argocd_applies_first_needs_no_wave(kind):
    assert order([placed("a/web"), placed("a/first", kind)], ("a/web", "a/first")) == ({}, [])


def test_dependency_on_a_parent_or_a_child_concerns_the_other_objects():
    objects = [placed("a/x/job", "Job"), placed("a/x/web"), placed("a/worker")]
    assert order(objects, ("a", "a/x/job")) == ({"a/x/web": 1, "a/worker": 1}, [])
    assert order(objects, ("a/x/job", "a")) == ({"a/x/job": 1}, [])


def test_autoscaler_and_claims_follow_their_workload():
    def template(claim):
        return {"spec": {"volumes": [{"persistentVolumeClaim": {"claimName": claim}}]}}

    objects = [
        placed("a/migrate", "Job", template=template("a-shared")),
        placed("a/web", template=template("a-data")),
        placed("a/worker", template=template("a-shared")),
        placed("a/report", "CronJob", jobTemplate={"spec": {"template": template("a-reports")}}),
        placed("a/hpa", "HorizontalPodAutoscaler", scaleTargetRef={"kind": "Deployment", "name": "a-web"}),
        *(placed(f"a/{name}", "PersistentVolumeClaim") for name in ("data", "shared", "reports")),
    ]
    waves, _ = order(objects, ("a/web", "a/migrate"), ("a/worker", "a/migrate"))
    assert waves == dict.fromkeys(["a/web", "a/worker", "a/hpa", "a/data", "a/reports"], 1)


def test_explicit_wave_is_kept_and_a_conflict_is_reported():
    objects = [placed("a/web", annotations={SYNC_WAVE: "2"}), placed("a/job", "Job", {SYNC_WAVE: "5"})]
    waves, (message,) = order([*objects, placed("a/worker")], ("a/web", "a/job"), ("a/worker", "a/job"))
    assert waves == {"a/web": 2, "a/job": 5, "a/worker": 6}
    assert "need sync wave 6 or later, but it has wave 2" in message


@pytest.mark.parametrize(
    ("dependent", "required", "waves", "problem"),
    [
        ({}, {"argocd.argoproj.io/hook": "PreSync"}, {}, None),
        ({}, {"argocd.argoproj.io/hook": "Sync"}, {"a/dependent": 1}, None),
        ({"helm.sh/hook": "post-install"}, {}, {}, None),
        ({"helm.sh/hook": "pre-install"}, {"helm.sh/hook": "pre-upgrade"}, {"a/dependent": 1}, None),
        ({"helm.sh/hook": "pre-install,pre-upgrade"}, {}, {}, "this PreSync hook runs before"),
        ({}, {"argocd.argoproj.io/hook": "PostSync"}, {}, "before the PostSync hook"),
    ],
)
def test_hook_is_ordered_by_its_phase(dependent, required, waves, problem):
    objects = [placed("a/dependent", "Job", dependent), placed("a/required", "Job", required)]
    actual, messages = order(objects, ("a/dependent", "a/required"))
    assert actual == waves
    assert [problem in message for message in messages] == ([True] if problem else [])


def test_dependency_on_a_novacron_layer_is_reported():
    waves, (message,) = order([placed("a/web"), placed("core/api")], ("a", "core"))
    assert (waves, "syncs the Applications app and core independently" in message) == ({}, True)


def test_dependency_between_separate_applications_is_left_to_argocd():
    region = replace(REGION, separate_applications=True)
    policy = placed("a/allow", "NetworkPolicy")._replace(directory="core/app/a")
    objects = [placed("a/web"), policy, placed("b/operator")]
    assert with_sync_waves(region, objects, [("a", "b")]) == (objects, [], {("app/a", "app/b")})


def test_cycle_is_an_error_that_names_its_constructs():
    with pytest.raises(InvalidObjectError, match="a cycle through a/x, a/y"):
        order([placed("a/x"), placed("a/y"), placed("a/z")], ("a/x", "a/y"), ("a/y", "a/x"), ("a/z", "a/x"))


@pytest.mark.parametrize("seed", range(10))
def test_waves_are_the_lowest_that_order_every_pair_of_objects(seed):
    generator = random.Random(seed)
    paths = [f"{chart}/{group}/{name}" for chart in "abc" for group in "abc" for name in "ab"]
    dependencies = []
    while len(dependencies) < 8:
        required, dependent = sorted(generator.choice(paths)[: generator.choice((1, 3, 5))] for _ in range(2))
        if not dependent.startswith(required):
            dependencies.append((dependent, required))
    expected = dict.fromkeys(paths, 0)
    for path in paths:
        prefixes = tuple(required for dependent, required in dependencies if path.startswith(dependent))
        expected[path] = max(
            (expected[other] + 1 for other in paths if other.startswith(prefixes)), default=0
        )
    waves, _ = order([placed(path) for path in paths], *dependencies)
    assert dict.fromkeys(paths, 0) | waves == expected
