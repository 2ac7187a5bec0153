"""Refuse the regions whose version or image tags are too old for the generated manifests."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.contract.settings.images import IMAGES
from charts_py.contract.supported_versions import (
    OLDEST_VERSION,
    is_unsupported,
    is_unsupported_tag,
    unsupported_message,
)
from charts_py.contract.version import VERSION
from charts_py.fleet.check import FleetSource
from charts_py.fleet.settings_rules import BrokenRule
from charts_py.inputs.positions import KeyPath

_IF_DEPLOYED: Final = (
    f"If a region runs the old version, first upgrade to {OLDEST_VERSION}; see the upgrade notes."
)


def version_findings(region: Region) -> Iterator[BrokenRule]:
    """Yield each setting of a region that selects an unsupported image."""
    for path, subject in _unsupported_settings(region):
        yield BrokenRule(path, f"{unsupported_message(subject)}; set it to {VERSION}")


def version_problems(files: Iterable[FleetSource]) -> list[Finding]:
    """Like `version_findings`, at the lines of the fleet files. A value that regions share appears once."""
    problems: dict[tuple[str, KeyPath], Finding] = {}
    for file in files:
        for region in file.environment.regions:
            for path, subject in _unsupported_settings(region):
                own_path = ("regions", region.position, *path)
                if file.root.find(own_path):
                    # `novacron release` leaves the region's own values unchanged.
                    place, advice = own_path, f"set it to {VERSION}, or remove the key"
                elif file.root.mark_of(path).file:
                    place, advice = path, f"set it to {VERSION}"
                else:
                    place = path
                    advice = f"run `novacron release {VERSION} --environment {region.environment}`"
                message = f"{unsupported_message(subject)}; {advice}. {_IF_DEPLOYED}"
                problems[region.environment, place] = file.problem(place, message)
    return list(problems.values())


def _unsupported_settings(region: Region) -> Iterator[tuple[KeyPath, str]]:
    """Yield the path of each such setting, and the version or image that it selects."""
    if not region.runtime:
        return
    if is_unsupported(region.version):
        yield ("version",), region.version
    for image, key in IMAGES.items():
        tag = getattr(region.images, image.replace("-", "_")).tag
        if tag and is_unsupported_tag(tag):
            yield ("images", key, "tag"), f"the tag {tag}"
