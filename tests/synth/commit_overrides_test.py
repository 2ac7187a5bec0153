"""An override pins one layer in one region, and synth refuses a commit that Argo CD cannot sync safely."""

from unittest.mock import Mock

import pytest
import yaml

from charts_py.contract import labels
from charts_py.contract.argocd.objects import is_skipped
from charts_py.contract.manifest import ObjectId
from charts_py.generated_files import argocd_files
from charts_py.inputs import git as git_client
from charts_py.synth.generated_version import read_commit, read_disk
from charts_py.synth.overrides import commit_problem
from tests.fakes.team_fleet import TeamFleet, claim, cluster_role, config_map, fleet_file
from tests.in_process_cli import novacron
from tests.repository import git

pytestmark = pytest.mark.slow

SHOP = "app/shop"
MOVED = config_map("default", "moved")
ROLE = cluster_role("reader")


def create(tmp_path, *objects, regions=("one",), **settings):
    fleet = TeamFleet.create(tmp_path / "fleet", regions=regions, applications="separate", **settings)
    fleet.set_directory("", config_map("default", "platform"))
    fleet.set_directory("shop", config_map("default"), *objects)
    return fleet


def set_argocd(fleet, **argocd):
    settings = fleet.read("fleet/lab.yaml")
    settings["argocd"] |= argocd
    fleet.write("fleet/lab.yaml", yaml.safe_dump(settings))


def override(fleet, *layers, **commits):
    set_argocd(fleet, layers={layer: {"overrides": dict(commits)} for layer in layers})


def application(fleet, region, layer=SHOP):
    return read_disk(fleet.root).deployed.applications[f"generated/lab/{region}/{layer}"]


def is_allowed(fleet, region, manifest):
    return read_disk(fleet.root).deployed.can_prune(application(fleet, region), ObjectId.of(manifest))


def refusal(fleet):
    result = novacron(fleet, "synth")
    assert result.returncode == 2, result.stdout + result.stderr
    assert "fleet/lab.yaml:" in result.stderr
    return result.stderr


def clone(fleet, *options):
    git(fleet.root, "clone", "--quiet", *options, fleet.root.as_uri(), "../clone")
    return TeamFleet(root=fleet.root.parent / "clone")


@pytest.mark.parametrize(
    ("argocd", "holds"),
    [({}, True), ({"regionByRegion": False}, False), ({"mode": "per-cluster"}, False)],
    ids=["rollout", "all-at-once", "per-cluster"],
)
def test_override_pins_one_region_and_its_removal_leaves_no_trace(tmp_path, argocd, holds):
    fleet = create(tmp_path, regions=("one", "two"))
    set_argocd(fleet, **argocd)
    good = fleet.commit()

    override(fleet, SHOP, "core", one=good)
    fleet.commit()
    for layer in (SHOP, "core"):
        first, second = (application(fleet, region, layer) for region in ("one", "two"))
        assert first.override == first.definition.manifest["spec"]["source"]["targetRevision"] == good
        assert labels.WAVES not in first.definition.manifest["metadata"]["annotations"]
        assert good not in str(second.definition.manifest)
        assert is_skipped(second.definition.manifest) == (second.held_by == {"one"}) == holds

    override(fleet)
    fleet.commit()
    assert git(fleet.root, "diff", "--name-only", good).split() == ["fleet/lab.yaml"]


def test_rollback_restores_forgotten_grants_and_passes_in_a_shallow_clone(tmp_path):
    fleet = create(tmp_path, ROLE)
    ignored = {"ignoreDifferences": [{"kind": "ConfigMap", "jsonPointers": ["/data"]}]}
    set_argocd(fleet, layers={SHOP: {"application": {"spec": ignored}}})
    good = fleet.commit()
    fleet.set_directory("shop", claim("default"))
    override(fleet)
    fleet.commit()
    fleet.commit("--forget-removed")
    assert not is_allowed(fleet, "one", ROLE)

    override(fleet, SHOP, one=good)
    fleet.commit()
    assert is_allowed(fleet, "one", ROLE)
    assert is_allowed(fleet, "one", claim("default"))
    assert ignored.items() <= application(fleet, "one").definition.manifest["spec"].items()

    shallow = clone(fleet, "--depth=2")
    result = novacron(shallow, "synth", "--check")
    assert result.returncode == 0, result.stdout + result.stderr
    assert "an override was not validated" in result.stdout
    override(shallow, SHOP, one="a" * 40)
    assert "git fetch --unshallow" in refusal(shallow)


def test_forget_removed_keeps_what_a_held_region_may_still_run(tmp_path):
    fleet = create(tmp_path, ROLE, regions=("one", "two"))
    fleet.set_directory("", config_map("default", "platform"), MOVED)
    fleet.commit()
    fleet.set_directory("", config_map("default", "platform"))
    fleet.set_directory("shop", MOVED)
    override(fleet, SHOP, one=fleet.commit())
    fleet.commit()

    fleet.commit("--forget-removed")
    assert is_allowed(fleet, "two", ROLE)
    assert list(fleet.root.glob("generated/lab/two/core/**/*moved.jsonnet"))


