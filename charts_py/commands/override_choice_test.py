from dataclasses import replace

import pytest

from charts_py.commands.override_choice import (
    UndecidedError,
    choose_current,
    choose_previous,
    with_health_warning,
    with_rollback_warning,
)
from charts_py.contract import labels
from charts_py.contract.program.user_error import UserError
from charts_py.hub.application import LiveApplication
from charts_py.hub.layer_history import LayerHistory
from charts_py.hub.release_evidence import Evidence
from charts_py.hub.rollbacks import Target, find_rejections
from tests.repository import git

CONTENTS = {"old": 0, "good": 1, "skipped": 2, "bad": 3, "unrelated": 3, "fix": 4}
"""The manifests of the layer after each commit."""


def day(index):
    return f"2020-02-{index + 1:02}T00:00:00Z"


def previous(target, application):
    applications = {"west": application}
    events = [{"firstTimestamp": day(0), "message": "Updated sync status: OutOfSync -> Synced"}]
    rejections = find_rejections([target], applications, ())
    return choose_previous(
        target, application, Evidence(events=events, applications=applications, rejections=rejections)
    )


class Region:
    """A region of a fleet that is in a subdirectory of its repository."""

    def __init__(self, directory):
        root = directory / "platform"
        (root / "shop").mkdir(parents=True)
        git(directory, "init", "--quiet")
        self.git = LayerHistory(root=root, directory="shop")
        self.commits = {"unknown": "f" * 40, "main": "main"}
        for name, content in CONTENTS.items():
            (root / "shop/web.yaml").write_text(str(content))
            git(root, "add", "--all")
            git(root, "commit", "--allow-empty", "--message", name)
            self.commits[name] = git(root, "rev-parse", "HEAD").strip()

    def choose(self, choose, history, *, sync="Synced", override=None, live_override=None, **state):
        ids = [self.commits[name] for name in history.split()]
        attempt = self.commits.get(state.get("attempt"), ids[-1] if ids else "")
        compared = self.commits.get(state.get("compared"), attempt)
        manifest = {
            "metadata": {"annotations": {labels.OVERRIDE: self.commits.get(live_override)}},
            "spec": {"source": {"targetRevision": self.commits.get(state.get("target"), compared)}},
            "status": {
                "sync": {"status": sync, "revision": compared},
                "operationState": {"syncResult": {"revision": attempt}, "startedAt": day(len(ids))},
                "health": {
                    "status": state.get("health", "Healthy"),
                    "lastTransitionTime": "2020-01-01T00:00:00Z",
                },
                "history": [
                    {"revision": commit, "deployedAt": day(index)} for index, commit in enumerate(ids)
                ],
            },
        }
        target = Target(region="west", application="shop", override=self.commits.get(override), git=self.git)
        return choose(target, LiveApplication(manifest=manifest))


@pytest.fixture(scope="module")
def region(tmp_path_factory):
    return Region(tmp_path_factory.mktemp("fleet"))


@pytest.mark.parametrize(
    ("history", "state"),
    [
        pytest.param("old good bad", {}, id="skipped commit"),
        pytest.param("old good bad unrelated", {}, id="sync of an unrelated commit"),
        pytest.param("old good bad", {"compared": "fix"}, id="commit that needed no sync"),
        pytest.param("old good", {"attempt": "bad"}, id="hook still running"),
        pytest.param("old good", {"attempt": "bad", "sync": "OutOfSync"}, id="stuck sync"),
        pytest.param("old good", {"attempt": "bad", "sync": "OutOfSync", "target": "main"}, id="one region"),
        pytest.param("old good", {"target": "bad", "sync": "Unknown"}, id="rejected release"),
        pytest.param("unknown good bad", {}, id="oldest commit missing"),
        pytest.param("old good bad", {"override": "good"}, id="again before the merge"),
        pytest.param("old good bad good", {"override": "good"}, id="again after the sync"),
        pytest.param("old good", {"override": "good"}, id="again after a rejected release"),
        pytest.param("old good bad good", {"live_override": "good"}, id="again in an older checkout"),
        pytest.param("old good bad good fix", {"override": "fix"}, id="bad urgent fix"),
    ],
)
def test_previous_is_the_release_that_the_region_ran_before(region, history, state):
    assert region.choose(previous, history, **state).commit == region.commits["good"]


