import pytest

from dwcp_runtime.operator.decisions import backup_drill_plan
from dwcp_runtime.operator.decisions.backup_drill_plan import SourceBackup

SOURCE = SourceBackup(name="novacron-hourly-backup-1", started_at=0.0)


def backup(name, minute, *, phase="Completed", location="novacron", schedule="novacron-hourly-backup"):
    return {
        "metadata": {"name": name, "labels": {"velero.io/schedule-name": schedule}},
        "spec": {"storageLocation": location},
        "status": {"phase": phase, "startTimestamp": f"1970-01-01T00:{minute:02}:00Z"},
    }


def finished_restore(phase, **status):
    return {
        **backup_drill_plan.restore_manifest(SOURCE, wait_seconds=60),
        "status": {"phase": phase, **status},
    }


def test_drill_picks_newest_completed_backup_of_its_own_region():
    source = backup_drill_plan.newest_backup(
        [
            backup("old", 1),
            backup("newest", 3),
            backup("older", 2),
            backup("half", 4, phase="PartiallyFailed"),
            backup("of-another-region", 5, location="novacron-of-eu-west-1"),
            backup("somebody-elses", 6, schedule="nightly"),
            {"metadata": {"name": "new"}, "spec": {}},
        ]
    )
    assert source == SourceBackup(name="newest", started_at=180.0)
    assert backup_drill_plan.newest_backup([]) is None


def test_drill_restores_only_the_snapshot_pod_into_the_drill_namespace():
    spec = backup_drill_plan.restore_manifest(SOURCE, wait_seconds=60)["spec"]
    assert spec["includedResources"] == ["pods"]
    assert spec["labelSelector"] == {"matchLabels": {"app": "novacron-consensus-backup"}}
    assert spec["namespaceMapping"] == {"novacron": "novacron-drill"}
    assert "existingResourcePolicy" not in spec


def test_restore_built_by_the_drill_is_recognized():
    assert backup_drill_plan.is_drill_restore(backup_drill_plan.restore_manifest(SOURCE, wait_seconds=60))


DRILL_HOOK = {"name": "rehearsal", "includedNamespaces": ["novacron-drill"]}


@pytest.mark.parametrize(
    "hooks",
    [
        None,
        {},
        {"resources": [{**DRILL_HOOK, "name": "migrate"}]},
        {"resources": [{**DRILL_HOOK, "includedNamespaces": ["shop"]}]},
        {"resources": [{"name": "rehearsal"}]},
        {"resources": [DRILL_HOOK, {"name": "migrate"}]},
    ],
    ids=["null hooks", "no hooks", "other name", "other namespace", "all namespaces", "extra hook"],
)
def test_user_restore_with_the_same_name_is_not_mistaken_for_the_drill(hooks):
    restore = backup_drill_plan.restore_manifest(SOURCE, wait_seconds=60)
    restore["spec"]["hooks"] = hooks
    assert not backup_drill_plan.is_drill_restore(restore)


@pytest.mark.parametrize(
    ("phase", "status", "message"),
    [
        ("Completed", {}, "contains no etcd snapshot"),
        ("PartiallyFailed", {"hookStatus": {"hooksAttempted": 1, "hooksFailed": 1}}, "etcd could not start"),
        ("FailedValidation", {"validationErrors": ["no such backup"]}, "no such backup"),
        ("Failed", {"failureReason": "the bucket is gone"}, "the bucket is gone"),
        ("PartiallyFailed", {"errors": 2}, "velero restore logs novacron-drill"),
    ],
)
def test_unsuccessful_restore_fails_the_drill_with_its_reason(phase, status, message):
    assert message in backup_drill_plan.failure_reason(finished_restore(phase, **status))
