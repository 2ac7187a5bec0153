"""Applications outlive changes to the list of regions, and their hooks and retries delete nothing unasked."""

import json
import shutil
import subprocess

import pytest
import yaml

from charts_py.application_sets.generators import expand_application_set
from charts_py.contract import labels
from charts_py.contract.argocd.application import RESOURCES_FINALIZER
from charts_py.contract.deletion_protection import with_annotation
from charts_py.contract.manifest import ObjectId
from charts_py.resources.argocd import health
from charts_py.resources.argocd.handover import ignore_rules, skipped_copy, unowned_applications
from charts_py.resources.argocd.rollout import from_jsonnet
from tests.fakes.team_fleet import TeamFleet, claim, config_map, fleet_file
from tests.in_process_cli import novacron, novacron_output
from tests.repository import git

pytestmark = pytest.mark.slow

CORE_SET = "argocd/applicationsets/core/lab.yaml"
SHOP_APPLICATIONS = "argocd/rollouts/lab/app/shop/applications.yaml"


@pytest.fixture
def fleet(tmp_path):
    fleet = TeamFleet.create(tmp_path / "fleet", regions=["one"], applications="separate")
    fleet.set_directory("", config_map("default", "platform"))
    fleet.set_directory("shop", config_map("default"))
    return fleet


def set_regions(fleet, *regions, mode="hub"):
    """Set the regions, each as `NAME` or `NAME:CLUSTER`."""
    settings = yaml.safe_load(fleet_file(applications="separate", mode=mode))
    settings["regions"] = [dict(zip(("name", "cluster"), each.split(":"), strict=False)) for each in regions]
    fleet.write("fleet/lab.yaml", yaml.safe_dump(settings))


def rollout(fleet, layer):
    text = (fleet.root / f"argocd/rollouts/lab/{layer}/applications.jsonnet").read_text()
    return {each["metadata"]["labels"][labels.REGION]: each for each in from_jsonnet(text)}


def waves(fleet, layer="core"):
    applications = rollout(fleet, layer).items()
    return {region: int(each["metadata"]["annotations"][labels.SYNC_WAVE]) for region, each in applications}


def skipped_applications(fleet):
    documents = yaml.safe_load_all((fleet.root / SHOP_APPLICATIONS).read_text())
    return [each["metadata"]["name"] for each in documents if labels.HOOK in each["metadata"]["annotations"]]


def hook(name, annotation, value):
    return with_annotation(config_map("default", name), annotation, value)


def test_previous_parent_keeps_the_application_of_the_first_region_until_that_is_forgotten(fleet):
    fleet.commit()
    installed = fleet.read("argocd/install/argocd-cm.yaml")
    assert health.APPLICATION_KEY in installed["data"]
    set_regions(fleet, "one", "two")
    for _ in range(3):
        fleet.commit()
        parent, kept = expand_application_set(fleet.read(CORE_SET))
        assert parent["metadata"]["finalizers"] == [RESOURCES_FINALIZER]
        assert (kept["metadata"]["name"], kept["metadata"].get("finalizers")) == (
            "novacron-lab-one-core",
            None,
        )
        assert "syncPolicy" not in kept["spec"]
        assert unowned_applications(fleet.read(CORE_SET)) == {"novacron-lab-one-core"}
        assert skipped_applications(fleet) == ["novacron-lab-one-app-shop"]
    assert fleet.read("argocd/install/argocd-cm.yaml") == installed
    fleet.commit("--forget-removed")
    novacron_output(fleet, "synth", "--check")
    assert expand_application_set(fleet.read(CORE_SET)) == [parent]
    assert skipped_applications(fleet) == []


def test_rollout_stays_when_the_second_region_is_reverted(fleet):
    fleet.commit()
    set_regions(fleet, "one", "two")
    fleet.commit()
    git(fleet.root, "revert", "--no-edit", "HEAD")
    novacron_output(fleet, "synth", "--check", code=1)
    for options in ((), ("--forget-removed",), ()):
        fleet.commit(*options)
        novacron_output(fleet, "synth", "--check")
        assert list(rollout(fleet, "core")) == list(rollout(fleet, "app/shop")) == ["one"]


