"""The results of a benchmark: verdicts on its goals, and the report sections that contain them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class Verdict:
    """Whether a goal was reached. `reached` is None if a required measurement is missing."""

    goal: str
    reached: bool | None
    details: str

    @property
    def label(self) -> str:
        return {True: "reached", False: "MISSED", None: "no result"}[self.reached]


def format_verdicts(verdicts: Sequence[Verdict], problems: Sequence[str] = ()) -> str:
    """Return a Markdown list of the verdicts, followed by the measurements that failed."""
    lines = [f"- **{verdict.label}**: {verdict.goal}: {verdict.details}." for verdict in verdicts]
    return "\n".join([*lines, *(f"- **not measured**: {problem}." for problem in problems)])


@dataclass(frozen=True, kw_only=True)
class Section:
    """A section of a report.

    `problems` lists the measurements that failed, with their reasons. `omitted` names what a full run would
    also have measured.
    """

    title: str
    paragraphs: Sequence[str]
    verdicts: Sequence[Verdict] = ()
    problems: Sequence[str] = ()
    omitted: str = ""

    def text(self, about: str) -> str:
        """Return the body as Markdown. `about` describes when, where and how it was measured."""
        return "\n\n".join(
            filter(None, [about, format_verdicts(self.verdicts, self.problems), *self.paragraphs])
        )
