import os

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.transport.wire.limits import MAX_DETAIL
from dwcp_runtime.vms.recovery_points import retention
from dwcp_runtime.vms.recovery_points.capacity import RetentionCost, retention_cost
from dwcp_runtime.vms.recovery_points.store_layout import list_points


@pytest.mark.parametrize(
    ("available", "fits", "max_keep"), [(3200, True, 24), (3199, False, 23), (900, False, 1), (899, False, 0)]
)
def test_retention_cost_counts_the_stores_policy_and_the_point_in_progress(available, fits, max_keep):
    cost = RetentionCost(point_bytes=100, keep=24, history=7, available_bytes=available)
    assert (cost.required_bytes, cost.fits, cost.max_keep) == (3200, fits, max_keep)
    assert ("does not fit" in cost.describe(str)) is not fits
    assert ("--keep" in cost.describe(str)) is (not fits and max_keep > 0)


def test_cost_fits_into_a_frame_and_tolerates_later_versions():
    cost = RetentionCost(2**64, 2**64, 2**64, 2**64)
    assert len(cost.encode()) <= MAX_DETAIL
    assert RetentionCost.decode(b"[1,2,3,4,5]") == RetentionCost(1, 2, 3, 4)
    assert [RetentionCost.decode(data) for data in (b"[1]", b"new", b'["1",2,3,4]')] == [None] * 3


@pytest.mark.parametrize("reflinks", [False, True])
def test_cost_is_estimated_only_without_reflinks(store, monkeypatch, reflinks):
    monkeypatch.setattr(retention, "supports_reflinks", lambda directory: reflinks)
    retention.set_policy(store.directory, History(keep_hourly=2, keep_daily=3, keep_weekly=4))
    store.seal(disks={"vda": os.urandom(1 << 20)}, keep=5)
    cost = retention_cost(store.directory, list_points(store.directory, "web-1"))
    if reflinks:
        assert cost is None
    else:
        assert (cost.keep, cost.history, cost.point_bytes >> 20) == (5, 9, 1)
