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
    region = lab(version="3.6.0")
    assert region_spec(region, template={"spec": {"nodeSelector": {"disk": "ssd"}}}) != region_spec(region)
    assert region_spec(region, minReadySeconds=20) == region_spec(region)


@pytest.mark.parametrize(
    ("version", "tag", "expected"),
    [
        ("3.5.0", None, False),
        ("3.6.0-rc.1", None, True),
        ("3.10.0", "nightly", True),
        ("3.6.0", "3.5.0", False),
        ("3.5.0", "3.6.0", True),
    ],
)
def test_strategy_permissions_and_checksum_follow_the_operator_image(version, tag, expected):
    region = lab(version=version, images=Images(operator=ImagePin(tag=tag)))
    assert any(map(is_updated_by_operator, consensus.manifests(region))) == expected
    assert ("pods/eviction" in str(operator.manifests(region))) == expected
    assert bool(region_spec(region)["monitoring"]["labels"]) == expected


@pytest.mark.slow
def test_patch_of_rolling_update_without_a_type_still_synthesizes(tmp_path):
    repository = Repository.copy(tmp_path / "fleet", with_generated=False, only="example")
    patch = "StatefulSet/novacron-consensus: {spec: {updateStrategy: {rollingUpdate: {partition: 1}}}}"
    repository.change("fleet/example.yaml", "    dwcp:\n", f"    patches:\n      {patch}\n    dwcp:\n")

    repository.synth()

    (file,) = repository.root.glob("generated/example/local/core/consensus/StatefulSet*")
    strategy = yaml.safe_load(file.read_text())["spec"]["updateStrategy"]
    assert strategy == {"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}
