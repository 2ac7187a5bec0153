"""A fleet repository created by `novacron init`, at the root of a Git repository or in a subdirectory."""

import json
import re
import sys

import pytest
import yaml

from tests.in_process_cli import novacron, novacron_output
from tests.repository import ROOT, Repository, changed_paths, git, run_program

FLEET = "fleet/staging.yaml"


@pytest.fixture
def repository(tmp_path):
    return Repository(root=tmp_path)


def argocd_source_paths(fleet):
    """Return every directory that Argo CD syncs, including those in generator and Jsonnet parameters."""
    return {
        path
        for name, content in fleet.generated_files().items()
        if name.startswith("argocd/")
        for path in re.findall(r'^ *(?:- )?"?path"?: "?([^\'",\n]+)', content.decode(), re.MULTILINE)
    }


def test_new_repository_synthesizes_without_manual_edits(repository):
    """Each file's header names its source and `novacron synth`, because a repository may have no Makefile."""
    output = novacron_output(repository, "init")
    assert f"created  {FLEET}" in output
    assert "  novacron synth" in output
    user_manifest = repository.root / "fleet/manifests/staging/settings.yaml"
    user_manifest.parent.mkdir(parents=True)
    user_manifest.write_text(
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: ours, namespace: novacron}}\n"
    )
    novacron_output(repository, "synth")
    assert "nothing changed" in novacron_output(repository, "synth", "--check")
    headers = {
        path: content.splitlines()[0].decode() for path, content in repository.generated_files().items()
    }
    fleet_headers = {
        header for path, header in headers.items() if path.endswith(".yaml") and "/own/" not in path
    }
    assert fleet_headers == {
        f"# Made by novacron from {FLEET}. Do not edit: change it there, then run `novacron synth`."
    }
    (user_header,) = (header for path, header in headers.items() if "/own/" in path)
    assert user_header.startswith("# Made by novacron from fleet/manifests/staging/. ")
    schema_path = (repository.root / FLEET).read_text().splitlines()[0].partition("$schema=")[2]
    assert "regions" in json.loads((repository.root / "fleet" / schema_path).read_text())["properties"]


def test_suggested_git_init_creates_the_branch_that_argocd_tracks(repository):
    steps = [line.split() for line in novacron_output(repository, "init").splitlines()]
    (arguments,) = (step[1:] for step in steps if step[:2] == ["git", "init"])
    git(repository.root, *arguments)
    schema = json.loads((repository.root / ".novacron/fleet.schema.json").read_text())
    tracked = schema["properties"]["argocd"]["properties"]["revision"]["default"]
    assert (repository.root / ".git/HEAD").read_text() == f"ref: refs/heads/{tracked}\n"


def test_init_keeps_and_reports_existing_files(repository):
    (repository.root / "README.md").write_text("ours\n")
    (repository.root / ".gitignore").write_text("/.venv/\n", encoding="utf-8-sig")
    (repository.root / "requirements.txt").write_text("flask\n")
    (repository.root / "fleet").mkdir()
    (repository.root / "fleet/production.yaml").write_text("environment: production\n")
    output = novacron_output(repository, "init")
    assert "kept     README.md\n" in output
    assert "add these lines to it: /.novacron/*, !/.novacron/fleet.schema.json, __pycache__/\n" in output
    assert "kept     requirements.txt; add these lines to it: novacron @ file://" in output
    assert "replace that path with the Git URL" in output
    assert "kept     fleet/production.yaml\n" in output
    assert (repository.root / "README.md").read_text() == "ours\n"
    assert [file.name for file in (repository.root / "fleet").iterdir()] == ["production.yaml"]
    assert json.loads(novacron_output(repository, "init", "--json"))["created"] == []


def test_init_reports_a_gitignore_that_git_cannot_read(repository):
    (repository.root / ".gitignore").write_text("/.venv/\n", encoding="utf-16")
    assert "kept     .gitignore; it has no effect in UTF-16" in novacron_output(repository, "init")


@pytest.mark.slow
def test_init_from_a_local_clone_writes_that_path_and_says_what_to_replace_it_with(repository):
    assert "replace that path with the Git URL" in novacron_output(repository, "init")
    assert (
        (repository.root / "requirements.txt")
        .read_text()
        .endswith(f"\nnovacron @ {ROOT.as_uri()}\n--constraint constraints.txt\n")
    )

    (repository.root / "requirements.txt").write_text(
        "novacron @ git+https://git.example.com/novacron.git@abc\n", "utf-16"
    )
    output = novacron_output(repository, "init")
    assert "kept     requirements.txt\n" in output
    assert "Git URL" not in output


def test_init_rejects_an_invalid_region_name_before_writing_anything(repository):
    result = novacron(repository, "init", "--region", "EU West")
    assert result.returncode == 2
    assert "--region EU West" in result.stderr
    assert list(repository.root.iterdir()) == []


