"""Turns what cdk8s synthesizes into files. Importing this module starts Node."""

from __future__ import annotations

import sys
from collections.abc import Generator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from typing import Final

from msgspec import structs

from charts_py.causes.app_sources import AppSource, source_of
from charts_py.causes.attribution import PlacedObject, app_sources, charts_of, with_app_cause
from charts_py.charts.manifests import HelmCall, synthesize
from charts_py.charts.region import ArgoCdChart, RegionApp, empty_app, rules_of
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import APP, ARGOCD, USER_COMPONENT
from charts_py.fleet.custom_manifests import MANIFESTS_DIR
from charts_py.output.canonical import provenance_header, to_yaml
from charts_py.output.file_names import PlacementError, assign_paths
from charts_py.output.ownership import with_own_path
from charts_py.resources.argocd import argocd
from charts_py.resources.argocd.install import installer_settings
from charts_py.synth.config_checksums import with_config_checksums
from charts_py.synth.consensus_updates import with_consensus_checksum, with_customized_rolling_update
from charts_py.synth.coverage_scope import with_final_coverage_scope
from charts_py.synth.determinism import AppObjects, app_objects
from charts_py.synth.early_hooks import with_credentials_before_hooks
from charts_py.synth.placement import (
    InvalidObjectError,
    place_objects,
    removed_objects,
    without_repeated_crds,
)
from charts_py.synth.sync_waves import with_sync_waves
from charts_py.synth.team_backups import with_team_backups
from charts_py.synth.user_app import AppOutput, UserApp
from charts_py.synth.volume_policy import with_final_volume_policy
from charts_py.validation.checks.custom_rules import custom_findings
from charts_py.validation.schemas.check import SchemaCheck

_SWITCH_INTERVAL_SECONDS: Final = 0.0002
"""About one call to Node. With Python's default of 5 ms, each call would wait that long for the GIL."""


@dataclass(frozen=True, kw_only=True)
class BuildResult:
    """The files and objects of one output directory: a region, or `argocd/`.

    Paths are relative to that directory.
    """

    files: Mapping[str, bytes]
    objects: Mapping[str, Sequence[Manifest]]
    """By file. This includes the objects that a Jsonnet program generates when Argo CD runs it."""
    omitted: frozenset[ObjectId] = frozenset()
    """The objects that a patch deletes or that `existing` replaces."""
    created: frozenset[ObjectId] = frozenset()
    """The objects that the user's app created."""
    app_manifests: Sequence[Manifest] = ()
    """As in `Placement`."""
    charts: Mapping[ObjectId, str] = field(default_factory=dict)
    """The value of `Finding.chart` for each object that has one."""
    unpinned_releases: Sequence[str] = ()
    app_warnings: Sequence[Finding] = ()
    helm_calls: Sequence[HelmCall] = ()
    ignored_dependencies: Sequence[Finding] = ()
    application_dependencies: frozenset[tuple[str, str]] = frozenset()
    """Each Application that depends on another one, with that Application."""
    sources: Sequence[AppSource] = ()
    """The effects of the user's app."""
    app_objects: AppObjects = field(default_factory=dict)
    app_files: Sequence[str] = ()
    """The files whose content depends on the user's app."""
    custom_rules: frozenset[str] = frozenset()
    """The IDs of the rules that the user's app added."""
    custom_findings: Sequence[Finding] = ()

    @property
    def manifests(self) -> list[Manifest]:
        return [manifest for file_objects in self.objects.values() for manifest in file_objects]

    def by_layer(self) -> dict[str, list[Manifest]]:
        layers: dict[str, list[Manifest]] = {}
        for path, manifests in self.objects.items():
            layers.setdefault(path.partition("/")[0], []).extend(manifests)
        return layers


