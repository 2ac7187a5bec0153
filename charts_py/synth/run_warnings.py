"""The warnings of a run, and their text: all of them, or the new ones in a few lines. No I/O."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from charts_py.contract.finding import Cause, Finding
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.risks import RiskRule
from charts_py.fleet.problem import headline
from charts_py.synth.warning_entries import WarningEntry
from charts_py.validation.warning_summary import SILENCING_HINT, distinct, finding_line, summary_line

MAX_LINES: Final = 3

_BACKUP_RULE: Final = "postgresql-standby-missing"
"""Its findings can cost data, so they must not vanish among those about style."""
_LIST_ALL: Final = "run: novacron synth --all-warnings"


class _Line(NamedTuple):
    text: str
    warnings: int = 1


@dataclass(kw_only=True)
class RunWarnings:
    skipped_steps: list[Finding] = field(default_factory=list)
    """What the user may expect this run to have done."""
    changes: list[Finding] = field(default_factory=list)
    """Refused updates and dangers of the files that this run writes. The next run does not repeat them."""
    fleet: list[Finding] = field(default_factory=list)
    findings: list[Finding] = field(default_factory=list)
    images: list[Finding] = field(default_factory=list)
    known: frozenset[str] = frozenset()
    """The digests of the previous run's warnings."""

    def digests(self) -> frozenset[str]:
        return frozenset(map(_digest, (*self.skipped_steps, *self.fleet, *self.findings, *self.images)))

    def entries(self) -> list[WarningEntry]:
        """Return every warning. A finding that several regions have occurs once."""
        entries = [_entry(group, finding_line) for group in distinct(self.findings)]
        entries += [_entry([each], lambda group: escape_line(_text(group[0]))) for each in self.changes]
        for warning in (*self.skipped_steps, *self.fleet, *self.images):
            entries.append(_entry([warning], lambda group: _text(group[0])))
        return entries

    def all(self) -> list[str]:
        lines = [entry.text for entry in self.entries()]
        if self.findings:
            lines.insert(len(distinct(self.findings)), SILENCING_HINT)
        return lines

    def summary(self) -> list[str]:
        """Return the new warnings in at most `MAX_LINES` lines, and count the others."""
        # The first skipped step stays on top at any age, because it can be the reason that --check fails.
        urgent = [_Line(_text(each)) for each in self.skipped_steps[:1]]
        urgent += [_Line(escape_line(_text(each))) for each in self.changes]
        lines = urgent + self._lines(lambda warning: _digest(warning) not in self.known)
        standing = self._lines(lambda warning: _digest(warning) in self.known)
        if _count(standing) == 1 and len(lines) < MAX_LINES:  # Its text is as short as its count.
            lines, standing = [*lines, _Line(_one_line(standing[0]))], []

        if not standing and sum(len(line.text.splitlines()) for line in lines) <= MAX_LINES:
            return [line.text for line in lines]
        if not standing and len(lines) <= MAX_LINES:
            return list(map(_one_line, lines))
        if not lines:
            return [f"{_count(standing)} warnings are unchanged. To list them, {_LIST_ALL}"]

        shown, omitted = list(map(_one_line, lines[: MAX_LINES - 1])), lines[MAX_LINES - 1 :]
        count = f"there are {_count([*omitted, *standing])} more warnings"
        if len(urgent) > len(shown):
            advice = "Run `novacron diff` and `novacron synth --all-warnings`."
            return [*shown, f"{count}, including risks of this change. {advice}"]
        if standing and omitted:
            count += f" ({_count(omitted)} new)"
        return [*shown, f"{count}. To list all, {_LIST_ALL}"]

    def _lines(self, is_selected: Callable[[Finding], bool]) -> list[_Line]:
        """Return the lines for some of the lasting warnings, the most urgent first."""
        lines = [_Line(_text(each)) for each in (*self.skipped_steps[1:], *self.fleet) if is_selected(each)]
        findings = list(filter(is_selected, self.findings))
        for is_about_backups in (True, False):
            if group := [each for each in findings if (each.rule == _BACKUP_RULE) is is_about_backups]:
                lines.append(_Line(summary_line(group), len(distinct(group))))
        return lines + [_Line(_text(each)) for each in self.images if is_selected(each)]


def _count(lines: Iterable[_Line]) -> int:
    return sum(line.warnings for line in lines)


def _one_line(line: _Line) -> str:
    return " ".join(map(str.strip, line.text.splitlines()))


def _text(warning: Finding) -> str:
    """Name the rule of a risk in a file, because a waiver needs it."""
    is_waivable = isinstance(warning.rule, RiskRule) and not warning.subject
    return headline(warning) + (f" [{warning.rule}]" if is_waivable else "")


def _entry(group: list[Finding], text: Callable[[list[Finding]], str]) -> WarningEntry:
    location = group[0].location
    return WarningEntry(text(group), text(list(map(_without_lines, group))), location.file, location.line)


def _without_lines(warning: Finding) -> Finding:
    cause, related = warning.cause, warning.related
    return replace(
        warning,
        cause=cause and Cause(file=cause.file, path=cause.path),
        related=related and Cause(file=related.file),
    )


def _digest(warning: Finding) -> str:
    """Return what identifies a warning in every region, and after other lines of its file have moved."""
    facts = warning.rule, warning.subject, warning.field, warning.location.file, warning.keys, warning.message
    return hashlib.sha256(repr(facts).encode()).hexdigest()[:16]
