"""Builds and validates the manifests of a whole fleet."""

from __future__ import annotations

import datetime
import operator
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import TYPE_CHECKING

from charts_py.causes.attribution import with_app_cause
from charts_py.contract import names
from charts_py.contract.argocd import gate_file
from charts_py.contract.argocd import objects as argo
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.wording import pluralize
from charts_py.contract.program.workers import parallel_map
from charts_py.contract.region import Region
from charts_py.contract.repository import ARGOCD, FORGOTTEN_FILE, GENERATED, layer_directory, path_in_region
from charts_py.contract.settings.delivery import REPOSITORY_ROOT
from charts_py.contract.settings.environment import Environment
from charts_py.output.canonical import provenance_header
from charts_py.output.ownership import with_own_path
from charts_py.resources.argocd import argocd as argocd_files
from charts_py.resources.argocd.add_ons import extra_namespaces
from charts_py.resources.argocd.environment_order import EnvironmentOrder
from charts_py.resources.argocd.layers import (
    LayerObjects,
    RegionLayer,
    application_layer,
    region_layers,
    with_handovers,
)
from charts_py.resources.argocd.patches import refuse_unknown_layers
from charts_py.synth.archive_move import refuse_implied_archive_move, refuse_unordered_archive_move
from charts_py.synth.committed import Committed, forgotten_text
from charts_py.synth.delete_hooks import refuse_delete_hooks
from charts_py.synth.disabled_accounts import with_disabled_accounts
from charts_py.synth.existing_passwords import with_lasting_passwords
from charts_py.synth.grant_history import missing_access_warnings
from charts_py.synth.ingress_gateways import IngressGateways
from charts_py.synth.kept_grants import with_kept_grants, without_revoking_patches
from charts_py.synth.overrides import Overrides
from charts_py.synth.parallelism import region_processes
from charts_py.synth.pinned_backups import with_pinned_namespaces
from charts_py.synth.progress import Progress
from charts_py.synth.region_build import RegionResult, determinism_findings
from charts_py.synth.removals import Removals, find_removals, refuse_stranded_objects
from charts_py.synth.second_build import SecondBuild
from charts_py.synth.session import BuildSession
from charts_py.synth.shared_clusters import built_neighbors, with_neighbors
from charts_py.validation.checks import standbys, synced_objects, waivers
from charts_py.validation.checks.dns_owners import Publishers

if TYPE_CHECKING:
    from charts_py.charts.manifests import HelmCall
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
    objects: Mapping[str, Sequence[Manifest]] = field(default_factory=dict)
    """The final objects, by region."""
    builds: Mapping[str, BuildResult] = field(default_factory=dict)
    """By region."""
    unpinned_releases: Collection[str] = ()
    """The construct paths of the remote Helm charts without an exact version."""
    helm_calls: Sequence[HelmCall] = ()
    """The distinct `cdk8s.Helm` calls of all regions."""


@dataclass(frozen=True, kw_only=True)
class _BuiltFleet:
    """The built regions, in the forms that the later steps need."""

    environments: Sequence[Environment]
    regions: Sequence[Region]
    builds: Mapping[str, BuildResult]
    """By `Region.path`."""

    @cached_property
    def objects_by_file(self) -> dict[str, Sequence[Manifest]]:
        """The objects of each file, by its path in the repository."""
        files = {}
        for region_path, build in self.builds.items():
            for path, objects in build.objects.items():
                files[f"{GENERATED}/{region_path}/{path}"] = objects
        return files

    @cached_property
    def layer_objects(self) -> LayerObjects:
        objects: dict[tuple[str, str, str], list[ObjectId]] = {}
        for region in self.regions:
            for path, manifests in self.builds[region.path].objects.items():
                key = region.environment, region.name, application_layer(region, path)
                objects.setdefault(key, []).extend(map(ObjectId.of, manifests))
        return objects


@dataclass(frozen=True, kw_only=True)
class _ArgoCdOutput:
    files: Mapping[str, bytes] = field(default_factory=dict)
    findings: list[Finding]


