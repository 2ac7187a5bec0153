"""Report edits of a fleet file that lift the limits on what its layers may deploy. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from charts_py.contract.accessors import mapping, string_set, text, value_at
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.risks import RiskRule


def weakened_project_risks(
    environment: str, old: Mapping[str, Any], new: Mapping[str, Any]
) -> Iterator[Finding]:
    """Compare two versions of a fleet file, which need not be valid."""
    if any(text(side, "argocd", "mode") in ("", "none") for side in (old, new)):
        return

    project = text(new, "argocd", "project")
    if project and not text(old, "argocd", "project"):
        yield Finding(
            RiskRule.ACCESS_CONTROL_WEAKENED,
            f"the generated AppProjects no longer limit what the Applications of {environment} deploy",
            f"remove argocd.project, or check the AppProject {project} and waive this risk",
        )

    for layer in mapping(old, "argocd", "layers"):
        before, after = (value_at(side, "argocd", "layers", layer, "namespaces") for side in (old, new))
        if before is None:
            continue

        if after is None:
            yield Finding(
                RiskRule.ACCESS_CONTROL_WEAKENED,
                f"the layer {layer} may use every namespace in {environment}",
                f"keep argocd.layers.{layer}.namespaces; if you remove the layer, waive this risk",
            )
        elif added := sorted(string_set(after) - string_set(before)):
            yield Finding(
                RiskRule.ACCESS_CONTROL_WEAKENED,
                f"the layer {layer} may use more namespaces in {environment}: {', '.join(added)}",
                "make sure that no other team owns them",
                severity=Severity.WARNING,
            )