def test_project_of_a_deleted_rollout_stays_until_it_is_forgotten(fleet):
    set_regions(fleet, "one", "two")
    fleet.write("fleet/test.yaml", fleet_file(environment="test", regions=["three"]))
    fleet.write("fleet/manifests/test/objects.yaml", yaml.safe_dump(config_map("default")))
    fleet.commit()
    fleet.set_directory("")
    fleet.commit()
    project = (
        fleet.root / "argocd/applicationsets/core/AppProject.argoproj.io_argocd_novacron-core-rollout.yaml"
    )
    fleet.commit("--forget-removed")
    assert (project.exists(), (fleet.root / CORE_SET).exists()) == (True, False)
    fleet.commit("--forget-removed")
    assert not project.exists()


def test_renamed_regions_sync_after_the_waves_in_which_their_old_names_are_pruned(fleet):
    set_regions(fleet, "one", "two")
    fleet.commit()
    assert waves(fleet) == {"one": 0, "two": 1}
    set_regions(fleet, "east:one", "west:two")
    for options in ((), (), ("--forget-removed",)):
        fleet.commit(*options)
        assert waves(fleet) == waves(fleet, "app/shop") == {"east": 2, "west": 3}


def test_previous_owner_ignores_a_moved_object_until_it_moves_back(fleet):
    set_regions(fleet, "one", "two")
    fleet.set_directory("shop/two", claim("default"))
    fleet.commit()
    fleet.set_directory("shop/two")
    fleet.set_directory("billing/two", claim("default"))
    fleet.commit()
    path = "argocd/applicationsets/app/lab/shop/released_novacron-lab-two-app-shop.yaml"
    (rule,) = fleet.read(path)["spec"]["template"]["spec"]["ignoreDifferences"]
    assert (rule["kind"], rule["name"]) == ("PersistentVolumeClaim", "data")
    assert rollout(fleet, "app/shop")["two"]["spec"]["ignoreDifferences"] == [rule]
    assert "ignoreDifferences" not in rollout(fleet, "app/shop")["one"]["spec"]

    fleet.set_directory("shop/two", claim("default"))
    fleet.set_directory("billing/two")
    fleet.commit()
    assert "ignoreDifferences" not in fleet.read(path)["spec"]["template"]["spec"]
    fleet.commit("--forget-removed")
    assert not list((fleet.root / "argocd").rglob("released_*"))


