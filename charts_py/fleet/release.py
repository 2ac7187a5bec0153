"""Compute the values that `novacron release` writes to a fleet file: the version and the image digests."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from charts_py.contract.accessors import mapping
from charts_py.contract.finding import Finding
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.images import IMAGES
from charts_py.contract.supported_versions import is_unsupported, unsupported_message
from charts_py.contract.version import VERSION
from charts_py.fleet.check import FleetSource
from charts_py.fleet.problem import FleetError
from charts_py.inputs.positions import KeyPath


@dataclass(frozen=True, kw_only=True)
class PlatformRelease:
    """A NovaCron version, and the container image builds that belong to it."""

    version: str
    digests: Mapping[str, str]
    """The digest of each image, by image name. An image without a digest is pulled by tag."""
    registry: str | None = None
    """The new registry of the images, or None to keep the current one."""
    tags: Mapping[str, str] = field(default_factory=dict)
    """The tags that differ from the version, by image name."""
    architecture: str | None = None
    """The CPU architecture of the builds, or None if it is unknown or they have several."""


def running_release(file: FleetSource) -> PlatformRelease:
    """Return the release that all regions of an environment run.

    The registry is not included, because each environment keeps its own, which may be a mirror.

    Raises:
        UserError: The regions run different builds.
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


def _region_release(region: Region) -> PlatformRelease:
    pins = {image: getattr(region.images, image.replace("-", "_")) for image in IMAGES}
    return PlatformRelease(
        version=region.version,
        digests={image: pin.digest for image, pin in pins.items() if pin.digest},
        tags={image: pin.tag for image, pin in pins.items() if pin.tag not in (None, region.version)},
        architecture=region.images.architecture,
    )


def release_values(file: FleetSource, release: PlatformRelease) -> dict[KeyPath, str]:
    """Return the values to set in a fleet file to deploy `release`, by path.

    Raises:
        UserError: The release is too old.
        FleetError: The file pins a digest that the release does not replace. The digest would take precedence
            over the new version, so the old build would keep running.
    """
    if is_unsupported(release.version):
        raise UserError(f"{unsupported_message(release.version)}; release a newer version, such as {VERSION}")

    updates: dict[KeyPath, str] = {("version",): release.version}
    if release.registry is not None:
        updates["images", "registry"] = release.registry
    if release.architecture is not None:
        updates["images", "architecture"] = release.architecture
    if release.digests or file.root.find(("images", "version")):
        updates["images", "version"] = release.version
    stale = list(_stale_region_pins(file, release))
    for image, key in IMAGES.items():
        pin = ("images", key)
        if file.root.find((*pin, "tag")) or image in release.tags:
            updates[*pin, "tag"] = release.tags.get(image, release.version)
        if image in release.digests:
            updates[*pin, "digest"] = release.digests[image]
        elif file.root.find((*pin, "digest")):
            message = (
                f"pins another build, which would keep running; pass --digest {image}=..., or remove the key"
            )
            stale.append(file.problem((*pin, "digest"), message))
    if stale:
        raise FleetError(stale)
    return updates


def _stale_region_pins(file: FleetSource, release: PlatformRelease) -> Iterator[Finding]:
    """Report regions whose own digests would run an old build under the new version."""
    for position, region in enumerate(file.root.value["regions"]):
        for image, key in IMAGES.items():
            pin = mapping(region, "images", key)
            if (pin.get("tag") or region.get("version") or release.version) != release.version:
                continue
            if pin.get("digest") not in (None, release.digests.get(image)):
                message = (
                    "pins another build, which would keep running; remove the key, or set the region's "
                    "`version` to the version of that build"
                )
                yield file.problem(("regions", position, "images", key, "digest"), message)
