"""The risk that one source defines an object in several ways. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from charts_py.application_sets.placeholders import has_placeholder
from charts_py.contract.argocd.objects import sync_phases
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.risks import RiskRule
from charts_py.renderers.random_marks import RANDOM
from charts_py.review.pairing import ClusterObject

OFTEN_REPEATED: Final = ("CustomResourceDefinition", "Namespace")
"""Several apps of one cluster often define the same object of these kinds."""


def has_unknown_name(definition: ClusterObject) -> bool:
    """Return whether two such definitions can become different objects in the cluster."""
    name = str(definition.key)
    return "generateName" in definition.manifest["metadata"] or RANDOM in name or has_placeholder(name)


def distinct_versions[AnyObject: ClusterObject](definitions: Iterable[AnyObject]) -> list[AnyObject]:
    """Return the differing definitions that Argo CD syncs, given those of one object in one source."""
    versions: list[AnyObject] = []
    for definition in definitions:
        if sync_phases(definition.manifest) and all(
            each.manifest != definition.manifest for each in versions
        ):
            versions.append(definition)
    return versions


def further_version_risks(old: Sequence[ClusterObject], new: Sequence[ClusterObject]) -> list[Finding]:
    """Compare the `distinct_versions` of two revisions.

    Argo CD's `NormalizeTargetObjects` keeps the last definition, and the sync succeeds with a warning.
    """
    if len(new) <= max(1, len(old)) or has_unknown_name(new[0]):
        return []
    files = " and ".join(sorted({definition.path for definition in new}))
    consequence = (
        f"its source has {len(new)} different definitions of it, in {files}, and Argo CD applies only "
        "the last"
    )
    severity = Severity.WARNING if new[0].identity.kind in OFTEN_REPEATED else Severity.DANGER
    return [Finding(RiskRule.OBJECT_REPEATED, consequence, "rename or remove the others", severity=severity)]
