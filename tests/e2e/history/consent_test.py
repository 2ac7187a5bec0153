import pytest

from tests.e2e.history.consent import Event, Ledger
from tests.e2e.history.disturbances import RolloutMonitor

NO_DANGER = "deleted, but the diff reported no danger"
UNCONFIRMED = "deleted, but nobody confirmed that object"


def event(kind, name, event_type="ADDED", *, cluster="east", spec=None, **metadata):
    defaults = {"name": name, "uid": f"uid-{name}"} | ({} if kind == "Namespace" else {"namespace": "shop"})
    manifest = {"kind": kind, "metadata": defaults | metadata, "spec": spec or {}}
    return Event(cluster=cluster, type=event_type, object=manifest)


def verdict(name, severity="danger", cluster="east", consequence="its data is deleted"):
    return {
        "object": name,
        "places": [cluster],
        "risks": [{"severity": severity, "consequence": consequence}],
    }


def problems(events, verdicts=(), confirmed=()):
    ledger = Ledger(confirmed=set(confirmed))
    ledger.record_review(verdicts)
    return [message.partition(": ")[2] for message in ledger.violations(events)]


DELETED_CLAIM = event("PersistentVolumeClaim", "orders", "DELETED")
CLAIM_DANGER = verdict("PersistentVolumeClaim shop/orders")


@pytest.mark.parametrize(
    ("verdicts", "confirmed", "expected"),
    [
        ([CLAIM_DANGER], ["uid-orders"], []),
        ([], [], [NO_DANGER, UNCONFIRMED]),
        ([CLAIM_DANGER], ["uid-scratch"], [UNCONFIRMED]),
        ([verdict("PersistentVolumeClaim shop/scratch")], ["uid-orders"], [NO_DANGER]),
        ([verdict("PersistentVolumeClaim shop/orders", "warning")], ["uid-orders"], [NO_DANGER]),
        ([verdict("PersistentVolumeClaim shop/orders", cluster="west")], ["uid-orders"], [NO_DANGER]),
    ],
)
def test_deleted_claim_needs_its_own_danger_and_confirmation(verdicts, confirmed, expected):
    assert problems([DELETED_CLAIM], verdicts, confirmed) == expected


def test_deletion_counts_once_and_as_soon_as_it_starts():
    terminating = event("PersistentVolumeClaim", "orders", "MODIFIED", deletionTimestamp="now")
    assert problems([terminating]) == problems([terminating, DELETED_CLAIM]) == [NO_DANGER, UNCONFIRMED]


def test_consent_to_a_namespace_or_an_owner_covers_its_claims():
    assert (
        problems([event("Namespace", "shop"), DELETED_CLAIM], [verdict("Namespace shop")], ["uid-shop"]) == []
    )
    assert problems([event("Namespace", "blog"), DELETED_CLAIM], [verdict("Namespace blog")], ["uid-blog"])
    owned = event("PersistentVolumeClaim", "data-db-0", "DELETED", ownerReferences=[{"uid": "uid-db"}])
    assert (
        problems([event("StatefulSet", "db"), owned], [verdict("StatefulSet.apps shop/db")], ["uid-db"]) == []
    )


def test_statefulset_holds_data_only_if_it_deletes_its_claims():
    deleting = {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"}}
    assert problems([event("StatefulSet", "db", "DELETED")]) == []
    assert problems([event("StatefulSet", "db", "DELETED", spec=deleting)]) == [NO_DANGER, UNCONFIRMED]


def test_forced_replacement_needs_only_a_danger():
    options = {"argocd.argoproj.io/sync-options": "Force=true,Replace=true"}
    replaced = event("PersistentVolumeClaim", "orders", "DELETED", annotations=options)
    assert problems([replaced]) == [NO_DANGER]
    assert problems([replaced], [CLAIM_DANGER]) == []


def test_consent_expires_when_every_region_is_in_sync():
    ledger = Ledger(confirmed={"uid-orders"})
    ledger.record_review([CLAIM_DANGER])
    ledger.expire()
    assert len(list(ledger.violations([DELETED_CLAIM]))) == 2


@pytest.mark.parametrize(
    "annotations", [{"helm.sh/hook": "test, pre-delete"}, {"argocd.argoproj.io/hook": "PostDelete"}]
)
def test_delete_hook_needs_a_danger_that_names_it(annotations):
    run = [event("Job", "uninstall", annotations=annotations)]
    assert problems(run, [CLAIM_DANGER]) == ["this delete hook ran, but no danger in the diff named it"]
    assert problems(run, [verdict("Job.batch shop/uninstall")]) == []
    assert problems(run, [verdict("Application argocd/shop", consequence="Job shop/uninstall runs")]) == []
    assert problems([event("Job", "migrate", annotations={"argocd.argoproj.io/hook": "PreSync"})]) == []


def monitor_problems(*events, moved=()):
    monitor = RolloutMonitor()
    monitor.record_commit(["east"], moved)
    return list(monitor.violations(events))


def test_unhealthy_workload_must_not_reach_the_second_region():
    spec = {"template": {"spec": {"nodeSelector": {"pool": "missing"}}}}
    assert not monitor_problems(
        event("Deployment", "web", spec=spec), event("Deployment", "db", cluster="west")
    )
    assert monitor_problems(event("Deployment", "web", spec=spec, cluster="west"))


def test_object_changes_its_application_once_for_each_commit_and_is_taken_back_once_after_a_move():
    shop, billing = (
        event("Deployment", "web", annotations={"argocd.argoproj.io/tracking-id": f"{owner}:apps/Deployment"})
        for owner in ("shop", "billing")
    )
    assert not monitor_problems(shop, shop, billing, billing)
    assert monitor_problems(shop, billing, shop)
    moved = [("Deployment", "shop/web")]
    assert not monitor_problems(shop, billing, shop, billing, moved=moved)
    assert monitor_problems(shop, billing, shop, billing, shop, moved=moved)


@pytest.mark.parametrize(
    ("undelivered", "expected"), [([], [NO_DANGER, UNCONFIRMED]), ([DELETED_CLAIM.name], [UNCONFIRMED])]
)
def test_only_the_danger_of_an_undelivered_change_outlasts_a_sync(undelivered, expected):
    ledger = Ledger(confirmed={"uid-orders"})
    ledger.record_review([CLAIM_DANGER])
    ledger.expire(undelivered)
    assert [message.partition(": ")[2] for message in ledger.violations([DELETED_CLAIM])] == expected
