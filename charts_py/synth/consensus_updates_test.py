import pytest
import yaml

from charts_py.causes.attribution import PlacedObject
from charts_py.contract.settings.images import ImagePin, Images
from charts_py.resources.consensus import consensus
from charts_py.resources.consensus.update_strategy import is_updated_by_operator
from charts_py.resources.operator import operator
from charts_py.resources.patch import patched
from charts_py.synth.consensus_updates import with_consensus_checksum
from tests.lab import lab
from tests.repository import Repository


def region_spec(region, **patch):
    (members,) = (each for each in consensus.manifests(region) if each["kind"] == "StatefulSet")
    manifests = [operator.novacron_region(region), patched(members, {"spec": patch})]
    objects = with_consensus_checksum([PlacedObject("core/a", each, "a", each) for each in manifests])
    return objects[0].manifest["spec"]


def test_only_a_patch_of_the_pod_template_changes_the_region():
    region = lab()
    assert region_spec(region, template={"spec": {"nodeSelector": {"disk": "ssd"}}}) != region_spec(region)
    assert region_spec(region, minReadySeconds=20) == region_spec(region)


@pytest.mark.parametrize("tag", [None, "nightly", "1.2.3"])
def test_operator_updates_the_members_whatever_its_tag(tag):
    region = lab(images=Images(operator=ImagePin(tag=tag)))
    assert any(map(is_updated_by_operator, consensus.manifests(region)))
    assert "pods/eviction" in str(operator.manifests(region))
    assert region_spec(region)["monitoring"]["labels"]


@pytest.mark.slow
def test_patch_of_rolling_update_without_a_type_still_synthesizes(tmp_path):
    repository = Repository.copy(tmp_path / "fleet", with_generated=False, only="example")
    patch = "StatefulSet/novacron-consensus: {spec: {updateStrategy: {rollingUpdate: {partition: 1}}}}"
    repository.change("fleet/example.yaml", "    dwcp:\n", f"    patches:\n      {patch}\n    dwcp:\n")

    repository.synth()

    (file,) = repository.root.glob("generated/example/local/core/consensus/StatefulSet*")
    strategy = yaml.safe_load(file.read_text())["spec"]["updateStrategy"]
    assert strategy == {"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}
