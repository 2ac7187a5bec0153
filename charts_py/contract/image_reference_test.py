import pytest

from charts_py.contract.image_reference import VALID_REFERENCE, Image

DIGEST = "sha256:" + "0" * 64


@pytest.mark.parametrize(
    ("name", "registry", "full_name"),
    [
        ("web", "", "docker.io/library/web"),
        ("shop/web", "", "docker.io/shop/web"),
        ("index.docker.io/web", "index.docker.io", "docker.io/library/web"),
        ("localhost/web", "localhost", "localhost/web"),
        ("Mirror/web", "Mirror", "Mirror/web"),
        ("mirror:5000/shop/web", "mirror:5000", "mirror:5000/shop/web"),
        ("[::1]:5000/web", "[::1]:5000", "[::1]:5000/web"),
    ],
)
def test_reference_is_split_into_its_parts(name, registry, full_name):
    for reference, expected in {
        name: Image(name),
        f"{name}:1.2": Image(name, "1.2"),
        f"{name}@{DIGEST}": Image(name, "", DIGEST),
        f"{name}:1.2@{DIGEST}": Image(name, "1.2", DIGEST),
    }.items():
        image = Image.parse(reference)
        assert VALID_REFERENCE.fullmatch(reference)
        assert (image, image.reference) == (expected, reference)
        assert (image.registry, image.full_name, image.program) == (registry, full_name, "web")
