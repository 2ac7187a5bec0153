"""Report the YAML keys that a change repeats. Argo CD uses only the last value of such a key."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator

from charts_py.contract.finding import Finding
from charts_py.contract.risks import RiskRule
from charts_py.renderers.objects import RepeatedKey
from charts_py.review.unused_inputs.model import SourceChange, Suspect


def repeated_in_output(change: SourceChange) -> Iterator[Suspect]:
    for repeated in newly_repeated(change.old_repeated_keys, change.new_repeated_keys):
        file = repeated.file or change.file
        yield Suspect(file=file, subject=repeated.key, risk=repetition_risk(repeated), is_independent=True)


def newly_repeated(old: Iterable[RepeatedKey], new: Iterable[RepeatedKey]) -> list[RepeatedKey]:
    return list(Counter(new) - Counter(old))


def repetition_risk(repeated: RepeatedKey) -> Finding:
    return Finding(
        RiskRule.KEY_REPEATED,
        f"{repeated.object} repeats the key {repeated.key}, so only its last value has an effect",
        "check the indentation, or remove one of the two keys",
    )
