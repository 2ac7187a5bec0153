"""Read the fleet, build everything, check it as a whole, and only then publish."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from charts_py.contract.repository import ARGOCD, EDITOR_SCHEMA, GENERATED, folder_of_part
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.check import FleetSource
from charts_py.fleet.fleet_schema import fleet_schema_text
from charts_py.fleet.problem import Problem
from charts_py.fleet.read import read_beside, read_sources
from charts_py.fleet.warnings import small_member_warnings, trust_warnings, unpinned_warnings
from charts_py.review.destination_files import delivery_files
from charts_py.review.destinations import Landing, Side, hub_clusters, is_delivery, projects
from charts_py.review.git_tree import ChangedFile, beside, read
from charts_py.synth.cache import remember, write_cache_file
from charts_py.synth.git_paths import git_folder, with_folder
from charts_py.synth.progress import Progress
from charts_py.synth.run import Request, SynthResult
from charts_py.synth.tree import Tree, build_tree
from charts_py.tree import generator_version
from charts_py.tree.checks.severity import warning_lines
from charts_py.tree.checks.waivers import ending
from charts_py.tree.finding import Finding
from charts_py.tree.warnings import images, of_images, of_policies
from charts_py.tree.write_plan import Plan
from charts_py.tree.writer import apply, find_units, plan


def synthesise(request: Request, progress: Progress, wait_for_cdk8s: Callable[[], None]) -> SynthResult:
    # First, because the fleet files might use keys that only the newer version knows.
    generator_version.refuse_downgrade(request.root)
    write_cache_file(request.root / EDITOR_SCHEMA, fleet_schema_text().encode())
    fleet = request.root / "fleet"
    sources, unusable = (
        (read_sources(fleet), ()) if request.environment is None else read_beside(fleet, request.environment)
    )
    environments = with_folder([file.environment for file in sources], git_folder(request.root))
    wait_for_cdk8s()
    tree, failures = _build(request, progress, environments)
    unusable = (*unusable, *failures)
    outcome = SynthResult(units=len(tree.units), built=len(tree.units), unusable=list(unusable))
    outcome.findings = _with_causes(tree, sources)
    outcome.warnings = _finding_warnings(tree, sources, request.environment)
    outcome.blocked = any(blocks(finding, request.environment) for finding in tree.findings)
    if not outcome.blocked:
        if _publish(request, progress, tree, outcome):
            remember(request.root)
        outcome.warnings += _remarks(request, sources)
        fleet_files = [each.source.file for each in sources]
        outcome.warnings += of_images(images(_chosen_files(tree, request.environment)), fleet_files)
    return outcome


def _build(
    request: Request, progress: Progress, environments: Sequence[Environment]
) -> tuple[Tree, list[Problem]]:
    """Build the tree. With `--environment`, leave out any other environment for which the app fails."""
    from charts_py.synth.user_app import AppError

    problems: list[Problem] = []
    while True:
        try:
            return build_tree(
                environments, root=request.root, today=request.today, progress=progress
            ), problems
        except AppError as error:
            if error.region is None or request.environment in (None, error.region.environment):
                raise
            problems += error.problems
            environments = [each for each in environments if each.name != error.region.environment]


def _publish(request: Request, progress: Progress, tree: Tree, outcome: SynthResult) -> bool:
    """Whether the published tree is now all that the fleet says."""
    left = wanted(sorted(_published_units(request.root) - tree.units.keys()), request.environment)
    gone: dict[str, Mapping[str, bytes]] = {unit: {} for unit in left}
    progress.phase("write", len(tree.units) + len(gone))
    every = {}
    for unit, files in {**tree.units, **gone}.items():
        every[unit] = plan(request.root, unit, files)
        progress.advance(unit)
    plans = published(every, request.environment, sound=not outcome.findings and not outcome.unusable)
    for unit, made in plans.items():
        outcome.objects += len(made.desired)
        outcome.created += [f"{unit}/{path}" for path in made.create]
        outcome.updated += [f"{unit}/{path}" for path in made.update]
        outcome.deleted += [f"{unit}/{path}" for path in made.delete]
        outcome.foreign += [f"{unit}/{path}" for path in made.foreign]
    if request.check_only:
        outcome.differences = [difference for made in plans.values() for difference in made.differences]
        outcome.differences += generator_version.differences(request.root)
    else:
        outcome.warnings += warnings(request.root, plans.values())
        apply(request.root, list(plans.values()))
        generator_version.record(request.root)
    if ARGOCD in every and ARGOCD not in plans and every[ARGOCD].differences:
        outcome.warnings.append(ARGOCD_KEPT)
    return plans.keys() == every.keys() and not outcome.unusable and not outcome.differences


def _published_units(root: Path) -> set[str]:
    folder = root / GENERATED
    entries = folder.iterdir() if folder.is_dir() else ()
    environments = sorted(entry.name for entry in entries if not entry.is_file())
    return {unit for name in environments for unit in find_units(root, f"{GENERATED}/{name}")}


def _with_causes(tree: Tree, sources: Sequence[FleetSource]) -> list[Finding]:
    if not tree.findings:
        return []
    # Only a run that found something needs to know where everything stands.
    from charts_py.synth.causes import with_causes

    return with_causes(tree.findings, sources)


def _finding_warnings(tree: Tree, sources: Sequence[FleetSource], environment: str | None) -> list[str]:
    findings = [finding for finding in tree.warnings if blocks(finding, environment)]
    if not findings:
        return []
    from charts_py.synth.causes import with_causes

    return warning_lines(with_causes(findings, sources))


def _remarks(request: Request, sources: Sequence[FleetSource]) -> list[str]:
    """What people should know of the fleet files, though nothing is wrong yet."""
    found = [
        problem.headline()
        for remarks in (unpinned_warnings, trust_warnings, small_member_warnings)
        for problem in remarks(sources)
    ]
    found += of_policies(region for source in sources for region in source.environment.regions)
    return [*found, *(line for source in sources for line in ending(source.environment, request.today))]


def _chosen_files(tree: Tree, environment: str | None) -> Iterator[bytes]:
    units = (unit for unit in wanted(tree.units, environment) if unit != ARGOCD)
    return (text for unit in units for text in tree.units[unit].values())


ARGOCD_KEPT: Final = (
    "argocd/ was not updated, because it is generated from all environments and another one is invalid or "
    "out of date. If this change adds a region or a kind, Argo CD syncs it only after you run novacron "
    "synth without --environment."
)


def blocks(finding: Finding, environment: str | None) -> bool:
    """Whether the finding keeps `environment` from being published; None stands for all of them."""
    return environment is None or finding.cluster.partition("/")[0] == environment


def wanted(units: Iterable[str], environment: str | None) -> list[str]:
    """The units of `environment`, without what is made for all."""
    return [unit for unit in units if environment is None or unit.startswith(f"{GENERATED}/{environment}/")]


def published(plans: Mapping[str, Plan], environment: str | None, *, sound: bool) -> dict[str, Plan]:
    """The plans that a run carries out. What is made from all environments goes with one of them only if the
    others are sound, and as they are published."""
    own = wanted(plans, environment)
    others = [plan for unit, plan in plans.items() if unit not in own and unit != ARGOCD]
    if ARGOCD in plans and ARGOCD not in own and sound and not any(plan.differences for plan in others):
        own.append(ARGOCD)
    return {unit: plans[unit] for unit in own}


_KINDS: Final = (
    "BackupStorageLocation",
    "ClusterRoleBinding",
    "CustomResourceDefinition",
    "Namespace",
    "PersistentVolumeClaim",
    "PriorityClass",
    "RoleBinding",
    "Schedule",
    "StatefulSet",
    "StorageClass",
)
"""Those of which clusters refuse changes that a fleet can make, or whose change can cost data. Looking at all
objects of a large fleet would take longer than making them."""


def warnings(root: Path, plans: Iterable[Plan]) -> list[str]:
    """A line for each thing that the clusters refuse, and for data that would be lost or out of sight."""
    plans = list(plans)
    landing = _landing(root, plans)
    files = [
        ChangedFile(path=f"{plan.unit}/{path}", old=read(root / plan.unit / path), new=new)
        for plan in plans
        for path, new in (*_written(plan, landing).items(), *((path, None) for path in plan.delete))
        if path.rpartition("/")[2].startswith(_KINDS)
    ]
    if all(file.old is None for file in files):
        return []  # New objects never get a warning here.
    # Imported here, because most runs change none of these kinds.
    from charts_py.review import report_formats
    from charts_py.review.model import Effect
    from charts_py.review.review import verdicts

    found = verdicts(files, beside(root), landing)
    return report_formats.warnings([verdict for verdict in found if verdict.effect is not Effect.CREATED])


def _written(plan: Plan, landing: Landing) -> Mapping[str, bytes]:
    """What a plan writes, and what stays as it is while its part lands in another cluster."""
    folders = {folder_of_part(f"{plan.unit}/{path}") for path in plan.desired} - {None}
    moved = {folder for folder in folders if folder is not None and landing.moves(folder)}
    stays = {
        path: text for path, text in plan.desired.items() if folder_of_part(f"{plan.unit}/{path}") in moved
    }
    return {**stays, **plan.create, **plan.update}


def _landing(root: Path, plans: Sequence[Plan]) -> Landing:
    """Where the parts land as they are published, and as they will be."""
    before = delivery_files(root)
    planned = next((plan for plan in plans if plan.unit == ARGOCD), None)
    after = before
    if planned is not None:
        paths = {f"{ARGOCD}/{path}": text for path, text in planned.desired.items()}
        after = {path: text for path, text in paths.items() if is_delivery(path)}
    kept = {folder_of_part(f"{plan.unit}/{path}") for plan in plans for path in plan.desired}
    gone = {folder_of_part(f"{plan.unit}/{path}") for plan in plans for path in plan.delete}
    return Landing(
        before=Side(hub=hub_clusters(before)),
        after=Side(
            hub=hub_clusters(after), empty=frozenset(filter(None, gone - kept)), projects=projects(after)
        ),
    )
