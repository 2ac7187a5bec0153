"""The records of removed and moved objects depend only on Git, and reach back to the merge base."""

import pytest

from charts_py.contract import labels
from tests.fakes.team_fleet import TeamFleet, claim, cluster_role, config_map, fleet_file
from tests.in_process_cli import novacron, novacron_output
from tests.repository import git

pytestmark = pytest.mark.slow

PROJECT = "argocd/applicationsets/app/lab/shop/AppProject.argoproj.io_argocd_novacron-lab-app-shop.yaml"


@pytest.fixture
def fleet(tmp_path):
    fleet = TeamFleet.create(tmp_path / "fleet", regions=["one"], applications="separate")
    fleet.set_directory("shop", config_map("default"), claim("default"))
    fleet.set_directory("billing", config_map("default", "billing"))
    fleet.commit()
    return fleet


def allowed_names(fleet):
    return [entry["name"] for entry in fleet.read(PROJECT)["spec"].get("clusterResourceWhitelist", ())]


def moved_copies(fleet):
    return [file.name for file in (fleet.root / "generated").rglob("*.jsonnet")]


def set_roles(fleet, *names):
    fleet.set_directory("shop", config_map("default"), claim("default"), *map(cluster_role, names))


def merge_and_check(fleet, tmp_path, code=0):
    """Merge the branch `change`, and check the result in a shallow clone, as a pipeline does."""
    git(fleet.root, "checkout", "--quiet", "main")
    git(fleet.root, "merge", "--quiet", "--no-ff", "--no-edit", "change")
    git(tmp_path, "clone", "--quiet", "--depth=2", fleet.root.as_uri(), "clone")
    result = novacron(TeamFleet(root=tmp_path / "clone"), "synth", "--check")
    assert result.returncode == code, result.stdout + result.stderr
    return result.stdout + result.stderr


def test_discarded_forgetting_has_no_effect(fleet):
    fleet.set_directory("shop", config_map("default"))
    fleet.set_directory("billing", config_map("default", "billing"), claim("default"))
    fleet.commit()
    novacron_output(fleet, "synth", "--forget-removed")
    assert not moved_copies(fleet)
    novacron_output(fleet, "synth", "--check")
    git(fleet.root, "reset", "--quiet", "--hard")
    novacron_output(fleet, "synth", "--check")
    assert moved_copies(fleet) == ["PersistentVolumeClaim_default_data.jsonnet"]


def test_two_reverts_on_a_branch_keep_the_grants_of_both_commits(fleet, tmp_path):
    set_roles(fleet, "first")
    fleet.commit()
    set_roles(fleet, "first", "second")
    fleet.commit()
    git(fleet.root, "checkout", "--quiet", "-b", "change")
    git(fleet.root, "revert", "--no-edit", "HEAD", "HEAD~1")
    fleet.commit()
    assert allowed_names(fleet) == ["first", "second"]
    merge_and_check(fleet, tmp_path)


def test_move_in_three_commits_keeps_a_copy(fleet, tmp_path):
    git(fleet.root, "checkout", "--quiet", "-b", "change")
    fleet.set_directory("shop", config_map("default"))
    fleet.commit()
    fleet.commit()
    fleet.set_directory("billing", config_map("default", "billing"), claim("default"))
    fleet.commit()
    assert moved_copies(fleet) == ["PersistentVolumeClaim_default_data.jsonnet"]
    merge_and_check(fleet, tmp_path)


def test_conflict_that_is_resolved_with_ours_is_out_of_date_until_synth_restores_the_record(fleet, tmp_path):
    git(fleet.root, "branch", "change")
    for branch in ("main", "change"):
        git(fleet.root, "checkout", "--quiet", branch)
        set_roles(fleet, branch)
        fleet.commit()
        set_roles(fleet)
        fleet.commit()
    git(fleet.root, "merge", "--quiet", "--no-edit", "--strategy-option=ours", "main")
    assert allowed_names(fleet) == ["change"]
    assert PROJECT in novacron_output(fleet, "synth", "--check", code=1)
    assert PROJECT in merge_and_check(fleet, tmp_path, code=1)
    fleet.commit()
    assert allowed_names(fleet) == ["change", "main"]


def test_forgetting_on_a_branch_drops_only_what_the_main_branch_has_removed(fleet, tmp_path):
    set_roles(fleet, "merged", "pending")
    fleet.commit()
    set_roles(fleet, "pending")
    fleet.commit()
    git(fleet.root, "checkout", "--quiet", "-b", "change")
    set_roles(fleet)
    fleet.commit()
    fleet.commit("--forget-removed")
    fleet.commit()
    assert allowed_names(fleet) == ["pending"]
    merge_and_check(fleet, tmp_path)


def test_object_with_data_cannot_be_removed_in_the_pull_request_that_protects_it(fleet, tmp_path):
    for path, content in fleet.generated_files().items():
        lines = content.decode().splitlines(keepends=True)
        new_lines = (labels.PRUNES_REMOVED, "Prune=confirm")
        fleet.write(path, "".join(line for line in lines if not any(text in line for text in new_lines)))
    git(fleet.root, "commit", "--quiet", "--all", "--amend", "--no-edit")
    git(fleet.root, "checkout", "--quiet", "-b", "change")
    fleet.commit()
    fleet.set_directory("shop", config_map("default"))
    assert "PersistentVolumeClaim default/data" in novacron(fleet, "synth").stderr

    git(fleet.root, "branch", "--move", "main", "hidden")  # as in a clone that has only this branch
    fleet.commit()
    git(fleet.root, "branch", "--move", "hidden", "main")
    assert "PersistentVolumeClaim default/data" in merge_and_check(fleet, tmp_path, code=2)


def test_object_with_the_same_name_in_another_cluster_is_not_a_moved_object(fleet):
    fleet.write("fleet/lab.yaml", fleet_file(applications="separate"))
    fleet.set_directory("shop", config_map("default"))
    fleet.set_directory("shop/one", claim("default"))
    fleet.set_directory("billing/two", claim("default"))
    fleet.commit()
    fleet.set_directory("shop/one")
    fleet.commit()
    assert not moved_copies(fleet)
    assert fleet.effects()["PersistentVolumeClaim default/data"][0] == "pruned"
