import hashlib
import json

import pytest

from charts_py.contract.program.user_error import UserError
from images import archive, file_tree
from images.archive import ImageConfig
from images.file_tree import Layer

NAME = "docker.io/novacron/api:3.0.0"


def make_image(architecture="amd64", content=b"files"):
    packed = file_tree.compress(content)
    settings = ImageConfig(
        architecture=architecture,
        created="2026-12-21T02:30:00Z",
        entrypoint=("/usr/local/bin/dwcp-runtime",),
        environment={"PATH": "/usr/bin"},
        labels={"org.opencontainers.image.version": "3.0.0"},
        user=65532,
    )
    return archive.assemble(
        settings, [Layer(diff_id=file_tree.digest(content), compressed=packed, description="all")]
    )


def read_blob(files, descriptor):
    data = files[f"blobs/{descriptor['digest'].replace(':', '/')}"]
    assert len(data) == descriptor["size"]
    return data


def test_archive_stores_every_blob_under_its_digest():
    files = archive.unpack(archive.pack(make_image(), NAME))
    for path, data in files.items():
        if path.startswith("blobs/"):
            assert path == f"blobs/sha256/{hashlib.sha256(data).hexdigest()}"
    (top,) = json.loads(files["index.json"])["manifests"]
    manifest = json.loads(read_blob(files, top))
    config = json.loads(read_blob(files, manifest["config"]))
    (packed,) = (read_blob(files, each) for each in manifest["layers"])
    assert config["rootfs"]["diff_ids"] == [file_tree.digest(b"files")]
    assert file_tree.compress(b"files") == packed
    assert config["config"]["User"] == "65532:65532"
    assert top["digest"] == make_image().digest


def test_image_name_is_in_both_oci_annotations_and_docker_manifest():
    files = archive.unpack(archive.pack(make_image(), NAME))
    (top,) = json.loads(files["index.json"])["manifests"]
    assert set(top["annotations"].values()) == {NAME}
    (docker,) = json.loads(files["manifest.json"])
    assert docker["RepoTags"] == [NAME]
    assert {docker["Config"], *docker["Layers"]} <= set(files)


def test_joined_archive_indexes_the_image_of_each_architecture():
    images = [make_image("amd64"), make_image("arm64", b"others")]
    packed, digest = archive.join_architectures(
        ((each.digest, archive.pack(each, NAME)) for each in images), NAME
    )
    files = archive.unpack(packed)
    (top,) = json.loads(files["index.json"])["manifests"]
    assert top["digest"] == digest
    listed = json.loads(read_blob(files, top))["manifests"]
    assert [each["digest"] for each in listed] == [each.digest for each in images]
    assert [each["platform"]["architecture"] for each in listed] == ["amd64", "arm64"]
    assert all(f"blobs/{name.replace(':', '/')}" in files for image in images for name in image.blobs)


def test_join_rejects_two_archives_of_the_same_architecture():
    archives = [
        (directory, archive.pack(make_image("amd64"), NAME)) for directory in ("built/one", "built/two")
    ]
    with pytest.raises(UserError, match="built/two and built/one are both built for amd64; pass one"):
        archive.join_architectures(archives, NAME)
