"""Render the report as GitHub Flavored Markdown, for a pull request comment or a job summary.

The size is limited, so space goes to the risks first, then to the tables, then to the names of the objects,
and last to their diffs. A final line counts what did not fit and says where to see it.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.program.wording import join_truncated, pluralize
from charts_py.contract.repository import ARGOCD
from charts_py.contract.risks import RISK_DOCS
from charts_py.review.model import Effect, Report, Verdict
from charts_py.review.report import grouping
from charts_py.review.report.formats import (
    SETTINGS_ADVICE,
    git_command,
    listed_other_files,
    summary,
    unevaluated_groups,
)
from charts_py.review.report.markup import cell, code, code_block, diff_block, html_code, prose
from charts_py.review.report.version_labels import LabelSplit, split_version_labels
from charts_py.review.timing import statements

HEADING: Final = "### What this changes in the clusters"
"""Users' workflows find their previous comment by this first line, so it must not change."""
CHANGES_HEADING: Final = "#### Changes"
MAX_COMMENT: Final = 65_536
MAX_JOB_SUMMARY: Final = 1024 * 1024
"""GitHub's size limits. They are applied to bytes here, which is at least as strict as counting
characters.
"""

_RESERVED_BYTES: Final = 1024
"""Space for the footer, the final line break and the section headings."""
_WARNINGS_BYTES: Final = 4096
"""Space that even the longest comment leaves for synth's warnings, which `novacron ci report` adds."""
_MAX_NAMES: Final = 3
_MAX_LISTED: Final = 20
_MAX_OPEN: Final = 6
"""With more entries than this, only the risky ones start expanded."""
_ICONS: Final = {Severity.IGNORE: "", Severity.NOTICE: "", Severity.WARNING: "🟠 ", Severity.DANGER: "🔴 "}
_IN_FULL_REPORT: Final = "shown only in the full report"
_REFUSED_ICON: Final = "⛔ "
NOT_EVALUATED_HEADING: Final = f"#### {_REFUSED_ICON}Not evaluated"
_DIGEST: Final = re.compile(r"(?<=sha256:[0-9a-f]{12})[0-9a-f]{52}")


@dataclass(frozen=True, kw_only=True)
class _NameFormatter:
    """Formats lists of names, and shortens them unless the report is the full one."""

    full: bool
    location_noun: str
    all_regions: tuple[str, ...]
    """The regions in the table at the top."""

    def codes(
        self, names: Sequence[str], as_code: Callable[[str], str] = code, limit: int = _MAX_NAMES
    ) -> str:
        return join_truncated([as_code(name) for name in names], None if self.full else limit)

    def regions(self, regions: Sequence[str], as_code: Callable[[str], str] = code) -> str:
        listed = [each for each in self.all_regions if each != ARGOCD]
        if len(listed) >= _MAX_NAMES and list(regions) == listed:
            return f"all {len(listed)} affected {self.location_noun.lower()}s"
        return self.codes(regions, as_code)