def build_tree(
    environments: Sequence[Environment],
    *,
    session: BuildSession,
    today: datetime.date,
    progress: Progress,
    committed: Committed,
    overrides: Overrides,
) -> Tree:
    """Synthesize and validate every region and the Argo CD chart. This loads cdk8s.

    Raises AppError if the user's app fails, and SchemaError for schemas that cannot be read.
    """
    regions = session.regions(environments)
    scope = f"{pluralize(len(regions), 'region')} and the Argo CD files"
    progress.phase("build and validate", len(regions) + 1, scope)
    with SecondBuild(session.root, regions) as second_build:
        return _build_tree(
            environments, regions, session, second_build, today, progress, committed, overrides
        )


def _build_tree(
    environments: Sequence[Environment],
    regions: Sequence[Region],
    session: BuildSession,
    second_build: SecondBuild,
    today: datetime.date,
    progress: Progress,
    committed: Committed,
    overrides: Overrides,
) -> Tree:
    results = session.build_regions(regions, progress, second_build)
    builds = {path: result.built for path, result in results.items()}
    findings_by_cluster = _findings_with_neighbors(regions, results, session)

    for environment in environments:
        for finding in standbys.findings(environment.regions):
            findings_by_cluster[finding.cluster].append(finding)

    publishers = Publishers(regions, {path: build.manifests for path, build in builds.items()})
    for finding in publishers.findings():
        findings_by_cluster[finding.cluster].append(_with_cause(finding, [builds[finding.cluster]]))

    earlier = [*committed.replaced, *committed.applied_commits, *committed.applied]
    for environment in environments:
        builds |= with_lasting_passwords(session.root, environment.regions, builds, earlier)

    by_name = {environment.name: environment for environment in environments}
    written = {}
    for region in regions:
        path = region.path
        kept = with_kept_grants(by_name[region.environment], region, builds, committed, publishers)
        written[path] = with_disabled_accounts(region, kept.built, committed.accounts.get(path, ()))
        findings_by_cluster[path] = without_revoking_patches(findings_by_cluster[path], region, kept.revoked)
    fleet = _BuiltFleet(environments=environments, regions=regions, builds=written)

    layers = _find_layers(fleet, committed, overrides)
    for finding in _placement_findings(fleet, layers):
        findings_by_cluster[finding.cluster].append(finding)

    _refuse_unsafe_removals(fleet, layers, committed)
    removals = find_removals(layers, fleet.objects_by_file, committed)
    layers = _with_hooks_and_handovers(fleet, layers, committed, removals)
    layers = overrides.with_pinned_content(layers)
    for region in regions:
        path, settings = region.path, by_name[region.environment].argocd
        written[path] = with_pinned_namespaces(
            session.root, region, written[path], argocd=settings, layers=layers, committed=committed
        )
    objects = {path: build.manifests for path, build in written.items()}
    gateways = IngressGateways(session.root, layers, objects)
    for region in regions:
        findings_by_cluster[region.path] += gateways.override_findings(region)
    with_load_balancers = gateways.with_load_balancers(environments, committed.deployed)
    fleet = replace(fleet, builds=written, environments=with_load_balancers)
    overrides.warnings.update(missing_access_warnings(session.root, layers, objects))

    argocd = _build_and_check_argocd(fleet, layers, committed, session)
    findings_by_cluster[ARGOCD] = argocd.findings
    region_files = _region_files(fleet, removals.files | _gate_files(fleet, layers))
    session.units = {**region_files, ARGOCD: argocd.files}
    progress.advance(ARGOCD)

    # This comes last, so that the steps above run while the second build does.
    for finding in determinism_findings(second_build, builds):
        findings_by_cluster[finding.cluster].append(finding)

    unwaived = waivers.unwaived_findings(environments, findings_by_cluster, today)
    helm_calls = {repr(call): call for build in builds.values() for call in build.helm_calls}
    return Tree(
        units=session.units,
        findings=[finding for finding in unwaived if finding.severity == "error"],
        warnings=[finding for finding in unwaived if finding.severity == "warning"],
        objects={path: build.manifests for path, build in builds.items()},
        builds=builds,
        unpinned_releases={path for build in builds.values() for path in build.unpinned_releases},
        helm_calls=list(helm_calls.values()),
        charts={path: set(build.charts.values()) for path, build in builds.items()},
    )