@pytest.mark.parametrize(
    ("history", "state", "problem"),
    [
        ("old good bad good", {}, "was rolled back in west, and this region already has"),
        ("old good", {"target": "bad", "sync": "OutOfSync"}, "either release can be the bad one"),
    ],
)
def test_previous_lists_the_running_release_if_it_may_be_the_good_one(region, history, state, problem):
    with pytest.raises(UndecidedError, match=problem) as error:
        region.choose(previous, history, **state)
    candidates = [each.commit for each in error.value.candidates if each.outcome != "failed"]
    assert candidates == [region.commits["good"], region.commits["old"]]


@pytest.mark.parametrize(
    ("history", "state", "warns"),
    [
        pytest.param("good bad good fix", {}, True, id="same commit"),
        pytest.param("good unrelated good fix", {}, True, id="same release through another commit"),
        pytest.param("good bad", {"target": "good"}, True, id="rollback not synced yet"),
        pytest.param("good bad fix", {}, False, id="no rollback"),
        pytest.param("good bad fix bad", {}, False, id="rollback to that release"),
        pytest.param("good unrelated bad", {}, False, id="older commit of that release"),
        pytest.param("good unknown good", {}, False, id="missing commit"),
    ],
)
def test_hold_warns_about_a_release_that_another_region_rolled_back(region, history, state, warns):
    east = region.choose(lambda target, live: {replace(target, region="east"): live}, history, **state)
    choice = with_rollback_warning(region.choose(choose_current, "good bad"), east)
    assert choice.commit == region.commits["bad"]
    assert ("was rolled back in east" in choice.warning) == warns
    assert ("--commit" in choice.warning) == warns


@pytest.mark.parametrize(
    ("history", "health", "warns"),
    [
        pytest.param("old good", "Progressing", True, id="never ready there"),
        pytest.param("old good", "Degraded", True, id="degraded there"),
        pytest.param("old good", "Healthy", False, id="healthy there"),
        pytest.param("old", "Degraded", False, id="another release"),
        pytest.param("unknown", "Degraded", False, id="missing commit"),
        pytest.param("", "Progressing", False, id="new region"),
    ],
)
def test_previous_warns_if_its_release_is_unhealthy_in_another_region(region, history, health, warns):
    east = region.choose(lambda target, live: {replace(target, region="east"): live}, history, health=health)
    choice = with_health_warning(region.choose(previous, "old good bad"), east)
    assert choice.commit == region.commits["good"]
    assert (f"east also runs this release, and is {health}" in choice.warning) == warns


def test_release_whose_rollback_was_undone_is_only_a_candidate(region):
    with pytest.raises(UndecidedError) as error:
        region.choose(previous, "good bad good unrelated fix")
    newest, older = error.value.candidates
    assert newest.reason == "it was rolled back in west, and then deployed again"
    assert older.commit == region.commits["good"]


def test_previous_says_how_to_go_back_past_an_override(region):
    choice = region.choose(previous, "old good bad good", override="good")
    assert f"--commit {region.commits['old'][:12]}" in choice.warning


def test_previous_warns_if_the_region_already_runs_that_release(region):
    choice = region.choose(previous, "old good", target="bad", sync="Unknown")
    assert "keeps the release that it runs" in choice.warning


@pytest.mark.parametrize(
    ("history", "message"),
    [("", "no earlier release"), ("bad unrelated", "no earlier release"), ("old unknown bad", "git pull")],
)
def test_previous_does_not_guess(region, history, message):
    with pytest.raises(UserError, match=message):
        region.choose(previous, history)


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ({}, "good"),
        ({"compared": "bad", "sync": "OutOfSync"}, "good"),
        ({"attempt": "bad", "sync": "OutOfSync"}, "bad"),
        ({"override": "old"}, "old"),
    ],
)
def test_current_neither_starts_nor_undoes_a_release(region, state, expected):
    assert region.choose(choose_current, "old good", **state).commit == region.commits[expected]


def test_release_is_described_by_the_commit_that_changed_the_layer(region):
    assert region.git.last_change(region.commits["unrelated"]).subject == "bad"
