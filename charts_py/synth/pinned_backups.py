"""Adapt the backups' namespaces and exclusions to the older commit at which an override leaves a region."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from charts_py.contract.accessors import identify
from charts_py.contract.finding import Finding
from charts_py.contract.labels import NO_BACKUP
from charts_py.contract.manifest import Manifest, ObjectId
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
from charts_py.validation.checks.rules.backup_volumes import LISTS_EXCLUDED_RULE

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
    unknown = list(held)
    for layer in pinned:
        if layer.override and layer.pinned and layer.pinned.objects:
            older += _read(read_commit(root.absolute(), layer.override), list(layer.pinned.objects.values()))
            continue
        # A shallow clone lacks the commit. The run that added the override has recorded what it needs.
        namespaces |= previous
        excluded |= exclusions.refused(recorded)
        unknown.append(layer)

    # The current objects can exclude a volume or a namespace that the pinned ones use.
    both = [*built.manifests, *older]
    namespaces |= team_namespaces.with_volumes(region, both)
    omitted = team_namespaces.excluded_by_label(both)
    if previous:
        omitted |= _needed_only_by(unknown, region, both) - previous

    replaced = {identity for layer in pinned for identity in layer.objects}
    running = [each for each in built.manifests if identify(each) not in replaced]
    excluded |= exclusions.excluded_patterns([*running, *older])

    files, objects = dict(built.files), dict(built.objects)
    for path, manifest in backup_objects.items():
        if exclusions.is_policy(manifest):
            adapted = exclusions.refusing(excluded, manifest)
        else:
            adapted = team_namespaces.without(omitted, team_namespaces.including(namespaces, manifest))
        header = files[path].partition(b"\n")[0].decode().removeprefix("# ")
        files[path], objects[path] = to_yaml(adapted, header), (adapted,)
    return replace(built, files=files, objects=objects)


def rejected_backup_findings(
    root: Path,
    region: Region,
    built: BuildResult,
    *,
    argocd: ArgoCd,
    layers: Sequence[RegionLayer],
    committed: Committed,
) -> Iterator[Finding]:
    """Yield an error for each excluded Namespace that the Schedules of an older `core` still list.

    Synth cannot change those Schedules, and Velero would reject all of the region's backups.
    """
    pinned = [each for each in layers if each.region.path == region.path and each.override]
    older = [*pinned, *_held_layers(region, argocd, layers)]
    core = next((each for each in older if each.name == "core"), None)
    if core is None:
        return

    if core.pinned.objects:
        schedules = _pinned_objects(root, core, "Schedule")
    else:
        # Git does not show the commit of a held layer, and a shallow clone lacks that of an override.
        files = [
            path for path, each in built.objects.items() if team_namespaces.is_generated_schedule(each[0])
        ]
        paths = [f"{GENERATED}/{region.path}/{path}" for path in files]
        schedules = [each for old in committed.replaced for each in _read(old, paths)]

    replaced = {identity for layer in pinned if layer.pinned.objects for identity in layer.objects}
    running = [each for each in built.manifests if identify(each) not in replaced]
    running += [each for layer in pinned for each in _pinned_objects(root, layer, "Namespace")]
    for name in sorted(team_namespaces.scheduled(schedules) & team_namespaces.excluded_by_label(running)):
        namespace = ObjectId(group="", kind="Namespace", namespace="", name=name)
        fix = "until the override of core is removed, put the label on the namespace's PVCs instead"
        if owner := next((each for each in pinned if namespace in each.pinned.objects), None):
            fix = f"override {owner.name} with a commit without that label, or core with one that has it"
        yield Finding(
            LISTS_EXCLUDED_RULE,
            f"an override keeps Schedules that list {name}, so the label {NO_BACKUP} would make Velero "
            "reject every backup",
            fix,
            cluster=region.path,
            object=namespace,
            field="metadata.labels",
        )


def _pinned_objects(root: Path, layer: RegionLayer, kind: str) -> list[Manifest]:
    paths = [path for identity, path in layer.pinned.objects.items() if identity.kind == kind]
    if not paths or layer.override is None:
        return []
    return _read(read_commit(root.absolute(), layer.override), paths)


def _needed_only_by(layers: Sequence[RegionLayer], region: Region, manifests: Sequence[Manifest]) -> set[str]:
    """At the unknown commit of these layers, such a namespace can be missing or have the exclusion label."""
    own = {identity for layer in layers for identity in layer.objects}
    others = [each for each in manifests if identify(each) not in own]
    needed = team_namespaces.with_volumes(region, others) | set(region.backup.namespaces or ())
    return {each.name for each in own if each.kind == "Namespace"} - needed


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
