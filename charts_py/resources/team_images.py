"""Give the user's containers the images that `fleet/images/` lists for their namespace."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract.accessors import text
from charts_py.contract.image_reference import Image
from charts_py.contract.kinds import is_sops_encrypted
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region

_CONTAINER_KEYS: Final = ("containers", "initContainers")


def container_images(value: Any, *, is_container: bool = False) -> Iterator[str]:
    if isinstance(value, list):
        for entry in value:
            yield from container_images(entry, is_container=is_container)
    elif isinstance(value, dict) and is_container:
        yield text(value, "image")
    elif isinstance(value, dict):
        for key, entry in value.items():
            yield from container_images(entry, is_container=key in _CONTAINER_KEYS)


def with_team_images(region: Region, manifest: Manifest) -> Manifest:
    """Return the manifest with each listed image replaced, whichever tag or digest it had."""
    references = region.team_images.get(text(manifest, "metadata", "namespace"))
    if not references or is_sops_encrypted(manifest):
        return manifest
    replaced: Manifest = _replace(manifest, references, is_container=False)
    return replaced


def _replace(value: Any, references: Mapping[str, str], *, is_container: bool) -> Any:
    if isinstance(value, list):
        return [_replace(entry, references, is_container=is_container) for entry in value]
    if not isinstance(value, dict):
        return value
    if is_container:
        reference = references.get(Image.parse(text(value, "image")).name)
        return value if reference is None else {**value, "image": reference}
    return {
        key: _replace(entry, references, is_container=key in _CONTAINER_KEYS) for key, entry in value.items()
    }
