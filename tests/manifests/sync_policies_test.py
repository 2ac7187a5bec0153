"""A real API server applies the policies of `argocd/install/syncs.yaml` to the writes that Argo CD makes."""

import itertools
from datetime import datetime, timedelta
from urllib.error import HTTPError

import pytest

from charts_py.contract import labels
from charts_py.fleet.merge import deep_merge
from charts_py.resources.argocd import overrides, sync_policies
from charts_py.resources.argocd.applications import SYNC_POLICY
from tests.fakes.argocd_hub import APPLICATION_CRD
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until

pytestmark = pytest.mark.long(seconds=30)

OLD, NEW = "1" * 40, "2" * 40
EARLIER, LATER = "2030-01-01T00:00:00Z", "2030-01-01T00:01:00Z"
SOURCE = {"repoURL": "https://git.example.com/fleet.git", "path": "shop", "targetRevision": "main"}
DESTINATION = {"name": "east"}
OPERATION = {
    "initiatedBy": {"automated": True},
    "retry": {"limit": 10},
    "sync": {"revision": OLD, "source": SOURCE},
}
APPLICATION = {
    "apiVersion": "argoproj.io/v1alpha1",
    "kind": "Application",
    "metadata": {"labels": {labels.PART: "app"}},
    "spec": {"project": "shop", "source": SOURCE, "destination": DESTINATION, "syncPolicy": SYNC_POLICY},
    "status": {
        "reconciledAt": EARLIER,
        "sync": {
            "status": "OutOfSync",
            "revision": OLD,
            "comparedTo": {"source": SOURCE, "destination": DESTINATION},
        },
    },
}
FAILED = {
    "status": {
        "sync": {"status": "Unknown"},
        "conditions": [
            {"type": "ComparisonError", "message": "Failed to compare desired state to live state"}
        ],
    }
}
SYNCED = {"status": {"sync": {"status": "Synced", "comparedTo": {"sources": None}}, "conditions": None}}
NEW_COMMIT = {"status": {"reconciledAt": LATER, "sync": {"revision": NEW}}}
WAITING = "waiting for healthy state of apps/Deployment/web"
REFRESH_REQUESTED = {"metadata": {"annotations": {labels.REFRESH: "normal"}}}
REFRESH_DONE = {"metadata": {"annotations": {labels.REFRESH: None}}}


def compared_after_request(seconds):
    """Return a function that builds the result of a comparison this long after the last patch."""

    def patch(application):
        entries = application["metadata"]["managedFields"]
        (requested,) = (entry["time"] for entry in entries if entry["operation"] == "Update")
        started = datetime.fromisoformat(requested) + timedelta(seconds=seconds)
        return {"status": {**SYNCED["status"], "reconciledAt": f"{started:%Y-%m-%dT%H:%M:%SZ}"}}

    return patch


def syncing(**state):
    state = {"phase": "Running", "startedAt": EARLIER, "operation": OPERATION, **state}
    return {"operation": OPERATION, "status": {"operationState": state}}


@pytest.fixture(scope="module")
def write():
    """Yield a function that creates an Application, sends merge patches, and returns the stored result.

    A patch can be a function of the stored Application. The namespace `old` has only the policy that
    Kubernetes 1.35 serves.
    """
    numbers = itertools.count()

    def write(initial, *patches, namespace="default"):
        name = f"shop-{next(numbers)}"
        application = deep_merge(APPLICATION, {"metadata": {"name": name, "namespace": namespace}})
        cluster.kubectl.apply([deep_merge(application, initial)])
        path = f"/apis/argoproj.io/v1alpha1/namespaces/{namespace}/applications/{name}"
        for patch in patches:
            cluster.request(path, patch(cluster.request(path)) if callable(patch) else patch)
        return cluster.request(path)

    def policies_are_active():
        try:
            return "sources" in write({}, FAILED)["status"]["sync"]["comparedTo"]
        except HTTPError:
            return False

    with Supervisor() as supervisor:
        cluster = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        apply_crds(cluster.kubectl, [APPLICATION_CRD])
        cluster.kubectl("create", "namespace", "old")
        for namespace in ("old", "default"):
            cluster.kubectl.apply(sync_policies.reject_cached_comparisons(namespace))
        # The API server loads the policies in order, so the one that is probed comes last.
        cluster.kubectl.apply(sync_policies.mutating_policies("default")[::-1])
        wait_until("the policies", policies_are_active, seconds=60, interval=1)
        yield write


