"""`novacron override`: run one commit of a layer in some regions, regardless of the order and the soak."""

from __future__ import annotations

import argparse
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from charts_py import contexts
from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.commands.override_choice import Choice, Target, choose_from_hub
from charts_py.commands.release import select_files
from charts_py.contract import labels, names
from charts_py.contract.program.command_line import StoreOnce
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import layer_directory
from charts_py.contract.settings.delivery import LayerSettings
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.check import FleetSource
from charts_py.fleet.override_edits import plan_override_edit
from charts_py.fleet.read import read_sources
from charts_py.hub.application import LiveApplication
from charts_py.hub.files import read_hub_files
from charts_py.hub.layer_history import Commit, LayerHistory
from charts_py.inputs.git import resolve_base
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.overrides import held_regions
from charts_py.review.fleet.overrides.avoided_changes import remaining_changes
from charts_py.review.fleet.overrides.messages import REVERT_FIRST, remaining_clause
from charts_py.synth.overrides import commit_problem
from charts_py.synth.streams import print_diagnostic, print_json, print_output

HELP = "roll back, hold or urgently update one layer in some regions, regardless of the rollout order"
EXAMPLE = (
    "novacron override --layer app/shop --region eu-west-1 --previous --context hub\n"
    "novacron override --layer app/shop --region eu-west-1 --remove"
)


@dataclass(frozen=True, kw_only=True)
class RegionResult:
    """The outcome for one region. The field names are the keys of the `--json` output."""

    region: str
    before: str | None
    after: str | None
    release: Commit | None
    """The commit that introduced the manifests of `after`."""
    rolled_back_from: Commit | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--environment",
        action=StoreOnce,
        metavar="NAME",
        help="environment to change; optional if the fleet has only one",
    )
    parser.add_argument(
        "--layer",
        action=StoreOnce,
        required=True,
        help="layer to override, such as core, or app/NAME for a team",
    )
    parser.add_argument(
        "--region", action="append", required=True, metavar="NAME", help="region to override; can be repeated"
    )
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument(
        "--previous", action="store_true", help="roll each region back to the release that it ran before"
    )
    action.add_argument("--current", action="store_true", help="hold each region at the commit that it runs")
    action.add_argument(
        "--commit", action=StoreOnce, metavar="REVISION", help="run this merged commit, such as an urgent fix"
    )
    action.add_argument(
        "--remove", action="store_true", help="remove the override, so that each region rejoins the rollout"
    )
    parser.add_argument(
        "--context",
        action=StoreOnce,
        metavar="NAME",
        help="with --previous or --current: kubeconfig context of Argo CD's cluster (default: from the "
        "fleet file, or the current context)",
    )
    parser.add_argument("--dry-run", action="store_true", help="print the changes without writing them")
    parser.add_argument("--json", action="store_true", help="print the changes as JSON")
    parser.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    """Update all selected regions, or none of them."""
    file = _select_file(arguments.root, arguments.environment)
    layer = arguments.layer
    targets = [
        _checked_target(arguments.root, file.environment, layer, name)
        for name in dict.fromkeys(arguments.region)
    ]
    choices = _choose(arguments, file, targets)
    _check_commits(file.environment, choices)

    commits = {choice.target.region: choice.commit for choice in choices}
    edit = plan_override_edit(arguments.root, file, layer, commits)
    environment = edit.environment
    held = held_regions(environment.argocd, layer, _regions_with(arguments.root, environment, layer))
    results = [_result(choice) for choice in choices]

    is_written = bool(edit.contents) and not arguments.dry_run
    if is_written:
        edit.write()

    warnings = [f"{choice.target.region}: {choice.warning}" for choice in choices if choice.warning]
    for warning in warnings:
        print_diagnostic(f"warning: {warning}")
    if arguments.json:
        report = {"file": edit.file, "layer": layer, "regions": [*map(asdict, results)]}
        print_json({**report, "held": held, "warnings": warnings, "written": is_written})
    else:
        print_output(f"{edit.file}: {layer}\n{_format_text(results, held, dry_run=arguments.dry_run)}")
    return exit_codes.OK


def _select_file(root: Path, name: str | None) -> FleetSource:
    files = list(select_files(read_sources(root / "fleet"), None if name is None else [name]))
    if len(files) > 1:
        available = ", ".join(file.environment.name for file in files)
        raise UserError(f"the fleet has several environments; pass --environment with one of: {available}")
    (file,) = files
    if file.environment.argocd.mode == "none":
        raise UserError(
            f"{file.source.file}: an override needs Argo CD; without it, revert the commit instead"
        )
    return file


def _checked_target(root: Path, environment: Environment, layer: str, region: str) -> Target:
    regions = [each.name for each in environment.regions]
    if region not in regions:
        raise UserError(f"--region {region}: unknown region; available: {', '.join(regions)}")

    target = _target(root, environment, layer, region)
    if target.override is None and layer not in (layers := _layers_in(root, environment, region)):
        raise UserError(f"--layer {layer}: {region} has no such layer; available: {', '.join(layers)}")
    return target


