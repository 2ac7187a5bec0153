"""Warn where `fleet/images/` and the manifests disagree: an unused entry, a discarded tag, or a patch."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from charts_py.contract.finding import Cause, Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import GENERATED
from charts_py.fleet.check import FleetSource
from charts_py.fleet.image_files import REGIONS_KEY, ImageFile, read_image_files
from charts_py.inputs.documents import parse_objects
from charts_py.output.file_names import identity_of_file
from charts_py.resources.team_images import container_images


class _RegionContents(NamedTuple):
    """A region's custom manifests and generated files, each by namespace."""

    manifests: Mapping[str, list[Mapping[str, Any]]]
    files: Mapping[str, list[bytes]]


def team_image_warnings(
    fleet: Path, sources: Sequence[FleetSource], outputs: Mapping[str, Mapping[str, bytes]]
) -> list[Finding]:
    """Return the warnings for all image files. `outputs` has the generated files of each directory."""
    environments = {source.environment.name: source for source in sources}
    by_namespace: dict[str, _RegionContents] = {}
    warnings: list[Finding] = []
    for file in read_image_files(fleet)[0]:
        if file.environment not in environments:
            continue
        source = environments[file.environment]
        contents = {}
        for region in source.environment.regions:
            generated = outputs.get(f"{GENERATED}/{region.path}")
            if generated is None:
                continue
            if region.path not in by_namespace:
                by_namespace[region.path] = _group_by_namespace(region, generated)
            manifests, files = by_namespace[region.path]
            contents[region.name] = files.get(file.namespace, [])
            warnings += _discarded_tags(file, source, region, manifests.get(file.namespace, []))
            warnings += _overridden_entries(file, region, contents[region.name])
        if contents:
            warnings += _unused_entries(file, contents)
    return list(dict.fromkeys(warnings))


def _group_by_namespace(region: Region, generated: Mapping[str, bytes]) -> _RegionContents:
    files: dict[str, list[bytes]] = {}
    for path, content in generated.items():
        if identity := identity_of_file(path):
            files.setdefault(identity.namespace, []).append(content)
    return _RegionContents(group_by(region.manifests, lambda each: ObjectId.of(each).namespace), files)


def _discarded_tags(
    file: ImageFile, source: FleetSource, region: Region, manifests: Sequence[Mapping[str, Any]]
) -> Iterator[Finding]:
    """Report the tags in custom manifests that the file replaces.

    The objects of an app are not checked, because the default tag of a Helm chart cannot be removed.
    """
    entries = file.entries_in(region.name)
    for manifest in manifests:
        for image in container_images(manifest):
            entry = entries.get(Image.parse(image).name)
            if entry is None or image == Image.parse(image).name:
                continue
            if image in (entry.reference, Image.parse(entry.reference)._replace(digest="").reference):
                continue
            path, line = source.origins[region.name][ObjectId.of(manifest)]
            message = (
                f"this overrides {image} in a manifest. Remove the tag there. To run it in one region, "
                f"pin it under the entry's `{REGIONS_KEY}`"
            )
            yield replace(file.problem(entry, message), related=Cause(file=path, line=line))


def _overridden_entries(file: ImageFile, region: Region, contents: Sequence[bytes]) -> Iterator[Finding]:
    """Report the generated containers that run another build than their entry, which a patch can cause."""
    if not region.patches:
        return
    entries = file.entries_in(region.name)
    for content in contents:
        if not any(entry.repository.encode() in content for entry in entries.values()):
            continue
        for identity, manifest in (parse_objects(content) or {}).items():
            for image in container_images(manifest):
                entry = entries.get(Image.parse(image).name)
                if entry is not None and image != entry.reference:
                    yield file.problem(
                        entry,
                        f"a patch overrides this image, so {identity} runs {image} in {region.path}, also "
                        f"after a promotion. Replace the patch with a pin under the entry's `{REGIONS_KEY}`",
                    )


def _unused_entries(file: ImageFile, contents: Mapping[str, Sequence[bytes]]) -> Iterator[Finding]:
    def is_used(reference: str, region: str) -> bool:
        return any(reference.encode() in content for content in contents.get(region, ()))

    for name, entry in file.entries.items():
        remedy = f"set a container's image to {entry.repository} or {name}, or remove the entry"
        if not any(is_used(entry.pins.get(region, entry).reference, region) for region in contents):
            yield file.problem(entry, f"no container in namespace {file.namespace} uses this entry; {remedy}")
            continue
        for region, pin in entry.pins.items():
            if not is_used(pin.reference, region):
                yield file.problem(pin, f"no container in region {region} uses this pin; remove it")
