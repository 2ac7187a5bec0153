"""`novacron diff` shows what overrides change in regions, and what they keep from them."""

import json

import pytest

from tests.fakes.reviewed_change import manifest
from tests.fakes.waivers import paste_waiver
from tests.in_process_cli import novacron, novacron_output
from tests.repository import git
from tests.review.overridden_fleet import VOLUME, OverriddenFleet, effects, settings
from tests.review.small_fleet import FLEET, risks

pytestmark = pytest.mark.slow

UNKNOWN = "abcd" * 10
NOTICE = "notice region-overridden"
WARNING = "warning region-overridden"
DATA_DELETED = "danger data-deleted PersistentVolumeClaim"
LAYOUTS = {
    "rollout": {"soak": "10m"},
    "single-region": {"regions": ["west"]},
    "unordered": {"regionByRegion": False},
    "per-cluster": {"mode": "per-cluster"},
}


@pytest.fixture
def fleet(tmp_path):
    return OverriddenFleet.with_layout(tmp_path)


def argocd_changes(report):
    verdicts = [verdict for verdict in report["verdicts"] if verdict["clusters"] == ["argocd"]]
    return [[change["path"] for change in verdict["changes"]] for verdict in verdicts]


def deployment(version):
    pod = {"containers": [{"name": "web", "image": f"example.com/web:1.{version}.0"}]}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod}
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    return manifest("Deployment.apps", "web", {"spec": spec})


@pytest.mark.parametrize("applications", ["separate", "shared"])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_rollback_and_its_removal_change_only_their_region(tmp_path, layout, applications):
    fleet = OverriddenFleet.with_layout(tmp_path, applications=applications, **LAYOUTS[layout])
    good = fleet.head
    fleet.release(shop=[settings(2), VOLUME], payments=[settings(2, "payments")])

    fleet.override(west=good)
    rollback = fleet.report(code=1)
    fleet.commit()
    fleet.override()
    removal = fleet.report(code=0)

    teams = ["shop"] if applications == "separate" else ["shop", "payments"]
    patches = [f"west {team}/settings: patched in place" for team in teams]
    assert effects(rollback) == {"west shop/uploads: pruned", *(f"{patch} 2>1" for patch in patches)}
    assert effects(removal) == {"west shop/uploads: created", *(f"{patch} 1>2" for patch in patches)}
    assert risks(rollback) == {NOTICE, DATA_DELETED}
    assert risks(removal) == {WARNING}
    assert "a commit that still has this object" in rollback["verdicts"][0]["risks"][0]["fix"]
    assert "argocd app confirm-deletion" in rollback["verdicts"][0]["detail"]
    for report in (rollback, removal):
        assert argocd_changes(report) == [["spec.source.targetRevision"]]
        assert report["other_files"] == []
        for verdict in report["verdicts"]:
            (cause,) = verdict["causes"]
            assert "argocd.layers" in cause


def test_kept_danger_is_reported_with_its_change_and_with_the_removal(fleet):
    fleet.override(west=fleet.release(shop=[settings(1), VOLUME]))
    fleet.commit()

    fleet.set_objects(shop=[settings(1)], payments=[settings(2, "payments")])
    report = fleet.report(code=1)
    assert effects(report) == {
        "east shop/uploads: pruned",
        "west shop/uploads: not applied",
        "north shop/uploads: not applied",
        *(f"{region} payments/settings: patched in place 1>2" for region in ("east", "west", "north")),
    }
    (kept,) = (verdict for verdict in report["verdicts"] if verdict["kept_by_override"])
    assert kept["risks"][0]["severity"] == "danger"
    assert kept["risks"][0]["consequence"].startswith("after the override is removed")
    assert "objects.yaml" in kept["cause"]

    fleet.commit()
    fleet.set_argocd(soak="1m")  # The search for the start of the hold must pass this edit of the rollout.
    fleet.release()
    fleet.override()
    assert effects(fleet.report(code=1)) == {"west shop/uploads: pruned", "north shop/uploads: pruned"}