def test_init_in_a_subdirectory_writes_the_workflow_at_the_git_root(repository):
    (repository.root / ".git").mkdir()
    assert "created  .github/workflows/novacron.yaml\n" in novacron_output(
        repository, "init", "infra/platform"
    )
    workflow = yaml.safe_load((repository.root / ".github/workflows/novacron.yaml").read_text())
    assert workflow["defaults"]["run"]["working-directory"] == "infra/platform"


@pytest.mark.long(seconds=12)
def test_argocd_paths_include_the_subdirectory_of_the_fleet(tmp_path):
    top = Repository(root=tmp_path)
    inner = Repository.copy(tmp_path / "infra" / "platform")
    before, paths = inner.generated_files(), argocd_source_paths(inner)
    assert "argocd/rollouts/production/core" in paths

    (tmp_path / ".git").write_text("gitdir: elsewhere\n")
    novacron_output(top, "synth", "--root", "infra/platform")
    assert argocd_source_paths(inner) == {f"infra/platform/{path}" for path in paths}
    assert all(name.startswith("argocd/") for name in changed_paths(before, inner.generated_files()))
    assert "nothing changed" in novacron_output(inner, "synth", "--check")


@pytest.mark.slow
def test_argocd_folder_setting_overrides_the_detected_subdirectory(tmp_path):
    inner = Repository.copy(tmp_path / "platform")
    paths = argocd_source_paths(inner)
    (tmp_path / ".git").mkdir()
    for name in ("staging", "production"):
        inner.change(f"fleet/{name}.yaml", "  mode: hub\n", "  mode: hub\n  folder: .\n")
    novacron_output(inner, "synth")
    assert argocd_source_paths(inner) == paths


@pytest.mark.slow
def test_init_restores_a_deleted_workflow_and_changes_nothing_else(repository):
    novacron_output(repository, "init", "--environment", "production")
    workflow = repository.root / ".github/workflows/novacron.yaml"
    assert "kept     .github/workflows/novacron.yaml\n" in novacron_output(repository, "init")
    workflow.write_text("name: novacron\non: pull_request\n")
    assert "novacron.yaml differs from the current workflow" in novacron_output(repository, "init")
    workflow.unlink()
    created = json.loads(novacron_output(repository, "init", "--json"))["created"]
    assert created == [".github/workflows/novacron.yaml"]


REPORT = """\
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: tools}
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: report
            image: registry.example.com/report:1.0.0
            envFrom: [{secretRef: {name: login}}]
            resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 64Mi}}
---
apiVersion: velero.io/v1
kind: Schedule
metadata: {name: tools, namespace: velero}
spec:
  schedule: "7 4 * * *"
  template: {storageLocation: company, includedNamespaces: [tools]}
"""
PODS = """\
    pods: {imagePullSecrets: [registry]}
"""
EXISTING = """\
    existing:
      Namespace tools: the tools team
      Namespace velero: the backup team
      BackupStorageLocation.velero.io velero/company: the backup team
      Secret tools/login: the tools team
      Secret tools/registry: Kyverno
      PriorityClass.scheduling.k8s.io novacron-serving: the platform team
    patches:
      PodDisruptionBudget/novacron-api: {$patch: delete}
"""


@pytest.mark.slow
def test_existing_objects_satisfy_references_and_delete_patches_remove_objects(repository):
    novacron_output(repository, "init")
    fleet, manifests_dir = repository.root / FLEET, repository.root / "fleet/manifests/staging"
    manifests_dir.mkdir(parents=True)
    (manifests_dir / "report.yaml").write_text(REPORT)
    fleet.write_text(fleet.read_text() + PODS)
    output = novacron_output(repository, "synth", "--all-warnings", code=1)
    assert 'in the fleet file: existing: {"Secret tools/registry": OWNER}' in output
    fleet.write_text(fleet.read_text() + EXISTING)
    novacron_output(repository, "synth")
    names = " ".join(repository.generated_files())
    assert "CronJob.batch_tools_report" in names
    assert "PriorityClass.scheduling.k8s.io_novacron-critical" in names
    assert "novacron-serving" not in names
    assert "PodDisruptionBudget.policy_novacron_novacron-api" not in names
    fleet.write_text(
        fleet.read_text().replace("PodDisruptionBudget/novacron-api:", "PriorityClass/novacron-critical:")
    )
    assert "priority-class-missing" in novacron_output(repository, "synth", code=1)


@pytest.mark.slow
def test_failed_write_leaves_no_truncated_file_for_the_next_run(tmp_path):
    """A limit on the file size stands in for a full disk."""
    whole, retried = (Repository(root=tmp_path / name / "fleet") for name in ("whole", "retried"))
    for each in (whole, retried):
        each.root.mkdir(parents=True)
    limited = 'ulimit -f 1 && exec "$0" -B -m charts_py.cli init'
    assert "File too large" in run_program("sh", "-c", limited, sys.executable, cwd=retried.root).stderr

    for each in (whole, retried):
        novacron_output(each, "init")

    assert run_program("diff", "-r", whole.root, retried.root).stdout == ""
