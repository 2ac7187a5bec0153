"""The steps of a synth run: read the fleet, build the manifests, validate them together, then write them."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Final

from charts_py.causes.findings import with_causes
from charts_py.causes.fleet_overrides import FleetOverrides
from charts_py.contract import path_checks
from charts_py.contract.finding import SYNTH_WARNING, Finding, Severity, synth_warning
from charts_py.contract.region import Region
from charts_py.contract.repository import APP, ARGOCD, GENERATED, HELM_RECORD_SUFFIX
from charts_py.contract.settings.environment import Environment
from charts_py.fleet import warnings as fleet_warnings
from charts_py.fleet.check import FleetSource
from charts_py.fleet.copied_values import copied_value_warnings
from charts_py.fleet.databases.problems import database_warnings
from charts_py.fleet.empty_keys import empty_key_warnings
from charts_py.fleet.generation_rules import generation_problems
from charts_py.fleet.problem import FleetError
from charts_py.fleet.read import read_for_environment, read_sources
from charts_py.generated_files.override_change import validation_date
from charts_py.inputs.git import path_in_git_repository
from charts_py.output import generator_version
from charts_py.output.index import is_index
from charts_py.output.write_plan import Difference, WritePlan
from charts_py.output.writer import apply_plans, find_output_dirs, plan_all_writes
from charts_py.resources.versions import unsupported_charts
from charts_py.synth.add_on_charts import render_add_ons
from charts_py.synth.add_on_checks import check_add_ons
from charts_py.synth.app_error import AppError
from charts_py.synth.app_record import record_app_run
from charts_py.synth.cache import (
    record_up_to_date,
    record_warning_history,
    record_written_files,
    warning_history,
    written_files,
)
from charts_py.synth.cdk8s_config import skipped_validation_warnings
from charts_py.synth.committed import Committed, read_committed
from charts_py.synth.editor_schema import create_editor_schema, update_editor_schema
from charts_py.synth.fleet_build import Tree, build_tree
from charts_py.synth.ignored_files import find_ignored, ignored_warning
from charts_py.synth.ignored_settings import ignored_setting_warnings, unread_values_warnings
from charts_py.synth.model import HelmReviewer, PlanReviewer, Request, SynthResult
from charts_py.synth.overrides import OverrideError, Overrides
from charts_py.synth.parallelism import region_processes
from charts_py.synth.patch_blame import PatchBlame
from charts_py.synth.pins import pin_warnings, refuse_deletions_by_another_commit
from charts_py.synth.progress import Progress
from charts_py.synth.run_warnings import RunWarnings
from charts_py.synth.session import BuildSession
from charts_py.synth.shared_clusters import shares_a_cluster
from charts_py.synth.team_image_warnings import team_image_warnings
from charts_py.synth.ungated_files import refuse_ungated_files
from charts_py.synth.unpinned_charts import unpinned_chart_warnings
from charts_py.validation.checks.waivers import expiry_warnings, tolerated_expiries
from charts_py.validation.warnings import find_images, has_self_signed_agents, image_warnings, store_facts


def run_pipeline(
    request: Request,
    progress: Progress,
    wait_for_cdk8s: Callable[[], None],
    session: BuildSession | None,
    reviewer: PlanReviewer | None,
    helm_reviewer: HelmReviewer | None,
) -> SynthResult:
    """Run all steps. The caller holds the repository's lock, and may have started cdk8s."""
    # A watch session keeps modules from earlier runs, so only a single run can vouch for every file.
    started_ns = time.time_ns() if session is None else None
    # First, because the fleet files might use keys that only the newer version knows.
    generator_version.refuse_downgrade(request.root)
    create_editor_schema(request.root)

    fleet = request.root / "fleet"
    sources, unusable = _read_supported(fleet, request.environment)
    check_add_ons(sources)
    sources, unrendered = render_add_ons(request.root, sources, request.environment)
    unusable = (*unusable, *unrendered)
    environments = [_with_argocd_folder(file.environment, request.root) for file in sources]
    committed = read_committed(request.root, environments, forget_removed=request.forget_removed)

    installation_warnings = pin_warnings(request.root)
    wait_for_cdk8s()
    commit_overrides = Overrides(request.root, sources, committed.deployed)
    session = session or BuildSession(request.root)
    waiver_date = request.today
    if not request.forget_removed:
        waiver_date = validation_date(request.root, environments, request.today)
    tree, failures = _build(
        replace(request, today=waiver_date), progress, environments, committed, commit_overrides, session
    )
    unusable = (*unusable, *failures)
    if unusable and shares_a_cluster(request.environment, sources, committed.deployed):
        # Without its neighbor, an object that has moved there would look removed, and would be pruned.
        raise FleetError(unusable)

    if not request.check_only:
        update_editor_schema(request.root, environments)

    outcome = SynthResult(units=len(tree.units), built=len(tree.units), unusable=list(unusable))
    overrides = FleetOverrides(fleet, sources, tree.objects)
    patches = PatchBlame(sources, tree.builds, session.schemas)

    def traced(findings: Iterable[Finding]) -> list[Finding]:
        return with_causes((overrides.with_cause(patches.with_cause(each)) for each in findings), sources)

    outcome.findings = traced(tree.findings)
    outcome.blocked = any(blocks(finding, request.environment) for finding in tree.findings)

    selected_warnings = [finding for finding in tree.warnings if blocks(finding, request.environment)]
    outcome.warnings = warnings = RunWarnings(
        skipped_steps=[
            *(tolerated_expiries(environments, request.today) if waiver_date != request.today else ()),
            *installation_warnings,
            *sorted(commit_overrides.warnings),
            *skipped_validation_warnings(request.root),
        ],
        findings=traced(selected_warnings),
        known=warning_history(request.root),
    )
    if not outcome.blocked:
        if _write_tree(request, progress, tree, outcome, reviewer):
            record_up_to_date(request.root)
            if started_ns and not warnings.skipped_steps and path_checks.is_file(request.root / APP):
                record_app_run(request.root, started_ns)
        if helm_reviewer and tree.helm_calls:
            waivers = [waiver for environment in environments for waiver in environment.waivers]
            warnings.fleet = helm_reviewer(request.root, tree.helm_calls, waivers)
        warnings.fleet += _fleet_warnings(request, sources, tree)
        images = find_images(_selected_files(tree, request.environment))
        warnings.images = image_warnings(images, [each.source.file for each in sources])

    if not (outcome.blocked or request.check_only):
        # A run for one environment cannot tell whether the warnings of the others are fixed.
        retained = warnings.known if request.environment else frozenset()
        record_warning_history(request.root, retained | warnings.digests())
    return outcome


