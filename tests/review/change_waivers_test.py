"""One waiver accepts the risks of the change that adds it, and of no other change."""

import json
import re
import shutil

import pytest
import yaml

from tests.fakes.waivers import paste_waiver
from tests.in_process_cli import novacron
from tests.repository import Repository, git

DIRECTORY = ("--directory", "manifests")
SUGGESTION = re.compile(
    r"this waiver as `?(\S+?)`?, with your reason:\s+(?:```yaml\n)?(reason.+\naccepts:\n(?:  .+\n)+)"
)


def manifest(kind, name, namespace="shop", **fields):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": namespace}, **fields}


def claim(name, size="1Gi"):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    return manifest("PersistentVolumeClaim", name, spec=spec)


def binding(*groups, **labels):
    api_group = "rbac.authorization.k8s.io"
    return {
        "apiVersion": f"{api_group}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": "blog:admins", "labels": labels},
        "roleRef": {"apiGroup": api_group, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"apiGroup": api_group, "kind": "Group", "name": group} for group in groups],
    }


class Branch(Repository):
    def write(self, name, *documents):
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(yaml.safe_dump_all(documents))

    def commit(self):
        git(self.root, "add", "--all")
        git(self.root, "commit", "-qm", "Edit")

    def review(self, *options, base="main"):
        return novacron(self, "diff", base, "--fail-on", "danger", *options)

    def report(self, *options, base="main"):
        return json.loads(self.review("--json", *options, base=base).stdout)

    def accept(self, *options, base="main"):
        file = paste_waiver(self.root, self.report(*options, base=base))
        assert self.review(*options, base=base).returncode == 0
        self.commit()
        return file

    def remove(self, name):
        (self.root / f"manifests/{name}.yaml").unlink()


@pytest.fixture
def branch(tmp_path):
    git(tmp_path, "init", "-qb", "main")
    branch = Branch(root=tmp_path)
    for name in ("cache", "uploads"):
        branch.write(f"manifests/{name}.yaml", claim(name))
    branch.write("manifests/admins.yaml", binding("admins"))
    branch.commit()
    git(tmp_path, "switch", "-qc", "change")
    return branch


@pytest.mark.parametrize("options", [(), ("--markdown",)])
def test_printed_waiver_accepts_the_change_when_it_is_pasted_unchanged(branch, options):
    branch.remove("cache")
    branch.write("manifests/admins.yaml", binding("admins", "bloggers"))
    before = branch.review(*DIRECTORY, *options)
    assert before.returncode == 1

    ((name, text),) = SUGGESTION.findall(before.stdout)
    (branch.root / name).parent.mkdir()
    (branch.root / name).write_text(text.replace("this change is intended", "the blog moves in"))

    after = branch.review(*DIRECTORY, *options)
    assert after.returncode == 0, after.stdout + after.stderr
    assert "the blog moves in" in after.stdout
    assert "this waiver" not in after.stdout


def test_waiver_survives_a_rebase_onto_other_edits_of_the_same_object(branch):
    branch.remove("cache")
    branch.write("manifests/admins.yaml", binding("admins", "bloggers"))
    branch.accept(*DIRECTORY)

    git(branch.root, "switch", "-q", "main")
    branch.write("manifests/cache.yaml", claim("cache", "2Gi"))
    branch.write("manifests/admins.yaml", binding("owners", "admins", team="blog"))
    branch.commit()
    git(branch.root, "switch", "-q", "change")
    git(branch.root, "reset", "-q", "--soft", "main")
    branch.write("manifests/admins.yaml", binding("owners", "admins", "bloggers", team="blog"))

    assert branch.review(*DIRECTORY).returncode == 0


@pytest.mark.parametrize("is_new_object", [False, True])
def test_waiver_does_not_accept_another_edit_with_the_same_rule_and_object(branch, is_new_object):
    name = "blog:editors" if is_new_object else "blog:admins"
    file = "manifests/editors.yaml" if is_new_object else "manifests/admins.yaml"
    branch.write(file, binding("admins", "bloggers") | {"metadata": {"name": name}})
    waiver = branch.accept(*DIRECTORY)

    branch.write(file, binding("admins", "guests") | {"metadata": {"name": name}})
    result = branch.review(*DIRECTORY)
    assert result.returncode == 1
    assert f"{waiver.name} accepts none of these risks" in result.stdout


@pytest.mark.parametrize("name", ["admins", "editors"], ids=["changed object", "new object"])
@pytest.mark.parametrize(
    ("metadata", "exit_code"),
    [
        ({"labels": {"team": "guests"}, "annotations": {"checksum/config": "1"}}, 1),
        ({"labels": {"team": "blog"}, "annotations": {"argocd.argoproj.io/sync-options": "Prune=false"}}, 1),
        ({"labels": {"team": "blog", "helm.sh/chart": "blog-2"}, "annotations": {"checksum/config": "2"}}, 0),
    ],
)
def test_waiver_covers_the_metadata_except_versions_and_checksums(branch, name, metadata, exit_code):
    def write(fields):
        edited = binding("admins", "bloggers") | {"metadata": {"name": f"blog:{name}", **fields}}
        branch.write(f"manifests/{name}.yaml", edited)

    write({"labels": {"team": "blog"}, "annotations": {"checksum/config": "1"}})
    branch.accept(*DIRECTORY)
    write(metadata)

    assert branch.review(*DIRECTORY).returncode == exit_code


