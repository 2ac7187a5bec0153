"""`novacron restore run`: finding the region, and checking the arguments before any access to a cluster."""

import json

import pytest

from charts_py.fleet import find_region
from charts_py.resources.backup.restore import foreign_locations
from tests.repository import ROOT, Repository, git

REMOVED_REGION = "sa-east-1"
FLEET = f"""
environment: lab
version: 3.7.0
defaults:
  provider: aws
regions:
  - name: lab-1
    backup:
      enabled: true
      bucket: {{name: backups-lab-1, region: eu-west-1}}
  - name: {REMOVED_REGION}
    backup:
      enabled: true
      bucket: {{name: backups-{REMOVED_REGION}, region: {REMOVED_REGION}}}
      crossRegion: {{name: backups-far, region: eu-west-1}}
"""


@pytest.fixture
def repository(tmp_path):
    """A fleet from which a region was removed. The region last existed two commits ago."""
    (tmp_path / "fleet").mkdir()
    file = tmp_path / "fleet/lab.yaml"
    git(tmp_path, "init", "-q")
    for text, subject in (
        (FLEET, "Describe two regions"),
        (FLEET.partition(f"  - name: {REMOVED_REGION}")[0], "Give a region up"),
        (FLEET.partition(f"  - name: {REMOVED_REGION}")[0] + f"# {REMOVED_REGION} was here\n", "Remember it"),
    ):
        file.write_text(text)
        git(tmp_path, "add", "-A")
        git(tmp_path, "commit", "-qm", subject)
    return Repository(root=tmp_path)


NO_CONTEXT = "the kubeconfig has no context lab-1"
"""The error of a valid request, whose next step is to access the target's cluster."""


def refusal(repository, *argv):
    result = repository.novacron("restore", "run", *argv, "--json", KUBECONFIG=str(repository.root / "none"))
    assert result.returncode == 2, result.stdout
    return json.loads(result.stdout)["error"]


@pytest.mark.slow
def test_removed_region_is_found_in_the_git_history(repository):
    source = find_region.in_history(repository.root, REMOVED_REGION, None)
    assert git(repository.root, "rev-parse", "HEAD~2")[:12] in source.source
    location, _ = foreign_locations(source.region, None)
    assert location["spec"]["accessMode"] == "ReadOnly"
    assert location["spec"]["objectStorage"] == {"bucket": "backups-far", "prefix": f"lab/{REMOVED_REGION}"}
    assert NO_CONTEXT in refusal(repository, REMOVED_REGION, "--into", "lab-1")


@pytest.mark.slow
def test_fleet_option_replaces_a_missing_git_history(repository, tmp_path):
    saved = tmp_path / "kept-in-a-safe.txt"
    saved.write_text(FLEET)
    git(repository.root, "update-ref", "-d", "HEAD")
    assert "--fleet FILE" in refusal(repository, REMOVED_REGION, "--into", "lab-1")
    assert NO_CONTEXT in refusal(repository, REMOVED_REGION, "--into", "lab-1", "--fleet", str(saved))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("argv", "message"),
    [
        (["nowhere"], "region nowhere was not found in fleet/ or in its Git history"),
        (
            [REMOVED_REGION, "--environment", "production"],
            f"region production/{REMOVED_REGION} was not found in fleet/",
        ),
        (
            [REMOVED_REGION, "--into", "nowhere"],
            "--into nowhere: the fleet has no such region; allowed: lab/lab-1",
        ),
        (["lab-1", "--into", "lab-1"], "the region itself"),
        ([REMOVED_REGION, "--fleet", "none.yaml"], "cannot read --fleet none.yaml"),
        (["lab-1", "--after", "data", "--backup", "x", "--into", "lab-1"], "cannot be combined"),
        (["lab-1", "--fleet", "fleet"], "cannot read --fleet fleet: Is a directory"),
    ],
)
def test_invalid_arguments_are_rejected_with_the_reason(repository, argv, message):
    assert message in refusal(repository, *argv)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("argv", "message"),
    [
        ([], "specify what was lost with --after"),
        (["--after", "cluster"], "Set backup.recovering: true"),
        (["--after", "data", "--until", "secrets"], "there is no such step"),
        (["--volume", "uploads"], "expected a PVC as NAMESPACE/NAME"),
        (["--after", "data", "--namespace", "shop"], "cannot be combined with --namespace"),
    ],
)
def test_run_rejects_an_incomplete_request_before_it_accesses_a_cluster(repository, argv, message):
    result = repository.novacron("restore", "run", "lab-1", *argv, KUBECONFIG=str(repository.root / "none"))
    assert result.returncode == 2
    assert message in result.stderr


@pytest.mark.slow
def test_region_name_in_two_environments_requires_the_environment():
    fleet = Repository(root=ROOT)
    refused = refusal(fleet, "us-east-1")
    assert (
        refused == "region us-east-1 exists in several environments (production, staging); specify "
        "ENVIRONMENT/REGION"
    )
    refused = refusal(fleet, "us-east-1", "--environment", "staging", "--after", "cluster")
    assert "staging/us-east-1 is not in recovery mode" in refused


@pytest.mark.slow
def test_regions_can_be_given_with_their_environment(repository):
    assert NO_CONTEXT in refusal(repository, f"lab/{REMOVED_REGION}", "--into", "lab/lab-1")
    assert "other/lab-1 was not found" in refusal(repository, "other/lab-1")
    assert "not in --environment other" in refusal(repository, "lab/lab-1", "--environment", "other")


@pytest.mark.slow
def test_fleet_without_the_runtime_is_not_told_to_enable_backups(repository):
    (repository.root / "fleet/lab.yaml").write_text(
        "environment: lab\nruntime: false\nregions: [{name: lab-1}]\n"
    )
    assert "because it has `runtime: false`" in refusal(repository, "lab-1")