def _with_argocd_folder(environment: Environment, root: Path) -> Environment:
    """Default `argocd.folder` to the fleet's path in Git, which Argo CD needs to find the manifests."""
    if environment.argocd.folder is not None:
        return environment
    return replace(environment, argocd=replace(environment.argocd, folder=path_in_git_repository(root)))


def _read_supported(
    fleet: Path, environment: str | None
) -> tuple[tuple[FleetSource, ...], tuple[Finding, ...]]:
    """Return the environments that can be generated, and the problems of the others.

    Only a run for one environment tolerates problems, and only in the others.
    """
    sources, unusable = (
        (read_sources(fleet), ()) if environment is None else read_for_environment(fleet, environment)
    )
    if problems := generation_problems(
        file for file in sources if environment in (None, file.environment.name)
    ):
        raise FleetError(problems)
    supported = tuple(file for file in sources if not generation_problems([file]))
    return supported, (*unusable, *generation_problems(sources))


def _build(
    request: Request,
    progress: Progress,
    environments: Sequence[Environment],
    committed: Committed,
    overrides: Overrides,
    session: BuildSession,
) -> tuple[Tree, list[Finding]]:
    """Build the tree. With `--environment`, leave out any other environment whose app or override fails."""
    problems: list[Finding] = []
    while True:
        try:
            return build_tree(
                environments,
                session=session,
                today=request.today,
                progress=progress,
                committed=committed,
                overrides=overrides,
            ), problems
        except AppError as error:
            if error.region is None or request.environment in (None, error.region.environment):
                raise
            problems += error.problems
            environments = [each for each in environments if each.name != error.region.environment]
        except OverrideError as error:
            if request.environment in (None, error.environment):
                raise
            problems += error.problems
            environments = [each for each in environments if each.name != error.environment]