def _target(root: Path, environment: Environment, layer: str, region: str) -> Target:
    return Target(
        region=region,
        application=names.region_application(environment.name, region, layer),
        override=environment.argocd.layers.get(layer, LayerSettings()).overrides.get(region),
        git=LayerHistory(root=root, directory=layer_directory(environment.name, region, layer)),
    )


def _layers_in(root: Path, environment: Environment, region: str) -> list[str]:
    """Return the region's layers whose Applications sync a directory of the repository."""
    instance = "" if environment.argocd.mode == "hub" else f"{environment.name}/{region}"
    layers = []
    for manifest in read_hub_files(root, instance).applications:
        application = LiveApplication(manifest=manifest)
        layer = f"{application.label(labels.PART)}/{application.label(labels.CHART)}".rstrip("/")
        if application.name == names.region_application(environment.name, region, layer):
            layers.append(layer)
    return sorted(layers)


def _regions_with(root: Path, environment: Environment, layer: str) -> list[str]:
    regions = [region.name for region in environment.regions]
    return [name for name in regions if (root / layer_directory(environment.name, name, layer)).is_dir()]


def _choose(arguments: argparse.Namespace, file: FleetSource, targets: Sequence[Target]) -> list[Choice]:
    if arguments.remove:
        return [_removal(target, file.environment) for target in targets]
    if arguments.commit is not None:
        commit = resolve_base(arguments.root, arguments.commit)
        return [Choice(target=target, commit=commit) for target in targets]

    argocd = file.environment.argocd
    if argocd.mode == "per-cluster" and len(targets) > 1:
        raise UserError("each region has its own Argo CD; pass one --region at a time")

    all_regions = []
    for region in file.environment.regions:
        all_regions.append(_target(arguments.root, file.environment, arguments.layer, region.name))
    instance = f"{file.environment.name}/{targets[0].region}" if argocd.mode == "per-cluster" else HUB
    try:
        kubectl = contexts.for_hub(arguments.root, instance, arguments.context)
        files = read_hub_files(arguments.root, "" if instance == HUB else instance)
        return choose_from_hub(
            kubectl, arguments.root, files, targets, all_regions, previous=arguments.previous
        )
    except UserError as error:
        lines = [str(error), "Alternatively, find the commit in Git, and pass it with --commit:"]
        lines += [f"  git log --first-parent --oneline -- {target.git.directory}" for target in targets]
        raise type(error)("\n".join(lines)) from error


def _removal(target: Target, environment: Environment) -> Choice:
    warning = ""
    if target.override is None:
        if others := _existing_overrides(environment):
            warning = f"this layer has no override here. The overrides are: {', '.join(others)}"
    elif remaining := remaining_changes(target.git.root, "HEAD", target.git.directory, target.override):
        warning = f"the region {remaining_clause(remaining)}; {REVERT_FIRST}"
    return Choice(target=target, commit=None, warning=warning)


def _existing_overrides(environment: Environment) -> list[str]:
    overrides = []
    for layer, settings in environment.argocd.layers.items():
        overrides += [f"{layer} in {region}" for region in settings.overrides]
    return overrides


def _check_commits(environment: Environment, choices: Sequence[Choice]) -> None:
    for choice in choices:
        if choice.commit is None:
            continue
        git = choice.target.git
        if problem := commit_problem(git.root, environment.argocd.revision, git.directory, choice.commit):
            raise UserError(f"cannot override {choice.target.region}: {problem}")


def _result(choice: Choice) -> RegionResult:
    git = choice.target.git
    return RegionResult(
        region=choice.target.region,
        before=choice.target.override,
        after=choice.commit,
        release=git.last_change(choice.commit) if choice.commit else None,
        rolled_back_from=git.last_change(choice.rolled_back_from) if choice.rolled_back_from else None,
    )


def _format_text(results: Sequence[RegionResult], held: Mapping[str, Sequence[str]], *, dry_run: bool) -> str:
    lines = []
    for result in results:
        if result.after:
            lines.append(f"  {result.region} is overridden with commit {result.after[:8]}")
            lines.append(f"    release:    {result.release}")
        elif result.before:
            lines.append(
                f"  {result.region} rejoins the rollout, and keeps {result.before[:8]} until its turn"
            )
        else:
            lines.append(f"  {result.region} has no override")
        if result.rolled_back_from:
            lines.append(f"    instead of: {result.rolled_back_from}")
    for region, holders in held.items():
        lines.append(
            f"  {region} is held at its commit until you remove the override of {', '.join(holders)}"
        )

    if all(result.before == result.after for result in results):
        lines.append("nothing to change")
    elif dry_run:
        lines.append("nothing was written")
    else:
        lines.append(
            "now run `novacron synth` and `novacron diff`, merge the change, and check `novacron status`"
        )
        lines.append(
            "for a region that is behind, also run `novacron diff COMMIT` before you merge, with its commit "
            "from the RUNS column of `novacron status`"
        )
    return "\n".join(lines)
