"""Parse and compare the versions of container images, Helm charts and programs."""

from __future__ import annotations

import re
from typing import Final

EXACT_VERSION: Final = re.compile(r"v?\d+\.\d+\.\d+(-[\w.-]+)?(\+[\w.-]+)?")
"""Helm treats any other version of a chart as a range."""

# A single number of seven digits or more could be a commit.
_NUMBERS: Final = r"\d{1,18}(?:\.\d{1,18})+|\d{1,6}(?!\.)"
# Unlike in SemVer, any other suffix is not a prerelease: in a tag, it names a variant such as `-alpine`.
_PRERELEASE: Final = r"(?:alpha|beta|dev|pre|preview|rc|snapshot)(?![a-z])[a-z\d.]{0,64}"
_VERSION: Final = re.compile(rf"v?({_NUMBERS})(?:[-.]?({_PRERELEASE})|(?!\w))", re.IGNORECASE | re.ASCII)


def version_numbers(version: str) -> tuple[int, ...]:
    """Return `(1, 33, 2)` for `v1.33.2-eks`, and nothing for a commit, a branch or `latest`."""
    match = _VERSION.match(version)
    return tuple(map(int, match[1].split("."))) if match else ()


def is_older(version: str, other: str) -> bool:
    """Return whether both are versions, and `version` precedes `other`."""
    numbers, other_numbers = version_numbers(version), version_numbers(other)
    if numbers != other_numbers:
        # A floating tag such as 17 is neither older nor newer than 17.2.
        return numbers[: len(other_numbers)] < other_numbers[: len(numbers)]
    prerelease, other_prerelease = _prerelease(version), _prerelease(other)
    return bool(prerelease) and (not other_prerelease or prerelease < other_prerelease)


def _prerelease(version: str) -> list[str]:
    """Return the words and numbers of a prerelease. Numbers are padded, so that rc9 sorts before rc10."""
    match = _VERSION.match(version)
    parts = re.findall(r"\d+|[a-z]+", match[2].lower()) if match and match[2] else []
    return [part.zfill(64) if part.isdigit() else part for part in parts]
