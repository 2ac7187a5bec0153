"""The sections of a benchmark's report, and the verdicts on the limits for synthesis and for large disks.

Limits matter only to contributors, so verdicts go to the terminal and decide the exit code. A report has
only figures.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from bench.measure import MeasureError, progress


@dataclass(frozen=True)
class Verdict:
    """Whether a goal was reached.

    If no table shows the figure in `details`, set `caption`, under which the report then lists it.
    """

    goal: str
    reached: bool
    details: str
    caption: str = ""

    @property
    def label(self) -> str:
        return "reached" if self.reached else "MISSED"


def print_verdicts(verdicts: Sequence[Verdict]) -> None:
    for verdict in verdicts:
        progress(f"{verdict.label}: {verdict.goal}: {verdict.details}")


def require_reached(verdicts: Sequence[Verdict]) -> None:
    """Raise MeasureError if a limit was missed. Call this after the last report has been yielded."""
    if missed := [verdict.goal for verdict in verdicts if not verdict.reached]:
        raise MeasureError(f"missed: {'; '.join(missed)}")


@dataclass(frozen=True, kw_only=True)
class Section:
    """A section of a report.

    `figures` has the results that no table shows, by caption. `problems` lists the measurements that failed,
    with their reasons. `omitted` names what a full run would also have measured. A section that matters only
    to contributors has `is_in_report=False`, and goes to the terminal.
    """

    title: str
    paragraphs: Sequence[str]
    figures: Mapping[str, str] = field(default_factory=dict)
    verdicts: Sequence[Verdict] = ()
    problems: Sequence[str] = ()
    omitted: str = ""
    is_in_report: bool = True

    def text(self, about: str) -> str:
        """Return the body as Markdown. `about` describes when, where and how it was measured."""
        lines = [f"- {caption}: {value}." for caption, value in self.figures.items()]
        lines += [f"- {each.caption}: {each.details}." for each in self.verdicts if each.caption]
        lines += [f"- **not measured**: {problem}." for problem in self.problems]
        return "\n\n".join(filter(None, [about, "\n".join(lines), *self.paragraphs]))
