"""Keep a namespace in the Schedules while an override runs a commit that has volumes in it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.repository import GENERATED
from charts_py.output.canonical import to_yaml
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.backup import team_namespaces
from charts_py.synth.generated_version import Version, read_commit

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult


def with_pinned_namespaces(
    root: Path, region: Region, built: BuildResult, layers: Sequence[RegionLayer], replaced: Sequence[Version]
) -> BuildResult:
    """`layers` have their pinned content. `replaced` are the versions that this run replaces."""
    pinned = [each for each in layers if each.region.path == region.path and each.override]
    if not pinned:
        return built
    schedules = {
        path: objects[0]
        for path, objects in built.objects.items()
        if team_namespaces.is_generated_schedule(objects[0])
    }
    if not schedules:
        return built

    # The current objects can exclude a volume or a namespace that the pinned ones use.
    running, namespaces = list(built.manifests), set()
    for layer in pinned:
        if layer.override and layer.pinned and layer.pinned.objects:
            running += _read(
                read_commit(root.absolute(), layer.override), list(layer.pinned.objects.values())
            )
            continue
        # A shallow clone lacks the commit. The run that added the override has recorded its namespaces.
        paths = [f"{GENERATED}/{region.path}/{path}" for path in schedules]
        for version in replaced:
            namespaces |= team_namespaces.scheduled(_read(version, paths))
    namespaces |= team_namespaces.with_volumes(region, running)

    files, objects = dict(built.files), dict(built.objects)
    for path, schedule in schedules.items():
        extended = team_namespaces.including(namespaces, schedule)
        header = files[path].partition(b"\n")[0].decode().removeprefix("# ")
        files[path], objects[path] = to_yaml(extended, header), (extended,)
    return replace(built, files=files, objects=objects)


def _read(version: Version, paths: Sequence[str]) -> list[Manifest]:
    return [manifest for _, manifest in version.objects([each for each in paths if each in version.paths])]
