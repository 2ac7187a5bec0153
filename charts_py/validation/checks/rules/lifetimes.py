"""A rule for objects that a controller deletes, and that self-heal would then create again."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.finding import Finding
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

_TTL_FIELDS: Final = {
    "Job.batch": "spec.ttlSecondsAfterFinished",
    "JobSet.jobset.x-k8s.io": "spec.ttlSecondsAfterFinished",
    "Workflow.argoproj.io": "spec.ttlStrategy",
    "SparkApplication.sparkoperator.k8s.io": "spec.timeToLiveSeconds",
    "Backup.velero.io": "spec.ttl",
}


@rule("self-deleting-object", RuleSeverity.DEFAULT_ERROR, per_object=True)
def self_deleting_object(view: ClusterView) -> Iterator[Finding]:
    """No Job or similar object that Argo CD syncs has a TTL, unless it is a hook."""
    for kind, field in _TTL_FIELDS.items():
        for identity, manifest in view.of_kinds(kind):
            has_ttl = value_at(manifest, *field.split(".")) is not None
            if not has_ttl or argo.is_hook(manifest) or argo.is_skipped(manifest):
                continue
            problem = (
                f"the {identity.kind} is deleted after its TTL, and Argo CD's self-heal then runs it again, "
                "without end"
            )
            fix = f"to run it once per sync, add the annotation {labels.HOOK}: Sync"
            yield violation(identity, field, problem, fix)
