"""Run an end-to-end suite: create its log directory, print its summary and return its exit code."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Mapping

from tests import skips
from tests.harness.processes import Interrupted, Supervisor
from tests.harness.report import Report
from tests.harness.toolchain import MissingToolError, find_toolchain


def run_suite(
    scenarios: Callable[[Supervisor, Report], None], versions: Mapping[str, str], *, keep: bool
) -> int:
    """Run `scenarios` and return the exit code: 0 on success, 1 if a step failed, 130 if interrupted."""
    report = Report(log=lambda line: print(line, flush=True))
    report.real.update(versions)
    skip_log = skips.claim_log()
    try:
        with Supervisor(keep=keep) as supervisor:
            print(f"logs: {supervisor.directory / 'logs'}", flush=True)
            scenarios(supervisor, report)
    except (KeyboardInterrupt, Interrupted):
        print("interrupted; every process was stopped", file=sys.stderr)
        return 130
    print(report.summary(), flush=True)
    skips.append(skip_log, report.skipped())
    return 1 if report.count("failed") else 0


def main(
    group: str,
    scenarios: Callable[[Supervisor, Report], None],
    description: str,
    check: Callable[[], None] = lambda: None,
) -> int:
    """Run a suite that has no options of its own.

    Return 2 if a tool is missing, otherwise the suite's exit code.

    Args:
        group: Tool group in `tools/build.py`, which is also the name of the suite's package under `tests`.
        scenarios: Runs the steps of the suite.
        description: Text for `--help`.
        check: Raises MissingToolError if an additional prerequisite is missing.
    """
    parser = argparse.ArgumentParser(prog=f"python -m tests.{group}", description=description)
    parser.add_argument("--keep", action="store_true", help="keep the log directory")
    options = parser.parse_args()
    try:
        toolchain = find_toolchain(group)
        check()
    except MissingToolError as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    return run_suite(scenarios, toolchain.versions, keep=options.keep)
