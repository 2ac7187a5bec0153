"""Replay the histories without a cluster, as if Argo CD synced each commit completely."""

from fnmatch import fnmatch
from itertools import product

import pytest

from charts_py.resources.argocd.rollout import from_jsonnet
from tests.e2e.history.clusters import read_tree, verdicts_by_key
from tests.e2e.history.comparison import Snapshot, observed_effects, wrong_predictions
from tests.e2e.history.deployment import may_stay
from tests.e2e.history.expected_state import ExpectedState
from tests.e2e.history.incident_commits import OWNERS, SOAKS, Action, first_fleet, incident_history
from tests.e2e.history.incidents import setup_of
from tests.e2e.history.model import CLAIM, CRD, NAMESPACE, Pace, Target
from tests.e2e.history.pull_requests import FleetRepository
from tests.e2e.history.sources import generated_directory
from tests.e2e.history.timeline import Timeline
from tests.harness.git_repository import GitRepository

THREE_REGIONS, ONE_REGION = 344, 257
COMMITS = 24


@pytest.mark.parametrize(
    ("seed", "actions"), [(THREE_REGIONS, {*Action}), (ONE_REGION, {*Action} - {*SOAKS})]
)
def test_history_has_every_action_for_both_teams_and_ends_in_sync(seed, actions):
    steps = incident_history(seed, setup_of(seed), COMMITS)
    assert {(step.owner, step.action) for step in steps} == set(product(OWNERS, actions))
    assert steps[-1].pace == Pace.SYNCED


def synced(before, tree):
    live = {key: manifest for key, manifest in before.live.items() if may_stay(manifest)}
    for key, manifest in tree.items():
        live[key] = {**manifest, "metadata": {**manifest["metadata"], "uid": key}}
    return Snapshot(tree=tree, live=live)


def unannounced_losses(before, after, review):
    for key in before.live.keys() - after.live.keys():
        if key[1].kind in (CLAIM, CRD, NAMESPACE) and key in review:
            is_danger = any(risk["severity"] == "danger" for risk in review[key]["risks"])
            if not is_danger or "confirm" not in review[key]["words"]:
                yield f"{key}: deleted without a danger or a confirmation"


def wrong_applications(expected, fleet):
    applications = [manifest for manifest in expected.tree.values() if manifest["kind"] == "Application"]
    for file in expected.repository.root.glob("argocd/**/*.jsonnet"):
        applications += from_jsonnet(file.read_text())
    by_path = {application["spec"]["source"]["path"]: application for application in applications}
    projects = {
        key[1].name: each["spec"] for key, each in expected.tree.items() if key[1].kind == "AppProject"
    }

    for owner, region in product(OWNERS, fleet.regions):
        target = Target(fleet.layer_of(owner), region)
        application = by_path[generated_directory(target)]
        spec, annotations = application["spec"], application["metadata"]["annotations"]
        commit = expected.pinned_revision(application) if fleet.override_of(target) else None
        if spec["source"].get("targetRevision") not in ([commit] if commit else [None, "main", "HEAD"]):
            yield f"{target}: has the wrong revision"
        if (annotations.get("argocd.argoproj.io/hook") == "Skip") != fleet.holds(target):
            yield f"{target}: the rollout must skip exactly the held regions"
        for _, identity in expected.possible_objects(target):
            if not permits(projects[spec["project"]], identity):
                yield f"{target}: the project can neither apply nor prune {identity}"


def permits(project, identity):
    if not identity.namespace:
        return any(fnmatch(identity.kind, each["kind"]) for each in project["clusterResourceWhitelist"])
    kinds = project.get("namespaceResourceWhitelist", [{"kind": "*"}])
    has_kind = any(fnmatch(identity.kind, each["kind"]) for each in kinds)
    return has_kind and any(
        fnmatch(identity.namespace, each["namespace"]) for each in project["destinations"]
    )


@pytest.mark.long(seconds=60)
@pytest.mark.parametrize("seed", [THREE_REGIONS, ONE_REGION])
def test_applications_and_diff_agree_with_the_expected_state_after_each_commit(tmp_path, seed):
    setup = setup_of(seed)
    repository = FleetRepository(git=GitRepository(tmp_path), setup=setup)
    expected = ExpectedState(repository=repository, timeline=Timeline())

    def record(fleet, before):
        expected.timeline.record_sync()
        expected.timeline.record_commit(fleet)
        expected.record_commit(read_tree(repository.root, fleet))
        return synced(before, expected.tree)

    repository.push_directly(first_fleet(setup))
    state = record(first_fleet(setup), Snapshot(tree={}, live={}))
    problems = []
    for number, step in enumerate(incident_history(seed, setup, COMMITS), start=1):
        review = verdicts_by_key(repository.root, repository.review(step.request))
        repository.merge(step.request)
        before, state = state, record(step.fleet, state)

        predicted = {key: verdict["effect"] for key, verdict in review.items()}
        for problem in (
            *wrong_predictions(observed_effects(before, state), predicted),
            *unannounced_losses(before, state, review),
            *wrong_applications(expected, step.fleet),
        ):
            problems.append(f"{number}, {step.request}: {problem}")
    assert not problems, "\n".join(problems)
