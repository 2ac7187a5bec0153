"""`novacron override` and its runbook. `tests/e2e/history/bad_release.py` has the real Argo CD."""

import json
import re
from collections import Counter
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

import pytest

from charts_py.hub.files import read_hub_files
from tests.e2e.history.model import EAST, NORTH, WEST
from tests.e2e.history.pull_requests import FleetRepository
from tests.e2e.history.team_fleets import HUB
from tests.fakes import argocd_hub
from tests.fakes.bad_release import FLEET, VOLUME, Runbook
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.git_repository import GitRepository
from tests.harness.processes import Supervisor
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git

pytestmark = pytest.mark.slow

SHOP = ("override", "--layer=app/shop", "--region=west")


def create(directory, fleet=FLEET, setup=HUB):
    """Return a repository whose last commit is the shop's bad release."""
    repository = GitRepository(directory)
    FleetRepository(git=repository, setup=setup).push_directly(fleet)
    Runbook(git=repository, environment={}).release("shop", 1, VOLUME)
    return repository


@pytest.fixture(scope="module")
def repository(tmp_path_factory):
    return create(tmp_path_factory.mktemp("fleet"))


@pytest.fixture
def fleet(repository):
    head = repository.head
    yield Repository(root=repository.work)
    git(repository.work, "reset", "--hard", head)
    git(repository.work, "clean", "--force", "-d")


def content(fleet):
    return {path: path.read_bytes() for path in fleet.root.glob("fleet/**/lab.yaml")}


def test_set_and_remove_can_be_repeated_and_keep_the_override_of_another_team(fleet):
    novacron_output(fleet, "override", "--layer=app/billing", "--region=west", "--commit=HEAD")
    original = content(fleet)

    for action in ("--commit=HEAD^", "--remove"):
        assert "now run" in novacron_output(fleet, *SHOP, "--region=east", action)
        edited = content(fleet)
        assert "nothing to change" in novacron_output(fleet, *SHOP, "--region=east", action)
        assert content(fleet) == edited
    assert content(fleet) == original


def test_more_regions_do_not_read_the_fleet_more_often(fleet, monkeypatch):
    def count_reads(*regions):
        opened = Counter()
        real_open = Path.open

        def counting_open(path, *args, **options):
            opened[path] += path.absolute().is_relative_to(fleet.root)
            return real_open(path, *args, **options)

        with monkeypatch.context() as patch:
            patch.setattr(Path, "open", counting_open)
            novacron_output(fleet, *SHOP, *regions, "--commit=HEAD^", "--dry-run")
        return +opened

    for_one_region = count_reads()
    assert any(path.name == "lab.yaml" for path in for_one_region)
    assert count_reads("--region=east", "--region=north") == for_one_region


def test_dry_run_reports_the_release_and_the_held_regions(fleet, repository):
    original = content(fleet)
    report = json.loads(novacron_output(fleet, *SHOP, "--commit=main", "--dry-run", "--json"))
    (region,) = report["regions"]
    assert (region["after"], region["release"]["subject"]) == (repository.head, "Release shop 1")
    assert (report["held"], report["written"]) == ({"north": ["west"]}, False)
    assert content(fleet) == original


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--region=south", "available: east, west, north"),
        ("--layer=shop", "app/billing, app/shop"),
        ("--layer=app", "no such layer"),
        ("--environment=staging", "available: lab"),
        ("--commit=missing", "no such commit"),
        ("--commit=", "the argument is empty"),
    ],
)
def test_invalid_argument_changes_no_region(fleet, option, message):
    original = content(fleet)
    others = [
        each for each in ("--layer=app/shop", "--commit=HEAD") if not each.startswith(option.split("=")[0])
    ]
    result = novacron(fleet, "override", "--region=west", *others, option)
    assert result.returncode == 2
    assert message in result.stderr
    assert content(fleet) == original


@pytest.mark.parametrize("option", ["--layer", "--environment", "--commit", "--context"])
def test_second_value_of_a_single_option_is_refused(fleet, option):
    result = novacron(fleet, *SHOP, "--commit=HEAD", "--environment=lab", "--context=hub", f"{option}=other")
    assert result.returncode == 2
    assert f"{option} takes only one value" in result.stderr


def test_removal_for_the_wrong_team_names_the_existing_override(fleet):
    novacron_output(fleet, "override", "--layer=app/billing", "--region=west", "--commit=HEAD")
    assert "The overrides are: app/billing in west" in novacron(fleet, *SHOP, "--remove").stderr


def test_unmerged_commit_is_refused(fleet):
    commit = git(fleet.root, "commit-tree", "HEAD^{tree}", "-p", "HEAD", "-m", "Draft").strip()
    assert "merge" in novacron(fleet, *SHOP, f"--commit={commit}").stderr
    assert git(fleet.root, "status", "--porcelain") == ""


def test_one_of_several_environments_must_be_selected(fleet):
    (fleet.root / "fleet/other.yaml").write_text("environment: other\nruntime: false\nregions: [{name: a}]\n")
    assert "one of: lab, other" in novacron(fleet, *SHOP, "--remove").stderr
    assert "needs Argo CD" in novacron(fleet, *SHOP, "--remove", "--environment=other").stderr


