"""Risks of updates that the API server accepts, but that affect only new volumes, databases or pods."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract import clouds
from charts_py.contract.accessors import mapping
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.labels import INJECT
from charts_py.contract.risks import RiskRule
from charts_py.review.model import APPLICATION, POSTGRESQL, ObjectReview
from charts_py.review.postgresql import major_change
from charts_py.review.rule_registry import on_apply

_PROMETHEUS_CLAIM: Final = (
    "spec.source.helm.valuesObject.prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec"
)
_INJECTION_LABELS: Final = ("istio-injection", "istio.io/rev")
_INJECTED_IDENTITIES: Final = (clouds.EKS_ROLE.annotation, clouds.AKS_IDENTITY.annotation)
"""A webhook copies these ServiceAccount annotations into new pods. GKE reads its own for each token."""


def _warning(consequence: str, fix: str) -> Finding:
    return Finding(RiskRule.SETTING_NOT_APPLIED, consequence, fix, severity=Severity.WARNING)


@on_apply
def existing_database_unaffected(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a(POSTGRESQL) and review.updated):
        return
    if any(review.changed("spec.storage.storageClass", "spec.walStorage.storageClass")):
        yield _warning(
            "existing instances keep their volumes in the old StorageClass",
            "replace the instances and their PVCs one at a time",
        )
    # The risks of a major upgrade already say when to recreate the Cluster.
    if any(review.changed("spec.bootstrap")) and major_change(review) is None:
        yield _warning(
            "spec.bootstrap applies only to a new Cluster, so a running database keeps its data",
            "to restore it or to make it a standby, recreate it as docs/guides/postgresql.md describes",
        )


@on_apply
def prometheus_keeps_its_volume(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(APPLICATION):
        return
    old, new = review.old_and_new(_PROMETHEUS_CLAIM)
    if old and new and old != new:
        yield _warning(
            "the existing PVCs of Prometheus keep their size and StorageClass", "expand or replace the PVCs"
        )


@on_apply
def sidecar_injection_changed(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a("Namespace") and review.updated):
        return
    for label in _INJECTION_LABELS:
        old, new = review.old_and_new(("metadata", "labels", label))
        if old != new:
            yield _warning(f"the label {label} affects only new pods", "restart the namespace's workloads")


@on_apply
def workload_joins_the_mesh(review: ObjectReview) -> Iterator[Finding]:
    """Yield a risk because Argo CD syncs a region's workloads and its Istio add-on independently."""
    old, new = review.old_and_new(("spec", "template", "metadata", "labels", INJECT))
    if review.built_in and review.updated and old is None and new == "true":
        yield _warning(
            "pods that start before Istio is installed get no sidecar",
            "after the sync, delete each pod without an istio-proxy container, one at a time",
        )


@on_apply
def cloud_identity_changed(review: ObjectReview) -> Iterator[Finding]:
    if not review.updated:
        return
    before, after = review.changed_configurations
    if review.is_a("ServiceAccount"):
        before = {"": dict(mapping(review.old, "metadata", "annotations"))}
        after = {"": dict(mapping(review.new, "metadata", "annotations"))}

    for annotation in _INJECTED_IDENTITIES:
        old = {str(fields[annotation]) for fields in before.values() if annotation in fields}
        new = {str(fields[annotation]) for fields in after.values() if annotation in fields}
        if old != new:
            yield _warning(
                f"running pods keep their old cloud identity, because {annotation} affects only new pods",
                "after the sync, restart the pods that it has not replaced",
            )
