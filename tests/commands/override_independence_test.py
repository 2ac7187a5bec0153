"""Another team's override, an expired waiver or an outdated fork does not block an override."""

import shutil

import pytest

from charts_py import RegionApp, check
from charts_py.fleet.read import read_regions
from tests.fakes.team_fleet import cluster_role
from tests.fakes.waivers import paste_waiver
from tests.in_process_cli import novacron, novacron_output
from tests.repository import GIT_ENVIRONMENT, git, run_program
from tests.review.overridden_fleet import VOLUME, OverriddenFleet, settings
from tests.review.small_fleet import FLEET

pytestmark = pytest.mark.slow

SHOP_FILE = "fleet/overrides/app/shop/lab.yaml"
TOLERATED = "expired on 2020-01-01. It still applies"


def merge_concurrently(fleet, **actions):
    for team, action in actions.items():
        git(fleet.root, "checkout", "-qB", team, "main")
        fleet.run_override(action, team)
        fleet.commit()
    git(fleet.root, "checkout", "-q", "main")
    for team in actions:
        git(fleet.root, "merge", "--no-ff", "--no-edit", team)
        novacron_output(fleet, "synth", "--check")


@pytest.mark.parametrize(
    "layout",
    [{}, {"regions": ["west"]}, {"mode": "per-cluster"}, {"regionByRegion": False}],
    ids=["hub", "single-region", "per-cluster", "all-at-once"],
)
def test_two_teams_set_and_remove_overrides_concurrently(tmp_path, layout):
    fleet = OverriddenFleet.with_layout(tmp_path, **layout)
    good = fleet.release(shop=[cluster_role("shop")], payments=[cluster_role("payments")])
    fleet.release(shop=[settings(2)], payments=[settings(2, "payments")])
    # Each override must now also extend its AppProject.
    novacron_output(fleet, "synth", "--forget-removed")
    fleet.commit()

    merge_concurrently(fleet, shop=f"--commit={good}", payments=f"--commit={good}")
    assert len(git(tmp_path, "grep", "-l", good, "argocd").split()) == 2
    merge_concurrently(fleet, shop="--remove", payments="--remove")
    assert git(tmp_path, "ls-files", "fleet/overrides") == ""


def test_changed_override_leaves_the_fleet_file_and_the_diff_names_its_line(tmp_path):
    fleet = OverriddenFleet.with_layout(tmp_path)
    good = fleet.head
    bad = fleet.release(shop=[settings(2)])
    fleet.override(west=bad, north=bad)
    fleet.commit()

    def causes():
        lines = {cause for verdict in fleet.report(code=0)["verdicts"] for cause in verdict["causes"]}
        return {line[line.find("fleet/") :] for line in lines}

    fleet.run_override(f"--commit={good}")
    assert causes() == {f"{SHOP_FILE}:2:7: west"}
    fleet.run_override("--remove", region="north")
    assert "overrides" not in (tmp_path / FLEET).read_text()
    fleet.commit()

    fleet.run_override("--remove")
    assert causes() == {f"{SHOP_FILE}:2:7: west (removed)"}

    fleet.write({SHOP_FILE: f"west: {'a' * 40}\n"})
    assert f"{SHOP_FILE}:1:7: west: unknown commit" in novacron(fleet, "synth").stderr
    assert f"{SHOP_FILE}: the override" in novacron(fleet, "diff").stderr


@pytest.mark.parametrize("merge", ["--no-ff", "--ff-only"])
def test_expired_waiver_is_a_warning_for_an_override_until_the_next_other_change(tmp_path, merge):
    fleet = OverriddenFleet.with_expired_waiver(tmp_path)

    def app_findings():
        return check(RegionApp(read_regions(tmp_path / "fleet")[0]), root=tmp_path)

    assert "waiver-expired" in novacron_output(fleet, "synth", "--json", code=1)
    assert app_findings()

    for action in ("--commit=HEAD^", "--remove"):
        git(tmp_path, "checkout", "-qB", "incident")
        assert TOLERATED in fleet.run_override(action)
        fleet.report(code=0)
        fleet.commit()
        fleet.write({f".novacron-waivers/{fleet.head}.yaml": "reason: planned"})
        fleet.commit()
        assert TOLERATED in novacron_output(fleet, "synth", "--check")
        assert not app_findings()

        git(tmp_path, "checkout", "-q", "main")
        git(tmp_path, "merge", merge, "--no-edit", "incident")
        assert TOLERATED in novacron_output(fleet, "synth", "--check")

    assert "waiver-expired" in novacron_output(fleet, "synth", "--json", "--forget-removed", code=1)
    fleet.set_argocd(soak="1m")
    assert "waiver-expired" in novacron_output(fleet, "synth", "--json", code=1)


