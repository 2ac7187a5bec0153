"""Group verdicts for display, so that a reviewer reads each distinct change and each risk once."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain
from typing import Final, NamedTuple

from charts_py.contract.finding import Cause, Finding, Severity, unique_causes
from charts_py.contract.grouping import group_by
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import qualified_kind
from charts_py.contract.program.wording import pluralize
from charts_py.inputs.redactor import PLACEHOLDER
from charts_py.review.model import AFTER_OVERRIDE, Effect, Report, Verdict
from charts_py.review.redact import with_old_placeholders
from charts_py.review.renames import find_renames
from charts_py.review.report import descriptions
from charts_py.review.unified_diff import Line, object_diff

_REGION_PLACEHOLDER: Final = "\0"
_MAX_NOTICES_SHOWN: Final = 3
_MAX_DESCRIPTIONS_SHOWN: Final = 3
"""With more changed descriptions in one object, the report counts them instead."""


def regions(verdicts: Iterable[Verdict]) -> tuple[str, ...]:
    return tuple(sorted({region for verdict in verdicts for region in verdict.locations}))


def objects(verdicts: Iterable[Verdict]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(str(verdict.object) for verdict in verdicts))


@dataclass(frozen=True, kw_only=True)
class _Item:
    """A verdict with the diff that the report shows for it."""

    verdict: Verdict
    diff: tuple[Line, ...]
    replaced: Verdict | None = None
    """The removed object that this added one replaces. The diff then compares the two."""
    descriptions: int = 0
    """How many changed descriptions the diff leaves out."""

    @property
    def edits(self) -> list[Line]:
        return [line for line in self.diff if line.sign in "+-"]


@dataclass(frozen=True)
class Entry:
    """Verdicts that add and remove the same lines, apart from each region's name, and so share one diff."""

    items: Sequence[_Item]

    @cached_property
    def verdicts(self) -> list[Verdict]:
        return [item.verdict for item in self.items]

    @cached_property
    def replaced(self) -> list[Verdict]:
        """The verdicts of the old objects, if the entry is a rename."""
        return [item.replaced for item in self.items if item.replaced is not None]

    @property
    def first(self) -> Verdict:
        return self.items[0].verdict

    @property
    def diff(self) -> tuple[Line, ...]:
        return self.items[0].diff

    @property
    def descriptions(self) -> int:
        """The number of changed descriptions that the diff leaves out, counting each object once."""
        return sum({item.verdict.object: item.descriptions for item in self.items}.values())

    @property
    def kinds(self) -> list[str]:
        """The number of objects of each kind, such as `3 Deployment`, the most frequent first."""
        counts = Counter[str]()
        for verdict in self.verdicts:
            counts[verdict.object.kind] += len(verdict.clusters)
        return [f"{count} {kind}" for kind, count in counts.most_common()]

    @property
    def noun(self) -> str:
        return "built-in object" if all(verdict.built_in for verdict in self.verdicts) else "object"

    @property
    def count(self) -> int:
        """The number of objects, counting each cluster."""
        return sum(len(verdict.clusters) for verdict in (*self.verdicts, *self.replaced))

    @property
    def severity(self) -> Severity:
        return max(verdict.severity for verdict in (*self.verdicts, *self.replaced))

    @property
    def causes(self) -> tuple[Cause | str, ...]:
        causes = (verdict.causes for verdict in (*self.verdicts, *self.replaced))
        return unique_causes(chain.from_iterable(causes))

    @property
    def is_whole_object(self) -> bool:
        """Whether the diff is a whole object that is added or removed."""
        return not self.replaced and (self.first.old is None or self.first.new is None)

    @property
    def is_routine(self) -> bool:
        """Whether this is one of the many objects that come with a region or component, or stay after it."""
        if self.first.no_longer_synced:
            return True
        return self.is_whole_object and self.first.built_in and self.first.effect is not Effect.PRUNED

    @property
    def only_rotates(self) -> bool:
        """Whether only random values change, which any sync of the Application would replace."""
        fields = self.first.rotated_fields
        return bool(fields) and all(change.steps in fields for change in self.first.changes)

    @property
    def names_differ(self) -> bool:
        """Whether other regions have their own name where the diff shows the first region's."""
        return any(item.edits != self.items[0].edits for item in self.items[1:])

    @property
    def hides_secrets(self) -> bool:
        return any(PLACEHOLDER.search(line.text) for line in self.items[0].edits)

    @property
    def details(self) -> dict[str, tuple[str, ...]]:
        """The regions for each description of the effect. Pod counts, for example, differ by region."""
        groups = group_by(self.verdicts, lambda verdict: verdict.detail)
        return {detail: regions(group) for detail, group in groups.items() if detail}


def merge(parts: Iterable[Entry]) -> Entry:
    """Combine entries in order to count and summarize them."""
    return Entry(list(chain.from_iterable(entry.items for entry in parts)))


def entries(verdicts: Sequence[Verdict], *, full: bool) -> list[Entry]:
    """Merge verdicts across regions, and plain patches across objects too. Routine entries come last.

    Unless `full` is true, the diffs leave out reworded descriptions and the objects of a removed region.
    """
    merged = [Entry(group) for group in group_by(_items(verdicts, full=full), _key).values()]
    return sorted(merged, key=lambda entry: (entry.is_routine, entry.only_rotates))


