"""The upgrade of an unchanged fleet repository of release 3.6.0 keeps its objects, access and overrides."""

import json
import os
import re
import shutil
from contextlib import nullcontext
from copy import deepcopy
from types import SimpleNamespace

import pytest

from charts_py.commands import override_hub, status
from charts_py.hub.files import read_hub_files
from charts_py.resources.prerequisites.prerequisites import AccessDenied
from tests.in_process_cli import novacron_output
from tests.released.upgrade import assert_no_unreported_access, objects, run_upgrade
from tests.repository import Repository, changed_paths, git
from tools import build

pytestmark = [pytest.mark.slow, pytest.mark.tools]

OVERRIDE, HELD_BY = "novacron.io/override", "novacron.io/held-by"
SHOP = ("override", "--layer", "app/shop", "--region", "lab-2")
REMOVE_CORE = ("override", "--layer", "core", "--region", "lab-4", "--remove")
"""That override pins the images of 3.6.0."""


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        # The fleet's app runs helm.
        patch.setenv("PATH", str(build.BIN), prepend=os.pathsep)
        yield run_upgrade("v3_6_0/repository", tmp_path_factory.mktemp("upgrade"), REMOVE_CORE)


@pytest.fixture
def merged(upgrade, tmp_path):
    """A copy of the repository in which the upgrade is committed."""
    repository = Repository(root=shutil.copytree(upgrade.repository.root, tmp_path / "merged"))
    git(repository.root, "add", "--all")
    git(repository.root, "commit", "--message=Upgrade NovaCron")
    return repository


@pytest.fixture
def released(upgrade, tmp_path):
    """A copy of the repository as 3.6.0 committed it."""
    git(tmp_path, "clone", upgrade.repository.root, "released")
    return Repository(root=tmp_path / "released")


def commit_of(repository, revision):
    return git(repository.root, "rev-parse", revision).strip()


def applications(repository):
    # The parser shares equal blocks between all documents in the process.
    return {each["metadata"]["name"]: deepcopy(each) for each in read_hub_files(repository.root).applications}


def pins(repository):
    """Return the revision or the holding regions of each Application that does not follow the branch."""
    result = {}
    for name, application in applications(repository).items():
        annotations = application["metadata"].get("annotations", {})
        if OVERRIDE in annotations:
            result[name] = application["spec"]["source"]["targetRevision"]
        elif HELD_BY in annotations:
            assert annotations["argocd.argoproj.io/hook"] == "Skip"
            result[name] = f"held by {annotations[HELD_BY]}"
    return result


def synth_and_diff(repository):
    repository.synth()
    return json.loads(novacron_output(repository, "diff", "HEAD", "--json"))["verdicts"]


def test_upgrade_deletes_nothing_restarts_only_the_runtime_and_hides_no_access(upgrade):
    assert upgrade.before.keys() <= upgrade.after.keys()
    assert objects(upgrade.before).keys() <= objects(upgrade.after).keys()
    assert upgrade.effects <= {"created", "patched in place", "not applied"}
    assert_no_unreported_access(upgrade)


def test_upgrade_changes_only_the_servers_of_redis_and_when_the_objects_of_its_user_are_pruned(upgrade):
    def without_prune_order(files):
        option = rb"(?m)^ *argocd.argoproj.io/sync-options: PruneLast=true\n|,PruneLast=true"
        return {path: re.sub(option, b"", content) for path, content in files.items() if "redis" in path}

    kinds = {key.kind for path, key in objects(upgrade.before) if "redis" in path}
    assert kinds >= {"RedisCluster", "Password", "ExternalSecret", "NetworkPolicy"}
    (changed,) = changed_paths(without_prune_order(upgrade.before), without_prune_order(upgrade.after))
    assert "/RedisCluster." in changed  # Its sidecar restricts the users' commands.


