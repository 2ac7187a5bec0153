"""What a rule is: an id, one line of documentation, and a function that finds problems."""

from __future__ import annotations

import difflib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from charts_py.contract.manifest import ObjectId

Problem = tuple[ObjectId, str, str]
"""An object, its field, and what is wrong with it."""
Check = Callable[[Any], Iterable[Problem]]
"""Looks at a ClusterView or an ArgoView."""


@dataclass(frozen=True)
class Rule:
    id: str
    """Never changes: waivers and people refer to it."""
    doc: str
    """What must hold, in one line."""
    check: Check


def rule(rule_id: str) -> Callable[[Check], Rule]:
    """Makes a rule of a function, whose docstring's first paragraph says what must hold."""

    def decorate(check: Check) -> Rule:
        return Rule(rule_id, " ".join((check.__doc__ or "").split("\n\n")[0].split()), check)

    return decorate


def suggest(name: str, available: Sequence[str]) -> str:
    """` (there is ...)` with the closest names first, "" when there is nothing to offer."""
    closest = difflib.get_close_matches(name, available, n=3, cutoff=0.5) or list(available[:5])
    return f" (available: {', '.join(closest)})" if closest else ""
