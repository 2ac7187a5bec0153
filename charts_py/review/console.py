"""The report for a terminal. The diffs come first, so that the risks and the summary stay on the screen."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from charts_py.contract.program.terminal import line
from charts_py.contract.risks import Severity
from charts_py.review import grouping
from charts_py.review.model import Effect, Report
from charts_py.review.report_formats import counted, few, git_command, summary
from charts_py.review.unified_diff import Line

Styled = tuple[str, str]
"""The parameters of an ANSI color sequence, or "" for plain text, and one line."""

_BOLD: Final = "1"
_SIGNS: Final = {"+": "32", "-": "31", "@": "36", " ": ""}
_SEVERITIES: Final = {Severity.DANGER: "1;31", Severity.WARNING: "33", Severity.NOTICE: ""}
_LABELS: Final = {Severity.DANGER: "DANGER", Severity.WARNING: "warning", Severity.NOTICE: "notice"}
_BLANK: Final = ("", "")
_MAX_NAMES: Final = 3


def lines(report: Report, *, full: bool = False) -> Iterator[Styled]:
    """full: also print the built-in objects that are added or left behind, and every name in long lists."""
    limit = None if full else _MAX_NAMES
    entries = grouping.entries(report.verdicts)
    for entry in entries:
        if full or not entry.is_routine:
            yield from _entry(entry, limit)
    if not full:
        yield from _routine(entry for entry in entries if entry.is_routine)
    yield from _other_files(report, limit)
    yield from _overview(report, limit)
    yield _BOLD, line(summary(report))


def _entry(entry: grouping.Entry, limit: int | None) -> Iterator[Styled]:
    regions, objects = grouping.regions(entry.verdicts), grouping.objects(entry.verdicts)
    title = objects[0] if len(objects) == 1 else counted(len(objects), "object")
    yield _BOLD, line(f"{title}: {entry.first.effect} in {few(regions, limit)}")
    notes = [
        f"{words} ({few(where, limit)})" if where != regions else words
        for words, where in entry.details.items()
    ]
    if len(objects) > 1:
        for name, group in grouping.grouped(entry.verdicts, lambda verdict: str(verdict.object)).items():
            where = grouping.regions(group)
            notes.append(name if where == regions else f"{name} ({few(where, limit)})")
    if entry.names_differ:
        notes.append(f"shown for {entry.first.where[0]}; each other region has its own name here")
    if entry.hides_secrets:
        notes.append(f"secret values are hidden; they are in {entry.first.files[0]}")
    if entry.causes:
        notes.append(f"cause: {few(entry.causes, limit and 10)}")
    yield from (("", line(f"    {note}")) for note in notes)
    yield from _diff(entry.first.diff)


def _diff(diff: Iterable[Line]) -> Iterator[Styled]:
    yield from ((_SIGNS[each.sign], str(each)) for each in diff)
    yield _BLANK


def _routine(entries: Iterable[grouping.Entry]) -> Iterator[Styled]:
    verdicts = (verdict for entry in entries for verdict in entry.verdicts)
    for (effect, words), group in grouping.grouped(verdicts, lambda each: (each.effect, each.words)).items():
        entry, where = grouping.Entry(group), few(grouping.regions(group), _MAX_NAMES)
        yield (
            _BOLD,
            line(f"{counted(entry.count, 'built-in object')}: {effect}{words and f' ({words})'} in {where}"),
        )
        if entry.causes:
            yield "", line(f"    cause: {few(entry.causes, _MAX_NAMES)}")
        yield from (("", "    to print them, run novacron diff --full"), _BLANK)


def _other_files(report: Report, limit: int | None) -> Iterator[Styled]:
    for diff, files in grouping.grouped(report.other_files, lambda file: file.diff).items():
        paths = few([file.path for file in files], limit)
        if diff:
            yield _BOLD, line(paths)
            yield from _diff(diff)
        else:
            yield "", line(f"{counted(len(files), 'other file')} changed without changing an object: {paths}")
            yield from (("", f"    to see them, run {git_command(report)}"), _BLANK)


def _overview(report: Report, limit: int | None) -> Iterator[Styled]:
    for image in grouping.images(report.verdicts):
        change = f"{image.old or 'added'} -> {image.new or 'removed'}"
        yield "", line(f"image {image.name}: {change} in {few(image.regions, limit)}")
    refused = (verdict for verdict in report.verdicts if verdict.effect is Effect.REFUSED)
    for (name, words), group in grouping.grouped(refused, lambda each: (each.object, each.words)).items():
        yield (
            _SEVERITIES[Severity.DANGER],
            line(f"REFUSED: {name} in {few(grouping.regions(group), limit)}: {words}"),
        )
    for risk, group in grouping.risks(report.verdicts).items():
        text = f"{_LABELS[risk.severity]}: {risk.rule.id}: {risk.consequence}; {risk.fix}"
        yield _SEVERITIES[risk.severity], line(text)
        yield "", line(f"    {few(grouping.objects(group), limit)} in {few(grouping.regions(group), limit)}")
    rows = grouping.effects_by_region(report.verdicts)
    for regions, counts in rows if len(rows) > 1 else ():
        listed = ", ".join(f"{counts[effect]} {effect}" for effect in Effect if counts[effect])
        yield "", line(f"{few(regions, limit)}: {listed}{' each' if len(regions) > 1 else ''}")
