"""Render the report for a terminal.

The diffs come first, so that the risks and the summary stay on the screen.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import join_truncated, pluralize
from charts_py.review.model import Effect, Report
from charts_py.review.report import grouping
from charts_py.review.report.formats import (
    SETTINGS_ADVICE,
    git_command,
    listed_other_files,
    summary,
    unevaluated_groups,
)
from charts_py.review.report.version_labels import LabelSplit, split_version_labels
from charts_py.review.timing import statements
from charts_py.review.unified_diff import Line

StyledLine = tuple[str, str]
"""The parameters of an ANSI color sequence, or "" for plain text, and one line."""

_BOLD: Final = "1"
_DIFF_STYLES: Final = {"+": "32", "-": "31", "@": "36", " ": ""}
_SEVERITY_STYLES: Final = {Severity.DANGER: "1;31", Severity.WARNING: "33", Severity.NOTICE: ""}
_LABELS: Final = {Severity.DANGER: "DANGER", Severity.WARNING: "warning", Severity.NOTICE: "notice"}
_BLANK: Final = ("", "")
_MAX_NAMES: Final = 3
_MAX_LISTED: Final = 10
_RUN_FULL: Final = "to print them, run novacron diff --full"


def console_lines(report: Report, *, full: bool = False) -> Iterator[StyledLine]:
    """Yield the lines of the report.

    With `full`, also print the routine objects, reworded descriptions, and every name in long lists.
    """
    limit = None if full else _MAX_NAMES
    labels = split_version_labels(report.verdicts, full=full)
    entries = grouping.entries(labels.shown, full=full)
    for entry in entries:
        if full or not entry.is_routine:
            yield from _entry(entry, limit)
    if not full:
        yield from _routine(entry for entry in entries if entry.is_routine)
    if labels.counted:
        yield from _relabelled(labels)
    yield from _other_files(report, limit)
    yield from (_line(f"note: {note}") for note in report.notes)
    yield from _waivers(report)
    yield from (_line(f"when: {statement}") for statement in statements(report.timings))
    yield from _overview(report, limit)
    yield from (_risk_line(risk) for risk in report.risks)
    yield from _not_evaluated(report, limit)
    yield from _settings(report)
    yield _line(summary(report), _BOLD)


def _line(text: str, style: str = "") -> StyledLine:
    return style, escape_line(text)


def _entry(entry: grouping.Entry, limit: int | None) -> Iterator[StyledLine]:
    regions, objects = grouping.regions(entry.verdicts), grouping.objects(entry.verdicts)
    title = objects[0] if len(objects) == 1 else pluralize(len(objects), "object")
    yield _line(f"{title}: {entry.first.effect} in {join_truncated(regions, limit)}", _BOLD)
    notes = [
        f"{detail} ({join_truncated(subset, limit)})" if subset != regions else detail
        for detail, subset in entry.details.items()
    ]
    if entry.replaced:
        old = entry.replaced[0]
        detail = f" ({old.detail})" if old.detail else ""
        notes.append(f"compared with {old.object}, which is {old.effect}{detail}")
    if entry.descriptions:
        notes.append(f"{pluralize(entry.descriptions, 'description')} changed; {_RUN_FULL}")
    if len(objects) > 1:
        for name, group in group_by(entry.verdicts, lambda verdict: str(verdict.object)).items():
            subset = grouping.regions(group)
            notes.append(name if subset == regions else f"{name} ({join_truncated(subset, limit)})")
    if entry.names_differ:
        notes.append(f"shown for {entry.first.locations[0]}; each other region has its own name here")
    if entry.hides_secrets:
        notes.append(f"secret values are hidden; they are in {entry.first.files[0]}")
    if entry.causes:
        notes.append(f"cause: {join_truncated(list(map(str, entry.causes)), limit and 10)}")
    yield from (_line(f"    {note}") for note in notes)
    yield from _diff(entry.diff)


def _diff(diff: Iterable[Line]) -> Iterator[StyledLine]:
    yield from ((_DIFF_STYLES[each.sign], str(each)) for each in diff)
    yield _BLANK


def _routine(entries: Iterable[grouping.Entry]) -> Iterator[StyledLine]:
    groups = group_by(entries, lambda entry: (entry.first.effect, entry.first.detail))
    for (effect, detail), group in groups.items():
        entry = grouping.merge(group)
        region_list = join_truncated(grouping.regions(entry.verdicts), _MAX_NAMES)
        outcome = f"{effect} ({detail})" if detail else effect
        yield _line(f"{pluralize(entry.count, entry.noun)}: {outcome} in {region_list}", _BOLD)
        objects = grouping.objects(entry.verdicts)
        if len(objects) <= _MAX_LISTED and not entry.first.no_longer_synced:
            yield from (_line(f"    {name}") for name in objects)
        else:
            yield _line(f"    {join_truncated(entry.kinds, _MAX_LISTED)}")
        if entry.causes:
            yield _line(f"    cause: {join_truncated(list(map(str, entry.causes)), _MAX_NAMES)}")
        yield from (("", f"    {_RUN_FULL}"), _BLANK)


def _relabelled(labels: LabelSplit) -> Iterator[StyledLine]:
    yield _line(labels.summary, _BOLD)
    for effect, verdicts in labels.disruptions.items():
        yield _line(f"    {effect}: {join_truncated(grouping.objects(verdicts), _MAX_LISTED)}")
    yield from (("", f"    version labels are left out; {_RUN_FULL}"), _BLANK)


def _other_files(report: Report, limit: int | None) -> Iterator[StyledLine]:
    for diff, files in group_by(listed_other_files(report), lambda file: file.diff).items():
        paths = join_truncated([file.path for file in files], limit)
        if diff:
            yield _line(paths, _BOLD)
            yield from _diff(diff)
        else:
            yield _line(f"{pluralize(len(files), 'other file')} changed without changing an object: {paths}")
            yield from (("", f"    to see them, run {git_command(report)}"), _BLANK)


def _waivers(report: Report) -> Iterator[StyledLine]:
    for suggestion in report.suggested_waivers:
        yield _line(
            f"If the risks are intended, commit this waiver as {suggestion.path}, with your reason:", _BOLD
        )
        yield from map(_line, suggestion.lines)
        yield _BLANK


def _settings(report: Report) -> Iterator[StyledLine]:
    if report.suggested_settings:
        yield _line(SETTINGS_ADVICE, _BOLD)
        yield from map(_line, report.suggested_settings.splitlines())
        yield _BLANK


def _risk_line(risk: Finding) -> StyledLine:
    text = f"{_LABELS[risk.severity]}: {risk.rule}: {risk.problem}; {risk.fix}"
    return _line(text, _SEVERITY_STYLES[risk.severity])


def _not_evaluated(report: Report, limit: int | None) -> Iterator[StyledLine]:
    for group in unevaluated_groups(report):
        yield _line(f"NOT EVALUATED: {group.reason}; {group.remedy}", _SEVERITY_STYLES[Severity.DANGER])
        applications = (
            f" (Application {join_truncated(group.applications, limit)})" if group.applications else ""
        )
        yield _line(f"    {join_truncated(group.files, limit)}{applications}")


def _overview(report: Report, limit: int | None) -> Iterator[StyledLine]:
    for image in grouping.images(report):
        change = f"{image.old or 'added'} -> {image.new or 'removed'}"
        yield _line(f"image {image.name}: {change} in {join_truncated(image.regions, limit)}")
    refused = (verdict for verdict in report.verdicts if verdict.effect is Effect.REFUSED)
    for (name, detail), group in group_by(refused, lambda each: (each.object, each.detail)).items():
        region_list = join_truncated(grouping.regions(group), limit)
        yield _line(f"REFUSED: {name} in {region_list}: {detail}", _SEVERITY_STYLES[Severity.DANGER])
    for risk, group in grouping.risks(report.verdicts, full=limit is None).items():
        yield _risk_line(risk)
        region_list = join_truncated(grouping.regions(group), limit)
        yield _line(f"    {join_truncated(grouping.objects(group), limit)} in {region_list}")
    rows = grouping.effects_by_region(report.verdicts)
    for regions, counts in rows if len(rows) > 1 else ():
        listed = ", ".join(f"{counts[effect]} {effect}" for effect in Effect if counts[effect])
        yield _line(f"{join_truncated(regions, limit)}: {listed}{' each' if len(regions) > 1 else ''}")
