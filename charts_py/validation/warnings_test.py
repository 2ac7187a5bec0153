from charts_py.validation.warnings import find_images, image_warnings

DIGEST = "@sha256:" + "a" * 64


def test_images_are_extracted_from_image_and_image_name_fields() -> None:
    text = b"""\
      containers:
      - image: novacron/api:3.0.0
        name: api
      - name: other
        image: 'registry.example:5000/other:1'
  imageName: ghcr.io/x/postgresql:18
  properties:
    image:
      description: 'An image: of something'
"""
    assert find_images([text, text]) == [
        "ghcr.io/x/postgresql:18",
        "novacron/api:3.0.0",
        "registry.example:5000/other:1",
    ]


def test_image_without_digest_gets_one_warning() -> None:
    files = ["fleet/a.yaml", "fleet/b.yaml"]
    assert image_warnings([f"novacron/api:3.0.0{DIGEST}", f"ghcr.io/x/y:1{DIGEST}"], files) == []
    (tagged,) = image_warnings(["ghcr.io/x/y:1", "localhost/z:2"], files)
    assert tagged.message.startswith("no digest pins ghcr.io/x/y:1 and 1 other image.")
    assert "images." not in tagged.message
    (tagged,) = image_warnings(["ghcr.io/x/novacron/api:3.0.0"], files)
    assert "digest in fleet/*.yaml" in tagged.message


def test_image_without_registry_gets_a_warning_unless_it_is_never_pulled() -> None:
    files = ["fleet/staging.yaml"]
    assert image_warnings(["novacron/api:4.0.0", "docker.io/novacron/operator:4.0.0"], files) == []
    (third_party,) = image_warnings(["redis:alpine"], files)
    assert third_party.message.startswith("nodes will pull redis:alpine from Docker Hub")
