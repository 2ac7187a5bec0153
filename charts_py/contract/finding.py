"""The one record of everything that NovaCron reports about manifests and their sources.

Validation rules, risk rules and the readers of files all return a `Finding`. `problem` and `fix` are for
people, so only printers read them. Code that rates, matches or locates a finding reads the other fields. If
it needs a fact that only the text has, the rule must state that fact in a field.
"""

from __future__ import annotations

import builtins
import dataclasses
import re
from collections.abc import Iterable, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from enum import Enum, StrEnum, auto
from typing import Final

from charts_py.contract.manifest import ObjectId


class Severity(StrEnum):
    """How much attention a finding needs, in ascending order. Only a change can be a danger."""

    IGNORE = "ignore"
    NOTICE = "notice"
    WARNING = "warning"
    DANGER = "danger"
    ERROR = "error"

    def __lt__(self, other: str) -> bool:
        return _RANKS[self] < _RANKS[other]

    def __le__(self, other: str) -> bool:
        return _RANKS[self] <= _RANKS[other]

    def __gt__(self, other: str) -> bool:
        return _RANKS[self] > _RANKS[other]

    def __ge__(self, other: str) -> bool:
        return _RANKS[self] >= _RANKS[other]


_RANKS: Final[dict[str, int]] = {severity: rank for rank, severity in enumerate(Severity)}


class Defect(Enum):
    """How a value violates its schema, where that decides whether the API server refuses it."""

    WRONG_TYPE = auto()
    UNKNOWN_FIELDS = auto()
    MISSING_FIELD = auto()
    REPEATED_ENTRY = auto()


NO_OBJECT: Final = ObjectId(group="", kind="", namespace="", name="")
"""The subject of a finding about a file or a whole change, and of a risk, whose verdict names the object."""


@dataclass(frozen=True, kw_only=True, order=True)
class Cause:
    """The location in the fleet's source files that determines the value that a finding is about."""

    file: str
    line: int = 0
    """Starts at 1, as does `column`. Each is 0 if it is unknown."""
    column: int = 0
    path: str = dataclasses.field(default="", compare=False)
    """The path of the value, in the notation of fleet file errors: `regions[0].api.minReplicas`.

    In a user's manifest, this is the field, or empty for the whole object. It is excluded from comparison,
    because a value that regions share through a YAML anchor has several paths but one location.
    """

    callers: tuple[str, ...] = ()
    """For a line in a shared construct, the `FILE:LINE` of each call that led to it, innermost first."""

    @property
    def patch(self) -> str:
        """The key of the fleet patch that contains the location, or an empty string."""
        match = re.match(r'(?:defaults|regions\[\d+\])\.patches\["(.+?)"\]', self.path)
        return match[1] if match else ""

    def __str__(self) -> str:
        position = ":".join(str(part) for part in (self.file, self.line, self.column) if part)
        return f"{position}: {self.path}".removesuffix(": ") + called_from(self.callers)


def cause_at(file: str, mark: tuple[int, int, str], path: str) -> Cause:
    line, column, inherited_from = mark
    return Cause(file=inherited_from or file, line=line, column=column, path=path)


def unique_causes(causes: Iterable[Cause | str]) -> tuple[Cause | str, ...]:
    """Drop the repeated causes. Unlike in a set, two paths at one location are different causes."""
    return tuple({str(cause): cause for cause in causes}.values())


def called_from(callers: Sequence[str]) -> str:
    """Return the suffix that names the callers in a message, or an empty string if there are none."""
    return f" (called from {', from '.join(callers)})" if callers else ""


