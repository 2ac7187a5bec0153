"""The delivery operator's manifests tell it where its regions get their images."""

import pytest

from charts_py.contract.accessors import mappings
from charts_py.contract.settings.images import IMAGES, Images
from charts_py.resources.operator import delivery_operator
from dwcp_runtime.operator.decisions.delivery.objects import region_manifests
from dwcp_runtime.operator.decisions.delivery.regions import images_from_environment, regions_from_cluster
from tests.lab import lab

CLUSTER = {"metadata": {"name": "production"}, "spec": {"version": "4.0.0", "regions": [{"name": "east"}]}}


@pytest.mark.parametrize(
    ("images", "prefix", "policy"),
    [
        (Images(), "novacron/", "Never"),
        (Images(registry="r.example/team"), "r.example/team/novacron/", "IfNotPresent"),
        (Images(registry="r.example", flat=True), "r.example/novacron-", "IfNotPresent"),
    ],
)
def test_regions_get_their_images_where_the_delivery_operator_got_its_own(images, prefix, policy):
    (own,) = containers(delivery_operator.manifests(lab(images=images)))
    variables = {each["name"]: each.get("value", "") for each in own["env"]}
    (region, *_) = regions_from_cluster(CLUSTER, images_from_environment(variables))
    delivered = containers(region_manifests(region))
    assert {each["image"].partition(":")[0] for each in delivered} == {prefix + image for image in IMAGES}
    assert {each["imagePullPolicy"] for each in (own, *delivered)} == {policy}


def containers(manifests):
    return [each for item in manifests for each in mappings(item, "spec", "template", "spec", "containers")]