def test_hold_starts_at_the_merge_of_its_pull_request(fleet):
    running = fleet.head
    git(fleet.root, "checkout", "-qb", "incident")
    fleet.release(shop=[settings(2)])
    fleet.override(west=running)
    fleet.commit()
    git(fleet.root, "checkout", "-q", "main")
    git(fleet.root, "merge", "--no-ff", "-qm", "merge", "incident")

    fleet.override()
    assert "north shop/settings: patched in place 1>2" in effects(fleet.report(code=0))


def test_kept_update_that_would_be_refused_is_a_danger(fleet):
    fleet.override(east=fleet.release(shop=[VOLUME]))
    fleet.commit()
    fleet.set_objects(shop=[{**VOLUME, "spec": {**VOLUME["spec"], "accessModes": ["ReadWriteMany"]}}])

    report = fleet.report(code=1)
    assert {verdict["effect"] for verdict in report["verdicts"]} == {"not applied"}
    assert risks(report) == {"danger object-refused PersistentVolumeClaim"}


def test_every_format_names_the_override_and_lists_no_kept_image(fleet):
    fleet.override(west=fleet.release(shop=[deployment(1)]))
    fleet.commit()
    fleet.set_objects(shop=[deployment(2)])

    text, markdown, html = (
        novacron_output(fleet, "diff", "HEAD", *options) for options in ([], ["--markdown"], ["--html"])
    )
    for output in (text, markdown.replace("`", ""), html):
        assert "lab/north, lab/west until you remove the override of app/shop in west" in output
    assert "image example.com/web: 1.1.0 -> 1.2.0 in lab/east\n" in text
    assert "| `1.1.0` | `1.2.0` | `lab/east` |" in markdown


def test_urgent_fix_names_the_command_that_shows_its_changes(fleet):
    running = fleet.head
    fleet.override(north=fleet.release(shop=[settings(2)]))

    (risk,) = fleet.report(code=0)["risks"]
    assert "If it is behind, it receives every change" in risk["consequence"]
    assert "ConfigMap shop/settings (patched in place)" in risk["consequence"]
    assert risk["severity"] == "notice"
    assert "pass that commit to novacron diff" in risk["fix"]
    since_running = json.loads(novacron_output(fleet, "diff", running, "--json"))
    assert "north shop/settings: patched in place 1>2" in effects(since_running)


def test_rollback_after_a_merged_revert_shows_what_a_lagging_region_loses(fleet):
    good = fleet.release(shop=[deployment(1)])
    fleet.release(shop=[deployment(2), VOLUME])
    running = fleet.release(payments=[settings(2, "payments")])
    fleet.release(shop=[deployment(1)])
    fleet.release(payments=[settings(3, "payments")])
    fleet.override(west=good)

    report = fleet.report(code=0)
    assert (effects(report), risks(report)) == (set(), {WARNING})
    assert report["risks"][0]["consequence"].endswith(
        f"novacron diff {running[:12]} shows what it receives: "
        "PersistentVolumeClaim shop/uploads (pruned, danger data-deleted), "
        "Deployment.apps shop/web (rolling restart, example.com/web:1.2.0 -> example.com/web:1.1.0)"
    )
    since_running = json.loads(novacron_output(fleet, "diff", running[:12], "--json"))
    assert "west shop/uploads: pruned" in effects(since_running)
    assert DATA_DELETED in risks(since_running)


@pytest.mark.parametrize(("version", "warns"), [(1, False), (2, True), (3, False)])
def test_removal_warns_only_while_the_branch_has_the_avoided_image(fleet, version, warns):
    good = fleet.release(shop=[deployment(1)])
    fleet.override(north=good)  # An earlier override of the same commit has avoided nothing.
    fleet.commit()
    fleet.release(shop=[deployment(2)])
    fleet.override(west=good)
    fleet.commit()
    scaled = deployment(version)
    scaled["spec"]["replicas"] = 3
    fleet.release(shop=[scaled])

    result = novacron(fleet, "override", "--layer=app/shop", "--region=west", "--remove")
    fleet.set_objects()
    (risk,) = fleet.report(code=0)["risks"]
    assert risk["severity"] == ("warning" if warns else "notice")
    for message in (result.stderr, risk["consequence"]):
        assert ("containers[web].image" in message) == warns
        assert "replicas" not in message