def test_stacked_changes_pass_alone_and_together(branch):
    branch.remove("cache")
    branch.accept(*DIRECTORY)
    git(branch.root, "switch", "-qc", "second")
    branch.remove("uploads")
    assert branch.review(*DIRECTORY).returncode == 1

    second = branch.accept(*DIRECTORY, base="change")
    assert "cache" not in second.read_text()
    assert branch.review(*DIRECTORY).returncode == 0


def test_merged_waiver_does_not_accept_a_repetition_even_if_it_is_edited(branch):
    branch.remove("cache")
    first = branch.accept(*DIRECTORY)
    branch.write("manifests/cache.yaml", claim("cache"))
    branch.commit()

    branch.remove("cache")
    first.write_text(f"{first.read_text()}# Again.\n")
    assert branch.review(*DIRECTORY, base="HEAD").returncode == 1
    assert branch.accept(*DIRECTORY, base="HEAD") != first


def test_change_that_returns_after_a_revert_brings_its_waiver(branch):
    branch.remove("cache")
    branch.accept(*DIRECTORY)
    for _ in range(2):
        git(branch.root, "revert", "--no-edit", "HEAD")
    assert branch.review(*DIRECTORY, base="HEAD^").returncode == 0


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("", "the file is empty"),
        ("reason: planned\nacepts: []", "2:1: acepts: unknown key; did you mean"),
        ("reason:\naccepts: []", "1:8: reason: must be text; found nothing"),
    ],
)
def test_invalid_waiver_is_an_error_only_in_its_own_change(branch, content, message):
    (branch.root / ".novacron-waivers").mkdir()
    (branch.root / ".novacron-waivers/a.yaml").write_text(content)
    branch.commit()
    branch.remove("cache")

    assert message in branch.review(*DIRECTORY).stderr
    assert branch.review(*DIRECTORY, base="HEAD").returncode == 1


def test_linked_waiver_is_not_read(branch):
    branch.remove("cache")
    (branch.root / ".novacron-waivers").mkdir()
    (branch.root / ".novacron-waivers/a.yaml").symlink_to("../manifests/admins.yaml")
    assert "must be a regular file" in branch.review(*DIRECTORY).stderr


def test_dated_waiver_of_a_risk_is_refused_but_its_removal_is_reviewed_with_the_other_settings(branch):
    waiver = {"rule": "data-deleted", "object": "any", "reason": "planned", "expires": "2999-01-01"}
    settings = {"exclude": ["manifests/cache.yaml"]}
    branch.write(".novacron-review.yaml", settings | {"waivers": [waiver]})
    branch.commit()
    branch.remove("cache")
    assert "waivers[0].rule: this is a risk of one change" in branch.review(*DIRECTORY, base="HEAD").stderr

    branch.write(".novacron-review.yaml", settings)
    assert branch.review(*DIRECTORY, base="HEAD").returncode == 0


@pytest.mark.slow
def test_removing_a_service_from_every_region_needs_one_waiver_without_a_line_for_each_object(branch):
    argocd = {"mode": "hub", "repoURL": "https://example.com/fleet.git"}
    branch.write("infra/fleet/_all.yaml", {"runtime": False, "applications": "separate", "argocd": argocd})
    for name in ("dev", "production"):
        regions = [{"name": f"{name}-{number}"} for number in (1, 2)]
        branch.write(f"infra/fleet/{name}.yaml", {"environment": name, "regions": regions})
        for team in ("shop", "blog"):
            objects = [manifest("ConfigMap", f"settings-{number}", team) for number in range(10)]
            namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": team}}
            branch.write(f"infra/fleet/manifests/{name}/{team}/all.yaml", namespace, *objects)
    fleet = ("--root", "infra")

    def remove_shop(environment):
        shutil.rmtree(branch.root / f"infra/fleet/manifests/{environment}/shop")
        assert novacron(branch, "synth", *fleet).returncode == 0

    assert novacron(branch, "synth", *fleet).returncode == 0
    branch.commit()
    git(branch.root, "branch", "deployed")

    remove_shop("dev")
    only_dev = branch.accept(*fleet, base="deployed")
    remove_shop("production")
    assert branch.review(*fleet, base="deployed").returncode == 1

    only_dev.unlink()
    accepted = yaml.safe_load(branch.accept(*fleet, base="deployed").read_text())["accepts"]
    assert [(each["rule"], list(each["objects"]), len(each["clusters"])) for each in accepted] == [
        ("application-emptied", ["Application app/shop"], 4),
        ("data-deleted", ["Namespace shop"], 4),
    ]
