import pytest

from charts_py.contract.supported_versions import is_unsupported, is_unsupported_image
from charts_py.contract.version import VERSION


@pytest.mark.parametrize(
    ("version", "expected"),
    [("1.4.0", True), ("3.6.9", True), ("3.7.0-rc.1", False), ("3.10.0", False), (VERSION, False)],
)
def test_versions_are_compared_by_number(version: str, expected: bool) -> None:
    assert is_unsupported(version) is expected


@pytest.mark.parametrize(
    "reference",
    [
        "novacron/api:3.0.0",
        "novacron/operator:v3.6",
        "registry.example:5000/team/novacron/dwcp-network:3.6.0-arm64@sha256:5e",
        "registry.example/novacron-consensus:3.5.0",
    ],
)
def test_old_release_is_recognized_in_any_registry(reference: str) -> None:
    assert is_unsupported_image(reference)


@pytest.mark.parametrize(
    "reference",
    [
        *("novacron/api:3.7.0", "novacron/api:3.10.0", "novacron/api:3", "novacron/api:1.2.3"),
        *("novacron/api:3e5f0a1", "novacron/api@sha256:5e", "shop/api:3.0.0", "not-novacron/api:3.0.0", ""),
    ],
)
def test_other_tags_and_other_images_are_accepted(reference: str) -> None:
    assert not is_unsupported_image(reference)
