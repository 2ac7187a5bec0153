"""Recognize NovaCron's container images, and decide whether a node may pull them."""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.image_reference import Image
from charts_py.contract.settings.images import IMAGES

_NAMES: Final = tuple(f"/{names.PRODUCT}{separator}{image}" for image in IMAGES for separator in ("/", "-"))

_LOCAL_PREFIXES: Final = (f"docker.io/{names.PRODUCT}/", "docker.io/library/")
"""Where a runtime looks for a name without a registry. NovaCron does not own these Docker Hub accounts."""


def is_runtime_image(reference: str) -> bool:
    """Return whether this is one of NovaCron's images, in any registry."""
    return f"/{Image.parse(reference).name}".endswith(_NAMES)


def is_local_image(reference: str) -> bool:
    """Return whether this is one of NovaCron's images under a name that must be loaded, and never pulled."""
    return is_runtime_image(reference) and Image.parse(reference).full_name.startswith(_LOCAL_PREFIXES)


def pull_policy(reference: str) -> str:
    """Return the `imagePullPolicy` of a container that NovaCron creates."""
    return "Never" if is_local_image(reference) else "IfNotPresent"
