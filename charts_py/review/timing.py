"""Say when the environments of a fleet get a change. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.argocd.freezes import Frozen
from charts_py.contract.grouping import group_by
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.freeze import Freeze

_MAX_NAMES: Final = 3


@dataclass(frozen=True, kw_only=True)
class Timing:
    """The changed layers of one environment that wait for the same things."""

    environment: str
    layers: tuple[str, ...] = ()
    revision: str
    """The branch, tag or commit that the environment tracks."""
    is_ordered: bool = False
    """Whether the environment has `argocd.after`, even if these layers do not wait."""
    after: str | None = None
    is_held: bool = False
    """Whether an override in the earlier environment holds these layers."""
    needs_approval: bool = False
    is_override: bool = False
    frozen: Frozen | None = None
    freezes: tuple[Freeze, ...] = ()
    """The freezes that are not over. One of them can start before the change is merged."""

    @property
    def waits(self) -> bool:
        return bool(self.after or self.needs_approval or self.frozen)

    def to_json(self) -> dict[str, Any]:
        return {
            "environment": self.environment,
            "layers": list(self.layers),
            "revision": self.revision,
            "after": self.after,
            "held": self.is_held,
            "approval": self.needs_approval,
            "override": self.is_override,
            "freeze": self.frozen.to_json() if self.frozen else None,
            "freezes": to_plain_data(self.freezes),
        }


def statements(timings: Sequence[Timing]) -> list[str]:
    """Return sentences in the order of the rollout. A change of one environment at once needs none."""
    regular = [each for each in timings if not each.is_override]
    lines = [
        f"{_subject(each, timings)} gets its override without waiting."
        for each in timings
        if each.is_override
    ]
    lines += _first_statements(regular, timings)
    for timing in sorted(regular, key=lambda each: _depth(each, regular)):
        conditions = []
        if timing.after:
            removal = "has no override and " if timing.is_held else ""
            conditions.append(f"until {timing.after} {removal}runs this commit healthily")
        if timing.needs_approval:
            conditions.append("for an approval")
        if conditions:
            lines.append(f"{_subject(timing, timings)} waits {', and then '.join(conditions)}.")
    for environment, (timing, *_) in group_by(regular, lambda each: each.environment).items():
        if timing.frozen:
            lines.append(f"{environment} is {timing.frozen}.")
        elif timing.freezes:
            periods = [
                f"{each.name} ({each.start} to {each.end}, {each.time_zone})" for each in timing.freezes
            ]
            lines.append(
                f"{environment} is not frozen now, but waits during {join_truncated(periods, _MAX_NAMES)}."
            )
    return lines


def _first_statements(regular: Sequence[Timing], timings: Sequence[Timing]) -> Iterator[str]:
    """Describe the layers that wait for nothing."""
    by_revision = group_by((each for each in regular if not each.waits), lambda each: each.revision)
    has_one_revision = len({each.revision for each in regular}) == 1
    for revision, group in by_revision.items():
        subjects = " and ".join(_subject(each, timings) for each in group)
        trigger = "" if has_one_revision else f" when {revision} has this commit"
        if len(group) > 1:
            can_be_ordered = not any(each.is_ordered or each.layers == (names.ADD_ONS,) for each in group)
            reason = ", because none of them has argocd.after" if can_be_ordered else ""
            yield f"{subjects} change together{trigger or reason}."
        elif len(regular) > 1:
            yield f"{subjects} changes{trigger or ' first'}."


def _subject(timing: Timing, timings: Sequence[Timing]) -> str:
    """Name the layers only if the environment's other layers wait for something else."""
    if sum(each.environment == timing.environment for each in timings) == 1:
        return timing.environment
    return f"{timing.environment} ({join_truncated(timing.layers, _MAX_NAMES)})"


def _depth(timing: Timing, timings: Sequence[Timing]) -> int:
    """Count the environments that precede this one."""
    earlier = {each.environment: each.after for each in timings if each.after}
    chain: list[str] = []
    name = timing.after
    while name and name not in chain:
        chain.append(name)
        name = earlier.get(name)
    return len(chain)
