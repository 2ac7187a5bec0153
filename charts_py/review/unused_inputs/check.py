"""Collect the suspects of all changed sources, and confirm them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from charts_py.contract.finding import Finding
from charts_py.contract.program.wording import pluralize
from charts_py.contract.risks import RiskRule
from charts_py.renderers.errors import NotRenderedError
from charts_py.review.unused_inputs.missing_files import missing_values_files
from charts_py.review.unused_inputs.model import SourceChange, Suspect
from charts_py.review.unused_inputs.patches import unmatched_patches
from charts_py.review.unused_inputs.repeated_keys import repeated_in_output
from charts_py.review.unused_inputs.values import UnreadValues

MAX_CONFIRMATIONS: Final = 40
"""Each confirmation runs helm or kustomize, which takes up to a second for a large chart."""
_SAMPLE_SIZE: Final = 3
"""The number of sources that confirm a shared value which seems to affect none of them."""


class UnusedInput(NamedTuple):
    file: str
    risk: Finding

    @property
    def file_risk(self) -> Finding:
        """The risk as the report lists it. It has no object, so a waiver names its file."""
        return replace(self.risk, problem=f"{self.file}: {self.risk.problem}").in_file(self.file)


@dataclass
class UnusedInputs:
    confirmed: list[UnusedInput] = field(default_factory=list)
    failures: list[tuple[SourceChange, NotRenderedError]] = field(default_factory=list)
    over_limit: int = 0
    """The number of candidates that were left after `MAX_CONFIRMATIONS`."""

    @property
    def notes(self) -> list[str]:
        unchecked = len(self.failures) + self.over_limit
        if not unchecked:
            return []
        left = pluralize(unchecked, "candidate")
        return [
            f"The search for unused Helm values and patches ended with {left} left. It skips those that it "
            f"cannot render, and stops after {MAX_CONFIRMATIONS} checks."
        ]


def find_unused_inputs(changes: Sequence[SourceChange]) -> UnusedInputs:
    result = UnusedInputs()
    remaining = MAX_CONFIRMATIONS
    for suspects in _suspects_by_input(changes, result):
        for change, suspect in suspects:
            if suspect.confirm is None:
                continue
            if not remaining:
                result.over_limit += 1
                break
            remaining -= 1
            try:
                if not suspect.confirm():
                    break
            except NotRenderedError as error:
                result.failures.append((change, error))
                break
        else:
            _, first = suspects[0]
            result.confirmed.append(UnusedInput(first.file, first.risk))
    return result


def _suspects_by_input(
    changes: Sequence[SourceChange], result: UnusedInputs
) -> Iterator[list[tuple[SourceChange, Suspect]]]:
    """Yield the suspects that must all be confirmed. An input of a shared file needs only one user."""
    values = UnreadValues()
    groups: dict[tuple[str, str], dict[SourceChange, Suspect]] = {}
    for change in changes:
        for find in (missing_values_files, unmatched_patches, repeated_in_output, values.suspects):
            try:
                for suspect in find(change):
                    groups.setdefault((suspect.file, suspect.subject), {})[change] = suspect
            except NotRenderedError as error:
                result.failures.append((change, error))

    for (file, _), group in groups.items():
        suspects = list(group.items())
        _, first = suspects[0]
        if first.is_independent:
            yield suspects[:1]
        elif all(change in group for change in changes if change.shares(file)):
            yield suspects[:_SAMPLE_SIZE] if first.risk.rule is RiskRule.VALUE_UNUSED else suspects