class Builder:
    """Builds the files of one run. An object that several regions share is serialized once."""

    def __init__(self, schemas: SchemaCheck) -> None:
        self._schemas = schemas
        self._documents: dict[tuple[int, str], tuple[Manifest, bytes]] = {}
        """Keyed by `id`, because equal unmodified objects are the same dictionary. Storing the manifest
        prevents the reuse of its `id`.
        """

    def regions(self, regions: Sequence[Region]) -> Generator[BuildResult]:
        """Build regions without a user's app, in order. Close the generator before calling cdk8s again.

        A thread synthesizes the next regions while the caller validates this one, so Node works on a second
        core. jsii is not thread-safe, so the caller must not use it meanwhile.
        """
        interval = sys.getswitchinterval()
        sys.setswitchinterval(_SWITCH_INTERVAL_SECONDS)
        worker = ThreadPoolExecutor(max_workers=1, thread_name_prefix="cdk8s")
        try:
            yield from map(self.files, worker.map(_plain_app, regions))
        finally:
            worker.shutdown(cancel_futures=True)
            sys.setswitchinterval(interval)

    def region(self, region: Region, user_app: UserApp | None) -> BuildResult:
        """Build a region with the user's app, or with a plain RegionApp. Raises AppError."""
        if user_app is None:
            return self.files(_plain_app(region))
        output = user_app.run(region)
        try:
            built = self.files(output)
        except InvalidObjectError as error:
            raise output.error(error.path, error.reason) from error
        with user_app.running(region):
            return with_custom_findings(built, output.app)

    def files(self, output: AppOutput) -> BuildResult:
        """Return the files of a synthesized app. Raises InvalidObjectError."""
        placement = place_objects(output.app, output.objects, self._schemas)
        objects = without_repeated_crds(placement.objects, output.structure.releases)
        dependencies = output.structure.dependencies
        objects = with_final_coverage_scope(output.app.region, objects)
        objects = with_team_backups(output.app.region, objects)
        objects = with_customized_rolling_update(objects)
        objects = with_consensus_checksum(with_config_checksums(objects))
        objects = with_final_volume_policy(output.app.region, objects)
        ordering = with_sync_waves(output.app.region, objects, dependencies)
        objects = with_credentials_before_hooks(output.app.region, ordering.objects)
        placed = _by_file(objects)
        environment = output.app.region.environment
        files = {
            path: self._document(each.manifest, _header(each, environment)) for path, each in placed.items()
        }
        kubernetes = output.app.region.kubernetes
        built = BuildResult(
            files=files,
            objects={path: (each.manifest,) for path, each in placed.items()},
            omitted=placement.omitted,
            app_manifests=placement.app_manifests,
            charts=charts_of(objects, output.structure.releases),
            unpinned_releases=output.structure.unpinned,
            app_warnings=output.warnings,
            helm_calls=[structs.replace(call, kubernetes=kubernetes) for call in output.structure.helm_calls],
            ignored_dependencies=ordering.problems,
            application_dependencies=ordering.application_dependencies,
            created=frozenset(ObjectId.of(each.manifest) for each in objects if each.original is None),
        )
        if not output.calls:
            return built
        sources = app_sources(output.calls, objects, removed_objects(output.app, output.objects))
        app_files = [path for path, each in placed.items() if each.manifest is not each.original]
        return replace(built, sources=sources, app_objects=app_objects(output.objects), app_files=app_files)

    def argocd(self, manifests_by_file: argocd.Files, release_programs: Mapping[str, str]) -> BuildResult:
        def header(path: str) -> str:
            return with_own_path(provenance_header("fleet/"), f"{ARGOCD}/{path}")

        objects = ArgoCdChart(empty_app(), manifests_by_file).files()
        files = {}
        for path, manifests in objects.items():
            files[path] = _join_documents([to_yaml(manifest, header(path)) for manifest in manifests])
        for path, text in {**argocd.jsonnet_programs(objects), **release_programs}.items():
            files[path] = f"// {header(path)}\n{text}".encode()
        for path, settings in installer_settings(objects).items():
            files[path] = to_yaml(settings, header(path))
        return BuildResult(files=files, objects=objects)

    def _document(self, manifest: Manifest, header: str) -> bytes:
        key = id(manifest), header
        if key not in self._documents:
            self._documents[key] = manifest, to_yaml(manifest, header)
        return self._documents[key][1]


def with_custom_findings(built: BuildResult, app: RegionApp) -> BuildResult:
    """Run the app's own rules. A finding gets a line of the app if the app sets its field."""
    rules = rules_of(app)
    findings = []
    sources = group_by(built.sources, lambda source: source.object)
    for finding in custom_findings(rules.values(), app.region, built.manifests, built.charts):
        source = source_of(sources.get(finding.object, ()), finding.object, finding.field)
        findings.append(with_app_cause(finding, [source]) if source else finding)
    return replace(built, custom_rules=frozenset(rules), custom_findings=findings)


def _plain_app(region: Region) -> AppOutput:
    app = RegionApp(region)
    return AppOutput(app, synthesize(app))


def _by_file(objects: Sequence[PlacedObject]) -> dict[str, PlacedObject]:
    try:
        return dict(
            zip(assign_paths((each.directory, each.manifest) for each in objects), objects, strict=True)
        )
    except PlacementError as error:
        culprit = objects[error.index]
        if culprit.manifest is culprit.original:
            raise
        raise InvalidObjectError(culprit.path, str(error)) from error


def _header(placed: PlacedObject, environment: str) -> str:
    if placed.original is None:
        return provenance_header(APP)
    is_user_manifest = placed.directory.endswith(f"/{USER_COMPONENT}")
    source = f"fleet/{MANIFESTS_DIR}/{environment}/" if is_user_manifest else f"fleet/{environment}.yaml"
    return provenance_header(source if placed.manifest is placed.original else f"{source} and {APP}")


def _join_documents(documents: list[bytes]) -> bytes:
    """Join several objects into one file for `kubectl apply -f`, with the header only once."""
    first, *others = documents
    return b"---\n".join([first, *(document.partition(b"\n")[2] for document in others)])
