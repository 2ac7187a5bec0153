"""Assembles an image from layers and writes it as one file that containerd, Podman and Docker can load.

The file is a tar archive of an OCI image layout
(https://github.com/opencontainers/image-spec/blob/main/image-layout.md). It also contains a `manifest.json`
for Docker's older format.
"""

from __future__ import annotations

import io
import json
import tarfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from charts_py.contract.program.user_error import UserError
from images.file_tree import Layer, digest

MANIFEST_MEDIA_TYPE: Final = "application/vnd.oci.image.manifest.v1+json"
INDEX_MEDIA_TYPE: Final = "application/vnd.oci.image.index.v1+json"
CONFIG_MEDIA_TYPE: Final = "application/vnd.oci.image.config.v1+json"
LAYER_MEDIA_TYPE: Final = "application/vnd.oci.image.layer.v1.tar+zstd"


@dataclass(frozen=True, kw_only=True)
class ImageConfig:
    architecture: str
    created: str
    """A timestamp such as `2026-12-21T02:30:00Z`."""
    entrypoint: Sequence[str]
    environment: Mapping[str, str]
    labels: Mapping[str, str]
    user: int


@dataclass(frozen=True, kw_only=True)
class Image:
    manifest: bytes
    config: str
    """The digest of the image configuration."""
    blobs: Mapping[str, bytes] = field(repr=False)
    layers: tuple[str, ...]

    @property
    def digest(self) -> str:
        """The manifest digest, which identifies the image in every registry."""
        return digest(self.manifest)


def assemble(settings: ImageConfig, layers: Iterable[Layer]) -> Image:
    """Assemble an image from its layers, which are ordered from bottom to top."""
    stacked = tuple(layers)
    config = to_json(
        {
            "architecture": settings.architecture,
            "config": {
                "Entrypoint": list(settings.entrypoint),
                "Env": [f"{name}={value}" for name, value in settings.environment.items()],
                "Labels": dict(settings.labels),
                "User": f"{settings.user}:{settings.user}",
                "WorkingDir": "/",
            },
            "created": settings.created,
            "history": [{"created": settings.created, "created_by": layer.description} for layer in stacked],
            "os": "linux",
            "rootfs": {"diff_ids": [layer.diff_id for layer in stacked], "type": "layers"},
        }
    )
    manifest = to_json(
        {
            "annotations": dict(settings.labels),
            "config": descriptor(config, CONFIG_MEDIA_TYPE),
            "layers": [descriptor(layer.compressed, LAYER_MEDIA_TYPE) for layer in stacked],
            "mediaType": MANIFEST_MEDIA_TYPE,
            "schemaVersion": 2,
        }
    )
    blobs = {digest(layer.compressed): layer.compressed for layer in stacked}
    return Image(
        manifest=manifest,
        config=digest(config),
        layers=tuple(blobs),
        blobs={digest(manifest): manifest, digest(config): config, **blobs},
    )


def pack(image: Image, name: str) -> bytes:
    """Return the archive of a single-architecture image that is tagged with `name`."""
    docker = {
        "Config": _blob_path(image.config),
        "Layers": [_blob_path(layer) for layer in image.layers],
        "RepoTags": [name],
    }
    return _pack_layout(
        descriptor(image.manifest, MANIFEST_MEDIA_TYPE),
        name,
        image.blobs,
        {"manifest.json": to_json([docker])},
    )


def join_architectures(archives: Iterable[tuple[str, bytes]], name: str) -> tuple[bytes, str]:
    """Combine builds of one image into a multi-architecture archive, and return it with its index digest.

    Args:
        archives: The path to show in error messages and the content of each archive.
        name: The full name of the image.

    Raises:
        UserError: Two archives have the same architecture. Nodes would use only the first, and another
            architecture is probably missing.
    """
    blobs: dict[str, bytes] = {}
    manifests = []
    path_by_architecture: dict[str, str] = {}
    for archive_path, content in archives:
        files = unpack(content)
        blobs |= {
            path.removeprefix("blobs/").replace("/", ":"): files[path] for path in files if "blobs/" in path
        }
        (manifest,) = json.loads(files["index.json"])["manifests"]
        config = json.loads(blobs[json.loads(blobs[manifest["digest"]])["config"]["digest"]])
        platform = {key: config[key] for key in ("architecture", "os")}
        architecture = config["architecture"]
        if architecture in path_by_architecture:
            raise UserError(
                f"{archive_path} and {path_by_architecture[architecture]} are both built for {architecture}; "
                "pass one directory per architecture"
            )
        path_by_architecture[architecture] = archive_path
        manifests.append({**descriptor(blobs[manifest["digest"]], MANIFEST_MEDIA_TYPE), "platform": platform})
    index = to_json({"manifests": manifests, "mediaType": INDEX_MEDIA_TYPE, "schemaVersion": 2})
    blobs[digest(index)] = index
    return _pack_layout(descriptor(index, INDEX_MEDIA_TYPE), name, blobs, {}), digest(index)


def unpack(data: bytes) -> dict[str, bytes]:
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        return {member.name: stream.read() for member in tar if (stream := tar.extractfile(member))}


def descriptor(data: bytes, media_type: str) -> dict[str, Any]:
    """Return the OCI descriptor of a blob."""
    return {"digest": digest(data), "mediaType": media_type, "size": len(data)}


def to_json(value: object) -> bytes:
    """Serialize `value` as canonical JSON, so that equal values produce equal bytes."""
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def _pack_layout(
    top: dict[str, Any], name: str, blobs: Mapping[str, bytes], extra_files: Mapping[str, bytes]
) -> bytes:
    # containerd and Podman read the first annotation. Other tools read the second.
    names = {"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name}
    files = {
        "oci-layout": to_json({"imageLayoutVersion": "1.0.0"}),
        "index.json": to_json(
            {"manifests": [{**top, "annotations": names}], "mediaType": INDEX_MEDIA_TYPE, "schemaVersion": 2}
        ),
        **extra_files,
        **{_blob_path(name): data for name, data in sorted(blobs.items())},
    }
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=tarfile.PAX_FORMAT) as tar:
        for path, data in files.items():
            header = tarfile.TarInfo(path)
            header.size = len(data)
            tar.addfile(header, io.BytesIO(data))
    return stream.getvalue()


def _blob_path(name: str) -> str:
    return f"blobs/{name.replace(':', '/')}"
