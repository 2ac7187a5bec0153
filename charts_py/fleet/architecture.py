"""Decide which CPU architecture the images of a release must have. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.images import ARCHITECTURES
from charts_py.fleet.check import FleetSource


def required_architecture(files: Iterable[FleetSource], version: str) -> str | None:
    """Return the architecture of the regions that a release of `version` reaches, if the fleet records it.

    Raises:
        UserError: The regions need different architectures.
    """
    examples: dict[str, str] = {}
    for file in files:
        for region in _following_regions(file, version).values():
            architecture = region.images.architecture or region.pods.node_selector.get(labels.ARCHITECTURE)
            if architecture is not None and architecture in ARCHITECTURES:
                examples.setdefault(architecture, region.path)

    if len(examples) > 1:
        needs = " and ".join(f"{path} needs {architecture}" for architecture, path in examples.items())
        raise UserError(
            f"a build has one CPU architecture, but {needs}. Publish each environment separately with "
            "--environment; see docs/guides/images.md#build-for-the-nodes-architecture"
        )
    return next(iter(examples), None)


def conflicting_overrides(file: FleetSource, version: str, architecture: str) -> Iterator[Finding]:
    """Report regions that would inherit the new digests, but keep another `images.architecture`."""
    for position in _following_regions(file, version):
        own = text(file.root.value["regions"][position], "images", "architecture")
        if own and own != architecture:
            message = (
                f"is {own}, but the region would get {architecture} images; remove the key, or omit --arch"
            )
            yield file.problem(("regions", position, "images", "architecture"), message)


def _following_regions(file: FleetSource, version: str) -> dict[int, Region]:
    """Return the regions that are not held at another version, by their position in the file."""
    by_name = {region.name: region for region in file.environment.regions}
    regions = {}
    for position, written in enumerate(file.root.value["regions"]):
        if written.get("version") in (None, version):
            regions[position] = by_name[written["name"]]
    return regions
