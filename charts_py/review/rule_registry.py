"""Declare risk rules, and find all of them.

A rule is a function in a module of `review/rules/` with one of the decorators below. It takes an
`ObjectReview`, and also a `ClusterChange` if it looks at other objects. Every module of that package is
loaded, so there is no list to keep up to date.

The IDs that rules report are in `contract/risks.py`, because several rules can report one ID, and because
`novacron synth` validates waivers without loading the review. `tests/review/risk_examples_test.py` fails for
an ID or a rule that no example triggers.
"""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cache
from types import ModuleType
from typing import Final

from charts_py.contract.finding import Finding
from charts_py.review import rules
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import ObjectReview


class Event(Enum):
    """What a sync does with a changed object."""

    APPLY = auto()
    PRUNE = auto()
    LEAVE = auto()


@dataclass(frozen=True)
class Rule:
    event: Event
    detect: Callable[..., Iterator[Finding]]

    def run(self, review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
        if self.detect.__code__.co_argcount == 1:
            return self.detect(review)
        return self.detect(review, cluster)


_DECLARED: Final[list[Rule]] = []


def on_apply[
    Detector: Callable[[ObjectReview], Iterator[Finding]]
    | Callable[[ObjectReview, ClusterChange], Iterator[Finding]]
](detect: Detector) -> Detector:
    """Run the rule for each object that is created or updated."""
    _DECLARED.append(Rule(Event.APPLY, detect))
    return detect


def on_prune[
    Detector: Callable[[ObjectReview], Iterator[Finding]]
    | Callable[[ObjectReview, ClusterChange], Iterator[Finding]]
](detect: Detector) -> Detector:
    """Run the rule for each object that Argo CD deletes."""
    _DECLARED.append(Rule(Event.PRUNE, detect))
    return detect


def on_leave[
    Detector: Callable[[ObjectReview], Iterator[Finding]]
    | Callable[[ObjectReview, ClusterChange], Iterator[Finding]]
](detect: Detector) -> Detector:
    """Run the rule for each object that is removed from Git but stays in the cluster."""
    _DECLARED.append(Rule(Event.LEAVE, detect))
    return detect


@cache
def load_rule_modules() -> Sequence[ModuleType]:
    modules = []
    for entry in pkgutil.iter_modules(rules.__path__, f"{rules.__name__}."):
        if not entry.name.endswith(("_test", ".conftest")):
            modules.append(importlib.import_module(entry.name))
    return modules


@cache
def rules_for(event: Event) -> Sequence[Rule]:
    """Return the rules for an event, in an order that does not depend on the order of imports."""
    load_rule_modules()
    matching = [rule for rule in _DECLARED if rule.event is event]
    return sorted(matching, key=lambda rule: rule.detect.__module__)
