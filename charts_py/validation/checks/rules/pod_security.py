"""Rules that check pods against their namespace's Pod Security Standard."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding
from charts_py.contract.third_party import minor_number
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pod_security_standards import LEVELS, Level, Violation, violations
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

ENFORCE: Final = "pod-security.kubernetes.io/enforce"
VERSION: Final = "pod-security.kubernetes.io/enforce-version"


def _problems(view: ClusterView, level: Level) -> Iterator[Finding]:
    for pod in view.pods:
        namespace = view.namespace_labels.get(pod.namespace, {})
        if namespace.get(ENFORCE) == level:
            minor = enforced_minor(namespace, view.kubernetes)
            for field, message in view.memo.call(_pod_violations, pod, level, minor):
                message = (
                    f"{message}: namespace {pod.namespace} enforces the {level} Pod Security Standard, so "
                    "the pods would be rejected."
                )
                parent = pod.field if field.startswith("metadata.") else pod.spec_field
                yield violation(pod.owner, f"{parent}.{field}" if parent else field, message)


def _pod_violations(pod: PodTemplate, level: Level, minor: int) -> list[Violation]:
    return list(violations(pod.spec, pod.annotations, level, minor=minor))


def enforced_minor(namespace: Mapping[str, str], kubernetes: str) -> int:
    """Return the minor version of the standard: the cluster's, or an older one that the namespace pins."""
    cluster_minor = minor_number(kubernetes)
    pinned = namespace.get(VERSION, "").removeprefix("v1.")
    return min(int(pinned), cluster_minor) if pinned.isdecimal() else cluster_minor


@rule("pod-security-baseline", RuleSeverity.ERROR, refused=True)
def pod_security_baseline(view: ClusterView) -> Iterator[Finding]:
    """Every pod in a namespace that enforces `baseline` meets the baseline Pod Security Standard."""
    return _problems(view, "baseline")


@rule("pod-security-restricted", RuleSeverity.ERROR, refused=True)
def pod_security_restricted(view: ClusterView) -> Iterator[Finding]:
    """Every pod in a namespace that enforces `restricted` meets the restricted Pod Security Standard."""
    return _problems(view, "restricted")


@rule("pod-security-level-missing", RuleSeverity.STYLE)
def pod_security_level_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Namespace in which the manifests run pods sets the Pod Security level that it enforces.

    If a namespace runs only pods that are not among the manifests, their owners choose its level.
    """
    occupied = {pod.namespace for pod in view.pods}
    for identity, manifest in view.of_kinds("Namespace"):
        if identity.name in occupied and not text(manifest, "metadata", "labels", ENFORCE):
            problem = "the namespace enforces no Pod Security level"
            fix = f"set the label to one of {', '.join(LEVELS)}; use restricted if its pods allow it"
            yield violation(identity, f"metadata.labels[{ENFORCE}]", problem, fix)


@rule("pod-security-level-invalid", RuleSeverity.ERROR, refused=True, per_object=True)
def pod_security_level_invalid(view: ClusterView) -> Iterator[Finding]:
    """Every Pod Security level that a Namespace enforces is one that the API server knows."""
    for identity, manifest in view.of_kinds("Namespace"):
        level = text(manifest, "metadata", "labels", ENFORCE)
        if level and level not in LEVELS:
            problem = f"{level!r} is not a valid Pod Security level"
            fix = f"use one of {', '.join(LEVELS)}"
            yield violation(identity, f"metadata.labels[{ENFORCE}]", problem, fix, rejected=[level])
