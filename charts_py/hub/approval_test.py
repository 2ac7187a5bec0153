import pytest

from charts_py.contract import labels
from charts_py.contract.argocd import releases
from charts_py.hub.application import LiveApplication
from charts_py.hub.approval import change_id, changed_objects, find_gates
from tests.fakes.live_applications import OLD, region


def gates(scope, source, approved="", release="new", known=""):
    """Return the gates of a region whose live Application has this source, or is missing without one."""
    live = region("west", annotations={labels.APPROVED: approved, labels.AFTER_KNOWN: known}) | {
        "spec": {"source": source}
    }
    after = {labels.AFTER_KNOWN: "staging"} if scope == releases.FIRST_RELEASE else {}
    generated = region("west", annotations={labels.APPROVAL: scope, **after} if scope else {})
    return find_gates([generated], [] if source is None else [LiveApplication(manifest=live)], release)


@pytest.mark.parametrize(
    ("scope", "source", "expected"),
    [
        (releases.EVERY_RELEASE, {"targetRevision": OLD, "name": "old"}, ["old..new"]),
        (releases.EVERY_RELEASE, {"targetRevision": OLD, "name": "new"}, []),
        pytest.param(releases.EVERY_RELEASE, {"targetRevision": OLD}, [f"{OLD}..new"], id="overridden"),
        pytest.param(
            releases.EVERY_RELEASE, {"targetRevision": "main"}, ["main..new"], id="follows the branch"
        ),
        pytest.param(releases.EVERY_RELEASE, {}, ["..new"], id="placeholder"),
        (releases.FIRST_RELEASE, None, ["..new"]),
        ("", None, []),
    ],
)
def test_gate_exists_where_the_policy_requires_an_approval(scope, source, expected):
    assert [gate.approval for gate in gates(scope, source)] == expected


@pytest.mark.parametrize("current", ["old", "new"])
@pytest.mark.parametrize(("known", "is_gated"), [("staging", False), ("dev", True), ("", True)])
def test_first_wait_for_an_environment_needs_an_approval(current, known, is_gated):
    found = gates(releases.FIRST_RELEASE, {"targetRevision": OLD, "name": current}, known=known)
    assert [gate.approval for gate in found] == ([f"{current}..new"] if is_gated else [])


def test_change_depends_on_both_releases_but_not_on_the_commit_or_the_approval():
    def change(current, new, commit=OLD):
        (gate,) = gates(releases.EVERY_RELEASE, {"targetRevision": commit, "name": current}, "a..b", new)
        return change_id([gate]), gate.is_open

    approved = change("a", "b")
    assert approved == change("a", "b", "3" * 40) == (approved[0], True)
    others = [change("a", "c"), change("c", "b")]
    assert [(identity == approved[0], is_open) for identity, is_open in others] == [(False, False)] * 2


def test_objects_are_combined_across_regions_and_components():
    old = {"a/Service_shop_web.yaml": "1", "a/Secret_shop_old.yaml": "1", "a/Secret_shop_moved.yaml": "1"}
    new = {"a/Service_shop_web.yaml": "2", "a/Secret_shop_new.yaml": "1", "b/Secret_shop_moved.yaml": "1"}
    effects = changed_objects([(old, new), ({}, {"a/Service_shop_web.yaml": "2"})])
    assert {str(identity): effect for identity, effect in effects.items()} == {
        "Secret shop/new": "created",
        "Secret shop/old": "deleted",
        "Service shop/web": "updated",
    }