def _findings_with_neighbors(
    regions: Sequence[Region], results: Mapping[str, RegionResult], session: BuildSession
) -> dict[str, list[Finding]]:
    builds = {path: result.built for path, result in results.items()}
    findings = {}
    for region in regions:
        own = results[region.path]
        neighbors = built_neighbors(region, builds)
        findings[region.path] = with_neighbors(own.findings, region, own.built, neighbors, session.schemas)
    return findings


def _find_layers(fleet: _BuiltFleet, committed: Committed, overrides: Overrides) -> list[RegionLayer]:
    """Return the layers of all regions. Argo CD syncs each one with its own Application."""
    layers = []
    for environment in fleet.environments:
        own_layers = region_layers(environment, fleet.layer_objects, committed.deployed)
        overrides.refuse_missing_layers(environment.name, own_layers)
        refuse_unknown_layers(environment, own_layers)
        layers += own_layers
    return layers


def _placement_findings(fleet: _BuiltFleet, layers: Sequence[RegionLayer]) -> Iterator[Finding]:
    for environment in fleet.environments:
        own_layers = [layer for layer in layers if layer.region.environment == environment.name]
        for finding in synced_objects.placement_findings(own_layers, environment.argocd):
            yield _with_cause(finding, [fleet.builds[finding.cluster]])


def _refuse_unsafe_removals(fleet: _BuiltFleet, layers: Sequence[RegionLayer], committed: Committed) -> None:
    for version in committed.replaced:
        for region in fleet.regions:
            if region.synced_by_argocd:
                refuse_stranded_objects(region, fleet.builds[region.path].objects, version)
        refuse_delete_hooks(layers, version)

    for environment in fleet.environments:
        for version in committed.applied if environment.argocd.mode == "none" else committed.replaced:
            refuse_implied_archive_move(environment, version)
            refuse_unordered_archive_move(environment, version)


def _with_hooks_and_handovers(
    fleet: _BuiltFleet, layers: Sequence[RegionLayer], committed: Committed, removals: Removals
) -> list[RegionLayer]:
    """Add to each layer what the IDs of its objects do not show."""
    hooks, late_hooks, delete_hooks = {}, {}, {}
    for path, build in fleet.builds.items():
        manifests = list(filter(argo.is_hook, build.manifests))
        hooks[path] = set(map(ObjectId.of, manifests))
        late_hooks[path] = set(map(ObjectId.of, filter(argo.is_late_hook, manifests)))
        delete_hooks[path] = set(map(ObjectId.of, filter(argo.is_delete_hook, manifests)))

    result = []
    for layer in layers:
        with_hooks = replace(
            layer,
            has_only_hooks=hooks[layer.region.path].issuperset(layer.objects),
            has_late_hooks=not late_hooks[layer.region.path].isdisjoint(layer.objects),
            has_delete_hooks=not delete_hooks[layer.region.path].isdisjoint(layer.objects),
        )
        released = removals.released.get(layer.directory, ())
        result.append(with_handovers(with_hooks, committed.deployed, released))
    return result


def _gate_files(fleet: _BuiltFleet, layers: Sequence[RegionLayer]) -> dict[str, bytes]:
    files = {}
    for layer in filter(EnvironmentOrder(fleet.environments, layers).has_gate_file, layers):
        path = f"{layer.directory}/{gate_file.NAME}"
        files[path] = f"// {with_own_path(provenance_header('fleet/'), path)}\n{gate_file.PROGRAM}".encode()
    return files