def _items(verdicts: Sequence[Verdict], *, full: bool) -> Iterator[_Item]:
    partners = find_renames(verdicts)
    partners |= {old: new for new, old in partners.items()}
    for index, verdict in enumerate(verdicts):
        if index in partners:
            # The pair takes the place of its more severe verdict.
            if index < partners[index]:
                other = verdicts[partners[index]]
                old, new = (other, verdict) if verdict.old is None else (verdict, other)
                yield _Item(
                    verdict=new, replaced=old, diff=object_diff(with_old_placeholders(old.old), new.new)
                )
        elif full:
            yield _Item(verdict=verdict, diff=verdict.diff)
        elif verdict.no_longer_synced:
            yield _Item(verdict=verdict, diff=())
        else:
            yield _without_descriptions(verdict)


def _without_descriptions(verdict: Verdict) -> _Item:
    is_described = qualified_kind(verdict.object) in descriptions.KINDS
    if is_described and verdict.old and verdict.new and verdict.old.get("spec") != verdict.new.get("spec"):
        old, old_texts = descriptions.split_descriptions(verdict.old)
        new, new_texts = descriptions.split_descriptions(verdict.new)
        count = sum(old_texts.get(place) != new_texts.get(place) for place in {*old_texts, *new_texts})
        if count > _MAX_DESCRIPTIONS_SHOWN:
            return _Item(verdict=verdict, diff=object_diff(old, new), descriptions=count)
    return _Item(verdict=verdict, diff=verdict.diff)


def _key(item: _Item) -> Hashable:
    verdict = item.verdict
    name, edits = str(verdict.object), "\n".join(f"{line.path} {line}" for line in item.edits)
    if len(set(verdict.clusters)) == 1 and "/" in verdict.clusters[0]:
        region_name = re.compile(rf"(?<!\w){re.escape(verdict.clusters[0].rpartition('/')[2])}(?!\w)")
        name, edits = region_name.sub(_REGION_PLACEHOLDER, name), region_name.sub(_REGION_PLACEHOLDER, edits)
    is_plain = verdict.effect is Effect.PATCHED and verdict.changes and not verdict.detail
    old_effect = None if item.replaced is None else item.replaced.effect
    # The objects of a removed region and of a moved one are summarized separately.
    outcome = verdict.effect, old_effect, verdict.no_longer_synced, verdict.moves and verdict.detail
    return verdict.risks if is_plain else name, outcome, bool(item.descriptions), edits


def risks(verdicts: Iterable[Verdict], *, full: bool) -> dict[Finding, list[Verdict]]:
    """Return each distinct risk with the verdicts that have it, the most severe first.

    Unless `full` is true, the notices of one rule with the same fix become one risk.
    """

    def key(risk: Finding) -> Hashable:
        return (risk.rule, risk.fix) if risk.severity is Severity.NOTICE and not full else risk

    pairs = ((risk, verdict) for verdict in verdicts for risk in verdict.risks)
    groups = {}
    for group in group_by(pairs, lambda pair: key(pair[0])).values():
        problems = _distinct_problems(risk for risk, _ in group)
        shown = problems[:_MAX_NOTICES_SHOWN]
        if omitted := problems[_MAX_NOTICES_SHOWN:]:
            shown.append(f"the full report has {pluralize(len(omitted), 'similar notice')}")
        groups[replace(group[0][0], problem="; ".join(shown))] = [verdict for _, verdict in group]
    return dict(sorted(groups.items(), key=lambda item: item[0].severity, reverse=True))


def _distinct_problems(risks: Iterable[Finding]) -> list[str]:
    """Return each problem once, even if some regions only get it after an override."""
    problems = dict.fromkeys(risk.problem for risk in risks)
    repeated = {f"{AFTER_OVERRIDE}{problem}" for problem in problems}
    return [problem for problem in problems if problem not in repeated]


def effects_by_region(verdicts: Iterable[Verdict]) -> list[tuple[list[str], Counter[Effect]]]:
    """Count the objects for each effect. Regions with equal counts share a row."""
    counts: dict[str, Counter[Effect]] = {}
    for verdict in verdicts:
        for region in verdict.locations:
            counts.setdefault(region, Counter())[verdict.effect] += 1
    rows = group_by(sorted(counts), lambda region: frozenset(counts[region].items()))
    return [(names, counts[names[0]]) for names in rows.values()]


class ImageChange(NamedTuple):
    """One row of the table of images. `old` or `new` is "" for an image that is added or removed."""

    name: str
    old: str
    new: str
    regions: tuple[str, ...]


def images(report: Report) -> list[ImageChange]:
    """Return each distinct image or chart change, except in built-in objects that are added or removed."""
    pairs = (
        (pair, verdict)
        for verdict in report.verdicts
        if _may_change_images(verdict)
        for pair in verdict.image_changes
    )
    groups = group_by(pairs, lambda each: each[0])
    regions_by_change = {pair: regions(verdict for _, verdict in group) for pair, group in groups.items()}
    for pair, updates in group_by(report.chart_updates, lambda update: (update.old, update.new)).items():
        regions_by_change[pair] = tuple(update.location for update in updates)

    # An image that one object drops and another adds, as in a rename, has not changed.
    return sorted(
        ImageChange(*_columns(*pair), names)
        for pair, names in regions_by_change.items()
        if None not in pair or regions_by_change.get((pair[1], pair[0])) != names
    )


def _may_change_images(verdict: Verdict) -> bool:
    if verdict.kept_by_override:
        return False
    return bool(verdict.changes) or (not verdict.built_in and verdict.effect is not Effect.LEFT)


def _columns(old: Image | None, new: Image | None) -> tuple[str, str, str]:
    image = new or old
    assert image is not None
    name = f"{image.name} (chart)" if image.is_chart else image.name
    if old is not None and new is not None and old.name != new.name:
        return name, old.reference, new.reference
    return name, "" if old is None else old.revision, "" if new is None else new.revision
