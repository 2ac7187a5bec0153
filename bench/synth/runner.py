"""Run the commands of the benchmark, and format their results."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Final

from bench.measure import MeasureError, Run, measure, run_interleaved
from bench.synth import fleet
from bench.system_info import environment
from bench.table import markdown, spread
from tests.harness.toolchain import BINARIES, CHECKOUT

Results = Mapping[str, Sequence[Run]]
"""The runs of each case, by its name."""

CURRENT: Final = "novacron synth"
_MAX_SECONDS: Final = 600.0


@dataclass(frozen=True, kw_only=True)
class Runner:
    directory: Path
    """Holds the output of the last command."""
    runs: int
    source: Path = CHECKOUT
    """The source tree of the version of NovaCron that runs."""

    @property
    def output(self) -> Path:
        return self.directory / "output"

    def run(self, command: Sequence[str], limit_s: float = _MAX_SECONDS) -> Run:
        variables = {**environment(self.source), "PATH": f"{BINARIES}{os.pathsep}{os.environ['PATH']}"}
        return measure(command, output=self.output, limit_s=limit_s, environment=variables)

    def checkout(self, root: Path, regions: int | None) -> Checkout:
        """Create a fleet repository with the example fleet, scaled to `regions` unless that is None."""
        fleet.make_checkout(root)
        fleet.write_fleet(regions, root / fleet.FILE)
        return Checkout(self, root)

    def interleave(
        self, repeated: Mapping[str, Callable[[], Run]], once: Mapping[str, Callable[[], Run]]
    ) -> Results:
        """Run the `repeated` cases in turns, and then each of the others."""
        return {**run_interleaved(repeated, self.runs), **run_interleaved(once, 1)}


@dataclass(frozen=True)
class Checkout:
    """A fleet repository whose manifests the benchmark generates."""

    runner: Runner
    root: Path

    def synth(self) -> Run:
        run = self.runner.run(fleet.command(self.root))
        if run.timed_out:
            raise MeasureError(f"synth did not finish within {_MAX_SECONDS:.0f} s in {self.root}")
        return run

    def diff(self) -> Run:
        return self.runner.run(fleet.diff_command(self.root))

    def synth_from_empty(self) -> Run:
        fleet.remove_output(self.root)
        return self.synth()


def wall_s(runs: Sequence[Run]) -> float:
    return median(run.wall_s for run in runs)


def cpu_s(runs: Sequence[Run]) -> float:
    return median(run.cpu_s for run in runs)


def peak_mb(runs: Sequence[Run]) -> float:
    return max(run.peak_bytes for run in runs) / 1e6


def results_table(results: Results) -> str:
    """Return a row for each case. A timeout gives a lower bound instead of a time."""
    rows = []
    for name, runs in results.items():
        wall_times = [run.wall_s for run in runs]
        timed_out = any(run.timed_out for run in runs)
        wall = f"more than {max(wall_times):.0f} s (stopped)" if timed_out else spread(wall_times)
        rows.append((name, str(len(runs)), wall, f"{cpu_s(runs):.2f} s", f"{peak_mb(runs):.0f} MB"))
    return markdown(("case", "runs", "wall, median (min-max)", "CPU", "peak memory"), rows)