@pytest.mark.parametrize("path", ["fleet/manifests/lab/shop/more.yaml", "argocd/own.yaml", "lib/values.yaml"])
def test_override_does_not_excuse_an_earlier_commit_of_its_branch(tmp_path, path):
    fleet = OverriddenFleet.with_expired_waiver(tmp_path)
    git(tmp_path, "checkout", "-qb", "incident")
    fleet.write({path: [VOLUME]})
    fleet.commit()
    novacron_output(fleet, "override", "--layer=app/shop", "--region=west", "--commit=main^")
    assert "waiver-expired" in novacron_output(fleet, "synth", "--json", code=1)


def test_override_in_the_fleet_file_passes_while_the_main_branch_is_merged_in(tmp_path):
    fleet = OverriddenFleet.with_expired_waiver(tmp_path)
    git(tmp_path, "checkout", "-qb", "incident")
    fleet.override(west=fleet.head)
    fleet.commit()
    git(tmp_path, "checkout", "-q", "main")
    fleet.write({"README.md": "A fleet."})
    fleet.commit()

    git(tmp_path, "checkout", "-q", "incident")
    git(tmp_path, "merge", "--no-commit", "main")
    assert TOLERATED in fleet.set_objects()


def test_override_passes_in_both_fleets_of_a_repository_that_tracks_their_state(tmp_path):
    fleet = OverriddenFleet.with_expired_waiver(tmp_path)
    shutil.copytree(tmp_path / "fleet", tmp_path / "second/fleet")
    second = OverriddenFleet(root=tmp_path / "second")
    second.change(FLEET, "2020-01-01", "2999-01-01")
    second.set_objects()
    second.change(FLEET, "2999-01-01", "2020-01-01")
    fleet.write({".gitignore": ""})
    fleet.commit()

    assert TOLERATED in fleet.run_override("--commit=HEAD")
    assert TOLERATED in novacron_output(second, "synth", "--check")


def test_danger_of_an_override_needs_its_own_waiver(tmp_path):
    fleet = OverriddenFleet.with_layout(tmp_path)
    fleet.release(shop=[settings(1), VOLUME])

    fleet.run_override("--commit=HEAD^")
    paste_waiver(tmp_path, fleet.report(code=1))
    fleet.report(code=0)


def test_overrides_work_in_the_clone_of_an_outdated_fork(tmp_path):
    (tmp_path / "upstream").mkdir()
    upstream = OverriddenFleet.with_layout(tmp_path / "upstream")
    git(tmp_path, "clone", "-q", "--bare", "upstream", "fork.git")
    upstream.run_override(f"--commit={upstream.release(shop=[settings(2)])}")
    upstream.commit()

    git(tmp_path, "clone", "-q", "fork.git", "clone")
    clone = OverriddenFleet(root=tmp_path / "clone")
    git(clone.root, "pull", "-q", "../upstream", "main")
    assert "override" not in novacron_output(clone, "synth", "--check")

    git(clone.root, "remote", "add", "--fetch", "company", "../upstream")
    clone.run_override("--commit=HEAD", "payments")
    novacron_output(clone, "diff")
    clone.commit()
    refused = novacron(clone, "override", "--layer=app/shop", "--region=east", "--commit=HEAD")
    assert "is not merged" in refused.stderr


def test_outdated_fork_does_not_restore_what_another_team_has_forgotten(tmp_path):
    (tmp_path / "upstream").mkdir()
    upstream = OverriddenFleet.with_layout(tmp_path / "upstream")
    upstream.release(shop=[settings(1), settings(1, "kube-system")])
    git(tmp_path, "clone", "-q", "--bare", "upstream", "fork.git")
    upstream.release(shop=[settings(1)])
    novacron_output(upstream, "synth", "--forget-removed")
    assert upstream.report(code=0)["verdicts"][0]["causes"] == ["novacron synth --forget-removed"]
    upstream.commit()

    git(tmp_path, "clone", "-q", "fork.git", "clone")
    clone = OverriddenFleet(root=tmp_path / "clone")
    git(clone.root, "remote", "add", "company", "../upstream")
    git(clone.root, "pull", "-q", "company", "main")
    novacron_output(clone, "synth", "--check")
    clone.run_override("--commit=HEAD", "payments")
    assert "kube-system" not in git(clone.root, "diff") + novacron_output(clone, "diff")


def test_synth_repairs_the_conflict_of_a_revert_with_an_override(tmp_path):
    fleet = OverriddenFleet.with_layout(tmp_path)
    hook = settings(2)
    hook["metadata"] |= {"name": "check", "annotations": {"argocd.argoproj.io/hook": "PostSync"}}
    bad = fleet.release(shop=[settings(2), hook])
    fleet.run_override("--commit=HEAD^")
    fleet.commit()

    revert = run_program("git", "revert", "--no-commit", bad, cwd=tmp_path, **GIT_ENVIRONMENT)
    assert "Merge conflict in argocd/" in revert.stdout
    fleet.set_objects()
    novacron_output(fleet, "diff")
    fleet.commit()
    novacron_output(fleet, "synth", "--check")
