"""`status` follows an override through real generated files and Git. Argo CD's responses are simulated."""

import json
from contextlib import nullcontext
from copy import deepcopy
from types import SimpleNamespace

import pytest
import yaml

from charts_py.commands import override_hub, status
from charts_py.contract import labels
from charts_py.hub.files import read_hub_files
from charts_py.resources.prerequisites.prerequisites import AccessDenied
from tests.harness.git_repository import GitRepository
from tests.in_process_cli import novacron_output
from tests.repository import Repository, git
from tests.review.overridden_fleet import settings

pytestmark = pytest.mark.slow

WRITTEN, MERGED, LATER = (f"2020-01-0{day}T00:00:00Z" for day in "123")
WAIT = ("status", "--wait", "--timeout=0")


class Lab:
    def __init__(self, directory, mode, layer, regions):
        self.origin = GitRepository(directory)
        self.fleet = Repository(root=self.origin.work)
        self.layer = layer
        self.live = {}
        self.settings = {
            "environment": "lab",
            "runtime": False,
            "argocd": {"mode": mode, "repoURL": self.origin.url},
            "regions": [{"name": name} for name in regions],
        }
        if layer != "core":
            self.settings["applications"] = "separate"
        file = self.fleet.root / "fleet/manifests/lab/shop/namespace.yaml"
        file.parent.mkdir(parents=True)
        file.write_text("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")

    def connect(self, monkeypatch):
        denied = AccessDenied(reason="permission denied")
        hub = SimpleNamespace(applications=self.live.values, get=lambda _: denied, project=lambda _: denied)
        # The program `false` stands for a kubectl that reaches no region.
        kubectl = SimpleNamespace(program="false", context="hub", server=lambda: "https://hub.example.com")
        monkeypatch.setattr(status.contexts, "for_hub", lambda *_: kubectl)
        for module in (status, override_hub):
            monkeypatch.setattr(module, "open_hub", lambda *_: nullcontext(hub))

    def release(self, version, **overrides):
        file = self.fleet.root / "fleet/manifests/lab/shop/settings.yaml"
        file.write_text(yaml.safe_dump(settings(version)))
        self.synth(**overrides)
        commit = self.origin.push(f"Release {version}")
        self.sync()
        return commit

    def synth(self, **overrides):
        self.settings["argocd"]["layers"] = {self.layer: {"overrides": overrides}}
        (self.fleet.root / "fleet/lab.yaml").write_text(yaml.safe_dump(self.settings))
        novacron_output(self.fleet, "synth")

    def sync(self):
        head = self.origin.head
        # Equal files share their parsed objects in the process.
        for application in map(deepcopy, read_hub_files(self.fleet.root).applications):
            metadata, source = application["metadata"], application["spec"]["source"]
            if labels.HELD_BY in metadata["annotations"]:
                continue
            metadata["uid"] = metadata["name"]
            commit = source.setdefault("targetRevision", head).replace("main", head)
            sync = {"status": "Synced", "revision": commit, "comparedTo": {"source": source}}
            self.live[metadata["name"]] = application | {
                "status": {"sync": sync, "health": {"status": "Healthy"}}
            }

    def clone(self, name):
        git(self.fleet.root.parent, "clone", "--quiet", "--depth=1", self.origin.url, name)
        return Repository(root=self.fleet.root.parent / name)


def shown_override(fleet, code):
    result = json.loads(novacron_output(fleet, *WAIT, "--json", code=code))
    assert not result["everywhere"]
    (override,) = result["rollouts"][-1]["overrides"]
    return override["state"], override["since"], override["age_is_exact"]


