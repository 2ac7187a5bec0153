import re
from pathlib import Path

import pytest

from charts_py.contract.region import Region
from charts_py.contract.settings.databases import Postgresql, Redis
from charts_py.contract.settings.images import ImagePin, Images
from charts_py.contract.settings.platform import ImagePolicy, Monitoring
from charts_py.resources import image_policy, redis
from charts_py.resources.api import api
from charts_py.resources.postgresql import postgresql
from charts_py.validation.checks.registry import run

PIN = ImagePin(digest="sha256:" + "a" * 64)


def lab(registries, **settings):
    policy = ImagePolicy(registries=registries) if registries else None
    identity = {"environment": "lab", "name": "lab-1", "cluster": "lab-1", "version": "3.7.0"}
    return Region(**identity, image_policy=policy, **settings)


def messages(*, images, registries, patched_expression=None):
    """Return the image-not-allowed messages for a region that has only the API and the image policy."""
    region = lab(registries, images=images)
    manifests = [*api.manifests(region), *image_policy.manifests(region)]
    if patched_expression is not None:
        manifests[-2]["spec"]["variables"][0]["expression"] = patched_expression
    return [each.message for each in run(region.path, manifests) if each.rule == "image-not-allowed"]


def test_any_image_is_accepted_without_a_policy():
    assert messages(images=Images(), registries=None) == []


def test_pinned_image_from_allowed_registry_is_accepted():
    images = Images(registry="ghcr.io/novacron", api=PIN)
    assert messages(images=images, registries=("quay.io/other", "ghcr.io/novacron")) == []


@pytest.mark.parametrize(
    ("images", "expected"),
    [
        (Images(registry="ghcr.io/novacron"), "has no digest"),
        (Images(registry="ghcr.io/novacrons", api=PIN), "is not from any registry in imagePolicy.registries"),
    ],
)
def test_unpinned_image_or_other_registry_is_reported(images, expected):
    (message,) = messages(images=images, registries=("ghcr.io/novacron",))
    assert expected in message


def test_image_policy_applies_to_image_volumes():
    region = lab(("ghcr.io/novacron",), images=Images(registry="ghcr.io/novacron", api=PIN))
    manifests = [*api.manifests(region), *image_policy.manifests(region)]
    (deployment,) = (each for each in manifests if each["kind"] == "Deployment")
    volumes = deployment["spec"]["template"]["spec"]["volumes"]
    volumes.append({"name": "data", "image": {"reference": "ghcr.io/novacron/data:1"}})
    (finding,) = (each for each in run(region.path, manifests) if each.rule == "image-not-allowed")
    assert finding.field == f"spec.template.spec.volumes[{len(volumes) - 1}].image.reference"


def test_patched_image_policy_is_not_evaluated():
    assert (
        messages(images=Images(), registries=("ghcr.io/novacron",), patched_expression="params.registries")
        == []
    )


def test_unpinned_images_of_third_party_operators_are_reported():
    region = lab(
        ("quay.io/opstree", "ghcr.io"),
        monitoring=Monitoring(prometheus=True),
        postgresql=Postgresql(image="ghcr.io/cloudnative-pg/postgresql:18.6"),
        redis=Redis(image=f"quay.io/opstree/redis:v7@{PIN.digest}"),
    )
    manifests = [*image_policy.manifests(region), *postgresql.manifests(region), *redis.manifests(region)]
    findings = [each for each in run(region.path, manifests) if each.rule == "image-not-allowed"]
    assert {(each.object.kind, each.field): each.message.rpartition("; ")[2] for each in findings} == {
        ("Cluster", "spec.imageName"): "pin it in postgresql.image",
        (
            "Pooler",
            "spec.template.spec.containers[0].image",
        ): "pin it in patches.Pooler/novacron-postgresql-pooler",
        ("RedisCluster", "spec.redisExporter.image"): "pin it in patches.RedisCluster/novacron-redis",
    }


def test_docs_name_both_images_that_istio_injects():
    # The sidecar, and the init container that validates the CNI plugin's traffic redirection.
    page = (Path(__file__).parents[4] / "docs/concepts/security-model.md").read_text()
    assert {"`global.proxy.image`", "`global.proxy_init.image`"} <= set(re.findall(r"`[^`\n]+`", page))