@pytest.mark.needs("jq")
@pytest.mark.parametrize("karmada_labels", [{}, {"propagationpolicy.karmada.io/permanent-id": "1f0c"}])
def test_ignore_rules_exclude_only_the_identity_the_skip_hook_and_karmadas_label(karmada_labels):
    moved = skipped_copy(with_annotation(claim("default"), labels.SYNC_WAVE, "1"))
    expected = {"name": "data", "namespace": "default", "annotations": {labels.HOOK: "Skip"}}
    moved["metadata"]["labels"] = {"team": "shop", **karmada_labels}
    if karmada_labels:
        expected["labels"] = karmada_labels
    (rule,) = ignore_rules([ObjectId.of(moved)])
    program = " | ".join(f"del({expression})" for expression in rule["jqPathExpressions"])
    compared = json.loads(subprocess.check_output(["jq", program], input=json.dumps(moved), text=True))
    assert compared == {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": expected}


@pytest.mark.parametrize(
    ("mode", "regions"), [("hub", ["one"]), ("hub", ["one", "two"]), ("per-cluster", ["one"])]
)
def test_no_region_retries_a_sync_with_a_newer_commit(fleet, mode, regions):
    set_regions(fleet, *regions, mode=mode)
    fleet.commit()
    texts = [content.decode() for path, content in fleet.generated_files().items() if "argocd/" in path]
    region_texts = [text for text in texts if labels.PRUNES_REMOVED in text]
    assert len(region_texts) == 2
    assert not [text for text in region_texts if "refresh" in text]


def test_helm_delete_hooks_are_omitted(fleet):
    hooks = {
        "uninstall": "pre-delete",
        "cleanup": "post-delete, pre-delete",
        "migrate": "post-delete,pre-upgrade",
    }
    kept = with_annotation(hook("kept", labels.HELM_HOOK, "pre-delete"), labels.HOOK, "PreDelete")
    fleet.set_directory("shop", kept, *(hook(name, labels.HELM_HOOK, value) for name, value in hooks.items()))
    novacron_output(fleet, "synth")
    objects = [fleet.read(file) for file in fleet.root.glob("generated/lab/one/app/shop/own/*.yaml")]
    hooks = {each["metadata"]["name"]: each["metadata"]["annotations"][labels.HELM_HOOK] for each in objects}
    assert hooks == {"kept": "", "migrate": "pre-upgrade"}
    # Argo CD does not count hooks, so it would refuse to prune the last other object.
    assert fleet.read(SHOP_APPLICATIONS)["spec"]["syncPolicy"]["automated"]["allowEmpty"] is True


@pytest.mark.parametrize("mode", ["hub", "per-cluster"])
def test_rename_is_refused_until_the_removal_of_a_delete_hook_is_merged(fleet, mode):
    uninstall = hook("uninstall", labels.HOOK, "PreDelete")
    set_regions(fleet, "one", mode=mode)
    fleet.set_directory("shop", config_map("default"), uninstall)
    fleet.commit()
    git(fleet.root, "checkout", "--quiet", "-b", "change")
    fleet.set_directory("shop", config_map("default"))
    fleet.commit()
    set_regions(fleet, "east:one", mode=mode)
    result = novacron(fleet, "synth")
    assert result.returncode == 2
    assert "ConfigMap default/uninstall" in result.stderr

    git(fleet.root, "branch", "--force", "main")
    fleet.set_directory("shop", config_map("default"), uninstall)
    fleet.commit()
    novacron_output(fleet, "synth", "--check")


@pytest.mark.parametrize("first_options", [(), ("--forget-removed",)])
def test_project_keeps_only_the_removed_cluster_with_a_delete_hook_until_it_is_forgotten(
    fleet, first_options
):
    def allowed_clusters():
        novacron_output(fleet, "synth", "--check")
        (project,) = fleet.root.glob("argocd/applicationsets/app/lab/shop/AppProject*")
        return {each["name"] for each in fleet.read(project)["spec"]["destinations"]}

    set_regions(fleet, "one", "two", "three")
    fleet.set_directory("shop/two", hook("uninstall", labels.HOOK, "PreDelete"))
    fleet.commit()
    set_regions(fleet, "one")
    shutil.rmtree(fleet.root / "fleet/manifests/lab/shop/two")
    for options in (first_options, (), ()):
        fleet.commit(*options)
        assert allowed_clusters() == {"one", "two"}
    fleet.commit("--forget-removed")
    assert allowed_clusters() == {"one"}


def test_change_of_mode_is_refused_while_an_application_has_a_delete_hook(fleet):
    fleet.set_directory("shop", config_map("default"), hook("uninstall", labels.HOOK, "PostDelete"))
    fleet.commit()
    set_regions(fleet, "one", mode="per-cluster")
    assert "ConfigMap default/uninstall" in novacron(fleet, "synth").stderr


def test_object_with_data_that_is_a_hook_is_rejected_with_a_patch_that_fixes_it(fleet):
    fleet.set_directory("shop", with_annotation(claim("default"), labels.HELM_HOOK, "pre-install"))
    output = novacron_output(fleet, "synth", code=1)
    assert "argo-hook-holds-data" in output
    patch = "PersistentVolumeClaim/data: {metadata: {annotations: {helm.sh/hook: null}}}"
    assert patch in " ".join(output.split())
    fleet.write("fleet/lab.yaml", fleet_file(applications="separate", patches=yaml.safe_load(patch)))
    novacron_output(fleet, "synth")
    synced = fleet.read("generated/lab/one/app/shop/own/PersistentVolumeClaim_default_data.yaml")
    assert "Prune=confirm" in synced["metadata"]["annotations"][labels.SYNC_OPTIONS]


def test_object_with_data_that_every_sync_replaces_is_rejected(fleet):
    fleet.set_directory(
        "shop", with_annotation(claim("default"), labels.SYNC_OPTIONS, "Force=true,Replace=true")
    )
    assert "argo-hook-holds-data" in novacron_output(fleet, "synth", code=1)
