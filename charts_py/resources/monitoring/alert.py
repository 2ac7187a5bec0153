"""Define `Alert`: a Prometheus alerting rule with its runbook and triage command."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

from charts_py.contract import runbooks
from charts_py.contract.region import Region
from charts_py.resources.monitoring import triage_command


@dataclass(frozen=True, kw_only=True)
class Alert:
    name: str
    app: str | None = None
    """The workload that the alert applies to, or None if it applies to all workloads."""
    severity: Literal["warning", "critical"] = "warning"
    expression: str
    for_duration: str
    """How long the expression must hold before the alert fires, such as `5m`."""
    summary: str
    description: str
    triage_args: str
    """The part of the triage command that follows `triage_command.KUBECTL`."""

    @property
    def command(self) -> str:
        return f"{triage_command.KUBECTL} {self.triage_args}"

    @property
    def runbook(self) -> str:
        """The location of the runbook in `docs/runbooks/`: a file name, and possibly an anchor."""
        return runbooks.location(self.name)

    def manifest(self, region: Region) -> dict[str, Any]:
        """Return the rule as an entry of a PrometheusRule group."""
        # Templates cannot read the labels that the rule itself adds, so the context is written literally.
        command = triage_command.with_variables(self.command, region.kube_context)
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
                "runbook_url": runbooks.url(self.name),
            },
        }
