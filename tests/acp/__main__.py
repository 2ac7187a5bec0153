"""`python -m tests.acp`: inject faults into real etcd clusters under load, and measure the downtime."""

from __future__ import annotations

import argparse
import asyncio
import sys
from collections.abc import Sequence
from functools import partial
from typing import Any

import aiohttp

from bench import report_file
from bench.system_info import load_average
from tests import sample
from tests.acp import (
    disk_scenario,
    loss_scenario,
    network,
    partition_scenario,
    results_page,
    scale_scenario,
    serving_scenario,
    timing_scenario,
)
from tests.acp.testbed import MAX_MEMBERS, NEIGHBOR_POSITIONS, Testbed
from tests.acp.trial import TrialResult
from tests.harness.processes import Supervisor
from tests.harness.report import Report, StepSkippedError
from tests.harness.runner import run_suite
from tests.harness.toolchain import CHECKOUT, MissingToolError, find_toolchain

SCENARIOS: dict[str, Any] = {
    **loss_scenario.SCENARIOS,
    **disk_scenario.SCENARIOS,
    **serving_scenario.SCENARIOS,
    **partition_scenario.SCENARIOS,
    **scale_scenario.SCENARIOS,
    **loss_scenario.STORM,
    **timing_scenario.SCENARIOS,
}
LONG_SCENARIO_SECONDS = {
    "paused for 30 s": 40,
    "clock jump": 30,
    "full disk": 40,
    "hangs": 50,
    "long partition": 150,
    "long isolation": 150,
    "5 -> 7": 110,
    "killed at each step": 90,
    "storm": 150,
    "higher latency": 180,
}
"""Durations on two cores, by a substring of the scenario's name. Other scenarios take about 20 seconds."""

SKIPPED_IF_SHORT = dict.fromkeys(
    (*partition_scenario.SCENARIOS, *loss_scenario.STORM, *timing_scenario.SCENARIOS),
    "skipped: takes several minutes",
)
"""The scenarios that `--short` skips, with the reason."""


def expected_seconds(name: str) -> float:
    return next((seconds for substring, seconds in LONG_SCENARIO_SECONDS.items() if substring in name), 20)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the scenarios. Return 1 if one failed, or 2 if none could be started."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.acp",
        description="Inject faults into consensus members under load.",
        epilog='example: python -m tests.acp --only "disk" --keep',
    )
    parser.add_argument("--only", action="append", metavar="WORDS", help="run scenarios that match WORDS")
    parser.add_argument("--short", action="store_true", help="skip the longest scenarios")
    parser.add_argument("--within", type=float, metavar="SECONDS", help="run a sample of this length")
    parser.add_argument("--seed", type=int, help="seed of the storm (default: 1, or the sample's seed)")
    parser.add_argument("--keep", action="store_true", help="keep the logs and histories")
    parser.add_argument("--list", action="store_true", help="list the scenarios")
    parser.add_argument(
        "--write",
        action="store_true",
        help=f"write {results_page.PAGE.relative_to(CHECKOUT)} if nothing fails",
    )
    options = parser.parse_args(arguments)
    if options.write and (options.only or options.short or options.within):
        parser.error("--write needs every trial: leave --only, --short and --within out")
    chosen = [name for name in SCENARIOS if not options.only or any(word in name for word in options.only)]
    if options.list or not chosen:
        print("\n".join(SCENARIOS))
        return 0 if options.list else 2
    skipped = SKIPPED_IF_SHORT if options.short else {}
    if options.within:
        print(sample.describe(options.within), flush=True)
        selected = sample.draw(
            {name: expected_seconds(name) for name in chosen}, options.within, sample.seed()
        )
        options.seed = options.seed or sample.seed()
        skipped = dict.fromkeys(set(chosen) - set(selected), "skipped: not in the sample")
    try:
        host = find_toolchain("consensus")
    except MissingToolError as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    if reason := network.unsupported_reason():
        skipped = dict.fromkeys(chosen, reason)
    measured: list[TrialResult] = []
    run_description = results_page.describe_run(host.versions["etcd"], load_average())

    def run(supervisor: Supervisor, report: Report) -> None:
        for name in chosen:
            if name in skipped:
                report.step(name, partial(_skip, skipped[name]))
        if selected := [name for name in chosen if name not in skipped]:
            measured.extend(_run(supervisor, report, selected, options.seed or 1))
            print(results_page.table(measured), flush=True)

    code = run_suite(run, host.versions, keep=options.keep)
    if options.write and measured and not code:
        report_file.write(results_page.PAGE, results_page.render(measured, run_description))
    return code


def _run(supervisor: Supervisor, report: Report, names: Sequence[str], seed: int) -> Sequence[TrialResult]:
    async def create_testbed() -> Testbed:
        session = aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0))
        return Testbed(network=net, supervisor=supervisor, session=session, seed=seed)

    with (
        network.Network(MAX_MEMBERS, neighbors=NEIGHBOR_POSITIONS) as net,
        net.client_namespace(),
        asyncio.Runner() as runner,
    ):
        testbed = runner.run(create_testbed())
        try:
            for name in names:
                report.step(name, lambda name=name: runner.run(SCENARIOS[name](testbed)))
        finally:
            runner.run(testbed.clear())
            runner.run(testbed.etcd.close())
            runner.run(testbed.session.close())
        return testbed.measured


def _skip(reason: str) -> None:
    raise StepSkippedError(reason)


if __name__ == "__main__":
    sys.exit(main())
