"""`novacron status`: show what each region runs, and what each rollout is waiting for."""

from __future__ import annotations

import argparse
import time
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache, partial

from charts_py import contexts
from charts_py.commands import exit_codes, hub_options
from charts_py.contract.finding import Finding, command_warning
from charts_py.contract.manifest import Manifest, ObjectId, object_id
from charts_py.hub import checks, report
from charts_py.hub.application import LiveApplication
from charts_py.hub.client import open_hub
from charts_py.hub.closed_periods import freeze_lines, with_sync_window
from charts_py.hub.commits import Checkout
from charts_py.hub.diagnosis.inspector import Inspector, inspection_deadline
from charts_py.hub.files import HubFiles, read_hub_files
from charts_py.hub.identity import require_own_hub
from charts_py.hub.layer_releases import with_releases
from charts_py.hub.override_history import OverrideHistory
from charts_py.hub.pending_changes import PendingChanges
from charts_py.hub.progress import Goal, Rollout, find_rollouts
from charts_py.hub.remedies import outdated_branch
from charts_py.hub.rollback_status import RollbackStatus
from charts_py.hub.selection import Selection, select
from charts_py.hub.wait import wait_for_rollouts
from charts_py.resources.prerequisites.prerequisites import Prerequisite
from charts_py.synth.streams import print_diagnostic, print_json, print_output

HELP = "show the release and health of each region, and what each rollout is waiting for"
EXAMPLE = "novacron status --context hub\nnovacron status --wait --layer app/shop --environment production"
EXIT_CODES = (
    exit_codes.failed_if(
        "with --wait: the timeout expired, or the hub lacks the generated validating policies"
    ),
)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--wait",
        action="store_true",
        help="wait until every region is healthy, and runs the checked-out commit, a later one or its "
        "override. Lost regions and regions that an override holds are skipped, unless a region is held "
        "at a release that was rolled back",
    )
    parser.add_argument(
        "--layer",
        action="append",
        default=[],
        help="show and wait for only this layer, such as core or app/shop; repeatable (default: all)",
    )
    parser.add_argument(
        "--environment",
        action="append",
        default=[],
        help="show and wait for only this environment; repeatable (default: all)",
    )
    hub_options.add_arguments(parser, timeout_help="with --wait: give up after this long")


def run(arguments: argparse.Namespace) -> int:
    started = time.monotonic()
    files = read_hub_files(arguments.root, arguments.region)
    selection = Selection(layers=arguments.layer, environments=arguments.environment)
    goal = None
    if arguments.wait:
        checkout = Checkout(arguments.root)
        goal = Goal(checkout.head, checkout.is_contained_in)

    kubectl = contexts.for_hub(arguments.root, files.instance, arguments.context, files.fleet)
    login_started = time.monotonic()
    with open_hub(kubectl, files.namespace) as hub, closing(Inspector(kubectl, files.fleet)) as inspector:
        login_seconds = time.monotonic() - login_started
        live = hub.applications()
        former = require_own_hub(arguments.root, files, live, kubectl.context)
        read_all = partial(_read_rollouts, files, OverrideHistory(arguments.root, files), goal)
        rollbacks = RollbackStatus(arguments.root, files.fleet, arguments.context)
        changes = PendingChanges(arguments.root, arguments.context)

        def inspect(all_rollouts: list[Rollout]) -> list[Rollout]:
            selected = [
                changes.with_change(each, all_rollouts) for each in select(all_rollouts, selection, goal)
            ]
            read_project, now = cache(hub.project), datetime.now(UTC)
            selected = [with_sync_window(each, read_project, now) for each in selected]
            return inspector.poll([rollbacks.with_exposures(rollout) for rollout in selected])

        rollouts = read_all(live)
        branch_warnings = _branch_warnings(files, rollouts)
        selection.validate(rollouts)
        rollouts = inspect(rollouts)
        polled = time.monotonic()
        results = checks.check_hub(files, hub.get)
        mismatches = contexts.hub_warnings(arguments.root, files.fleet, files.instance, kubectl, hub.get)
        warnings = list(map(command_warning, mismatches))
        if former:
            warnings.append(command_warning(str(former)))
            results = former.without_repairs(results)
        else:
            warnings += branch_warnings
        for warning in _warnings(files, results, rollouts):
            warnings.append(replace(warning, fix=contexts.in_advice(warning.fix, kubectl.context)))
        if warnings:
            # The wrong cluster looks like a hub that was never connected.
            contexts.announce_hub(files.fleet, files.instance, kubectl)
            print_diagnostic("Check that this is the right cluster before you follow the advice below.")
        warnings += _unchecked_policies(results)
        for warning in warnings:
            print_diagnostic(f"warning: {_line(warning)}")
        is_reliable = all(problem.name != checks.VALIDATING_POLICIES for problem in checks.failed(results))
        if goal and is_reliable:
            rollouts = wait_for_rollouts(lambda: inspect(read_all(hub.applications())), arguments.timeout)
            polled = time.monotonic()
        deadline = inspection_deadline(started=started, now=polled, login_seconds=login_seconds)
        notices = inspector.notices(rollouts, deadline)
        rollouts = inspector.finish(with_releases(arguments.root, rollouts), deadline)

    for warning in (*notices, *rollbacks.warnings(rollouts), *changes.problems.values()):
        print_diagnostic(f"warning: {_line(warning)}")
        warnings.append(warning)
    is_complete = _print_report(
        rollouts, goal, selection, warnings, is_reliable=is_reliable, as_json=arguments.json
    )
    return exit_codes.CHECK_FAILED if goal and not is_complete else exit_codes.OK


