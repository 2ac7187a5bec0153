"""Generates the reference of validation rules and change risks."""

from __future__ import annotations

from typing import Final

from charts_py.contract.risks import RiskRule
from charts_py.contract.waivers import UNWAIVABLE
from charts_py.validation.checks.registry import RULE_DOCS
from charts_py.validation.checks.severity import default_level
from tools.docgen import markdown

_INTRODUCTION: Final = """
`novacron synth` validates the generated manifests against their schemas and the [rules](#rules) below.
`novacron diff` compares two versions of the manifests and reports the [risks](#risks) of the change.
`novacron rules` prints both lists.

To accept a finding for one object until a given date, add an entry to
[`waivers`](fleet-file.md#waivers) in the fleet file. For a risk, commit
[the waiver that the diff prints](../guides/pull-request-diffs.md#accept-a-risk).
"""

_RULES: Final = """
Each description states what must be true. If an object violates a rule, `novacron synth` reports a finding,
exits with status 1 and leaves `generated/` unchanged. For your own objects, some rules are only warnings by
default. See [Errors and warnings](../guides/custom-manifests.md#errors-and-warnings).
"""

_RISKS: Final = """
The table shows the highest severity that each risk can have. A risk does not make `novacron diff` fail unless
you pass `--fail-on`. See [Pull request diffs](../guides/pull-request-diffs.md).
"""


def page() -> str:
    rules = (
        (
            f"`{rule}`",
            default_level(rule),
            markdown.text(doc) + (" This rule cannot be waived." if rule in UNWAIVABLE else ""),
        )
        for rule, doc in sorted(RULE_DOCS.items())
    )
    risks = ((f"`{risk}`", risk.severity.name.lower(), markdown.text(risk.doc)) for risk in RiskRule)
    return markdown.page(
        "Validation rules",
        "charts_py/validation/checks/ and charts_py/contract/risks.py",
        _INTRODUCTION,
        "## Rules",
        _RULES,
        markdown.table(("Rule", "For your objects", "Requirement"), rules),
        "## Risks",
        _RISKS,
        markdown.table(("Risk", "Severity", "Description"), risks),
    )