@pytest.mark.parametrize(
    ("mode", "layer", "held"),
    [("hub", "app/shop", ["east"]), ("hub", "core", []), ("per-cluster", "app/shop", [])],
)
def test_override_is_shown_from_its_merge_until_the_region_rejoins(tmp_path, monkeypatch, mode, layer, held):
    lab = Lab(tmp_path, mode, layer, ["west", *held])
    lab.connect(monkeypatch)
    monkeypatch.setenv("GIT_COMMITTER_DATE", WRITTEN)
    lab.synth()
    good = lab.origin.push("Good release")
    lab.sync()
    lab.origin.push("Bad release")
    outdated = lab.clone("outdated")

    git(lab.fleet.root, "switch", "--quiet", "--create", "rollback")
    lab.synth(west=good)
    assert "(age unknown) is not in effect yet" in novacron_output(lab.fleet, "status")
    git(lab.fleet.root, "commit", "--quiet", "--all", "--message=Roll back")
    git(lab.fleet.root, "switch", "--quiet", "main")
    monkeypatch.setenv("GIT_COMMITTER_DATE", MERGED)
    git(lab.fleet.root, "merge", "--quiet", "--no-ff", "--no-edit", "rollback")
    monkeypatch.setenv("GIT_COMMITTER_DATE", LATER)
    lab.origin.push("Unrelated change")
    assert shown_override(lab.fleet, code=1) == ("pending", MERGED, True)

    lab.sync()
    assert shown_override(outdated, code=0) == ("active", MERGED, True)
    assert shown_override(lab.clone("shallow"), code=0) == ("active", LATER, False)
    output = novacron_output(lab.fleet, *WAIT)
    assert "rolled out" not in output
    assert ("It holds east." in output) == bool(held)
    assert output.partition("did not reach:\n")[2].splitlines() == [
        f"  lab/{layer} in west (override)",
        *(f"  lab/{layer} in {region} (held by west)" for region in held),
    ]

    lab.synth()
    head = lab.origin.push("Rejoin")
    assert shown_override(lab.fleet, code=1) == ("removed", MERGED, True)
    lab.sync()
    assert f"Commit {head[:8]} is rolled out." in novacron_output(lab.fleet, *WAIT)


@pytest.fixture
def three_regions(tmp_path, monkeypatch):
    lab = Lab(tmp_path, "hub", "app/shop", ["east", "west", "north"])
    lab.connect(monkeypatch)
    return lab


def shop_status(fleet, code):
    return json.loads(novacron_output(fleet, *WAIT, "--json", code=code))["rollouts"][-1]


def affected(report):
    return {each["region"]: each["release"] for each in report["affected_regions"]}


def test_status_shows_the_release_of_the_layer_and_not_a_later_commit(three_regions):
    lab = three_regions
    release = lab.release(1)
    later = lab.origin.push("Another team's change")
    lab.sync()
    regions = shop_status(lab.fleet, code=0)["regions"]
    assert {(each["release"], each["revision"]) for each in regions} == {(release, later)}
    assert novacron_output(lab.fleet, "status", "--layer=app/shop").count(f" {release[:8]} ") == 3

    shallow = novacron_output(lab.clone("shallow"), "status")
    assert f"{later[:8]}*" in shallow
    assert "git fetch --unshallow" in shallow


@pytest.mark.parametrize("sends_revert", [False, True])
def test_wait_fails_while_a_region_is_held_at_the_release_that_was_rolled_back(three_regions, sends_revert):
    lab = three_regions
    good, bad = lab.release(1), lab.release(2)
    lab.origin.push("Another team's change")
    lab.sync()

    command = ("override", "--layer=app/shop", "--region=west", f"--commit={good}", "--dry-run")
    assert "east, north may also run" in novacron_output(lab.fleet, *command)
    report = json.loads(novacron_output(lab.fleet, *command, "--context=hub", "--json"))
    assert affected(report) == {"east": bad, "north": bad}
    assert report["rollback_command"].endswith("--region east --region north --previous --context hub")

    lab.release(2, west=good)
    assert affected(shop_status(lab.fleet, code=1)) == {"east": bad, "north": bad}
    revert = lab.release(1, west=good)
    if sends_revert:
        lab.release(1, west=revert)
    output = novacron_output(lab.fleet, *WAIT, code=1)
    assert f"north-app-shop: it is held at release {bad[:8]}" in output
    assert "--layer app/shop --region north --previous" in output
    assert affected(shop_status(lab.clone("shallow"), code=1)) == {"north": bad}

    lab.release(1, west=good, north=good)
    assert affected(shop_status(lab.fleet, code=0)) == {}