def _region_files(fleet: _BuiltFleet, other_files: Mapping[str, bytes]) -> dict[str, dict[str, bytes]]:
    """Return the manifests and the other files of the regions, by output directory."""
    units = {f"{GENERATED}/{path}": dict(build.files) for path, build in fleet.builds.items()}
    for path, content in other_files.items():
        relative_path = path_in_region(path)
        units[path.removesuffix(f"/{relative_path}")][relative_path] = content
    return units


def _build_and_check_argocd(
    fleet: _BuiltFleet, layers: Sequence[RegionLayer], committed: Committed, session: BuildSession
) -> _ArgoCdOutput:
    # The first step needs Node.js, and always runs in this process. A worker can take the second.
    steps = [
        partial(_build_argocd, fleet, layers, committed, session),
        partial(_check_argocd, fleet, session),
    ]
    processes = min(len(steps), region_processes(len(fleet.regions)))
    built, checked = parallel_map(operator.call, steps, processes=processes)
    return _ArgoCdOutput(files=built.files, findings=built.findings + checked.findings)


def _build_argocd(
    fleet: _BuiltFleet, layers: Sequence[RegionLayer], committed: Committed, session: BuildSession
) -> _ArgoCdOutput:
    """Return the files of `argocd/`, and the findings of their schemas."""
    dependencies = _chart_dependencies(fleet)
    manifests = argocd_files.layer_files(fleet.environments, layers, committed.deployed, dependencies)
    programs = EnvironmentOrder(fleet.environments, layers).release_programs(_files_by_directory(fleet))
    build = session.build_argocd(manifests, programs)
    findings = session.schemas.run(ARGOCD, fleet.regions[0].kubernetes, build.manifests)

    if not manifests:
        return _ArgoCdOutput(findings=findings)
    return _ArgoCdOutput(files={**build.files, FORGOTTEN_FILE: forgotten_text(committed)}, findings=findings)


def _files_by_directory(fleet: _BuiltFleet) -> dict[str, list[str]]:
    """Return the paths of the manifests, by the directory of the Application that syncs them."""
    files: dict[str, list[str]] = {}
    for region in fleet.regions:
        for path in fleet.builds[region.path].objects:
            directory = layer_directory(region.environment, region.name, application_layer(region, path))
            files.setdefault(directory, []).append(f"{GENERATED}/{region.path}/{path}")
    return files


def _chart_dependencies(fleet: _BuiltFleet) -> dict[str, set[tuple[str, str]]]:
    """Return the dependencies between charts that have their own Applications, by environment."""
    dependencies: dict[str, set[tuple[str, str]]] = {}
    for region in fleet.regions:
        for dependent, required in fleet.builds[region.path].application_dependencies:
            if names.is_chart_layer(dependent) and names.is_chart_layer(required):
                dependencies.setdefault(region.environment, set()).add((dependent, required))
    return dependencies


def _check_argocd(fleet: _BuiltFleet, session: BuildSession) -> _ArgoCdOutput:
    """Return the findings of the rules about Argo CD's objects."""
    # The rules demand least privilege, so they see the files without what is kept for pruning.
    files = dict(fleet.objects_by_file)
    for path, objects in argocd_files.files(fleet.environments, fleet.layer_objects).items():
        files[f"{ARGOCD}/{path}"] = objects

    path_prefixes = set()
    foreign_projects = set()
    for environment in fleet.environments:
        settings = environment.argocd
        if settings.folder and settings.folder != REPOSITORY_ROOT:
            path_prefixes.add(settings.folder)
        if settings.project is not None:
            foreign_projects.add(settings.project)

    findings = session.check_argocd(files, path_prefixes, foreign_projects, extra_namespaces(fleet.regions))
    return _ArgoCdOutput(findings=[_with_cause(finding, fleet.builds.values()) for finding in findings])


def _with_cause(finding: Finding, builds: Iterable[BuildResult]) -> Finding:
    """Return the finding with the line of the user's app that created or patched its object, if any."""
    sources = []
    for build in builds:
        sources += [source for source in build.sources if source.object == finding.object]
    return with_app_cause(finding, sources)
