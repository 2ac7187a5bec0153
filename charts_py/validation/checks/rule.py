"""A validation rule: an ID, a severity, a description, and a function that finds problems."""

from __future__ import annotations

import difflib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, Any

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import ObjectId
from charts_py.fleet.suggestions import closest_match

if TYPE_CHECKING:
    from charts_py.contract.settings.checks import Checks

Check = Callable[[Any], Iterable[Finding]]
"""A function that inspects a ClusterView or an ArgoView."""


class RuleSeverity(Enum):
    """How `novacron synth` rates a finding. For NovaCron's own objects, all but advice is an error."""

    ERROR = auto()
    """Only a waiver accepts the finding."""
    DEFAULT_ERROR = auto()
    """An error that `checks.rules` can lower, because the finding may be a false positive."""
    STYLE = auto()
    """A cluster accepts the object, so the finding follows `checks.style`."""
    REFERENCE = auto()
    """Like STYLE, for a target that a controller may create later. `novacron diff` also runs these rules."""
    ADVICE = auto()
    """A warning unless `checks.rules` names the rule, for an object that can work as it is."""


@dataclass(frozen=True)
class Rule:
    id: str
    """Waivers and `checks.rules` refer to it, so renaming a rule needs an upgrade step."""
    severity: RuleSeverity
    doc: str
    """The condition that the rule enforces, in one line."""
    check: Check = lambda view: ()
    """Omitted if another step, such as the schema check, reports the findings."""
    per_object: bool = False
    """Whether a problem depends only on the object that has it, so that regions can share the result."""
    refused: bool = False
    """Whether Argo CD or the API server refuses the object: an error in `validate`, a danger in `diff`."""

    def findings(self, view: Any, cluster: str = "") -> Iterator[Finding]:
        return (replace(finding, rule=self.id, cluster=cluster) for finding in self.check(view))

    def level(self, checks: Checks) -> Severity:
        """Return the severity of a finding about a user's object."""
        if self.severity is RuleSeverity.ERROR:
            return Severity.ERROR
        if configured := checks.rules.get(self.id):
            return Severity(configured)
        if self.severity in (RuleSeverity.STYLE, RuleSeverity.REFERENCE):
            return Severity(checks.style)
        return Severity.WARNING if self.severity is RuleSeverity.ADVICE else Severity.ERROR


def rule(
    rule_id: str, severity: RuleSeverity, *, per_object: bool = False, refused: bool = False
) -> Callable[[Check], Rule]:
    """Turn a function into a Rule. Its whole docstring becomes the user-visible description."""

    def decorate(check: Check) -> Rule:
        return Rule(rule_id, severity, " ".join((check.__doc__ or "").split()), check, per_object, refused)

    return decorate


def violation(
    identity: ObjectId,
    field: str,
    problem: str,
    fix: str = "",
    *,
    target: ObjectId | None = None,
    missing: object = "",
    candidates: Iterable[object] = (),
    rejected: Iterable[str] = (),
) -> Finding:
    """Return what a rule yields. `Rule.findings` adds the rule and the cluster.

    With a `fix`, both texts are clauses without a final period. `Finding` describes the facts.
    """
    return Finding(
        "",
        problem,
        fix,
        object=identity,
        field=field,
        target=target,
        missing=str(missing),
        candidates=tuple(map(str, candidates)),
        rejected=tuple(rejected),
    )


def unknown_rule_message(rule: str, known: Iterable[str]) -> str:
    """Only a misspelling gets a suggestion, because taking a similar ID would disable another rule."""
    if intended := closest_match(rule, known):
        return f"{rule} is not a rule ID; did you mean {intended}?"
    return (
        f"{rule} is not a rule ID. `novacron rules` lists them, and the upgrade notes list the removed ones."
    )


def suggest(name: str, available: Sequence[str]) -> str:
    """Return ` (available: ...)` with the closest names first, or an empty string if there are no names."""
    closest = difflib.get_close_matches(name, available, n=3, cutoff=0.5) or list(available[:5])
    return f" (available: {', '.join(closest)})" if closest else ""