def test_upgrade_exposes_the_same_hosts_and_paths_of_the_api(upgrade):
    def exposure(files):
        manifests = {key: each for (path, key), each in objects(files).items() if "/lab-1/" in path}
        gateways = [each["spec"] for key, each in manifests.items() if key.kind == "Gateway"]
        routes = []
        for key, each in manifests.items():
            if key.kind == "VirtualService" and each["spec"].get("gateways", ["mesh"]) != ["mesh"]:
                for rule in each["spec"]["http"]:
                    routes.append((each["spec"]["hosts"], rule.get("match"), rule.get("route")))
        return gateways, routes

    gateways, routes = exposure(upgrade.before)
    assert "api.lab-1.example.com" in json.dumps(routes)
    assert exposure(upgrade.after) == (gateways, routes)


def test_override_that_pins_the_old_images_is_refused(released, monkeypatch):
    monkeypatch.setenv("PATH", str(build.BIN), prepend=os.pathsep)
    novacron_output(released, "release", "3.7.0")

    result = released.novacron("synth")

    assert result.returncode == 2
    assert "overrides.lab-4" in result.stderr
    assert ":3.6.0 is older than 3.7.0" in result.stderr


def test_upgrade_keeps_a_teams_override_and_its_hold_in_force(upgrade, released):
    good = commit_of(released, "good")
    assert pins(released) == {
        "novacron-lab-lab-2-app-shop": good,
        "novacron-lab-lab-4-app-shop": "held by lab-2",
        "novacron-lab-lab-4-core": good,
    }
    before, after = applications(released), applications(upgrade.repository)
    for name in pins(released).keys() - {"novacron-lab-lab-4-core"}:
        assert after[name] == before[name]


def test_status_lists_the_overrides_in_the_released_applications(merged, released, monkeypatch):
    live = applications(released)
    for name, application in live.items():
        source = application["spec"].get("source", {})
        annotations = application["metadata"].get("annotations", {})
        commit = commit_of(released, "good" if name in pins(released) else "HEAD")
        # Argo CD does not apply the Application of a held region, so it lacks the annotations of the hold.
        if annotations.pop(HELD_BY, None):
            del annotations["argocd.argoproj.io/hook"]
        application["metadata"]["uid"] = name
        sync = {"status": "Synced", "revision": commit, "comparedTo": {"source": source}}
        application["status"] = {"sync": sync, "health": {"status": "Healthy"}}

    denied = AccessDenied(reason="permission denied")
    hub = SimpleNamespace(applications=live.values, get=lambda _: denied, project=lambda _: denied)
    # The program `false` stands for a kubectl that reaches no region.
    kubectl = SimpleNamespace(program="false", context="hub", server=lambda: "https://hub.example.com")
    monkeypatch.setattr(status.contexts, "for_hub", lambda *_: kubectl)
    for module in (status, override_hub):
        monkeypatch.setattr(module, "open_hub", lambda *_: nullcontext(hub))

    output = novacron_output(merged, "status")
    in_effect = rf"^lab/(\S+) in (\S+): the override {commit_of(released, 'good')[:8]} .* is in effect\.(.*)"
    listed = re.findall(in_effect, output, re.MULTILINE)
    assert listed == [("app/shop", "lab-2", " It holds lab-4.")]


def test_override_in_the_fleet_file_can_be_replaced(merged):
    expected = pins(merged) | {"novacron-lab-lab-2-app-shop": commit_of(merged, "bad")}

    novacron_output(merged, *SHOP, "--commit", "bad")
    verdicts = synth_and_diff(merged)

    assert pins(merged) == expected
    (web,) = (each for each in verdicts if each["object"] == "Deployment.apps shop/web")
    assert (web["effect"], web["clusters"]) == ("rolling restart", ["lab/lab-2"])


def test_removing_an_override_from_the_fleet_file_releases_its_held_region(merged):
    novacron_output(merged, *SHOP, "--remove")
    merged.synth()

    assert pins(merged) == {}
