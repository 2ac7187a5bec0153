"""Risks of a team's AppProject gaining access outside the team's own namespaces."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cache
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.resources.argocd.projects import Grants, is_pattern
from charts_py.review.model import ObjectReview
lazy from charts_py.resources.prerequisites.add_ons import ADD_ONS

_MAX_LISTED: Final = 5


@cache
def _platform_namespaces() -> set[str]:
    return {
        *(names.NAMESPACE, names.SYSTEM_NAMESPACE, names.DRILL_NAMESPACE, names.RESTORE_NAMESPACE),
        *(chart.namespace for add_on in ADD_ONS for chart in add_on.charts),
        # NovaCron uses these programs, but has no chart for them.
        *(names.ARGOCD_NAMESPACE, "karmada-cluster", "karmada-system", "karpenter", "kubevirt"),
    }


@dataclass(frozen=True, kw_only=True)
class Boundary:
    """What a team had before the change, and the namespaces of others."""

    granted: Grants
    configured_namespaces: Collection[str]
    """The namespaces that the fleet's settings choose for the platform."""
    other_teams_namespaces: Collection[str]

    def reserved_for(self, namespace: str) -> str:
        """Return the owner of a namespace, or "" if teams can use it."""
        if namespace == "default" or namespace.startswith("kube-"):
            return "Kubernetes"
        if namespace in _platform_namespaces() or namespace in self.configured_namespaces:
            return "the platform"
        return ""

    def is_foreign(self, namespace: str) -> bool:
        if self.reserved_for(namespace) or is_pattern(namespace):
            return True
        return namespace in self.other_teams_namespaces and namespace not in self.granted.namespace_names


def project_risks(review: ObjectReview, boundary: Boundary) -> Iterator[Finding]:
    yield from _namespace_risks(review, boundary)
    yield from _cluster_scope_risks(review, boundary)


def _namespace_risks(review: ObjectReview, boundary: Boundary) -> Iterator[Finding]:
    allowed = _namespaces(review.old) | boundary.granted.namespace_names
    for namespace in sorted(_namespaces(review.new) - allowed):
        if any(fnmatchcase(namespace, pattern) for pattern in allowed):
            continue
        if is_pattern(namespace):
            consequence = f"the team gains every namespace that matches {namespace}"
            yield Finding(
                RiskRule.MORE_RIGHTS, consequence, "run novacron synth to regenerate the AppProject"
            )
        elif owner := boundary.reserved_for(namespace):
            yield Finding(
                RiskRule.MORE_RIGHTS,
                f"the team gains the namespace {namespace} of {owner}, so it can overwrite objects there, "
                "and its pods can read the Secrets there",
                "move the objects to a namespace of this team, or make sure that the platform team agrees",
            )


def _namespaces(project: Manifest | None) -> set[str]:
    return {text(entry, "namespace") for entry in mappings(project, "spec", "destinations")}


def _cluster_scope_risks(review: ObjectReview, boundary: Boundary) -> Iterator[Finding]:
    allowed = _cluster_objects(review.old, boundary.granted)
    allowed_kinds = set(map(qualified_kind, allowed))

    dangerous, further = [], []
    for gained in sorted(_cluster_objects(review.new, Grants.of_project(review.new)) - allowed):
        if any(_covers(entry, gained) for entry in allowed):
            continue
        if qualified_kind(gained) == "Namespace":
            if boundary.is_foreign(gained.name):
                dangerous.append(str(gained))
        elif qualified_kind(gained) in allowed_kinds and not is_pattern(gained.name):
            further.append(str(gained))
        else:
            dangerous.append(str(gained))

    fix = "move them to the core layer, or make sure that the platform team agrees"
    if dangerous:
        listed = join_truncated(dangerous, _MAX_LISTED)
        consequence = f"the team gains cluster-scoped objects, which can affect other teams: {listed}"
        yield Finding(RiskRule.MORE_RIGHTS, consequence, fix)
    if further:
        listed = join_truncated(further, _MAX_LISTED)
        consequence = f"the team gains more objects of its cluster-scoped kinds: {listed}"
        yield Finding(RiskRule.MORE_RIGHTS, consequence, fix, severity=Severity.WARNING)


def _cluster_objects(project: Manifest | None, grants: Grants) -> set[ObjectId]:
    """Return the objects in `grants`, and the project's entries with patterns, which `Grants` omits."""
    entries = set(grants.cluster_objects)
    named_kinds = {(group, kind) for group, kind, _ in entries}
    for entry in mappings(project, "spec", "clusterResourceWhitelist"):
        group, kind, name = (text(entry, key) for key in ("group", "kind", "name"))
        # Before Argo CD 3.3, an entry has no name, and `grants` has the names from an annotation.
        if name or (group, kind) not in named_kinds:
            entries.add((group, kind, name or "*"))
    return {ObjectId(group=group, kind=kind, namespace="", name=name) for group, kind, name in entries}


def _covers(entry: ObjectId, other: ObjectId) -> bool:
    return (
        fnmatchcase(other.group, entry.group)
        and fnmatchcase(other.kind, entry.kind)
        and fnmatchcase(other.name, entry.name)
    )
