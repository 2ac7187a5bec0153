"""Every command that reads fleet files sees `fleet/_all.yaml`."""

import json

import pytest

from charts_py.fleet import find_region
from tests.in_process_cli import novacron
from tests.repository import Repository, git
from tests.review.pull_requests import commit

pytestmark = pytest.mark.slow

SHARED = "fleet/_all.yaml"
SETTINGS = """\
version: 4.0.0
images: {registry: registry.example.com/platform}
argocd: {mode: hub, repoURL: "https://example.com/fleet.git"}
defaults:
  api:
    maxReplicas: 7
  labels: {team: platform}
  dwcp: {acp: {nodes: 1}}
  security: {certificates: self-signed}
"""
DEV = """\
environment: dev
defaults:
  api: {maxReplicas: 5}
regions:
  - name: dev-1
"""


@pytest.fixture
def repository(tmp_path):
    git(tmp_path, "init", "-qb", "main")
    (tmp_path / "fleet").mkdir()
    (tmp_path / SHARED).write_text(SETTINGS)
    (tmp_path / "fleet/dev.yaml").write_text(DEV)
    (tmp_path / "fleet/production.yaml").write_text("environment: production\nregions:\n  - name: eu-1\n")
    repository = Repository(root=tmp_path)
    commit(repository)
    return repository


def run(repository, *arguments):
    result = novacron(repository, *arguments)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def causes(repository):
    run(repository, "synth")
    verdicts = json.loads(run(repository, "diff", "main", "--json"))["verdicts"]
    found = {str(cause) for verdict in verdicts for cause in verdict["causes"]}
    return {cause.removeprefix(f"{repository.root}/") for cause in found}


@pytest.mark.parametrize(
    ("file", "old", "new", "cause"),
    [
        (SHARED, "maxReplicas: 7", "maxReplicas: 8", "fleet/_all.yaml:6:18: defaults.api.maxReplicas"),
        (SHARED, "  labels: {team: platform}\n", "", "fleet/_all.yaml:5:3: defaults.labels (removed)"),
        (
            "fleet/dev.yaml",
            "{maxReplicas: 5}",
            "{}",
            "fleet/dev.yaml:3:8: defaults.api.maxReplicas (removed)",
        ),
        ("fleet/dev.yaml", "regions:", "  labels: null\nregions:", "fleet/dev.yaml:4:11: defaults.labels"),
    ],
)
def test_diff_names_the_edited_line(repository, file, old, new, cause):
    repository.change(file, old, new)
    assert causes(repository) == {cause}


def test_moving_a_setting_out_of_the_shared_file_changes_nothing(repository):
    repository.change(SHARED, "version: 4.0.0\n", "")
    for name in ("dev", "production"):
        repository.change(f"fleet/{name}.yaml", "regions:", "version: 4.0.0\nregions:")

    run(repository, "synth", "--check")
    assert causes(repository) == set()


def test_release_edits_only_the_file_of_its_environment(repository):
    run(repository, "release", "4.0.1", "--environment", "dev")

    assert git(repository.root, "diff", "--name-only").split() == ["fleet/dev.yaml"]
    assert run(repository, "explain", "dev.version").split()[1] == "4.0.1"
    assert run(repository, "explain", "production.version").split()[1] == "4.0.0"


def test_override_uses_the_shared_argocd_settings(repository):
    first = git(repository.root, "rev-parse", "HEAD").strip()
    repository.change(SHARED, "maxReplicas: 7", "maxReplicas: 8")
    commit(repository)

    run(
        repository, "override", "--environment=production", "--region=eu-1", "--layer=core", "--commit", first
    )
    assert f"eu-1: {first}" in (repository.root / "fleet/overrides/core/production.yaml").read_text()


def test_init_does_not_take_the_shared_file_for_an_environment(repository):
    run(repository, "init")
    assert "fleet/(dev|_all)" in (repository.root / "renovate.json").read_text()


def test_removed_region_is_restored_with_the_shared_settings_of_its_commit(repository):
    (repository.root / "fleet/production.yaml").unlink()
    repository.change(SHARED, "maxReplicas: 7", "maxReplicas: 8")
    git(repository.root, "commit", "-qam", "Remove production")

    assert find_region.in_history(repository.root, "eu-1", None).region.api.max_replicas == 7