def test_application_recovers_after_a_comparison_that_bypassed_the_cache(write):
    assert write({}, FAILED, SYNCED)["status"]["sync"] == {
        **APPLICATION["status"]["sync"],
        "status": "Synced",
    }


def test_cached_result_is_rejected_without_the_mutating_policies(write):
    with pytest.raises(HTTPError, match="422"):
        write(FAILED, SYNCED, namespace="old")


def test_cached_result_is_rejected_if_argo_cd_rewords_the_error(write):
    reworded = {"status": {"conditions": [{"type": "ComparisonError", "message": "The dry run failed"}]}}
    with pytest.raises(HTTPError, match="422"):
        write(deep_merge(FAILED, reworded), SYNCED, namespace="old")


def test_new_commit_ends_the_rejection(write):
    committed = write(FAILED, deep_merge(SYNCED, NEW_COMMIT, keep_nulls=True), namespace="old")
    assert committed["status"]["sync"]["status"] == "Synced"


def test_refresh_that_ends_in_one_write_ends_the_rejection(write):
    """Argo CD 3.2 to 3.5 write this sequence."""
    refreshed = write(FAILED, REFRESH_REQUESTED, REFRESH_DONE | SYNCED, namespace="old")
    assert refreshed["status"]["sync"]["status"] == "Synced"


def test_refresh_that_reports_its_result_before_it_ends_ends_the_rejection(write):
    """Argo CD 3.6 writes this sequence, and usually starts to compare in the second of the request."""
    refreshed = write(FAILED, REFRESH_REQUESTED, compared_after_request(0), REFRESH_DONE, namespace="old")
    assert refreshed["status"]["sync"]["status"] == "Synced"


def test_comparison_that_started_before_the_refresh_is_rejected(write):
    with pytest.raises(HTTPError, match="422"):
        write(FAILED, REFRESH_REQUESTED, compared_after_request(-1), namespace="old")


def test_comparison_after_a_failed_refresh_is_rejected(write):
    later = deep_merge(SYNCED, {"status": {"reconciledAt": "2100-01-01T00:00:00Z"}}, keep_nulls=True)
    with pytest.raises(HTTPError, match="422"):
        write(FAILED, REFRESH_REQUESTED, REFRESH_DONE, later, namespace="old")


def test_only_automated_syncs_retry_without_limit(write):
    manual = {**OPERATION, "initiatedBy": {"username": "admin"}}
    assert write({}, {"operation": OPERATION})["operation"]["retry"] == {"limit": -1, "refresh": False}
    assert write({}, {"operation": manual})["operation"] == manual


def test_self_heal_covers_all_objects_only_after_it_has_failed(write):
    partial = deep_merge(OPERATION, {"sync": {"resources": [{"kind": "Service", "name": "web"}]}})
    for state, expected in (({"message": WAITING}, partial), ({"finishedAt": LATER}, OPERATION)):
        result = write(syncing(operation=partial), {"status": {"operationState": state}})
        assert result["status"]["operationState"]["operation"] == expected


@pytest.mark.parametrize(
    ("initial", "patch", "phase"),
    [
        (syncing(message=WAITING), NEW_COMMIT, "Terminating"),
        (syncing(finishedAt=EARLIER), NEW_COMMIT, "Terminating"),
        (syncing(message="waiting for completion of hook batch/Job/migrate"), NEW_COMMIT, "Running"),
        (syncing(message="waiting for pruning confirmation of /Namespace/shop"), NEW_COMMIT, "Running"),
        (syncing(message=WAITING, operation={**OPERATION, "initiatedBy": {}}), NEW_COMMIT, "Running"),
        (syncing(message=WAITING) | {"metadata": {"labels": None}}, NEW_COMMIT, "Running"),
        (syncing(message=WAITING), {"status": {"reconciledAt": LATER}}, "Running"),
        (
            syncing(message=WAITING),
            {"status": {"reconciledAt": LATER, "sync": {"revision": "main"}}},
            "Running",
        ),
        (syncing(message=WAITING, startedAt=LATER), NEW_COMMIT, "Running"),
    ],
    ids=[
        "unhealthy",
        "failed",
        "hook",
        "confirmation",
        "manual",
        "foreign",
        "same-commit",
        "no-git",
        "older-status",
    ],
)
def test_newer_commit_terminates_only_a_sync_that_is_safe_to_end(write, initial, patch, phase):
    assert write(initial, patch)["status"]["operationState"]["phase"] == phase