def _write_tree(
    request: Request,
    progress: Progress,
    tree: Tree,
    outcome: SynthResult,
    reviewer: PlanReviewer | None,
) -> bool:
    """Write the manifests, or only compare them with `check_only`, and record the changes in `outcome`.

    Return whether the files on disk now match the whole fleet.
    """
    warnings = outcome.warnings
    all_plans = _plan_writes(request, progress, tree)
    all_valid = not outcome.findings and not outcome.unusable
    plans = select_plans(all_plans, request.environment, all_valid=all_valid)
    refuse_ungated_files(plans.values(), tree.units.get(ARGOCD, {}))
    for plan in plans.values():
        _record_changes(plan, outcome)

    if request.check_only:
        outcome.differences = _differences(request.root, plans.values())
    else:
        if not request.ignore_pin:
            refuse_deletions_by_another_commit(request.root, plans.values())
        if reviewer is not None:
            warnings.changes = reviewer(request.root, list(plans.values()))
        _apply(request.root, plans)
        if any(path.endswith(HELM_RECORD_SUFFIX) for path in outcome.deleted):
            warnings.skipped_steps.insert(0, _HELM_RECORDS_DELETED)

    if ignored := find_ignored(request.root, plans.values()):
        warnings.skipped_steps.insert(0, ignored_warning(request.root, ignored))
        outcome.ignored = ignored if request.check_only else []

    skipped_units = all_plans.keys() - plans.keys()
    if ARGOCD in skipped_units and all_plans[ARGOCD].differences:
        warnings.skipped_steps.append(ARGOCD_NOT_UPDATED)
    return not (skipped_units or outcome.unusable or outcome.differences)


def _plan_writes(request: Request, progress: Progress, tree: Tree) -> dict[str, WritePlan]:
    """Return a plan for each output directory, including those that the fleet no longer has."""
    units: dict[str, Mapping[str, bytes]] = dict(tree.units)
    obsolete = sorted(_existing_units(request.root) - tree.units.keys())
    for unit in select_units(obsolete, request.environment):
        units[unit] = {}
    progress.phase("write", len(units), f"{GENERATED}/ and {ARGOCD}/")

    # A check overwrites nothing, so it reports even a file without the header as changed.
    replaceable = units if request.check_only else written_files(request.root)
    processes = region_processes(len(units))

    plans = {}
    with closing(plan_all_writes(request.root, units, replaceable, processes=processes)) as planned:
        for plan in planned:
            plans[plan.output_dir] = plan
            progress.advance(plan.output_dir)
    return plans


def _record_changes(plan: WritePlan, outcome: SynthResult) -> None:
    directory = plan.output_dir
    outcome.objects += len(plan.desired)
    outcome.created += [f"{directory}/{path}" for path in plan.create]
    outcome.updated += [f"{directory}/{path}" for path in plan.update]
    outcome.deleted += [f"{directory}/{path}" for path in plan.delete if not is_index(path)]
    outcome.foreign += [f"{directory}/{path}" for path in plan.foreign]


def _differences(root: Path, plans: Iterable[WritePlan]) -> list[Difference]:
    in_manifests = [difference for plan in plans for difference in plan.differences]
    return [*in_manifests, *generator_version.differences(root)]


def _apply(root: Path, plans: Mapping[str, WritePlan]) -> None:
    apply_plans(root, list(plans.values()))
    generator_version.record(root)
    record_written_files(root, {unit: plan.desired for unit, plan in plans.items()})


def _existing_units(root: Path) -> set[str]:
    directory = root / GENERATED
    entries = directory.iterdir() if path_checks.is_dir(directory) else ()
    environments = sorted(entry.name for entry in entries if not path_checks.is_file(entry))
    return {unit for name in environments for unit in find_output_dirs(root, f"{GENERATED}/{name}")}


