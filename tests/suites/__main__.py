"""Entry point of `python -m tests.suites`, which `make test-affected` and `make test-release` run."""

import argparse
import json
import math
import os
import signal
import subprocess
import sys
from collections.abc import Sequence

from tests.harness.toolchain import CHECKOUT
from tests.suites.registry import ON_EVERY_CHANGE, SUITES
from tests.suites.run import Outcome, build_tools, earlier_pass, run_suites
from tests.suites.selection import Checkout, is_named_by
from tests.suites.suite import Suite

INCOMPLETE = 3


def main(arguments: Sequence[str] | None = None) -> int:
    by_name = {suite.name: suite for suite in [*ON_EVERY_CHANGE, *SUITES]}
    options = _parser(list(by_name)).parse_args(arguments)
    if options.build_tools:
        return 0 if build_tools(CHECKOUT, by_name[options.build_tools]) else 1

    checkout = Checkout(CHECKOUT)
    changed = []
    if options.since is None:
        selected = [by_name[name] for name in options.only or by_name]
    else:
        try:
            changed = checkout.changed_since(options.since)
        except subprocess.CalledProcessError:
            print(f"error: cannot compare with {options.since!r}. Set BASE to a commit.", file=sys.stderr)
            return 2
        selected = [suite for suite in SUITES if checkout.inputs(suite, changed)]
        print(
            f"{len(changed)} files changed since {options.since}, and affect {len(selected)} suites.",
            file=sys.stderr,
        )

    if options.matrix:
        _print_matrix(selected, with_root_suites=options.since is None)
        return 0

    planned, omitted = _plan(checkout, _by_priority(selected, changed), options)
    outcomes = set() if options.list else run_suites(checkout, planned)
    for name, reason in omitted.items():
        print(f"NOT RUN: {name} {reason}")
    if Outcome.FAILED in outcomes:
        return 1
    incomplete = omitted or Outcome.INCOMPLETE in outcomes
    return INCOMPLETE if incomplete and options.since is None and not options.list else 0


def _by_priority(suites: list[Suite], changed: list[str]) -> list[Suite]:
    """Put the suites that test the changed files before those that only use them, each shortest first."""
    direct, indirect = [], []
    for suite in sorted(suites, key=lambda suite: suite.seconds):
        if any(is_named_by(suite, path) for path in changed):
            direct.append(suite)
        else:
            indirect.append(suite)
    return direct + indirect


def _print_matrix(suites: list[Suite], *, with_root_suites: bool) -> None:
    """Print one job for each suite, longest first. Jobs with the same `tools` share a cache."""
    jobs = []
    for suite in sorted(suites, key=lambda suite: -suite.seconds):
        if suite.needs_root and not with_root_suites:
            print(f"NOT RUN: {suite.name} runs every week and before a release", file=sys.stderr)
        else:
            jobs.append({"name": suite.name, "tools": "+".join(suite.tools) or "none"})
    print(json.dumps(jobs))


def _plan(
    checkout: Checkout, selected: list[Suite], options: argparse.Namespace
) -> tuple[list[Suite], dict[str, str]]:
    """Print the plan. Return the suites to run, and the reason for each that cannot run."""
    planned, omitted = [], {}
    remaining_seconds = options.within
    for suite in selected:
        if suite.name in options.skip:
            print(f"{suite.name:18} skipped on request")
        elif not options.start_over and (result := earlier_pass(checkout, suite)):
            print(f"{suite.name:18} already passed with the same files", *result.skip_lines(), sep="\n")
        elif suite.needs_root and os.geteuid() != 0:
            omitted[suite.name] = f"needs root: {suite.command}"
        elif suite.seconds > remaining_seconds:
            omitted[suite.name] = f"does not fit in {options.within:.0f} s: {suite.command}"
        else:
            print(f"{suite.name:18} about {math.ceil(suite.seconds / 60):3} min  {suite.command}")
            remaining_seconds -= suite.seconds
            planned.append(suite)
    return planned, omitted


def _parser(names: list[str]) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m tests.suites",
        description="Run the registered suites, except those that passed with the same files.",
        epilog="example: python -m tests.suites --since main --list. Exit codes: 1 if a suite failed, "
        f"2 for a usage error, {INCOMPLETE} if a suite of --all or --only could not run or skipped a test.",
    )
    suite = {"choices": names, "metavar": "SUITE"}
    selection = parser.add_mutually_exclusive_group(required=True)
    selection.add_argument("--since", metavar="COMMIT", help="run the suites that later changes affect")
    selection.add_argument("--all", action="store_true", help="run everything, for a release")
    selection.add_argument("--only", nargs="+", help="run these suites", **suite)
    selection.add_argument("--build-tools", help="only build the tools of this suite", **suite)
    parser.add_argument("--skip", nargs="+", default=[], help="omit these suites", **suite)
    parser.add_argument(
        "--within", type=float, default=math.inf, metavar="SECONDS", help="run only the suites that fit"
    )
    parser.add_argument("--start-over", action="store_true", help="also run the suites that already passed")
    parser.add_argument("--list", action="store_true", help="print the plan, and run nothing")
    parser.add_argument("--matrix", action="store_true", help="print CI's jobs as JSON, and run nothing")
    return parser


if __name__ == "__main__":
    if "--list" in sys.argv:
        # A reader such as `head` may close the pipe early.
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("interrupted; run the same command to resume", file=sys.stderr)
        sys.exit(130)
