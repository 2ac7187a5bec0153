"""`novacron override`: run one commit of a layer in some regions, regardless of the order and the soak."""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict
from functools import cache, partial
from pathlib import Path

from charts_py import contexts
from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.commands import override_output as output
from charts_py.commands.override_choice import (
    Choice,
    choose_current,
    with_health_warning,
    with_rollback_warning,
)
from charts_py.commands.override_hub import (
    Layer,
    choose_previous_releases,
    other_regions,
    read_from_hub,
)
from charts_py.commands.release import select_files
from charts_py.contract import labels, names, path_checks
from charts_py.contract.program.command_line import StoreOnce
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import layer_directory
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.check import FleetSource
from charts_py.fleet.override_edits import plan_override_edit
from charts_py.fleet.read import read_sources
from charts_py.hub.application import LiveApplication
from charts_py.hub.files import read_applications
from charts_py.hub.rollbacks import Target, layer_targets
from charts_py.inputs.git import resolve_base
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
        "--previous",
        action="store_true",
        help="roll each region back to the newest release that worked there. If the history is ambiguous, "
        "list the candidates, and write nothing",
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
        help="kubeconfig context of Argo CD's cluster (default: from the fleet file; for --previous and "
        "--current, otherwise the current context)",
    )
    parser.add_argument("--dry-run", action="store_true", help="print the changes without writing them")
    parser.add_argument("--json", action="store_true", help="print the changes as JSON")
    parser.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    """Update all selected regions, or none of them."""
    file = _select_file(arguments.root, arguments.environment)
    layer = Layer(
        root=arguments.root,
        environment=file.environment,
        name=arguments.layer,
        targets=layer_targets(arguments.root, file.environment, arguments.layer),
        context=arguments.context,
    )
    selected = _select_targets(layer, arguments.region)
    layer = _with_applications(arguments, layer, selected)
    choices = _choose(arguments, layer, selected)
    _check_commits(file.environment, choices)

    commits = {choice.target.region: choice.commit for choice in choices}
    edit = plan_override_edit(arguments.root, file, layer.name, commits)
    environment = edit.environment
    held = held_regions(
        environment.argocd, layer.name, _regions_with(arguments.root, environment, layer.name)
    )
    others = other_regions(layer, choices)
    results = [output.region_result(choice) for choice in choices]

    is_written = bool(edit.contents) and not arguments.dry_run
    if is_written:
        edit.write()

    warnings = [f"{choice.target.region}: {choice.warning}" for choice in choices if choice.warnings]
    for warning in warnings:
        print_diagnostic(f"warning: {warning}")
    if arguments.json:
        report = {
            "file": edit.file,
            "layer": layer.name,
            "regions": [*map(asdict, results)],
            "held": held,
            "affected_regions": [exposure.to_json() for exposure in others.exposed],
            "rollback_command": output.rollback_command(layer, others),
            "unchecked_regions": others.unchecked,
        }
        print_json({**report, "warnings": warnings, "written": is_written})
    else:
        lines = [
            f"{edit.file}: {layer.name}",
            *output.region_lines(results, held),
            *output.other_region_lines(layer, others, choices[0].commit),
        ]
        print_output("\n".join([*lines, *output.next_steps(results, dry_run=arguments.dry_run)]))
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


def _select_targets(layer: Layer, regions: Iterable[str]) -> list[Target]:
    targets = {target.region: target for target in layer.targets}
    layers_of_instance = cache(partial(_layers_by_application, layer.root))
    selected = []
    for region in dict.fromkeys(regions):
        if region not in targets:
            raise UserError(f"--region {region}: unknown region; available: {', '.join(targets)}")
        if targets[region].override is None:
            _require_layer(layer, region, layers_of_instance(layer.instance(region)))
        selected.append(targets[region])
    return selected


def _layers_by_application(root: Path, instance: str) -> dict[str, str]:
    layers = {}
    for manifest in read_applications(root, instance):
        application = LiveApplication(manifest=manifest)
        layer = f"{application.label(labels.PART)}/{application.label(labels.CHART)}"
        layers[application.name] = layer.rstrip("/")
    return layers


def _require_layer(layer: Layer, region: str, layers: Mapping[str, str]) -> None:
    """Refuse a layer that the region does not have. `layers` has the layer of each Application."""
    available = sorted(
        name
        for application, name in layers.items()
        if application == names.region_application(layer.environment.name, region, name)
    )
    if layer.name not in available:
        raise UserError(
            f"--layer {layer.name}: {region} has no such layer; available: {', '.join(available)}"
        )


def _regions_with(root: Path, environment: Environment, layer: str) -> list[str]:
    regions = [region.name for region in environment.regions]
    return [
        name for name in regions if path_checks.is_dir(root / layer_directory(environment.name, name, layer))
    ]


def _with_applications(arguments: argparse.Namespace, layer: Layer, selected: Sequence[Target]) -> Layer:
    if arguments.previous or arguments.current:
        try:
            return read_from_hub(layer, selected, with_events=arguments.previous)
        except UserError as error:
            lines = [str(error), "Alternatively, find the commit in Git, and pass it with --commit:"]
            lines += [f"  {target.git.log_command}" for target in selected]
            raise type(error)("\n".join(lines)) from error

    # --commit must work without Argo CD, which only shows what the other regions run.
    has_hub = layer.environment.argocd.mode == "hub" and (
        layer.context or contexts.hub_context([layer.environment])
    )
    if arguments.commit and has_hub:
        try:
            return read_from_hub(layer, selected)
        except UserError as error:
            print_diagnostic(f"warning: could not check the other regions: {error}")
    return layer


def _choose(arguments: argparse.Namespace, layer: Layer, selected: Sequence[Target]) -> list[Choice]:
    if arguments.remove:
        return [_removal(target, layer.environment) for target in selected]

    live = {
        each: layer.applications[each.region] for each in layer.targets if each.region in layer.applications
    }
    if arguments.previous:
        others = {target: application for target, application in live.items() if target not in selected}
        return [with_health_warning(choice, others) for choice in choose_previous_releases(layer, selected)]

    if arguments.current:
        choices = [choose_current(target, layer.applications[target.region]) for target in selected]
    else:
        commit = resolve_base(arguments.root, arguments.commit)
        choices = [Choice(target=target, commit=commit) for target in selected]
    return [with_rollback_warning(choice, live) for choice in choices]


def _removal(target: Target, environment: Environment) -> Choice:
    choice = Choice(target=target, commit=None)
    if target.override is None:
        if others := _existing_overrides(environment):
            return choice.with_warning(
                f"this layer has no override here. The overrides are: {', '.join(others)}"
            )
    elif remaining := remaining_changes(target.git.root, "HEAD", target.git.directory, target.override):
        return choice.with_warning(f"the region {remaining_clause(remaining)}; {REVERT_FIRST}")
    return choice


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
