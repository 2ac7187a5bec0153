"""`status` follows an override through real generated files and Git. Argo CD's responses are simulated."""

import json
from contextlib import nullcontext
from copy import deepcopy
from types import SimpleNamespace

import pytest
import yaml

from charts_py.commands import status
from charts_py.contract import labels
from charts_py.hub.files import read_hub_files
from charts_py.resources.prerequisites.prerequisites import AccessDenied
from tests.harness.git_repository import GitRepository
from tests.in_process_cli import novacron_output
from tests.repository import Repository, git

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

    def synth(self, **overrides):
        self.settings["argocd"]["layers"] = {self.layer: {"overrides": overrides}}
        (self.fleet.root / "fleet/lab.yaml").write_text(yaml.safe_dump(self.settings))
        novacron_output(self.fleet, "synth")

    def sync(self):
        head = self.origin.head
        # The parser shares equal blocks between all documents in the process.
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
    hub = SimpleNamespace(
        applications=lab.live.values, get=lambda _: AccessDenied(reason="permission denied")
    )
    kubectl = SimpleNamespace(context="hub", server=lambda: "https://hub.example.com")
    monkeypatch.setattr(status.contexts, "for_hub", lambda *_: kubectl)
    monkeypatch.setattr(status, "open_hub", lambda *_: nullcontext(hub))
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
