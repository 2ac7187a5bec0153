import pytest

from charts_py.contract.runtime_images import pull_policy
from charts_py.contract.settings.images import IMAGES, ImagePin, Images


@pytest.mark.parametrize("flat", [False, True])
@pytest.mark.parametrize(
    ("registry", "policy"),
    [
        *((registry, "Never") for registry in (None, "docker.io", "index.docker.io", "docker.io/novacron")),
        *((registry, "IfNotPresent") for registry in ("docker.io/acme", "mirror.example", "localhost:5000")),
    ],
)
def test_image_is_pulled_only_from_a_registry_path_that_the_user_names(registry, flat, policy):
    images = Images(registry=registry, flat=flat, api=ImagePin(digest="sha256:" + "5e" * 32))
    assert {pull_policy(images.reference(image, "4.0.0")) for image in IMAGES} == {policy}


def test_third_party_image_is_pulled_from_docker_hub():
    assert pull_policy("docker.io/library/redis:8") == "IfNotPresent"
