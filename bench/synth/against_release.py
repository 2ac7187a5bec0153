"""Time `novacron synth` and `novacron diff` after a one-line edit, in turns with an earlier release.

This finds regressions. Its figures go to the terminal, because the report describes only this version.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

from bench.measure import MeasureError, Run, progress, run_interleaved
from bench.release import RELEASE, export_release
from bench.synth import fleet
from bench.synth.comparison import EXAMPLE_REGIONS
from bench.synth.headlines import Headlines
from bench.synth.runner import Checkout, Runner, results_table, wall_s
from bench.verdict import Section, Verdict

TITLE: Final = f"Comparison with {RELEASE}"

_LIMIT_FOR_EXAMPLE: Final = 0.75
_LIMIT_FOR_LARGE_FLEET: Final = 1.0
_MORE_RUNS: Final = 4
"""A short command runs this many times as often, because its time varies more."""


@dataclass(frozen=True, kw_only=True)
class Case:
    label: str
    limit: float
    """The highest acceptable ratio of the median wall times."""
    current: Sequence[Run]
    released: Sequence[Run]

    @property
    def ratio(self) -> float:
        return wall_s(self.current) / wall_s(self.released)

    @property
    def verdict(self) -> Verdict:
        return Verdict(
            f"{self.label} takes at most {self.limit} times as long as in {RELEASE}",
            self.ratio <= self.limit,
            f"{self.ratio:.2f} times as long as in {RELEASE}",
        )


def measure(runner: Runner, directory: Path, large_regions: int) -> tuple[Section, Headlines]:
    released = replace(runner, source=export_release(directory))
    cases = list(_measure_cases(runner, released, directory, large_regions))

    results = {}
    for case in cases:
        results[case.label] = case.current
        results[f"{case.label}, in {RELEASE}"] = case.released
    method = (
        "Each version reads its own example fleet in its own Git repository, and both run the same app. "
        "One value of one region changes before each synth, and the diff shows such a change."
    )
    section = Section(
        title=TITLE,
        verdicts=[case.verdict for case in cases],
        paragraphs=[method, results_table(results)],
        is_in_report=False,
    )
    return section, Headlines()


def _measure_cases(current: Runner, released: Runner, directory: Path, large_regions: int) -> Iterator[Case]:
    def repositories(name: str, regions: int | None, *, with_app: bool = False) -> list[Checkout]:
        progress(f"{TITLE}: preparing the {name} fleet")
        return [
            _edited_repository(runner, directory / name / side, regions, with_app=with_app)
            for side, runner in (("current", current), ("released", released))
        ]

    few, many = current.runs, current.runs * _MORE_RUNS
    size, limit = f"{EXAMPLE_REGIONS} regions", _LIMIT_FOR_EXAMPLE
    example = repositories("example", None)
    yield _time(f"`novacron diff`, {size}", Checkout.diff, example, many, limit)
    yield _time(f"`novacron synth`, {size}", _edit_and_synth, example, many, limit)
    with_app = repositories("app", None, with_app=True)
    yield _time(f"`novacron synth`, {size} with a user's app", _edit_and_synth, with_app, many, limit)

    size, limit = f"{large_regions} regions", _LIMIT_FOR_LARGE_FLEET
    large = repositories("large", large_regions)
    yield _time(f"`novacron diff`, {size}", Checkout.diff, large, many, limit)
    yield _time(f"`novacron synth`, {size}", _edit_and_synth, large, few, limit)


def _edited_repository(runner: Runner, root: Path, regions: int | None, *, with_app: bool) -> Checkout:
    """Commit a fleet, change one value, and run both commands, which also compiles their bytecode."""
    fleet.make_checkout(root, runner.source)
    fleet.write_fleet(regions, root / fleet.FILE, runner.source)
    if with_app:
        fleet.add_app(root)
    checkout = Checkout(runner, root)
    _edit_and_synth(checkout)  # The first edit also reformats the file.
    fleet.commit(root)

    _edit_and_synth(checkout)
    checkout.diff()
    if "patched in place" not in runner.output.read_text():
        raise MeasureError(f"novacron diff does not report the edit in {root}: {runner.output.read_text()}")
    return checkout


def _edit_and_synth(checkout: Checkout) -> Run:
    fleet.change_one_field(checkout.root / fleet.FILE)
    return checkout.synth()


def _time(
    label: str, command: Callable[[Checkout], Run], checkouts: Sequence[Checkout], runs: int, limit: float
) -> Case:
    progress(f"{TITLE}: measuring {label}")
    candidates = {str(checkout.root): partial(command, checkout) for checkout in checkouts}
    current, released = run_interleaved(candidates, runs).values()
    return Case(label=label, limit=limit, current=current, released=released)