def test_hold_of_a_region_that_is_behind_says_that_it_does_not_change(fleet):
    running = fleet.head
    fleet.release(shop=[settings(2)])

    fleet.override(north=running)
    caveat = f"in lab/north is a hold. A region that still runs {running[:12]} does not change"
    assert caveat in novacron_output(fleet, "diff", "HEAD")

    fleet.commit()
    fleet.override()
    assert "still runs" not in novacron_output(fleet, "diff", "HEAD")


def test_reports_about_a_held_region_name_the_assumed_commit(fleet):
    good = fleet.head
    bad = fleet.release(shop=[settings(2)])
    assumption = f"assumes that app/shop had synced {bad[:12]} in lab/north"

    for overrides, version in (({"west": good}, 2), ({"west": good}, 1), ({}, 1)):
        fleet.set_objects(shop=[settings(version)])
        fleet.override(**overrides)
        assert assumption in " ".join(fleet.report(code=0)["notes"])
        fleet.commit()


def test_changed_override_compares_its_two_commits(fleet):
    fleet.override(west=fleet.head)
    fix = fleet.release(shop=[settings(2)])
    fleet.release(shop=[settings(3)])

    fleet.override(west=fix)
    assert effects(fleet.report(code=0)) == {"west shop/settings: patched in place 1>2"}


def test_rollback_with_a_revert_is_kept_only_from_the_later_region(fleet):
    good = fleet.head
    fleet.release(shop=[settings(2)])
    fleet.set_objects(shop=[settings(1)])
    fleet.override(west=good)

    assert effects(fleet.report(code=0)) == {
        "east shop/settings: patched in place 2>1",
        "west shop/settings: patched in place 2>1",
        "north shop/settings: not applied 2>1",
    }


def test_region_keeps_its_removed_override_while_an_earlier_one_holds_it(fleet):
    first = fleet.head
    second = fleet.release(shop=[settings(2)])
    fleet.override(east=second, west=first)
    fleet.commit()

    fleet.override(east=second)
    assert effects(fleet.report(code=0)) == set()
    fleet.commit()
    fleet.override()
    assert effects(fleet.report(code=0)) == {"west shop/settings: patched in place 1>2"}


def test_new_region_after_an_override_gets_only_the_other_team(fleet):
    fleet.override(north=fleet.head)
    fleet.commit()
    fleet.change(FLEET, "- name: north\n", "- name: north\n- name: south\n")
    fleet.set_objects()

    report = fleet.report(code=0)
    assert effects(report) == {"south shop/settings: not applied", "south payments/settings: created"}
    assert "hook type Skip" not in json.dumps(report)


def test_region_that_is_removed_with_its_override_keeps_the_objects_of_that_commit(fleet):
    fleet.override(north=fleet.head)
    fleet.release(shop=[settings(1), VOLUME])
    fleet.change(FLEET, "- name: north\n", "")
    fleet.override()

    report = fleet.report(code=0)
    assert effects(report) == {f"north {team}/settings: left in the cluster" for team in ("shop", "payments")}
    assert report["risks"] == []


def test_rules_see_the_objects_that_only_the_override_has(fleet):
    reader = deployment(1)
    reader["spec"]["template"]["spec"]["containers"][0]["envFrom"] = [{"configMapRef": {"name": "settings"}}]
    first = fleet.release(shop=[settings(1), reader])
    fleet.override(north=fleet.release(shop=[settings(2), reader]))
    fleet.release(shop=[settings(2)])

    fleet.override(north=first)
    assert "warning old-config-in-use ConfigMap" in risks(fleet.report(code=0))


