"""Adapt the backups' namespaces and exclusions to the older commit at which an override leaves a region."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from charts_py.contract.accessors import identify
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.repository import GENERATED
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.output.canonical import to_yaml
from charts_py.resources.argocd.deployed import Deployed
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.argocd.overrides import held_regions
from charts_py.resources.backup import exclusions, team_namespaces
from charts_py.synth.committed import Committed
from charts_py.synth.generated_version import Version, read_commit

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult


def with_pinned_namespaces(
    root: Path,
    region: Region,
    built: BuildResult,
    *,
    argocd: ArgoCd,
    layers: Sequence[RegionLayer],
    committed: Committed,
) -> BuildResult:
    """`layers` are those of the whole fleet, with their pinned content."""
    pinned = [each for each in layers if each.region.path == region.path and each.override]
    held = list(_held_layers(region, argocd, layers))
    if not pinned and not held:
        return built
    backup_objects = {
        path: objects[0]
        for path, objects in built.objects.items()
        if team_namespaces.is_generated_schedule(objects[0]) or exclusions.is_policy(objects[0])
    }
    if not backup_objects:
        return built

    paths = [f"{GENERATED}/{region.path}/{path}" for path in backup_objects]
    recorded = [each for old in committed.replaced for each in _read(old, paths)]
    previous = team_namespaces.scheduled(recorded)

    # Git does not show which commit a held layer runs, but its AppProject keeps each namespace it has had.
    namespaces = {name for name in previous if any(_may_use(each, name, committed.deployed) for each in held)}
    excluded: set[str] = set()

    older: list[Manifest] = []
    for layer in pinned:
        if layer.override and layer.pinned and layer.pinned.objects:
            older += _read(read_commit(root.absolute(), layer.override), list(layer.pinned.objects.values()))
            continue
        # A shallow clone lacks the commit. The run that added the override has recorded what it needs.
        namespaces |= previous
        excluded |= exclusions.refused(recorded)

    replaced = {identity for layer in pinned for identity in layer.objects}
    running = [each for each in built.manifests if identify(each) not in replaced]
    namespaces |= team_namespaces.with_volumes(region, [*running, *older])
    excluded |= exclusions.excluded_patterns([*running, *older])

    files, objects = dict(built.files), dict(built.objects)
    for path, manifest in backup_objects.items():
        if exclusions.is_policy(manifest):
            adapted = exclusions.refusing(excluded, manifest)
        else:
            adapted = team_namespaces.including(namespaces, manifest)
        header = files[path].partition(b"\n")[0].decode().removeprefix("# ")
        files[path], objects[path] = to_yaml(adapted, header), (adapted,)
    return replace(built, files=files, objects=objects)


def _held_layers(region: Region, argocd: ArgoCd, layers: Sequence[RegionLayer]) -> Iterator[RegionLayer]:
    """Yield the layers that keep their commit in this region, because an earlier wave has an override."""
    for name, settings in argocd.layers.items():
        if not settings.overrides:
            continue
        by_region = {
            each.region.name: each
            for each in layers
            if each.name == name and each.region.environment == region.environment
        }
        if region.name in held_regions(argocd, name, list(by_region)):
            yield by_region[region.name]


def _may_use(layer: RegionLayer, namespace: str, deployed: Deployed) -> bool:
    application = deployed.applications.get(layer.directory)
    if application is None:
        return False
    grants = deployed.projects.get((application.instance, application.project))
    # The user's own AppProject is not generated, so its namespaces are unknown.
    return grants is None or (application.destination, namespace) in grants.namespaces


def _read(version: Version, paths: Sequence[str]) -> list[Manifest]:
    return [manifest for _, manifest in version.objects([each for each in paths if each in version.paths])]
