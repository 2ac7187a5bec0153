"""A fleet in a repository of one's own, begun by `novacron init`, at the top of Git's or below it."""

import json
import re

import pytest
import yaml

from tests.in_process_cli import ended, novacron
from tests.repository import ROOT, Repository, differing, git, printed

FLEET = "fleet/staging.yaml"


@pytest.fixture
def new(tmp_path):
    return Repository(root=tmp_path)


def paths_of_sources(repository):
    """Every folder that Argo CD is told to deliver, also by the parameters of generators and programs."""
    return {
        path
        for name, content in repository.published().items()
        if name.startswith("argocd/")
        for path in re.findall(r'^ *(?:- )?"?path"?: "?([^\'",\n]+)', content.decode(), re.MULTILINE)
    }


def test_a_new_repository_is_synthesised_without_a_change_by_hand(new):
    """Each file says where it comes from, and which command makes it: not every repository has a Makefile."""
    said = ended(new, "init")
    assert f"created  {FLEET}" in said
    assert "  novacron synth" in said
    own = new.root / "fleet/manifests/staging/settings.yaml"
    own.parent.mkdir(parents=True)
    own.write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: ours, namespace: novacron}}\n")
    ended(new, "synth")
    assert "nothing changed" in ended(new, "synth", "--check")
    headers = {path: content.splitlines()[0].decode() for path, content in new.published().items()}
    made = {header for path, header in headers.items() if path.endswith(".yaml") and "/own/" not in path}
    assert made == {
        f"# Made by novacron from {FLEET}. Do not edit: change it there, then run `novacron synth`."
    }
    (ours,) = (header for path, header in headers.items() if "/own/" in path)
    assert ours.startswith("# Made by novacron from fleet/manifests/staging/. ")
    named = (new.root / FLEET).read_text().splitlines()[0].partition("$schema=")[2]
    assert "regions" in json.loads((new.root / "fleet" / named).read_text())["properties"]


def test_init_keeps_what_is_there_and_says_so(new):
    (new.root / "README.md").write_text("ours\n")
    (new.root / ".gitignore").write_text("/.venv/\n")
    (new.root / "requirements.txt").write_text("flask\n")
    (new.root / "fleet").mkdir()
    (new.root / "fleet/production.yaml").write_text("environment: production\n")
    said = ended(new, "init")
    assert "kept     README.md\n" in said
    assert "kept     .gitignore; add these lines to it: /.novacron/, __pycache__/\n" in said
    assert "kept     requirements.txt; add these lines to it: novacron @ file://" in said
    assert "replace that path with the Git URL" in said
    assert "kept     fleet/production.yaml\n" in said
    assert (new.root / "README.md").read_text() == "ours\n"
    assert [file.name for file in (new.root / "fleet").iterdir()] == ["production.yaml"]
    assert json.loads(ended(new, "init", "--json"))["created"] == []


def test_init_from_a_local_clone_writes_that_path_and_says_what_to_replace_it_with(new):
    assert "replace that path with the Git URL" in ended(new, "init")
    assert (new.root / "requirements.txt").read_text().endswith(f"\nnovacron @ {ROOT.as_uri()}\n")

    (new.root / "requirements.txt").write_text("novacron @ git+https://git.example.com/novacron.git@abc\n")
    said = ended(new, "init")
    assert "kept     requirements.txt\n" in said
    assert "Git URL" not in said


def test_a_name_that_no_region_can_have_is_refused_before_anything_is_written(new):
    said = novacron(new, "init", "--region", "EU West")
    assert said.returncode == 2
    assert "--region EU West" in said.stderr
    assert list(new.root.iterdir()) == []


def test_below_the_top_of_a_git_repository_the_workflow_lies_at_its_top(new):
    (new.root / ".git").mkdir()
    assert "created  .github/workflows/novacron.yaml\n" in ended(new, "init", "infra/platform")
    workflow = yaml.safe_load((new.root / ".github/workflows/novacron.yaml").read_text())
    assert workflow["defaults"]["run"]["working-directory"] == "infra/platform"


@pytest.mark.long(seconds=12)
def test_argo_cd_finds_a_fleet_below_the_top_of_its_git_repository(tmp_path):
    top = Repository(root=tmp_path)
    inner = Repository.copy(tmp_path / "infra" / "platform")
    before, paths = inner.published(), paths_of_sources(inner)
    assert "argocd/rollouts/production/core" in paths

    (tmp_path / ".git").write_text("gitdir: elsewhere\n")
    ended(top, "synth", "--root", "infra/platform")
    assert paths_of_sources(inner) == {f"infra/platform/{path}" for path in paths}
    assert all(name.startswith("argocd/") for name in differing(before, inner.published()))
    assert "nothing changed" in ended(inner, "synth", "--check")


@pytest.mark.slow
def test_a_fleet_file_can_say_where_the_manifests_lie_in_another_repository(tmp_path):
    inner = Repository.copy(tmp_path / "platform")
    paths = paths_of_sources(inner)
    (tmp_path / ".git").mkdir()
    for name in ("staging", "production"):
        inner.change(f"fleet/{name}.yaml", "  mode: hub\n", "  mode: hub\n  folder: .\n")
    ended(inner, "synth")
    assert paths_of_sources(inner) == paths


def test_the_check_of_pull_requests_looks_only_at_those_that_change_the_fleet(new):
    git(new.root, "init", "-qb", "main")
    ended(new, "init", "infra/platform")
    workflow = yaml.safe_load((new.root / ".github/workflows/novacron.yaml").read_text())
    (look,) = (step["run"] for step in workflow["jobs"]["changed"]["steps"] if "run" in step)
    (new.root / "README.md").touch()
    git(new.root, "add", ".")
    git(new.root, "commit", "-qm", "Begin")

    def seen(file):
        git(new.root, "checkout", "-qB", "request", "main")
        (new.root / file).write_text("x")
        git(new.root, "commit", "-qam", "Change")
        git(new.root, "checkout", "-q", "main")
        git(new.root, "merge", "--no-ff", "-qm", "Merge", "request")
        said = new.root / ".git/output"
        said.write_text("")
        printed("bash", "-ec", look, cwd=new.root / "infra/platform", GITHUB_OUTPUT=str(said))
        return said.read_text()

    assert seen("README.md") == ""
    assert seen("infra/platform/fleet/staging.yaml") == "fleet=changed\n"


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
def test_what_a_cluster_has_already_is_named_and_what_nobody_wants_is_left_out(new):
    ended(new, "init")
    fleet, own = new.root / FLEET, new.root / "fleet/manifests/staging"
    own.mkdir(parents=True)
    (own / "report.yaml").write_text(REPORT)
    fleet.write_text(fleet.read_text() + PODS)
    said = ended(new, "synth", code=1)
    assert 'in the fleet file: existing: {"Secret tools/registry": OWNER}' in said
    fleet.write_text(fleet.read_text() + EXISTING)
    ended(new, "synth")
    names = " ".join(new.published())
    assert "CronJob.batch_tools_report" in names
    assert "PriorityClass.scheduling.k8s.io_novacron-critical" in names
    assert "novacron-serving" not in names
    assert "PodDisruptionBudget.policy_novacron_novacron-api" not in names
    fleet.write_text(
        fleet.read_text().replace("PodDisruptionBudget/novacron-api:", "PriorityClass/novacron-critical:")
    )
    assert "priority-class-missing" in ended(new, "synth", code=1)
