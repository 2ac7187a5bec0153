"""`novacron diff` as the reviewer of an edited fleet file reads it."""

import json
import shutil

import pytest

from tests.in_process_cli import ended
from tests.repository import Repository, git

FLEET = "fleet/staging.yaml"


@pytest.fixture
def committed(tmp_path):
    repository = Repository(root=tmp_path)
    for command in ("init", "synth"):
        ended(repository, command)
    for words in (("init", "-qb", "main"), ("add", "."), ("commit", "-qm", "start")):
        git(tmp_path, *words)
    return repository


@pytest.mark.slow
def test_an_edit_without_a_synth_is_told_and_then_where_each_change_comes_from(committed):
    assert ended(committed, "diff") == "nothing changes in the clusters\n"
    patch = "Deployment/novacron-api: {spec: {minReadySeconds: 30}}"
    text = (committed.root / FLEET).read_text()
    (committed.root / FLEET).write_text(f"{text}    patches:\n      {patch}\n")
    for form in ((), ("--json",), ("--markdown",), ("--html",)):
        told = ended(committed, "diff", *form)
        assert "is out of date with" in told
    ended(committed, "synth")
    told = ended(committed, "diff")
    place = len(text.splitlines()) + 2
    assert (
        f'    cause: {FLEET}:{place}:57: regions[0].patches["Deployment/novacron-api"].spec.minReady' in told
    )
    assert "out of date" not in told


@pytest.mark.slow
def test_an_edit_that_regions_share_by_an_anchor_is_told_once(committed):
    with (committed.root / FLEET).open("a") as file:
        file.write("  - {name: region-2, dwcp: &ours {hde: {compressionLevel: 3}}}\n")
        file.writelines(f"  - {{name: region-{number}, dwcp: *ours}}\n" for number in (3, 4, 5))
    ended(committed, "synth")
    git(committed.root, "add", ".")
    git(committed.root, "commit", "-qm", "more")
    committed.change(FLEET, "compressionLevel: 3", "compressionLevel: 4")
    ended(committed, "synth")
    told = ended(committed, "diff", "main")

    assert told.count("+      compressionLevel: 4") == 2, told  # the NovaCronRegion and the ConfigMap
    assert told.count(f"cause: {FLEET}:") == told.count(f"{FLEET}:")


@pytest.mark.slow
def test_what_a_removed_region_ran_is_told_as_left_in_its_cluster(committed):
    (region,) = (committed.root / "generated/staging").iterdir()
    shutil.rmtree(region)
    found = json.loads(ended(committed, "diff", "--json"))["verdicts"]
    assert {tuple(each["clusters"]) for each in found} == {(f"staging/{region.name}",)}
    assert {each["effect"] for each in found} == {"left in the cluster"}


@pytest.mark.slow
def test_a_region_with_another_name_is_the_same_objects_in_its_cluster(committed):
    committed.change(FLEET, "name: region-1", "name: new\n    cluster: region-1")
    ended(committed, "synth")
    told = ended(committed, "diff")
    found = json.loads(ended(committed, "diff", "--json"))["verdicts"]
    effects = {each["object"]: each["effect"] for each in found}
    assert effects["StatefulSet.apps novacron/novacron-consensus"] == "rolling restart"
    assert [name for name, effect in effects.items() if "left" in effect or "pruned" in effect] == [
        "NovaCronRegion.novacron.io novacron/region-1"
    ]
    assert "kubectl delete" not in told


@pytest.mark.slow
def test_a_region_in_another_cluster_begins_there_and_leaves_what_runs(committed):
    committed.change(FLEET, "name: region-1", "name: region-1\n    cluster: far")
    ended(committed, "synth")
    found = json.loads(ended(committed, "diff", "--json"))["verdicts"]
    consensus = {
        (*each["places"], each["effect"], *(risk["rule"] for risk in each["risks"]))
        for each in found
        if each["object"] == "StatefulSet.apps novacron/novacron-consensus"
    }
    assert consensus == {
        ("region-1", "left in the cluster", "data-left-behind", "left-running"),
        ("far", "created", "region-begins-empty"),
    }
    told = ended(committed, "diff")
    assert "created (the region moves from cluster region-1) in staging/region-1 (cluster far)" in told


def test_an_edit_that_synth_refuses_is_told(committed):
    committed.change(FLEET, "minReplicas: 1", "minReplicas: x")
    assert "`novacron synth` fails" in ended(committed, "diff")