def test_fleet_in_a_subdirectory_finds_the_commits(tmp_path):
    (tmp_path / "a fleet").mkdir()
    fleet = OverriddenFleet.with_layout(tmp_path / "a fleet")
    (fleet.root / ".git").rename(tmp_path / ".git")
    git(tmp_path, "add", "--all")
    fleet.override(west=fleet.release())
    fleet.release(shop=[settings(2)])

    fleet.override()
    expected = {f"{region} shop/settings: patched in place 1>2" for region in ("west", "north")}
    assert effects(fleet.report(code=0)) == expected


@pytest.mark.parametrize("commit", [UNKNOWN, "main", "--output=file", 7])
def test_unknown_commit_is_an_error(fleet, commit):
    fleet.set_argocd(layers={"app/shop": {"overrides": {"west": commit}}})

    result = novacron(fleet, "diff", "HEAD")
    assert result.returncode == 2
    assert f"app/shop in lab/west: '{commit}' is not the full hash of a commit" in result.stderr


def test_commit_of_the_pull_request_itself_is_an_error(fleet):
    git(fleet.root, "checkout", "-qb", "fix")
    fleet.set_argocd(layers={"app/shop": {"overrides": {"west": fleet.release(shop=[settings(2)])}}})

    result = novacron(fleet, "diff")
    assert result.returncode == 2
    assert "merge" in result.stderr


def test_removal_of_a_vanished_commit_shows_the_kept_changes(fleet):
    commit = fleet.head
    fleet.override(west=commit)
    fleet.set_objects(shop=[settings(2)])
    for path in git(fleet.root, "grep", "-l", commit).splitlines():
        fleet.write({path: (fleet.root / path).read_text().replace(commit, UNKNOWN)})
    fleet.commit()

    fleet.override()
    report = fleet.report(code=0)
    assert risks(report) == {WARNING}
    assert "west shop/settings: patched in place 1>2" in effects(report)


def test_shallow_clone_reviews_another_team_but_not_the_removal(fleet, tmp_path_factory):
    fleet.override(west=fleet.head)
    fleet.release(shop=[settings(2)])
    clone = OverriddenFleet(root=tmp_path_factory.mktemp("clone"))
    git(clone.root, "clone", "-q", "--depth=1", fleet.root.as_uri(), ".")

    clone.set_objects(payments=[settings(2, "payments")])
    report = clone.report(code=0)
    assert (len(effects(report)), risks(report), report["notes"]) == (3, set(), [])

    clone.override()
    north, west = clone.report(code=1)["not_evaluated"]
    assert "fetch-depth: 0" in north["remedy"]
    assert west["file"] == "generated/lab/west/app/shop"


def test_shorter_soak_fails_on_warnings_until_it_is_waived(tmp_path):
    fleet = OverriddenFleet.with_layout(tmp_path, soak="10m")
    fleet.set_argocd(soak="0s")
    fleet.set_objects()

    comment = novacron_output(fleet, "diff", "HEAD", "--markdown", "--fail-on", "warning", code=1)
    assert "affects every team in lab" in comment
    assert "runbooks/bad-release.md" in comment

    paste_waiver(tmp_path, fleet.report("--fail-on", "warning", code=1))
    assert risks(fleet.report(code=0)) == {"notice rollout-weakened"}


def test_each_application_names_its_own_override_if_two_teams_change_theirs(fleet):
    for version in (2, 3):
        fleet.release(shop=[settings(version)], payments=[settings(version, "payments")])
        layers = {f"app/{team}": {"overrides": {"west": fleet.head}} for team in ("shop", "payments")}
        fleet.set_argocd(layers=layers)
        fleet.set_objects()

    causes = {}
    for verdict in fleet.report(code=0)["verdicts"]:
        if verdict["clusters"] == ["argocd"]:
            (causes[verdict["object"].rpartition("-")[2]],) = verdict["causes"]
    assert causes.keys() == {"shop", "payments"}
    for team, cause in causes.items():
        assert f"app/{team}" in cause
