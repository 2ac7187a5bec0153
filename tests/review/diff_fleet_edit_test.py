"""What `novacron diff` shows to the reviewer of an edited fleet file."""

import json
import shutil

import pytest

from tests.in_process_cli import novacron_output
from tests.repository import Repository, git

FLEET = "fleet/staging.yaml"
ARGOCD_HUB = "argocd: {mode: hub, repoURL: https://example.com/fleet.git}\n"


@pytest.fixture
def committed(tmp_path):
    repository = Repository(root=tmp_path)
    for command in ("init", "synth"):
        novacron_output(repository, command)
    for argv in (("init", "-qb", "main"), ("add", "."), ("commit", "-qm", "start")):
        git(tmp_path, *argv)
    return repository


def append_and_commit(repository, text):
    with (repository.root / FLEET).open("a") as file:
        file.write(text)
    novacron_output(repository, "synth")
    git(repository.root, "add", ".")
    git(repository.root, "commit", "-qm", "extend the fleet")


@pytest.mark.slow
def test_diff_warns_before_synth_and_names_the_cause_after_it(committed):
    assert novacron_output(committed, "diff") == "nothing changes in the clusters\n"
    patch = "Deployment/novacron-api: {spec: {minReadySeconds: 30}}"
    text = (committed.root / FLEET).read_text()
    (committed.root / FLEET).write_text(f"{text}    patches:\n      {patch}\n")
    for form in ((), ("--json",), ("--markdown",), ("--html",)):
        output = novacron_output(committed, "diff", *form)
        assert "is out of date with" in output and "manifests-outdated" in output
    novacron_output(committed, "synth")
    output = novacron_output(committed, "diff")
    line = len(text.splitlines()) + 2
    assert (
        f'    cause: {FLEET}:{line}:57: regions[0].patches["Deployment/novacron-api"].spec.minReady' in output
    )
    assert "out of date" not in output


@pytest.mark.slow
def test_edit_shared_through_a_yaml_anchor_is_shown_once(committed):
    with (committed.root / FLEET).open("a") as file:
        file.write("  - {name: region-2, dwcp: &ours {hde: {compressionLevel: 3}}}\n")
        file.writelines(f"  - {{name: region-{number}, dwcp: *ours}}\n" for number in (3, 4, 5))
    novacron_output(committed, "synth")
    git(committed.root, "add", ".")
    git(committed.root, "commit", "-qm", "more")
    committed.change(FLEET, "compressionLevel: 3", "compressionLevel: 4")
    novacron_output(committed, "synth")
    output = novacron_output(committed, "diff", "main")

    assert output.count("+      compressionLevel: 4") == 2, output  # the NovaCronRegion and the ConfigMap
    assert output.count(f"cause: {FLEET}:") == output.count(f"{FLEET}:")


@pytest.mark.slow
def test_objects_of_a_removed_region_are_reported_as_left_in_the_cluster(committed):
    (region,) = (committed.root / "generated/staging").iterdir()
    shutil.rmtree(region)
    verdicts = json.loads(novacron_output(committed, "diff", "--json"))["verdicts"]
    assert {tuple(each["clusters"]) for each in verdicts} == {(f"staging/{region.name}",)}
    assert {each["effect"] for each in verdicts} == {"left in the cluster"}


@pytest.mark.slow
def test_renamed_region_keeps_its_objects_in_the_same_cluster(committed):
    committed.change(FLEET, "name: region-1", "name: new\n    cluster: region-1")
    novacron_output(committed, "synth")
    output = novacron_output(committed, "diff")
    verdicts = json.loads(novacron_output(committed, "diff", "--json"))["verdicts"]
    effects = {each["object"]: each["effect"] for each in verdicts}
    assert effects["StatefulSet.apps novacron/novacron-consensus"] == "rolling restart"
    assert [name for name, effect in effects.items() if "left" in effect or "pruned" in effect] == [
        "NovaCronRegion.novacron.io novacron/region-1"
    ]
    assert "kubectl delete" not in output


@pytest.mark.slow
def test_region_moved_to_another_cluster_starts_empty_and_orphans_the_old_objects(committed):
    committed.change(FLEET, "name: region-1", "name: region-1\n    cluster: far")
    novacron_output(committed, "synth")
    verdicts = json.loads(novacron_output(committed, "diff", "--json"))["verdicts"]
    consensus = {
        (*each["places"], each["effect"], *(risk["rule"] for risk in each["risks"]))
        for each in verdicts
        if each["object"] == "StatefulSet.apps novacron/novacron-consensus"
    }
    assert consensus == {
        ("region-1", "left in the cluster", "data-left-behind", "left-running"),
        ("far", "created", "region-begins-empty"),
    }
    output = novacron_output(committed, "diff")
    assert "created (the region moves from cluster region-1) in staging/region-1 (cluster far)" in output


def test_diff_reports_an_edit_that_synth_rejects(committed):
    committed.change(FLEET, "minReplicas: 1", "minReplicas: x")
    assert "`novacron synth` fails" in novacron_output(committed, "diff")
