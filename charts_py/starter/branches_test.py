import pytest
import yaml

from charts_py.fleet.read import read_fleet
from charts_py.inputs.git import resolve_base
from charts_py.starter.branches import recorded_branches
from charts_py.starter.pipelines import GITLAB_JOBS, GITLAB_PIPELINE, WORKFLOW
from tests.in_process_cli import novacron_output
from tests.repository import Repository, git

URL = "--repo-url=https://git.example.com/fleet.git"
COMMIT = "commit --allow-empty -m first"
REMOTE = "refs/remotes/origin"


def init(directory, commands, *options):
    for command in commands:
        git(directory, *command.split())
    return novacron_output(Repository(root=directory), "init", *options)


def workflow_branches(directory):
    return yaml.safe_load((directory / WORKFLOW).read_text())[True]["push"]["branches"]


@pytest.mark.parametrize(
    ("commands", "branch", "needs_merge"),
    [
        ([], "main", False),
        (["init -b master"], "master", False),
        (["init -b 1.10"], "1.10", False),
        (["init -b master", COMMIT, "tag master", "switch -c feature"], "master", True),
        (["init -b live", COMMIT, "switch --detach"], "live", True),
        (["init -b feature", COMMIT, f"update-ref {REMOTE}/live HEAD"], "live", True),
        (["init -b main", COMMIT, f"symbolic-ref {REMOTE}/HEAD {REMOTE}/deleted"], "main", False),
        (
            [
                "init -b main",
                COMMIT,
                f"update-ref {REMOTE}/env/live HEAD",
                f"symbolic-ref {REMOTE}/HEAD {REMOTE}/env/live",
            ],
            "env/live",
            True,
        ),
    ],
    ids=["no-git", "unborn", "numeric", "feature", "detached", "one-remote", "dangling", "remote-default"],
)
def test_argo_cd_and_the_workflow_follow_the_default_branch(tmp_path, commands, branch, needs_merge):
    output = init(tmp_path, commands, URL)
    assert read_fleet(tmp_path / "fleet")[0].argocd.revision == branch
    assert workflow_branches(tmp_path) == [branch]
    assert (f"merge your commit into {branch}" in output) == needs_merge


def test_gitlab_runs_the_check_on_the_branch(tmp_path):
    init(tmp_path, ["init -b live"], URL, "--ci=gitlab")
    rule = {"if": '$CI_COMMIT_BRANCH == "live"'}
    assert rule in yaml.safe_load((tmp_path / GITLAB_PIPELINE).read_text())["workflow"]["rules"]
    assert rule in yaml.safe_load((tmp_path / GITLAB_JOBS).read_text())["novacron-manifests"]["rules"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("revision", "pattern"),
    [("live", "live"), ("c++", r"c\+\+"), ("HEAD", "master"), ("v1", "master"), ("a" * 40, "master")],
)
def test_regenerated_workflow_follows_the_fleet_file(tmp_path, revision, pattern):
    init(tmp_path, ["init -b master", COMMIT, "tag v1"], URL)
    file = tmp_path / "fleet/staging.yaml"
    file.write_text(file.read_text().replace('"master"', revision))
    (tmp_path / WORKFLOW).unlink()

    init(tmp_path, ["switch -c update-workflow"])
    assert workflow_branches(tmp_path) == [pattern]


def test_diff_finds_a_recorded_branch_with_an_unusual_name(tmp_path):
    init(tmp_path, ["init -b live"], URL)
    for command in ("add --all", COMMIT, "switch -c feature"):
        git(tmp_path, *command.split())
    assert (
        resolve_base(tmp_path, None, lambda: recorded_branches(tmp_path))
        == git(tmp_path, "rev-parse", "live").strip()
    )
