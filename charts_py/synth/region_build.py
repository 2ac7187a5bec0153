"""Builds and validates regions. The result for one region does not depend on the others."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.causes.attribution import with_app_cause, with_app_causes
from charts_py.charts.startup import is_cdk8s_loaded
from charts_py.contract import names, path_checks
from charts_py.contract.finding import Finding
from charts_py.contract.program.workers import parallel_map
from charts_py.contract.region import Region
from charts_py.contract.repository import APP, GENERATED
from charts_py.resources import federation
from charts_py.resources.additions import user_objects
from charts_py.resources.prerequisites.region_add_ons import add_on_crds
from charts_py.synth.cache import has_edited_app
from charts_py.synth.parallelism import region_processes
from charts_py.synth.progress import Progress
from charts_py.synth.second_build import SecondBuild
from charts_py.validation.checks import registry, severity, synced_objects
from charts_py.validation.checks.memo import Memo
from charts_py.validation.schemas.check import SchemaCheck

if TYPE_CHECKING:
    from charts_py.synth.builder import Builder, BuildResult

_NO_RUNTIME: Final = (
    "To deploy a region without NovaCron's own workloads, set runtime: false in the fleet file instead of "
    "removing them."
)


@dataclass(frozen=True, kw_only=True)
class RegionResult:
    built: BuildResult
    findings: list[Finding]
    """The errors and warnings, before waivers."""


def build_regions(
    regions: Sequence[Region],
    get_builder: Callable[[], Builder],
    schemas: SchemaCheck,
    root: Path,
    progress: Progress,
    memo: Memo,
    second_build: SecondBuild,
) -> dict[str, RegionResult]:
    """Build and validate any of a fleet's regions, and return the results by `Region.path`.

    `get_builder` loads cdk8s in the process that calls it. Regions whose app has new output are passed to
    `second_build`, and `determinism_findings` returns the outcome. Raises AppError if the user's app fails.
    """
    if path_checks.is_file(root / APP):
        return _build_with_app(regions, get_builder(), schemas, root, progress, memo, second_build)
    results = {}
    with contextlib.closing(_build_without_app(regions, get_builder, schemas, memo)) as completed:
        for region, result in zip(regions, completed, strict=True):
            results[region.path] = result
            progress.advance(region.path)
    return results


def _build_without_app(
    regions: Sequence[Region], get_builder: Callable[[], Builder], schemas: SchemaCheck, memo: Memo
) -> Generator[RegionResult]:
    """Yield the results in order. In a large fleet, each process builds regions with its own Node.js."""

    def validated(region: Region, built: BuildResult) -> RegionResult:
        return RegionResult(built=built, findings=region_findings(region, built, schemas, memo))

    processes = 1 if is_cdk8s_loaded() else region_processes(len(regions))
    if processes > 1:
        yield from parallel_map(
            lambda region: validated(region, get_builder().region(region, None)), regions, processes=processes
        )
        return
    with contextlib.closing(get_builder().regions(regions)) as builds:
        yield from map(validated, regions, builds, strict=False)


def _build_with_app(
    regions: Sequence[Region],
    builder: Builder,
    schemas: SchemaCheck,
    root: Path,
    progress: Progress,
    memo: Memo,
    second_build: SecondBuild,
) -> dict[str, RegionResult]:
    """Run the app in this process and in order, because it may keep state. Workers only validate."""
    from charts_py.synth.user_app import user_app  # This loads cdk8s.

    has_new_region = not all(path_checks.is_dir(root / GENERATED / region.path) for region in regions)
    if has_new_region or has_edited_app(root):
        second_build.start()  # New output is likely, and the process starts while this one loads the app.

    builds: dict[str, BuildResult] = {}
    with user_app(root) as app:
        second_build.note_loaded()
        for region in regions:
            builds[region.path] = builder.region(region, app)
            # Output that equals the last run's is known to be reproducible.
            if not _app_files_unchanged(root / GENERATED / region.path, builds[region.path]):
                second_build.request(region)
            progress.advance(region.path)
    second_build.end_requests()
    return _validate_with_app(regions, builds, builder, schemas, memo)


def determinism_findings(second_build: SecondBuild, builds: Mapping[str, BuildResult]) -> Iterator[Finding]:
    """Wait for the second build, and yield its differences. Raises UserError if it has failed."""
    for path, second_objects in second_build.results().items():
        from charts_py.synth.determinism import differences  # This loads cdk8s.

        for finding in differences(path, builds[path].app_objects, second_objects):
            yield with_app_cause(finding, builds[path].sources)


def _validate_with_app(
    regions: Sequence[Region],
    builds: Mapping[str, BuildResult],
    builder: Builder,
    schemas: SchemaCheck,
    memo: Memo,
) -> dict[str, RegionResult]:
    """Validate the regions, and trace the findings that the app causes to its lines."""

    def validate(region: Region) -> list[Finding]:
        return region_findings(region, builds[region.path], schemas, memo)

    all_findings = list(parallel_map(validate, regions, processes=region_processes(len(regions))))

    results = {}
    for region, findings in zip(regions, all_findings, strict=True):
        built = builds[region.path]
        if built.sources:
            # A patch of one object can break another, so the findings are compared with a plain build.
            without_app = []
            if any(finding.object not in built.created for finding in findings):
                without_app = region_findings(region, builder.region(region, None), schemas, memo)
            findings = with_app_causes(findings, built.sources, without_app, user_objects(region))
        results[region.path] = RegionResult(built=built, findings=[*findings, *built.custom_findings])
    return results


def region_findings(
    region: Region, built: BuildResult, schemas: SchemaCheck, memo: Memo | None = None
) -> list[Finding]:
    """Run the schema check and the built-in rules on one region, before waivers."""
    findings = [
        *schemas.run(region.path, region.kubernetes, built.manifests, add_on_crds=add_on_crds(region)),
        *registry.run_region(
            region, federation.member_cluster_objects(region, built.by_layer()), built.omitted, memo
        ),
        *severity.invalid_settings(region.path, region.checks),
        *synced_objects.findings(region, built.objects),
        *registry.check_file_count(region.path, len(built.manifests), list(built.objects)),
    ]
    findings = [finding for finding in findings if not _is_about_custom_rule(finding, built)]
    for ignored in built.ignored_dependencies:
        findings.append(replace(ignored, rule=registry.DEPENDENCY_IGNORED, cluster=region.path))
    findings = [replace(finding, chart=built.charts.get(finding.object, "")) for finding in findings]
    own_objects = user_objects(region) | built.created
    if findings and region.runtime and not _has_core_workloads(built):
        findings = [
            finding if finding.object in own_objects else finding.with_remark(_NO_RUNTIME)
            for finding in findings
        ]
    return severity.assign_severity(findings, region.checks, own_objects)


def _is_about_custom_rule(finding: Finding, built: BuildResult) -> bool:
    """Return whether the finding rejects a key of `checks.rules` that is one of the app's own rules."""
    return finding.rule == registry.INVALID_SETTING and finding.object.name in built.custom_rules


def _has_core_workloads(built: BuildResult) -> bool:
    return any(manifest["metadata"]["name"] in (names.API, names.CONSENSUS) for manifest in built.manifests)


def _app_files_unchanged(directory: Path, built: BuildResult) -> bool:
    try:
        return all((directory / path).read_bytes() == built.files[path] for path in built.app_files)
    except OSError:
        return False
