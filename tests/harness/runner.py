"""What every run of scenarios has around it: its folder of logs, its summary and exit code."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Mapping

from tests.harness.processes import Interrupted, Supervisor
from tests.harness.report import Report
from tests.harness.toolchain import MissingToolError, find_toolchain


def run_suite(
    scenarios: Callable[[Supervisor, Report], None], versions: Mapping[str, str], *, keep: bool
) -> int:
    """Exit code: 1 when a step failed, 130 when interrupted."""
    report = Report(log=lambda line: print(line, flush=True))
    report.real.update(versions)
    try:
        with Supervisor(keep=keep) as supervisor:
            print(f"logs: {supervisor.directory / 'logs'}", flush=True)
            scenarios(supervisor, report)
    except (KeyboardInterrupt, Interrupted):
        print("interrupted; every process was stopped", file=sys.stderr)
        return 130
    print(report.summary(), flush=True)
    return 1 if report.count("failed") else 0


def main(
    group: str,
    scenarios: Callable[[Supervisor, Report], None],
    description: str,
    check: Callable[[], None] = lambda: None,
) -> int:
    """Of a run without options of its own; exit 2 when nothing could be started. `group` is that of
    `tools/build.py`, and what `python -m tests.` runs. `check` raises MissingToolError for what else is
    missing."""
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
