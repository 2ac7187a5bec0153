"""What a benchmark has found: whether its goals were reached, and the figures."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class Verdict:
    """`reached` is None where a figure that it needs is missing."""

    goal: str
    reached: bool | None
    details: str

    @property
    def label(self) -> str:
        return {True: "reached", False: "LOST", None: "no figure"}[self.reached]


def format_verdicts(verdicts: Sequence[Verdict], problems: Sequence[str] = ()) -> str:
    """A list for a page: every goal that was judged, then what could not be measured and why."""
    lines = [f"- **{verdict.label}**: {verdict.goal}: {verdict.details}." for verdict in verdicts]
    return "\n".join([*lines, *(f"- **not measured**: {problem}." for problem in problems)])


@dataclass(frozen=True, kw_only=True)
class Section:
    """Of a page. `problems` say what could not be measured and why, `lacks` what a whole run has, too."""

    title: str
    paragraphs: Sequence[str]
    verdicts: Sequence[Verdict] = ()
    problems: Sequence[str] = ()
    omitted: str = ""

    def text(self, about: str) -> str:
        """`about` says when, where and how it was measured."""
        return "\n\n".join(
            filter(None, [about, format_verdicts(self.verdicts, self.problems), *self.paragraphs])
        )
