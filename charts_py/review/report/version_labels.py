"""Set aside the version labels that a chart upgrade changes on every object."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from charts_py.contract.finding import Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.merge_patch import with_value
from charts_py.contract.program.wording import pluralize
from charts_py.review.change import VERSION_LABELS, Change
from charts_py.review.model import Effect, Verdict

_MAX_SHOWN: Final = 3
"""With more objects that change nothing else, the report counts them instead."""


@dataclass(frozen=True, kw_only=True)
class LabelSplit:
    """The verdicts of a report, divided by whether their diffs are worth reading."""

    shown: Sequence[Verdict]
    counted: Sequence[Verdict] = ()

    @property
    def summary(self) -> str:
        parts = ["version labels"]
        if any(_is_checksum(change) for verdict in self.counted for change in verdict.changes):
            parts.append("checksums")
        if any(verdict.rotated_fields for verdict in self.counted):
            parts.append("random values")
        count = sum(len(verdict.clusters) for verdict in self.counted)
        return f"{pluralize(count, 'object')} change only {' or '.join(parts)}"

    @property
    def disruptions(self) -> dict[Effect, list[Verdict]]:
        """The counted objects that restart or are recreated, which a reviewer still needs to know."""
        disrupted = [each for each in self.counted if each.effect in (Effect.RECREATED, Effect.RESTARTED)]
        return group_by(disrupted, lambda verdict: verdict.effect)


def split_version_labels(verdicts: Sequence[Verdict], *, full: bool) -> LabelSplit:
    """Count the objects that are only relabelled, and remove those labels from the diffs of the others."""
    groups = group_by(verdicts, _is_only_relabelled)
    counted = groups.get(True, [])
    if full or len(counted) <= _MAX_SHOWN:
        return LabelSplit(shown=verdicts)
    return LabelSplit(shown=list(map(_without_labels, groups.get(False, []))), counted=counted)


def _is_only_relabelled(verdict: Verdict) -> bool:
    labels = _label_changes(verdict)
    if not labels:
        return False
    for change in verdict.changes:
        if change not in labels and not _is_checksum(change) and change.steps not in verdict.rotated_fields:
            return False
    return True


def _label_changes(verdict: Verdict) -> list[Change]:
    """Return the changes that can be left out. A label may be the cause of a refusal or of a danger."""
    if verdict.built_in or verdict.effect is Effect.REFUSED or verdict.severity >= Severity.DANGER:
        return []
    return list(filter(_is_version_label, verdict.changes))


def _is_version_label(change: Change) -> bool:
    is_label = change.steps[-3:-1] == ("metadata", "labels") and change.steps[-1] in VERSION_LABELS
    # An index can refer to different list entries in the old and in the new object.
    return is_label and change.op == "replace" and all(isinstance(step, str) for step in change.steps)


def _is_checksum(change: Change) -> bool:
    """A chart hashes a whole ConfigMap, with its labels. A real change to that ConfigMap has its own diff."""
    is_pod_annotation = change.steps[:-1] == ("spec", "template", "metadata", "annotations")
    return is_pod_annotation and change.op == "replace" and str(change.steps[-1]).startswith("checksum")


def _without_labels(verdict: Verdict) -> Verdict:
    omitted = _label_changes(verdict)
    if omitted and any(change.is_under("spec.template.spec") for change in verdict.changes):
        omitted += filter(_is_checksum, verdict.changes)  # The diff explains the restart without them.

    old = verdict.old
    for change in omitted:
        old = with_value(old, change.steps, change.new)
    # An upgrade should fit on one screen, and each hunk names its path.
    return replace(verdict, old=old, context_lines=0) if omitted else verdict
