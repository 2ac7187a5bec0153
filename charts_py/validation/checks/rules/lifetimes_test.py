import pytest

from charts_py.contract import labels
from charts_py.validation.checks import registry
from charts_py.validation.checks.severity import default_level

JOB = "Job.batch novacron/migrate"


@pytest.mark.parametrize(
    ("ttl", "annotations", "is_reported"),
    [
        (0, {}, True),
        (None, {}, False),
        (15, {labels.HOOK: "Sync"}, False),
        (15, {labels.HELM_HOOK: "pre-upgrade"}, False),
    ],
)
def test_job_with_a_ttl_is_an_error_unless_it_is_a_hook(baseline, ttl, annotations, is_reported):
    metadata = {"name": "migrate", "namespace": "novacron", "annotations": annotations}
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {"ttlSecondsAfterFinished": ttl},
    }
    baseline.objects.append(job)

    expected = [(JOB, "spec.ttlSecondsAfterFinished")] if is_reported else []
    assert baseline.locations("self-deleting-object") == expected
    assert default_level("self-deleting-object") == "error"
    without_argocd = registry.run("lab/a", baseline.objects, synced_by_argocd=False)
    assert "self-deleting-object" not in {finding.rule for finding in without_argocd}
