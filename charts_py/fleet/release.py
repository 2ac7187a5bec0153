"""What a fleet file says once a release has reached it: the version, and the digest of each image."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.images import IMAGES as IMAGES
from charts_py.fleet.check import FleetSource
from charts_py.fleet.positions import KeyPath
from charts_py.fleet.problem import FleetError, Problem


@dataclass(frozen=True, kw_only=True)
class Release:
    version: str
    digests: Mapping[str, str]
    """By the images' names. An image without one runs by its tag."""
    registry: str | None = None
    """Where they are, if that changes."""
    tags: Mapping[str, str] = field(default_factory=dict)
    """By the images' names, the tags that differ from the version."""


def running_release(file: FleetSource) -> Release:
    """The release that all regions of an environment run. UserError if they run different builds.

    The registry is not part of it: each environment keeps its own, which may be a mirror.
    """
    first, *others = file.environment.regions
    release = _region_release(first)
    for other in others:
        if _region_release(other) != release:
            raise UserError(
                f"{file.source.file}: regions {first.name} and {other.name} run different builds, "
                "so it is unclear which to promote. Finish the rollout there, or pass VERSION and --digest "
                "instead of --from"
            )
    return release


def _region_release(region: Region) -> Release:
    pins = {image: getattr(region.images, image.replace("-", "_")) for image in IMAGES}
    return Release(
        version=region.version,
        digests={image: pin.digest for image, pin in pins.items() if pin.digest},
        tags={image: pin.tag for image, pin in pins.items() if pin.tag not in (None, region.version)},
    )


def release_values(file: FleetSource, release: Release) -> dict[KeyPath, str]:
    """The values that the release gives to a file.

    FleetError where the file pins an image that the release has no digest for: the pin would win over the new
    version, and the old build would go on running.
    """
    updates: dict[KeyPath, str] = {("version",): release.version}
    if release.registry is not None:
        updates["images", "registry"] = release.registry
    if release.digests or file.root.find(("images", "version")):
        updates["images", "version"] = release.version
    stale = list(_stale_region_pins(file, release))
    for image, key in IMAGES.items():
        pin = ("images", key)
        digest, tag = file.root.find((*pin, "digest")), file.root.find((*pin, "tag"))
        if tag is not None or image in release.tags:
            updates[*pin, "tag"] = release.tags.get(image, release.version)
        if image in release.digests:
            updates[*pin, "digest"] = release.digests[image]
        elif digest is not None:
            message = (
                f"pins another build, which would keep running; pass --digest {image}=..., or remove the key"
            )
            stale.append(file.source.problem(digest.node.mark, (*pin, "digest"), message))
    if stale:
        raise FleetError(stale)
    return updates


def _stale_region_pins(file: FleetSource, release: Release) -> Iterator[Problem]:
    """Regions that would run an old build under the new version."""
    for position, region in enumerate(file.root.value["regions"]):
        for image, key in IMAGES.items():
            pin = (region.get("images") or {}).get(key) or {}
            if (pin.get("tag") or region.get("version") or release.version) != release.version:
                continue
            path = ("regions", position, "images", key, "digest")
            entry = file.root.find(path)
            if entry is not None and entry.node.value not in (None, release.digests.get(image)):
                message = (
                    "pins another build, which would keep running; remove the key, or set the region's "
                    "`version` to the version of that build"
                )
                yield file.source.problem(entry.node.mark, path, message)
