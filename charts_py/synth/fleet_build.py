"""Builds and validates the manifests of a whole fleet."""

from __future__ import annotations

import datetime
import operator
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from charts_py.causes.attribution import with_app_cause
from charts_py.contract import names
from charts_py.contract.argocd import objects as argo
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.wording import pluralize
from charts_py.contract.program.workers import parallel_map
from charts_py.contract.region import Region
from charts_py.contract.repository import ARGOCD, FORGOTTEN_FILE, GENERATED
from charts_py.contract.settings.delivery import REPOSITORY_ROOT
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd import argocd as argocd_files
from charts_py.resources.argocd.layers import (
    LayerObjects,
    RegionLayer,
    application_layer,
    region_layers,
    with_handovers,
)
from charts_py.resources.argocd.patches import refuse_unknown_layers
from charts_py.synth.committed import Committed, forgotten_text
from charts_py.synth.delete_hooks import refuse_delete_hooks
from charts_py.synth.parallelism import region_processes
from charts_py.synth.progress import Progress
from charts_py.synth.removals import Removals, find_removals, refuse_stranded_objects
from charts_py.synth.session import BuildSession
from charts_py.validation.checks import synced_objects, waivers
from charts_py.validation.finding import Finding

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult


@dataclass(frozen=True, kw_only=True)
class Tree:
    """The generated files of a whole fleet, in memory, with the results of their validation."""

    units: Mapping[str, Mapping[str, bytes]]
    """The files of each region and of Argo CD, by output directory."""
    findings: Sequence[Finding]
    """The errors that are not waived."""
    warnings: Sequence[Finding] = ()
    """The findings that do not block a run."""
    charts: Mapping[str, Collection[str]] = field(default_factory=dict)
    """The names that `checks.charts` can refer to, by region."""


def build_tree(
    environments: Sequence[Environment],
    *,
    session: BuildSession,
    today: datetime.date,
    progress: Progress,
    committed: Committed,
) -> Tree:
    """Synthesize and validate every region and the Argo CD chart. This loads cdk8s.

    Raises AppError if the user's app fails, and SchemaError for schemas that cannot be read.
    """
    regions = session.regions(environments)
    scope = f"{pluralize(len(regions), 'region')} and the Argo CD files"
    progress.phase("build and validate", len(regions) + 1, scope)
    results = session.build_regions(regions, progress)
    built = {path: result.built for path, result in results.items()}
    findings_by_cluster = {path: list(result.findings) for path, result in results.items()}

    layer_objects = _layer_objects(regions, built)
    dependencies = _chart_dependencies(regions, built)
    units = {f"{GENERATED}/{path}": dict(result.files) for path, result in built.items()}
    files: dict[str, Sequence[Manifest]] = {}
    for region_path, result in built.items():
        files |= {f"{GENERATED}/{region_path}/{path}": objects for path, objects in result.objects.items()}

    layers = []
    for environment in environments:
        own_layers = region_layers(environment, layer_objects, committed.deployed)
        refuse_unknown_layers(environment, own_layers)
        layers += own_layers
        for finding in synced_objects.placement_findings(own_layers, environment.argocd):
            findings_by_cluster[finding.cluster].append(_with_cause(finding, [built[finding.cluster]]))
    for version in committed.replaced:
        for region in (region for region in regions if region.synced_by_argocd):
            refuse_stranded_objects(region, built[region.path].objects, version)
        refuse_delete_hooks(layers, version)
    removals = find_removals(layers, files, committed)
    for path, content in removals.files.items():
        *unit, relative_path = path.split("/", 3)
        units["/".join(unit)][relative_path] = content
    layers = _with_details(layers, built, committed, removals)

    def build_argocd() -> list[Finding]:
        manifests = argocd_files.layer_files(environments, layers, committed.deployed, dependencies)
        argocd = session.build_argocd(manifests)
        units[ARGOCD] = {**argocd.files, FORGOTTEN_FILE: forgotten_text(committed)} if manifests else {}
        return session.schemas.run(ARGOCD, regions[0].kubernetes, argocd.manifests)

    # Only the first step needs Node.js, so a worker can take the second.
    steps = [build_argocd, lambda: _argocd_findings(session, environments, layer_objects, files)]
    processes = min(len(steps), region_processes(len(regions)))
    findings_by_cluster[ARGOCD], rule_findings = parallel_map(operator.call, steps, processes=processes)
    findings_by_cluster[ARGOCD] += [_with_cause(finding, built.values()) for finding in rule_findings]
    session.units = units
    progress.advance(ARGOCD)
    unwaived = waivers.unwaived_findings(environments, findings_by_cluster, today)
    return Tree(
        units=units,
        findings=[finding for finding in unwaived if finding.severity == "error"],
        warnings=[finding for finding in unwaived if finding.severity == "warning"],
        charts={path: set(result.charts.values()) for path, result in built.items()},
    )


def _with_cause(finding: Finding, builds: Iterable[BuildResult]) -> Finding:
    sources = [source for build in builds for source in build.sources if source.object == finding.object]
    return with_app_cause(finding, sources)


def _layer_objects(regions: Sequence[Region], built: Mapping[str, BuildResult]) -> LayerObjects:
    objects: dict[tuple[str, str, str], list[ObjectId]] = {}
    for region in regions:
        for path, manifests in built[region.path].objects.items():
            key = region.environment, region.name, application_layer(region, path)
            objects.setdefault(key, []).extend(map(ObjectId.of, manifests))
    return objects


def _with_details(
    layers: Sequence[RegionLayer], built: Mapping[str, BuildResult], committed: Committed, removals: Removals
) -> list[RegionLayer]:
    """Add to each layer what the IDs of its objects do not show."""
    hooks = {
        path: {ObjectId.of(manifest) for manifest in result.manifests if argo.is_hook(manifest)}
        for path, result in built.items()
    }
    result = []
    for layer in layers:
        has_only_hooks = all(identity in hooks[layer.region.path] for identity in layer.objects)
        released = removals.released.get(layer.directory, ())
        result.append(
            with_handovers(replace(layer, has_only_hooks=has_only_hooks), committed.deployed, released)
        )
    return result


def _chart_dependencies(
    regions: Sequence[Region], built: Mapping[str, BuildResult]
) -> dict[str, set[tuple[str, str]]]:
    """Return the dependencies between charts that have their own Applications, by environment."""
    dependencies: dict[str, set[tuple[str, str]]] = {}
    for region in regions:
        for pair in built[region.path].application_dependencies:
            if all(map(names.is_chart_layer, pair)):
                dependencies.setdefault(region.environment, set()).add(pair)
    return dependencies


def _argocd_findings(
    session: BuildSession,
    environments: Sequence[Environment],
    layer_objects: LayerObjects,
    generated: Mapping[str, Sequence[Manifest]],
) -> list[Finding]:
    files = dict(generated)
    # The rules demand least privilege, so they see the files without what is kept for pruning.
    for path, objects in argocd_files.files(environments, layer_objects).items():
        files[f"{ARGOCD}/{path}"] = objects
    directories = {each.argocd.folder or REPOSITORY_ROOT for each in environments} - {REPOSITORY_ROOT}
    projects = {each.argocd.project for each in environments if each.argocd.project is not None}
    return session.check_argocd(files, directories, projects)
