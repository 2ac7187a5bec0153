"""Find the container images and Helm charts that an object refers to."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from charts_py.contract.accessors import value_at
from charts_py.contract.image_reference import Image

Configuration = Mapping[str, Mapping[str, Any]]


def image_changes(old: Configuration, new: Configuration) -> Iterator[tuple[Image | None, Image | None]]:
    """Yield the old and new image of every container or chart whose image changes, appears or disappears."""
    before, after = find_images(old), find_images(new)
    for path in {**after, **before}:
        if before.get(path) != after.get(path):
            yield before.get(path), after.get(path)


def find_images(configuration: Configuration) -> dict[str, Image]:
    """Return the image of every container and chart, by path."""
    images = {}
    for path, fields in configuration.items():
        image = fields.get("image") or fields.get("imageName")
        if isinstance(image, str):
            images[path] = Image.parse(image)
        elif isinstance(repository := value_at(image, "repository"), str):  # the convention of Helm values
            name = "/".join(filter(None, (str(value_at(image, "registry") or ""), repository)))
            images[path] = Image(
                name, str(value_at(image, "tag") or ""), str(value_at(image, "digest") or "")
            )
        elif isinstance(fields.get("chart"), str) and "targetRevision" in fields:
            name = f"{str(fields.get('repoURL', '')).rpartition('://')[2].rstrip('/')}/{fields['chart']}"
            images[path] = Image(name, str(fields["targetRevision"]), is_chart=True)
    return images


def is_same_build(image: Image, other: Image) -> bool:
    return image.digest == other.digest if image.digest and other.digest else image.tag == other.tag