def test_override_across_a_move_between_layers_is_refused(tmp_path):
    fleet = create(tmp_path, MOVED)
    before = fleet.commit()
    fleet.set_directory("shop", config_map("default"))
    fleet.set_directory("", MOVED)
    fleet.commit()

    for layer, message in {
        SHOP: "moved out of app/shop",
        "core": "moved to core",
        "dwcp": "no layer",
    }.items():
        override(fleet, layer, one=before)
        assert message in refusal(fleet)

    override(fleet)
    fleet.commit("--forget-removed")
    override(fleet, SHOP, one=before)
    assert "now belongs to generated/lab/one/core" in refusal(fleet)


@pytest.mark.parametrize(
    ("layer", "commits", "message"),
    [
        (SHOP, {"three": "a" * 40}, "unknown region"),
        ("add-ons", {"one": "a" * 40}, "chart version"),
        (SHOP, {"one": "main"}, "full commit hash"),
        (SHOP, {"one": 1234567}, "full commit hash"),
        (SHOP, {"one": "a" * 40}, "unknown commit"),
        (SHOP, {"one": int("1" * 40)}, "1" * 40),
    ],
)
def test_invalid_override_is_reported_at_its_line(tmp_path, layer, commits, message):
    fleet = create(tmp_path)
    override(fleet, layer, **commits)
    error = refusal(fleet)
    assert "fleet/lab.yaml:6:" in error
    assert message in error


@pytest.mark.parametrize("revision", ["main", "HEAD"])
def test_only_a_commit_of_the_remote_branch_counts_as_merged(tmp_path, revision):
    def commit(root):
        git(root, "add", "--all")
        git(root, "commit", "--quiet", "--allow-empty", "-m", "change")
        return git(root, "rev-parse", "HEAD").strip()

    fleet = create(tmp_path)
    fleet.write("generated/lab/README", "")
    merged = commit(fleet.root)
    root = clone(fleet).root
    local = commit(root)
    assert "is not merged" in commit_problem(root, revision, "generated/lab", local)

    git(root, "checkout", "--quiet", "--detach")
    git(root, "branch", "-D", "main")
    assert "is not merged" in commit_problem(root, revision, "generated/lab", local)
    assert commit_problem(root, revision, "generated/lab", merged) is None
    assert "has no directory generated/live" in commit_problem(root, revision, "generated/live", merged)


def test_invalid_override_does_not_block_another_environment(tmp_path):
    fleet = create(tmp_path)
    fleet.write("fleet/test.yaml", fleet_file(environment="test", regions=["two"]))
    fleet.write("fleet/manifests/test/objects.yaml", yaml.safe_dump(MOVED))
    override(fleet, "core", one="a" * 40)
    result = novacron(fleet, "synth", "--environment", "test")
    assert "unknown commit" in result.stdout + result.stderr
    assert (fleet.root / "generated/test/two/core").is_dir()


def test_commit_with_an_unprotected_volume_is_refused(tmp_path):
    fleet = create(tmp_path, claim("default"), mode="none")
    without_argocd = fleet.commit()
    fleet.set_directory("shop", config_map("default"))
    set_argocd(fleet, mode="hub")
    override(fleet, "core", one=without_argocd)
    assert "removing the override would delete its data" in refusal(fleet)


def test_each_override_adds_two_git_processes_and_no_parse(tmp_path, monkeypatch):
    fleet = create(tmp_path)
    teams = [f"team-{number}" for number in range(8)]
    for team in teams:
        fleet.set_directory(team, config_map("default", team))
    fleet.commit()
    commits = {}
    for team in teams:
        git(fleet.root, "commit", "--quiet", "--allow-empty", "-m", team)
        commits[team] = git(fleet.root, "rev-parse", "HEAD").strip()
    fleet.commit()

    def work(count):
        set_argocd(
            fleet, layers={f"app/{each}": {"overrides": {"one": commits[each]}} for each in teams[:count]}
        )
        fleet.commit()
        fleet.commit()
        read_commit.cache_clear()
        start_git, parse = Mock(wraps=git_client.start_git), Mock(wraps=argocd_files.argocd_objects)
        with monkeypatch.context() as patch:
            patch.setattr(git_client, "start_git", start_git)
            patch.setattr(argocd_files, "argocd_objects", parse)
            assert novacron(fleet, "synth", "--check").returncode == 0
        return start_git.call_count, parse.call_count

    (few_processes, few_parses), (processes, parses) = work(1), work(8)
    assert processes - few_processes == 2 * 7
    assert parses == few_parses
