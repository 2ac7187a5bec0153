"""The diff warns about patches without effect in the kustomizations of a fleet."""

import json

import pytest
import yaml

from tests.argocd_repository.conftest import cache_directory, tools
from tests.fakes.reviewed_change import manifest
from tests.fakes.waivers import paste_waiver
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git
from tests.review.pull_requests import commit

__all__ = ["cache_directory", "tools"]

FILE = "fleet/manifests/lab/one/shop/kustomization.yaml"
BASE = "apps/shop/settings.yaml"
FLEET = "environment: lab\nversion: 3.7.0\nregions: [{name: one}]\n"


def write(fleet, path, content):
    (fleet.root / path).parent.mkdir(parents=True, exist_ok=True)
    (fleet.root / path).write_text(content if isinstance(content, str) else yaml.safe_dump(content))


def overlay(*targets):
    patch = "- {op: add, path: /data, value: {theme: dark}}"
    patches = [{"target": {"kind": "ConfigMap", "name": name}, "patch": patch} for name in targets]
    return {"resources": ["../../../../../apps/shop"], "namespace": "default", "patches": patches}


@pytest.fixture
def fleet(tmp_path, tools):
    fleet = Repository(root=tmp_path / "repository")
    write(fleet, "fleet/lab.yaml", FLEET)
    write(fleet, ".gitignore", "/.novacron/\n")
    write(fleet, "apps/shop/kustomization.yaml", {"resources": ["settings.yaml"]})
    write(fleet, BASE, manifest("ConfigMap", "settings"))
    write(fleet, FILE, overlay("settings", "never-matched"))
    git(fleet.root, "init", "-qb", "main")
    commit(fleet)
    return fleet


def risks(fleet):
    novacron_output(fleet, "synth")
    return json.loads(novacron_output(fleet, "diff", "--json"))["risks"]


def test_new_patch_without_a_match_is_a_warning_that_a_waiver_accepts(fleet):
    write(fleet, FILE, overlay("settings", "never-matched", "setings"))
    (risk,) = risks(fleet)
    assert (risk["rule"], risk["severity"]) == ("patch-unmatched", "warning")
    assert risk["consequence"].startswith(f"{FILE}: the patch for kind ConfigMap, name setings matches no")

    result = novacron(fleet, "diff", "HEAD", "--json", "--fail-on", "warning")
    paste_waiver(fleet.root, json.loads(result.stdout))
    assert [risk["severity"] for risk in risks(fleet)] == ["notice"]


def test_rename_in_a_base_reports_the_patch_of_the_untouched_overlay(fleet):
    write(fleet, BASE, manifest("ConfigMap", "options"))
    (risk,) = risks(fleet)
    assert "name settings no longer matches any object" in risk["consequence"]


def test_new_kustomization_is_checked(fleet):
    write(fleet, FILE.replace("shop", "blog"), {**overlay("setings"), "namePrefix": "blog-"})
    (risk,) = risks(fleet)
    assert "blog/kustomization.yaml" in risk["consequence"]


def test_kustomization_that_cannot_be_built_is_named_in_a_note(fleet):
    write(fleet, BASE, "kind: [")
    report = json.loads(novacron_output(fleet, "diff", "--json", "--synth-check", "success"))
    assert any("could not be built: fleet/manifests/lab/one/shop." in note for note in report["notes"])