def _fleet_warnings(request: Request, sources: Sequence[FleetSource], tree: Tree) -> list[Finding]:
    """Return warnings about fleet files that are valid but may cause problems later."""

    def files(region: Region) -> Mapping[str, bytes]:
        return tree.units.get(f"{GENERATED}/{region.path}", {})

    problems = [
        # The summary shows only the first warnings, and without alerts other problems go unnoticed.
        *fleet_warnings.monitoring_replica_warnings(sources),
        *fleet_warnings.monitoring_budget_warnings(sources),
        *fleet_warnings.open_gateway_warnings(sources),
        *empty_key_warnings(sources),
        *ignored_setting_warnings(sources, has_app=path_checks.exists(request.root / APP)),
        *fleet_warnings.certificate_right_warnings(sources),
        *(() if path_checks.exists(request.root / APP) else unread_values_warnings(sources)),
        *fleet_warnings.private_balancer_warnings(sources),
        *fleet_warnings.kubernetes_warnings(sources, unsupported_charts),
        *fleet_warnings.unpinned_warnings(sources, lambda region: find_images(files(region).values())),
        *fleet_warnings.trust_warnings(sources, lambda region: has_self_signed_agents(files(region))),
        *fleet_warnings.min_age_warnings(sources, lambda region: store_facts(files(region))),
        *fleet_warnings.prometheus_volume_warnings(sources),
        *fleet_warnings.unknown_chart_warnings(sources, tree.charts),
        *fleet_warnings.context_warnings(sources),
        *copied_value_warnings(sources),
        *fleet_warnings.gitlab_url_warnings(sources),
        *database_warnings(sources),
        *team_image_warnings(request.root / "fleet", sources, tree.units),
    ]
    unique = dict.fromkeys(problems)  # Every environment reports a line of `_all.yaml`.
    warnings = unpinned_chart_warnings(request.root, tree.unpinned_releases)
    warnings += [warning for build in tree.builds.values() for warning in build.app_warnings]
    warnings += [replace(each, rule=SYNTH_WARNING, severity=Severity.WARNING) for each in unique]
    return warnings + expiry_warnings([source.environment for source in sources], request.today)


def _selected_files(tree: Tree, environment: str | None) -> Iterator[bytes]:
    units = (unit for unit in select_units(tree.units, environment) if unit != ARGOCD)
    return (text for unit in units for text in tree.units[unit].values())


_HELM_RECORDS_DELETED: Final = synth_warning(
    "synth deleted the .helm files in which NovaCron 3.5.0 recorded your Helm values. The Git history may "
    'hold credentials from them. See "Find credentials in .helm files" in the guide to custom constructs.'
)
ARGOCD_NOT_UPDATED: Final = synth_warning(
    "argocd/ was not updated, because it is generated from all environments and another one is invalid or "
    "out of date. If this change adds a region or a kind, Argo CD syncs it only after you run novacron "
    "synth without --environment."
)


def blocks(finding: Finding, environment: str | None) -> bool:
    """Return whether the finding prevents `environment` from being written. None means all environments."""
    return environment is None or finding.cluster.partition("/")[0] == environment


def select_units(units: Iterable[str], environment: str | None) -> list[str]:
    """Return the units of `environment`, which exclude the shared `argocd/`. For None, return all units."""
    return [unit for unit in units if environment is None or unit.startswith(f"{GENERATED}/{environment}/")]


def select_plans(
    plans: Mapping[str, WritePlan], environment: str | None, *, all_valid: bool
) -> dict[str, WritePlan]:
    """Return the plans that a run applies.

    `argocd/` is generated from all environments. It is written along with a single environment only if all
    the others are valid and up to date.
    """
    selected = select_units(plans, environment)
    others_are_current = not any(plans[unit].differences for unit in plans.keys() - {*selected, ARGOCD})
    if ARGOCD in plans and ARGOCD not in selected and all_valid and others_are_current:
        selected.append(ARGOCD)
    return {unit: plans[unit] for unit in selected}