@dataclass(frozen=True)
class Finding:
    """One violation of a rule by an object, a file or a change."""

    rule: str
    """The rule ID, as listed by `novacron rules` or passed to `RegionApp.add_rule`."""

    problem: str
    """What is wrong, or what happens."""

    fix: str = ""
    """What to do about it, unless `problem` says so."""

    _: KW_ONLY

    severity: Severity = Severity.ERROR
    """A string: `error` or `warning`. Only an error blocks `novacron synth`."""

    cause: Cause | None = None
    """The file and line to change. Only `novacron synth` sets it."""

    cluster: str = ""
    """`ENVIRONMENT/REGION`, or `argocd` for an Argo CD object."""

    object: ObjectId = NO_OBJECT

    field: str = ""
    """A dotted path such as `spec.template.spec.containers[0].ports[1]`, or empty for the whole object."""

    chart: str = dataclasses.field(default="", compare=False)
    """The ID of the user's chart that has the object, or the construct path of its `cdk8s.Helm`."""

    target: ObjectId | None = None
    """The other object that the finding is about, such as the one that a reference names."""

    missing: str = ""
    """The key, port, selector or name that leads nowhere. It is empty if `target` itself does not exist."""

    candidates: tuple[str, ...] = ()
    """The keys, ports or names that exist instead."""

    rejected: tuple[str, ...] = ()
    """The values or keys that the rule rejects, if `field` does not lead to them. Never a secret."""

    defect: Defect | None = None

    keys: tuple[str | int, ...] = ()
    """In a settings file, the keys and list indexes that `cause.path` spells out."""

    found: str | None = None
    """A description of the invalid value in a file."""

    nearest: str | None = None
    """The one of the valid keys or values that the user probably meant."""

    excerpt: str | None = None
    """The text of the line at `cause`, unless it can contain a secret."""

    related: Cause | None = None
    """Another line that contributes to the problem."""

    remarks: tuple[str, ...] = ()
    """Sentences that later steps add to the message."""

    fleet_advice: str = ""
    """The continuation of `fix` that applies only in a fleet repository."""

    def __post_init__(self) -> None:
        # A risk has its rule's severity, unless the finding states a lower one.
        highest = getattr(self.rule, "severity", Severity.ERROR)
        if self.severity is not highest:
            builtins.object.__setattr__(self, "severity", min(Severity(self.severity), highest))

    @property
    def message(self) -> str:
        """The problem and how to fix it."""
        text = f"{self.problem}. {self.fix[0].upper()}{self.fix[1:]}." if self.fix else self.problem
        return " ".join((text, *self.remarks))

    @property
    def location(self) -> Cause:
        """The cause, or a location without a file."""
        return self.cause or Cause(file="")

    @property
    def subject(self) -> str:
        """The name of the object, or an empty string if there is none."""
        return "" if self.object == NO_OBJECT else str(self.object)

    def in_file(self, file: str) -> Finding:
        return replace(self, cause=replace(self.location, file=file))

    def with_remark(self, sentence: str) -> Finding:
        return replace(self, remarks=(*self.remarks, sentence)) if sentence else self

    def waived(self, expires: str, reason: str) -> Finding:
        return replace(self, severity=Severity.NOTICE, fix=f"accepted until {expires}: {reason}")

    def __lt__(self, other: Finding) -> bool:
        return self._order() < other._order()

    def _order(self) -> tuple[str, str, ObjectId, str, str, str]:
        return self.rule, self.cluster, self.object, self.field, self.message, str(self.cause)


SYNTH_WARNING: Final = "synth-warning"
"""The rule of a warning that is about neither an object nor a change. No waiver accepts it."""


def synth_warning(problem: str, fix: str = "", *, file: str = "", line: int = 0) -> Finding:
    cause = Cause(file=file, line=line) if file else None
    return Finding(SYNTH_WARNING, problem, fix, severity=Severity.WARNING, cause=cause)


COMMAND_WARNING: Final = "command-warning"
"""The rule of a warning about a live cluster. It has no place in a fleet file, so no waiver accepts it."""


def command_warning(
    problem: str, fix: str = "", *, cluster: str = "", about: ObjectId = NO_OBJECT
) -> Finding:
    return Finding(COMMAND_WARNING, problem, fix, severity=Severity.WARNING, cluster=cluster, object=about)
