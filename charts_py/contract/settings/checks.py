"""How strictly the validation rules treat the user's objects."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal

from charts_py.contract.schema.setting import optional, setting

CHECKS: Final = "checks"
"""The key of these settings in a region."""

Level = Literal["error", "warning", "ignore"]


@dataclass(frozen=True, kw_only=True)
class ChartChecks:
    """Severity of validation findings about the objects of one chart."""

    style: Level | None = optional("Replaces `checks.style` for this chart.", "`checks.style`")
    rules: Mapping[str, Level] = setting(
        "Severity of individual rules for this chart, merged over `checks.rules`.", default_factory=dict
    )


@dataclass(frozen=True, kw_only=True)
class Checks:
    """Severity of validation findings about your own objects.

    A schema violation is always an error.
    """

    style: Level = setting(
        "Severity of findings about objects that a cluster would accept, such as a missing probe.",
        default="warning",
    )
    rules: Mapping[str, Level] = setting(
        "Severity of individual rules, by rule ID. Overrides `style`.", default_factory=dict
    )
    charts: Mapping[str, ChartChecks] = setting(
        "Severities for single charts, by the ID of a cdk8s chart, such as `shop`, or by the construct path "
        "of a `cdk8s.Helm` in it, such as `shop/redis`.",
        default_factory=dict,
    )

    def of_chart(self, chart: str) -> Checks:
        """Return the severities for a chart. A Helm chart inherits those of its cdk8s chart."""
        style, rules = self.style, self.rules
        for name in chart_names(chart):
            if name in self.charts:
                style, rules = self.charts[name].style or style, {**rules, **self.charts[name].rules}
        return Checks(style=style, rules=rules)


def chart_names(chart: str) -> tuple[str, str]:
    """Return the keys of `checks.charts` that apply to a finding's chart, the more specific one last."""
    return chart.partition("/")[0], chart
