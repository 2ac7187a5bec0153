"""The result of validation: a finding about an object, and the source location that caused it."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from charts_py.contract.manifest import ObjectId
from charts_py.inputs.positions import Mark

if TYPE_CHECKING:
    from charts_py.contract.settings.checks import Level


@dataclass(frozen=True, kw_only=True, order=True)
class Cause:
    """The location in the fleet's source files that determines the value that a finding is about."""

    file: str
    line: int
    """Starts at 1, as does `column`."""
    column: int
    path: str = dataclasses.field(compare=False)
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
        location = f"{self.file}:{self.line}:{self.column}: {self.path}".removesuffix(": ")
        return location + called_from(self.callers)


def cause_at(file: str, mark: Mark, path: str) -> Cause:
    return Cause(file=file, line=mark.line, column=mark.column, path=path)


def called_from(callers: Sequence[str]) -> str:
    """Return the suffix that names the callers in a message, or an empty string if there are none."""
    return f" (called from {', from '.join(callers)})" if callers else ""


@dataclass(frozen=True, order=True)
class Finding:
    """One violation of a validation rule by one object."""

    rule: str
    """The rule ID, as listed by `novacron rules` or passed to `RegionApp.add_rule`."""

    cluster: str
    """`ENVIRONMENT/REGION`, or `argocd` for an Argo CD object."""

    object: ObjectId

    field: str
    """A dotted path such as `spec.template.spec.containers[0].ports[1]`, or empty for the whole object."""

    message: str
    """The problem and how to fix it."""

    cause: Cause | None = None
    """The file and line to change. Only `novacron synth` sets it."""

    severity: Level = "error"
    """`error` or `warning`. Only an error blocks `novacron synth`."""

    chart: str = dataclasses.field(default="", compare=False)
    """The ID of the user's chart that has the object, or the construct path of its `cdk8s.Helm`."""
