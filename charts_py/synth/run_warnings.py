"""Order the warnings of a run by age and urgency, and shorten them to a few lines. No I/O."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.synth.warning_text import without_positions
from charts_py.validation.warning_summary import count_distinct, summary_lines, warning_lines

MAX_LINES: Final = 3

_BACKUP_RULE: Final = "postgresql-standby-missing"
"""Its findings can cost data, so they must not vanish among those about style."""

History = Mapping[str, int]
"""A number for the digest of each warning. A warning that first appeared in a later run has a higher one."""


@dataclass(frozen=True, kw_only=True)
class _Entry:
    text: str
    appeared: int
    count: int = 1


@dataclass(kw_only=True)
class RunWarnings:
    skipped_steps: list[str] = field(default_factory=list)
    """What the user may expect this run to have done."""
    changes: list[str] = field(default_factory=list)
    """Refused updates and dangers of the files that this run writes. The next run does not repeat them."""
    fleet: list[str] = field(default_factory=list)
    findings: list[Finding] = field(default_factory=list)
    images: list[str] = field(default_factory=list)

    def all(self) -> list[str]:
        return [*warning_lines(self.findings), *self.changes, *self.skipped_steps, *self.fleet, *self.images]

    def history(self, previous: History) -> History:
        """Return the history of this run's warnings."""
        now = max(previous.values(), default=0) + 1
        lasting: list[str | Finding] = [*self.skipped_steps, *self.fleet, *self.findings, *self.images]
        history = {digest: previous.get(digest, now) for digest in map(_digest, lasting)}
        return history | dict.fromkeys(map(_digest, self.changes), now)

    def summary(self, previous: History) -> list[str]:
        """Return the newest warnings in at most `MAX_LINES` lines, and count the others."""
        entries = self._entries(self.history(previous))
        if sum(len(entry.text.splitlines()) for entry in entries) <= MAX_LINES:
            return [entry.text for entry in entries]

        lines = [" ".join(map(str.strip, entry.text.splitlines())) for entry in entries]
        if len(lines) <= MAX_LINES:
            return lines

        shown, omitted = lines[: MAX_LINES - 1], entries[MAX_LINES - 1 :]
        count = f"there are {sum(entry.count for entry in omitted)} more warnings"
        if any(entry.text in self.changes for entry in omitted):
            advice = "Run `novacron diff` and `novacron synth --all-warnings`."
            return [*shown, f"{count}, including risks of this change. {advice}"]

        last_run = max(previous.values(), default=0)
        new = sum(entry.count for entry in omitted if entry.appeared > last_run)
        if previous and new:
            count += f" ({new} new)"
        return [*shown, f"{count}. To list all, run: novacron synth --all-warnings"]

    def _entries(self, history: History) -> list[_Entry]:
        def entries_of(*warnings: str) -> list[_Entry]:
            return [_Entry(text=each, appeared=history[_digest(each)]) for each in warnings]

        missing_backups = [each for each in self.findings if each.rule == _BACKUP_RULE]
        others = [each for each in self.findings if each.rule != _BACKUP_RULE]
        by_urgency = [
            *entries_of(*self.skipped_steps[1:], *self.changes, *self.fleet),
            *_finding_entries(missing_backups, history),
            *_finding_entries(others, history),
            *entries_of(*self.images),
        ]
        # The first skipped step stays on top at any age, because it can be the reason that --check fails.
        return [*entries_of(*self.skipped_steps[:1]), *sorted(by_urgency, key=lambda each: -each.appeared)]


def _finding_entries(findings: list[Finding], history: History) -> list[_Entry]:
    """Summarize the newest findings separately, so that they do not vanish in the count of the others."""
    by_run = group_by(findings, lambda finding: history[_digest(finding)])
    newest_first = sorted(by_run, reverse=True)

    entries = []
    for runs in (newest_first[:1], newest_first[1:]):
        group = [finding for run in runs for finding in by_run[run]]
        for line in summary_lines(group):
            entries.append(_Entry(text=line, appeared=runs[0], count=count_distinct(group)))
    return entries


def _digest(warning: str | Finding) -> str:
    if isinstance(warning, Finding):
        warning = f"{warning.rule} {warning.object} {warning.field} {warning.message}"
    return hashlib.sha256(without_positions(warning).encode(errors="replace")).hexdigest()[:16]