def _print_report(
    rollouts: list[Rollout],
    goal: Goal | None,
    selection: Selection,
    warnings: list[Finding],
    *,
    is_reliable: bool,
    as_json: bool,
) -> bool:
    """Return whether nothing is left to wait for."""
    now = datetime.now(UTC)
    waiting = report.waiting_lines(rollouts)
    skipped = report.skipped_lines(rollouts)
    is_complete = is_reliable and not waiting
    if as_json:
        entries = [report.to_json(rollout, now) for rollout in rollouts]
        print_json(
            {
                "complete": is_complete,
                "everywhere": is_complete and not skipped,
                "warnings": list(map(_line, warnings)),
                "rollouts": entries,
            }
        )
    else:
        summary = _summary(goal, selection, skipped, is_waiting=bool(waiting), is_reliable=is_reliable)
        overrides = report.override_lines(rollouts, now)
        details = [*freeze_lines(rollouts), *overrides, *waiting, *report.approval_lines(rollouts)]
        print_output("\n".join([report.region_table(rollouts), "", *details, summary]).rstrip())
    return is_complete


def _read_rollouts(
    files: HubFiles, history: OverrideHistory, goal: Goal | None, live: list[Manifest]
) -> list[Rollout]:
    find = partial(
        find_rollouts,
        live=live,
        now=datetime.now(UTC),
        goal=goal,
        has_mutating_policies=files.has_mutating_policies,
    )
    rollouts = find(files.applications)
    if newer := history.newer_applications(rollouts):
        rollouts = find([*files.applications, *newer])
    return [history.with_starts(rollout, rollouts) for rollout in rollouts]


def _line(warning: Finding) -> str:
    return "; ".join(filter(None, (warning.problem, warning.fix)))


def _warnings(files: HubFiles, results: list[Prerequisite], rollouts: list[Rollout]) -> list[Finding]:
    warnings = [
        command_warning(f"the hub's installation is incomplete: {each.name}: {each.found}", each.advice)
        for each in checks.failed(results)
    ]
    for rollout in rollouts:
        root = None if rollout.identity.environment else rollout.parent
        if root and not root.exists:
            problem, fix = f"the root Application {root.name} is missing", f"run `{files.command('connect')}`"
            warnings.append(command_warning(problem, fix, about=_application_id(files, root)))
    return warnings


def _unchecked_policies(results: list[Prerequisite]) -> list[Finding]:
    """A user who may only read Applications, such as an approver, gets this on the right cluster too."""
    return [
        command_warning(f"could not check the hub's {each.name}: {each.found}", each.advice)
        for each in results
        if each.name == checks.VALIDATING_POLICIES and not each.known
    ]


def _branch_warnings(files: HubFiles, rollouts: list[Rollout]) -> list[Finding]:
    for rollout in rollouts:
        if rollout.parent and (problem := outdated_branch(rollout.parent)):
            fix = f"if your checkout is up to date, run `{files.command('connect')}`"
            return [command_warning(problem, fix, about=_application_id(files, rollout.parent))]
    return []


def _application_id(files: HubFiles, application: LiveApplication) -> ObjectId:
    return object_id("Application.argoproj.io", files.namespace, application.name)


def _summary(
    goal: Goal | None, selection: Selection, skipped: list[str], *, is_waiting: bool, is_reliable: bool
) -> str:
    if not is_reliable:
        return "Without the generated validating policies, Argo CD can report a rejected commit as Synced."
    if goal is None:
        return "" if is_waiting else f"No rollout{selection.description} is waiting."
    if is_waiting:
        return f"The timeout expired before commit {goal.commit[:8]} was rolled out{selection.description}."
    if skipped:
        heading = f"No rollout{selection.description} is waiting, but commit {goal.commit[:8]} did not reach:"
        return "\n".join([heading, *skipped])
    return f"Commit {goal.commit[:8]} is rolled out{selection.description}."
