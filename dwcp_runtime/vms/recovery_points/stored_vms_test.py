from datetime import UTC, datetime

import pytest

from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import handles
from dwcp_runtime.vms.recovery_points.stored_vms import find, take_over

NOW = datetime(2026, 12, 22, 7, tzinfo=UTC)


def test_machines_are_known_by_their_names_from_their_first_point_on(store):
    assert handles(store.folder) == []
    store.seal(vm="web 1")
    store.expect("db&1")
    (store.folder / "recovery-points" / "a file").touch()
    assert handles(store.folder) == ["db&1", "web 1"]
    assert find(store.folder, "db&1").newest is None
    assert find(store.folder, "web 1").newest.vm == "web 1"
    assert find(store.folder, "web") is None
    assert find(store.folder, "../x") is None


def test_a_takeover_is_noted_once(store):
    store.seal()
    taken = take_over(store.folder, "web-1", by="ann", point=None, now=NOW)
    assert take_over(store.folder, "web-1", by="ben", point=None, now=datetime.now(UTC)) == taken
    store.seal(1)
    assert [(point.vm, point.late) for point in find(store.folder, "web-1").points] == [
        ("web-1", False),
        ("web-1", True),
    ]


def test_nobody_takes_over_from_a_copy_that_is_not_there(store):
    store.bring()
    with pytest.raises(PointsError, match="'web-1' has no complete recovery point"):
        take_over(store.folder, "web-1", by="ann", point=None, now=NOW)
    store.seal()
    with pytest.raises(PointsError, match="'web-1' has no recovery point 'yesterday'"):
        take_over(store.folder, "web-1", by="ann", point="yesterday", now=NOW)