@pytest.mark.parametrize(
    ("state", "resource", "retries"),
    [
        ({}, {}, True),
        ({"finishedAt": LATER, "message": "denied"}, {}, True),
        ({"syncResult": {"revision": NEW}, "operation": {"sync": {"resources": [{"name": "a"}]}}}, {}, True),
        ({"syncResult": {"revision": NEW}}, {}, False),
        ({"syncResult": {"revision": ""}}, {}, False),
        ({}, {"status": "Synced"}, False),
        ({}, {"syncWave": 1}, False),
    ],
    ids=["waiting", "backoff", "self-heal", "same-commit", "no-git", "applied", "no-override"],
)
def test_rollout_retries_immediately_only_for_a_pending_override(write, state, resource, retries):
    operation = {**OPERATION, "retry": SYNC_POLICY["retry"]}
    attempt = {"message": WAITING, "operation": operation, "syncResult": {"revision": OLD}}
    pending = {"kind": "Application", "status": "OutOfSync", "syncWave": overrides.WAVE, **resource}
    compared = deep_merge(NEW_COMMIT, {"status": {"resources": [{"kind": "Application"}, pending]}})

    result = write(syncing(**deep_merge(attempt, state)), compared)["status"]["operationState"]

    assert (result["phase"], result["operation"]) == ("Running", operation)
    assert (result.get("finishedAt", LATER) < EARLIER) == retries


def test_terminated_sync_is_repeated_without_pruning_if_the_newer_commit_is_already_synced(write):
    ended = {"operation": None, "status": {"operationState": {"phase": "Failed"}}}
    operation = write(syncing(message=WAITING), SYNCED, NEW_COMMIT, ended)["operation"]
    options = SYNC_POLICY["syncOptions"]
    assert operation["sync"] == {"revision": NEW, "source": SOURCE, "prune": False, "syncOptions": options}

    assert "operation" not in write(syncing(message=WAITING), NEW_COMMIT, ended)
    assert "operation" not in write(syncing(message=WAITING), SYNCED, ended)


@pytest.mark.parametrize(
    ("message", "certificate", "expected"),
    [
        (WAITING, {"status": "SyncFailed", "hookPhase": "Failed"}, "Succeeded"),
        (WAITING, {"status": "Synced", "hookPhase": "Running"}, "Running"),
        ("waiting for completion of hook batch/Job/migrate", {"status": "SyncFailed"}, "Running"),
        ("waiting for pruning confirmation of /Namespace/shop", {"status": "SyncFailed"}, "Running"),
    ],
    ids=["rejected", "accepted", "hook", "confirmation"],
)
def test_sync_stops_waiting_for_health_only_after_a_rejected_object(write, message, certificate, expected):
    workload = {"status": "Synced", "hookPhase": "Running"}
    progress = syncing(message=message, syncResult={"resources": [workload, certificate, workload]})

    results = write(syncing(), progress)["status"]["operationState"]["syncResult"]["resources"]

    assert results[0] == results[2] == {**workload, "hookPhase": expected}
    assert results[1] == certificate


@pytest.mark.parametrize(
    ("layer", "kind", "automated", "stays_partial"),
    [
        ("add-ons", "ServiceAccount", True, False),
        ("add-ons", "ServiceAccount", False, True),
        ("add-ons", "Deployment", True, True),
        ("app", "ServiceAccount", True, True),
    ],
)
def test_self_heal_runs_hooks_only_to_reinstall_an_add_on(write, layer, kind, automated, stays_partial):
    changes = {
        "initiatedBy": {"automated": automated},
        "sync": {"resources": [{"kind": kind, "name": "web"}]},
    }
    result = write(
        {"metadata": {"labels": {labels.PART: layer}}}, {"operation": deep_merge(OPERATION, changes)}
    )
    assert ("resources" in result["operation"]["sync"]) == stays_partial
