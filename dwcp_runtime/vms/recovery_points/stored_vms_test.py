from datetime import UTC, datetime

import pytest

from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import list_handles
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover, find_vm

NOW = datetime(2026, 12, 22, 7, tzinfo=UTC)


def test_vm_is_listed_as_soon_as_its_first_file_arrives(store):
    assert list_handles(store.directory) == []
    store.seal(vm="web 1")
    store.expect("db&1")
    (store.directory / "recovery-points" / "a file").touch()
    assert list_handles(store.directory) == ["db&1", "web 1"]
    assert find_vm(store.directory, "db&1").newest is None
    assert find_vm(store.directory, "web 1").newest.vm == "web 1"
    assert find_vm(store.directory, "web") is None
    assert find_vm(store.directory, "../x") is None


def test_failover_is_committed_once_and_later_points_are_diverged(store):
    store.seal()
    failover = commit_failover(store.directory, "web-1", by="ann", point=None, now=NOW)
    assert commit_failover(store.directory, "web-1", by="ben", point=None, now=datetime.now(UTC)) == failover
    store.seal(1)
    assert [(point.vm, point.diverged) for point in find_vm(store.directory, "web-1").points] == [
        ("web-1", False),
        ("web-1", True),
    ]


def test_failover_from_a_missing_recovery_point_is_refused(store):
    store.stage()
    with pytest.raises(PointsError, match="'web-1' has no complete recovery point"):
        commit_failover(store.directory, "web-1", by="ann", point=None, now=NOW)
    store.seal()
    with pytest.raises(PointsError, match="'web-1' has no recovery point 'yesterday'"):
        commit_failover(store.directory, "web-1", by="ann", point="yesterday", now=NOW)
