"""An alerting rule, with the page that tells what to do."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any, Literal

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.resources.monitoring import triage_command


@dataclass(frozen=True, kw_only=True)
class Alert:
    name: str
    app: str | None = None
    """The workload that it is about; None for all of them."""
    severity: Literal["warning", "critical"] = "warning"
    expression: str
    for_duration: str
    """How long the expression must hold before the alert fires, such as `5m`."""
    summary: str
    description: str
    triage_args: str
    """What of its first command comes after `first_look.KUBECTL`."""

    @property
    def command(self) -> str:
        return f"{triage_command.KUBECTL} {self.triage_args}"

    @property
    def runbook(self) -> str:
        concern = self.name.removeprefix("NovaCron")
        return f"{names.PRODUCT}-" + re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", concern).lower() + ".md"

    def manifest(self, region: Region) -> dict[str, Any]:
        # Templates see no labels that the rule itself adds, so the region's cluster is written out.
        command = triage_command.with_variables(self.command, region.cluster)
        return {
            "alert": self.name,
            "expr": self.expression,
            "for": self.for_duration,
            "labels": {
                "severity": self.severity,
                "environment": region.environment,
                "region": region.name,
            },
            "annotations": {
                "summary": self.summary,
                "description": f"{self.description}\n{command}",
                "runbook_url": f"{names.RUNBOOKS}/{self.runbook}",
            },
        }
