"""A fleet with `runtime: false` deploys only the user's objects and the add-ons that it lists."""

import json

import pytest
import yaml

from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git

FLEET = """\
environment: lab
runtime: false
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
defaults:
  kubernetes: "1.33"
  provider: aws
  labels: {team: shop}
regions:
  - name: a
"""
MANIFESTS = """\
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
"""


@pytest.fixture
def lab(tmp_path):
    (tmp_path / "fleet/manifests/lab").mkdir(parents=True)
    (tmp_path / "fleet/lab.yaml").write_text(FLEET)
    (tmp_path / "fleet/manifests/lab/shop.yaml").write_text(MANIFESTS)
    return Repository(root=tmp_path)


def objects_in(repository, directory):
    objects = []
    for file in sorted((repository.root / directory).rglob("*.yaml")):
        objects += yaml.safe_load_all(file.read_text())
    return objects


def installed_charts(repository):
    sources = [manifest.get("spec", {}).get("source", {}) for manifest in objects_in(repository, "argocd")]
    return sorted(source["chart"] for source in sources if "chart" in source)


def test_only_the_users_objects_are_generated_and_nothing_is_warned_about(lab):
    assert json.loads(novacron_output(lab, "synth", "--json"))["warnings"] == []
    objects = objects_in(lab, "generated")
    assert sorted(manifest["kind"] for manifest in objects) == ["ConfigMap", "Namespace"]
    assert [manifest["metadata"]["labels"] for manifest in objects] == [{"team": "shop"}] * 2
    assert installed_charts(lab) == []


def test_argo_cd_installs_exactly_the_listed_add_ons(lab):
    lab.change("fleet/lab.yaml", "regions:", "  addOns: {certManager: {}, velero: {}}\nregions:")
    lab.change("fleet/lab.yaml", "name: a", "name: a\n    addOns: {velero: null, redisOperator: {}}")
    novacron_output(lab, "synth")
    assert installed_charts(lab) == ["cert-manager", "redis-operator"]


def test_new_repository_without_any_object_synthesizes(tmp_path):
    repository = Repository(root=tmp_path)
    novacron_output(repository, "init", "--no-runtime")
    assert "0 manifests for 1 region" in novacron_output(repository, "synth")
    novacron_output(repository, "synth", "--check")
    assert "docs/getting-started/own-apps.md" in (tmp_path / "README.md").read_text()


@pytest.mark.slow
def test_example_app_of_a_repository_without_the_runtime_synthesizes(tmp_path):
    repository = Repository(root=tmp_path)
    novacron_output(repository, "init", "--no-runtime")
    novacron_output(repository, "init", "--app")
    output = novacron_output(repository, "synth")
    assert "images." not in output
    kinds = sorted(manifest["kind"] for manifest in objects_in(repository, "generated"))
    assert kinds == ["CronJob", "Namespace", "ServiceAccount"]


def test_host_cannot_be_enrolled_without_the_runtime(lab):
    result = novacron(lab, "host", "kvm-1")
    assert (result.returncode, "sets runtime: false" in result.stderr) == (2, True)


def test_explain_lists_only_the_settings_that_have_an_effect(lab):
    paths = [line.split()[0] for line in novacron_output(lab, "explain", "lab").splitlines()]
    assert {"lab.applications", "lab.regions.a.kubernetes", "lab.regions.a.provider"} <= set(paths)
    assert not {"lab.version", "lab.regions.a.api.minReplicas"} & set(paths)


@pytest.mark.slow
def test_turning_the_runtime_off_in_a_deployed_region_is_a_danger(lab):
    lab.change("fleet/lab.yaml", "runtime: false", "version: 3.7.0")
    novacron_output(lab, "synth")
    git(lab.root, "init", "--quiet")
    git(lab.root, "add", ".")
    git(lab.root, "commit", "--quiet", "--message", "Deploy the runtime")
    lab.change("fleet/lab.yaml", "version: 3.7.0", "runtime: false")
    novacron_output(lab, "synth")
    report = novacron_output(lab, "diff", "--fail-on", "danger", code=1)
    assert "StatefulSet.apps novacron/novacron-consensus: pruned" in report
    assert "DANGER: consensus-removed" in report
    assert "ConfigMap shop/settings" not in report
