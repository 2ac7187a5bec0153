"""Which versions of NovaCron's images can run the manifests that this version generates."""

from __future__ import annotations

from typing import Final

from charts_py.contract.image_reference import Image
from charts_py.contract.runtime_images import is_runtime_image
from charts_py.contract.version_order import version_numbers

OLDEST_VERSION: Final = "3.7.0"
"""An older image would start, and then misbehave. For example, its operator may never update etcd's pods."""

_OLDEST: Final = version_numbers(OLDEST_VERSION)[:2]
_FIRST_RELEASE: Final = (3, 0)


def is_unsupported(version: str) -> bool:
    numbers = version_numbers(version)
    return bool(numbers) and numbers < _OLDEST


def is_unsupported_tag(tag: str) -> bool:
    """Return whether a tag names an unsupported release. A commit or a user's own number names none."""
    return _FIRST_RELEASE <= version_numbers(tag) < _OLDEST


def is_unsupported_image(reference: str) -> bool:
    """Return whether this is one of NovaCron's images, in any registry, with an unsupported tag."""
    return is_runtime_image(reference) and is_unsupported_tag(Image.parse(reference).tag)


def unsupported_message(subject: str) -> str:
    """Return the start of a refusal. `subject` is a version or an image."""
    return f"{subject} is older than {OLDEST_VERSION}, the oldest supported version of NovaCron"