def markdown(report: Report, *, full: bool = False, url: str = "") -> str:
    """Render the report, with a link to the full one at `url`.

    With `full`, use the size limit of a job summary, and list every name.
    """
    space = (MAX_JOB_SUMMARY if full else MAX_COMMENT - _WARNINGS_BYTES) - _RESERVED_BYTES - _size(url)
    names = _NameFormatter(
        full=full, location_noun=report.location_noun, all_regions=grouping.regions(report.verdicts)
    )
    head = [HEADING]
    head.append(f"**{summary(report)[:1].upper()}{summary(report)[1:]}.**")
    by_severity = sorted(report.risks, key=lambda risk: risk.severity, reverse=True)
    dangers = [_risk_line(risk) for risk in by_severity if risk.severity is Severity.DANGER]
    remarks = [_risk_line(risk) for risk in by_severity if risk.severity is not Severity.DANGER]
    if when := statements(report.timings):
        remarks.insert(0, f"**When:** {prose(' '.join(when))}")
    if report.not_evaluated:
        remarks.append(_not_evaluated_section(report, names, space // 4))
    if report.suggested_settings:
        remarks.append(_settings_section(report, space // 8))
    if report.notes:
        remarks.append("\n".join(["> [!NOTE]", *(f"> - {prose(note)}" for note in report.notes)]))
    space -= _size(*head, *dangers, *remarks)
    risks = _risks_section(report.verdicts, names, space)
    space -= _size(risks)
    waivers = _waivers_section(report, space // 4)
    space -= _size(waivers)
    effects = _effects_table(report.verdicts, names, space // 3)
    images = _images_section(report, names, space // 3)
    changes, omitted = _changes_section(report, names, space - _size(effects, images))
    full_report = f"the [full report]({url})" if url else "the output of `novacron diff --full`"
    if omitted:
        footer = f"The diffs of {omitted} do not fit in the size limit of a comment. See {full_report}."
    else:
        is_shortened = _IN_FULL_REPORT in changes or re.search(
            r"(`|</code>) and \d+ more", effects + risks + images + changes
        )
        footer = f"Long lists are shortened. See {full_report}." if is_shortened and not full else ""
    # Whatever blocks the merge comes first.
    if any(each.severity == Severity.DANGER or each.effect is Effect.REFUSED for each in report.verdicts):
        overview = (risks, waivers, *remarks, effects)
    else:
        overview = (*remarks, effects, risks, waivers)
    return "\n\n".join(filter(None, (*head, *dangers, *overview, images, changes, footer)))


def _size(*blocks: str) -> int:
    return sum(len(block.encode()) + 2 for block in blocks)


def _sentence(text: str) -> str:
    """Format text as a sentence. The first word is capitalized unless it is a name or a path."""
    marked = prose(text)
    return f"{marked[:1].upper()}{marked[1:]}."


def _table(header: Sequence[str], alignment: str, rows: Sequence[Sequence[str]], space: int) -> str:
    """Render as many rows as fit in `space` bytes, followed by a count of the rest."""
    lines = [f"| {' | '.join(header)} |", f"|---|{f'{alignment}|' * (len(header) - 1)}"]
    space -= _size(*lines) + 100
    for shown, row in enumerate(rows):
        text = f"| {' | '.join(map(cell, row))} |"
        if (space := space - _size(text)) < 0:
            return "\n".join([*lines, f"| {pluralize(len(rows) - shown, 'more row')} in the full report |"])
        lines.append(text)
    return "\n".join(lines) if rows else ""


def _effects_table(verdicts: Sequence[Verdict], names: _NameFormatter, space: int) -> str:
    columns = [effect for effect in Effect if any(verdict.effect is effect for verdict in verdicts)]
    rows = [
        [
            names.codes(regions) + (" (each)" if len(regions) > 1 else ""),
            *(str(counts[each] or "") for each in columns),
        ]
        for regions, counts in grouping.effects_by_region(verdicts)
    ]
    return _table(
        [names.location_noun, *(each[:1].upper() + each[1:] for each in columns)], "--:", rows, space
    )


def _images_section(report: Report, names: _NameFormatter, space: int) -> str:
    """Render the table of image changes.

    Digests are abbreviated like Git commits; the diffs show them in full.
    """
    rows = [
        [
            code(each.name),
            code(_DIGEST.sub("", each.old)) or "added",
            code(_DIGEST.sub("", each.new)) or "removed",
            names.regions(each.regions),
        ]
        for each in grouping.images(report)
    ]
    header = ["Image", "From", "To", f"{names.location_noun}s"]
    return f"#### Images\n\n{_table(header, '---', rows, space)}" if rows else ""


def _not_evaluated_section(report: Report, names: _NameFormatter, space: int) -> str:
    rows = [
        [
            names.codes(group.files),
            names.codes(group.applications),
            f"{_sentence(group.reason)} {_sentence(group.remedy)}",
        ]
        for group in unevaluated_groups(report)
    ]
    table = _table(["File", "Application", "Reason"], "---", rows, space)
    return f"{NOT_EVALUATED_HEADING}\n\n{table}"


def _settings_section(report: Report, space: int) -> str:
    block = code_block("yaml", report.suggested_settings.splitlines())
    if _size(block) > space:
        return "The suggested settings do not fit here. To print them, run `novacron diff`."
    return f"{prose(SETTINGS_ADVICE)}\n\n{block}"


def _risk_label(risk: Finding) -> str:
    return f"{_ICONS[risk.severity]}**{risk.severity.name.capitalize()}** {code(risk.rule)}"


def _risk_text(risk: Finding) -> str:
    return f"{_sentence(risk.problem)} {_sentence(risk.fix)}"


def _risk_line(risk: Finding) -> str:
    return f"{_risk_label(risk)}: {_risk_text(risk)}"


def _risks_section(verdicts: Sequence[Verdict], names: _NameFormatter, space: int) -> str:
    """Render every risk. If they do not all fit, the least severe rules are reduced to one line each."""
    refused = group_by((each for each in verdicts if each.effect is Effect.REFUSED), lambda each: each.detail)
    items = [
        (f"{_REFUSED_ICON}**Refused by the API server**", "The sync will fail.", f"{prose(detail)}.", group)
        for detail, group in refused.items()
    ]
    items += [
        (_risk_label(risk), RISK_DOCS[risk.rule], _risk_text(risk), group)
        for risk, group in grouping.risks(verdicts, full=names.full).items()
    ]
    long, short = [], []
    for (label, description), group in group_by(items, lambda item: item[:2]).items():
        long.append(
            "\n".join(
                f"- {label}: {_affected(verdict_group, names)}<br>{text}" for *_, text, verdict_group in group
            )
        )
        verdict_group = [verdict for *_, affected in group for verdict in affected]
        count = sum(len(each.clusters) for each in {id(each): each for each in verdict_group}.values())
        short.append(f"- {label}: {pluralize(count, 'object')}, listed in the full report<br>{description}")
    lines = list(short)
    space -= _size(*short)
    for index, text in enumerate(long):
        if (extra_bytes := _size(text) - _size(short[index])) <= space:
            lines[index], space = text, space - extra_bytes
    return "#### Risks\n\n" + "\n".join(lines) if lines else ""


def _waivers_section(report: Report, space: int) -> str:
    paragraphs = []
    for suggestion in report.suggested_waivers:
        paragraphs.append(f"Commit this waiver as {code(suggestion.path)}, with your reason:")
        paragraphs.append(code_block("yaml", suggestion.lines))
    if not paragraphs:
        return ""

    if _size(*paragraphs) > space:
        paragraphs = ["The waiver does not fit here. To print it, run `novacron diff`."]
    return _details("If the risks are intended", "\n\n".join(paragraphs))


def _affected(verdicts: Sequence[Verdict], names: _NameFormatter) -> str:
    return f"{names.codes(grouping.objects(verdicts))} in {names.regions(grouping.regions(verdicts))}"


@dataclass(kw_only=True)
class _Block:
    """One diff, and the line that replaces it if it does not fit."""

    group: str
    """The summary of the collapsed section that contains the block, or ""."""
    short: str
    long: str
    count: int
    noun: str
    text: str = ""


def _changes_section(report: Report, names: _NameFormatter, space: int) -> tuple[str, str]:
    """Return the section with the diffs, and a count of the objects and files whose diffs did not fit."""
    blocks = list(_blocks(report, names))
    groups = group_by(blocks, lambda block: block.group)
    space -= _size(*(_details(title, "") for title in groups))
    if space >= _size(*(block.long for block in blocks)):
        for block in blocks:
            block.text = block.long
    else:
        # The names get at most half of the space, so that the most important diffs are always shown.
        spare = _fill(blocks, lambda block: block.short, space // 2)
        _fill(blocks, lambda block: block.long, space // 2 + spare)
    parts = []
    for title, group in groups.items():
        if body := "\n\n".join(block.text for block in group if block.text):
            parts.append(_details(title, body) if title else body)
    missing = group_by((block for block in blocks if block.text != block.long), lambda block: block.noun)
    omitted = " and ".join(
        pluralize(sum(each.count for each in group), noun) for noun, group in missing.items()
    )
    return "\n\n".join([CHANGES_HEADING, *parts]) if parts else "", omitted


def _fill(blocks: Sequence[_Block], render: Callable[[_Block], str], space: int) -> int:
    """Set each block's text to `render(block)`, in order, if it fits. Return the remaining space."""
    for block in blocks:
        if (extra_bytes := _size(render(block)) - (_size(block.text) if block.text else 0)) <= space:
            block.text, space = render(block), space - extra_bytes
    return space


def _blocks(report: Report, names: _NameFormatter) -> Iterator[_Block]:
    labels = split_version_labels(report.verdicts, full=names.full)
    entries = grouping.entries(labels.shown, full=names.full)
    ordinary = [entry for entry in entries if not entry.is_routine]
    for entry in ordinary:
        is_notable = entry.severity >= Severity.WARNING or entry.first.effect is Effect.REFUSED
        is_open = not entry.is_whole_object and (is_notable or len(ordinary) <= _MAX_OPEN)
        yield _entry_block(entry, "", _title(entry, names), _notes(entry, names), is_open=is_open)
    if labels.counted:
        yield _relabelled_block(labels, names)
    for diff, files in group_by(listed_other_files(report), lambda file: file.diff).items():
        paths = [file.path for file in files]
        if diff:
            title, body = names.codes(paths, html_code), diff_block(diff)
        else:
            title = f"{pluralize(len(paths), 'other file')} changed without changing an object"
            body = f"{names.codes(paths)}\n\nTo see them, run {code(git_command(report))}."
        yield _Block(
            group="", short=f"<p>{title}</p>", long=_details(title, body), count=len(files), noun="file"
        )
    yield from _routine_blocks([entry for entry in entries if entry.is_routine], names)


def _relabelled_block(labels: LabelSplit, names: _NameFormatter) -> _Block:
    lines = [f"{labels.summary}. Version labels are {_IN_FULL_REPORT}."]
    for effect, verdicts in labels.disruptions.items():
        lines.append(
            f"- **{effect.capitalize()}:** {names.codes(grouping.objects(verdicts), limit=_MAX_LISTED)}"
        )
    return _Block(group="", short=lines[0], long="\n".join(lines), count=len(labels.counted), noun="object")


def _routine_blocks(entries: Sequence[grouping.Entry], names: _NameFormatter) -> Iterator[_Block]:
    groups = group_by(entries, lambda entry: (entry.first.effect, entry.first.no_longer_synced))
    for (effect, no_longer_synced), group in groups.items():
        combined = grouping.merge(group)
        regions = grouping.regions(combined.verdicts)
        region_list = names.regions(regions, html_code)
        summary = f"{pluralize(combined.count, combined.noun)}: <b>{effect}</b> in {region_list}"
        if no_longer_synced and not names.full:
            notes = [
                *map(_sentence, combined.details),
                f"Kinds: {names.codes(combined.kinds, limit=_MAX_LISTED)}",
                *_cause_notes(combined, names),
                f"The objects are {_IN_FULL_REPORT}.",
            ]
            long = _details(summary, "\n".join(f"- {note}" for note in notes))
            yield _Block(
                group="", short=f"<div>{summary}</div>", long=long, count=combined.count, noun="object"
            )
            continue
        for entry in group:
            is_everywhere = (
                grouping.regions(entry.verdicts) == regions and len(grouping.objects(entry.verdicts)) == 1
            )
            title = html_code(str(entry.first.object)) if is_everywhere else _title(entry, names)
            yield _entry_block(entry, summary, title, _notes(entry, names), is_open=False)


def _entry_block(
    entry: grouping.Entry, group: str, title: str, notes: Sequence[str], *, is_open: bool
) -> _Block:
    if entry.diff:
        diff = diff_block(entry.diff)
    else:
        diff = "Nothing else changes." if entry.descriptions else "The manifest itself does not change."
    body = "\n\n".join(filter(None, ("\n".join(f"- {note}" for note in notes), diff)))
    long = _details(title, body, is_open=is_open)
    return _Block(group=group, short=f"<div>{title}</div>", long=long, count=entry.count, noun="object")


def _title(entry: grouping.Entry, names: _NameFormatter) -> str:
    objects = grouping.objects(entry.verdicts)
    icon = _REFUSED_ICON if entry.first.effect is Effect.REFUSED else _ICONS[entry.severity]
    kinds = list(dict.fromkeys(verdict.object.kind for verdict in entry.verdicts))
    name = (
        html_code(objects[0])
        if len(objects) == 1
        else f"{len(objects)} objects ({names.codes(kinds, html_code)})"
    )
    region_list = names.regions(grouping.regions(entry.verdicts), html_code)
    title = f"{icon}{name}: <b>{entry.first.effect}</b> in {region_list}"
    if entry.replaced:
        old = entry.replaced[0]
        title += f", compared with {html_code(str(old.object))}: <b>{old.effect}</b>"
    return title


def _notes(entry: grouping.Entry, names: _NameFormatter) -> list[str]:
    regions = grouping.regions(entry.verdicts)
    notes = [
        _sentence(detail) if subset == regions else f"{names.codes(subset)}: {prose(detail)}."
        for detail, subset in entry.details.items()
        if entry.first.effect is not Effect.REFUSED  # already among the risks
    ]
    if entry.replaced and entry.replaced[0].detail:
        notes.append(f"The old object: {prose(entry.replaced[0].detail)}.")
    if entry.descriptions:
        notes.append(f"{pluralize(entry.descriptions, 'description')} changed. They are {_IN_FULL_REPORT}.")
    by_object = group_by(entry.verdicts, lambda verdict: str(verdict.object))
    if len(by_object) > 1:
        for subset, objects in group_by(by_object, lambda name: grouping.regions(by_object[name])).items():
            scope = "Objects" if subset == regions else f"In {names.codes(subset)}"
            notes.append(f"{scope}: {names.codes(objects, limit=_MAX_LISTED)}")
    if entry.names_differ:
        notes.append(f"Shown for {code(entry.first.locations[0])}. Each other region has its own name here.")
    if entry.hides_secrets:
        notes.append(f"Secret values are hidden. They are in {code(entry.first.files[0])}.")
    return notes + _cause_notes(entry, names)


def _cause_notes(entry: grouping.Entry, names: _NameFormatter) -> list[str]:
    causes = [prose(cause) if isinstance(cause, str) else code(str(cause)) for cause in entry.causes]
    return [f"Cause: {names.codes(causes, str, limit=_MAX_LISTED)}"] if causes else []


def _details(summary: str, body: str, *, is_open: bool = False) -> str:
    return f"<details{' open' if is_open else ''}><summary>{summary}</summary>\n\n{body}\n\n</details>"