def test_without_the_hub_the_error_has_a_git_command_that_lists_the_releases(fleet, monkeypatch, tmp_path):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    error = novacron(fleet, *SHOP, "--previous").stderr
    assert "--commit" in error
    assert "Release shop 1" in git(fleet.root, *error.splitlines()[-1].split()[1:])


def test_urgent_fix_after_a_rollback_names_the_regions_that_may_have_the_bad_release(tmp_path):
    repository = create(tmp_path)
    fleet = Repository(root=repository.work)
    rollback = json.loads(novacron_output(fleet, *SHOP, "--commit=HEAD^", "--json"))
    novacron_output(fleet, "synth")
    git(fleet.root, "add", "--all")
    git(fleet.root, "commit", "--message=Roll back")
    Runbook(git=repository, environment={}).release("shop", 2)

    fix = json.loads(novacron_output(fleet, *SHOP, "--commit=HEAD", "--json"))
    assert fix["unchecked_regions"] == rollback["unchecked_regions"] == ["east", "north"]


def test_removal_warns_until_the_bad_release_is_reverted(fleet):
    novacron_output(fleet, *SHOP, "--commit=HEAD^")
    novacron_output(fleet, "synth")
    git(fleet.root, "add", "--all")
    git(fleet.root, "commit", "--message=Roll back")
    assert "shop/uploads (added)" in novacron(fleet, *SHOP, "--remove", "--dry-run").stderr
    git(fleet.root, "revert", "--no-edit", "HEAD^")
    assert novacron(fleet, *SHOP, "--remove").stderr == ""


@pytest.mark.parametrize("mode", ["hub", "per-cluster"])
@pytest.mark.parametrize(("features", "layer"), [(FLEET.features, "app/shop"), (frozenset(), "core")])
def test_single_region_can_be_overridden(tmp_path, mode, features, layer):
    repository = create(tmp_path, replace(FLEET, regions=(WEST,), features=features), replace(HUB, mode=mode))
    fleet = Repository(root=repository.work)
    novacron_output(fleet, "override", "--region=west", f"--layer={layer}", "--commit=HEAD")
    novacron_output(fleet, "synth")
    assert repository.head in git(fleet.root, "diff", "argocd")


def report_history(hub, repository, region, commits):
    applications = {each["metadata"]["name"]: each for each in read_hub_files(repository.work).applications}
    # The parser can share its results between tests.
    application = deepcopy(applications[f"novacron-lab-{region.name}-app-shop"])
    application["spec"]["source"]["targetRevision"] = commits[-1]
    status = argocd_hub.healthy_status(application, "2026-01-01T00:00:00Z")
    status["history"] = [
        {**status["history"][0], "revision": commit, "deployedAt": f"2026-01-0{day}T00:00:00Z"}
        for day, commit in enumerate(commits, start=1)
    ]
    argocd_hub.apply(hub, {**application, "status": status})


@pytest.mark.long(seconds=60)
def test_runbook_rolls_back_reverts_fixes_and_rejoins(tmp_path):
    repository = create(tmp_path)
    bad, good = git(repository.work, "rev-list", "HEAD").split()
    with Supervisor() as supervisor:
        hub = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        apply_crds(hub.kubectl, [argocd_hub.APPLICATION_CRD])
        hub.kubectl("create", "namespace", "argocd")
        report_history(hub, repository, WEST, [good, bad])
        report_history(hub, repository, NORTH, [good])
        runbook = Runbook(git=repository, environment=hub.kubectl.environment)
        runbook.set_soak("1h")
        before = runbook.release("billing", 1)

        assert "Release shop 1" in runbook.run("git log")
        assert f"overridden with commit {good[:8]}" in runbook.run("--previous")
        assert "data-deleted" in runbook.deploy()
        report_history(hub, repository, WEST, [good, bad, good])
        assert f"west: the override {good[:8]}" in runbook.run("git pull")
        assert "nothing to change" in runbook.run("--previous")

        runbook.run("git revert", BAD=bad)
        runbook.deploy()
        fix = runbook.release("shop", 2)
        report_history(hub, repository, EAST, [good, bad, fix])
        assert "was rolled back in west" in runbook.run("--previous", EAST)
        runbook.run("--remove", EAST)
        assert good[:8] in runbook.run("--current", NORTH)
        assert fix[:8] in runbook.run("--commit $FIX", NORTH, FIX=fix)
        assert "RUNS column" in runbook.deploy()
        assert re.search(r"shop/web: rolling restart in .*lab/north", runbook.run("$RUNNING", RUNNING=good))

        for region in (WEST, NORTH):
            assert "warning" not in runbook.run("--remove", region)
        runbook.deploy()
    assert git(repository.work, "status", "--porcelain") == ""
    assert git(repository.work, "diff", before, "--", "fleet/lab.yaml", "fleet/overrides") == ""
