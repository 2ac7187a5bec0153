"""The default retention of a real directory, with and without reflinks, also after an upgrade."""

from datetime import timedelta

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.vms.receive import reclaim
from dwcp_runtime.vms.recovery_points import capacity, retention
from dwcp_runtime.vms.recovery_points.capacity import retention_cost
from dwcp_runtime.vms.recovery_points.lag_reason import overdue_at
from dwcp_runtime.vms.recovery_points.retention_request import RetentionRequest
from dwcp_runtime.vms.recovery_points.seal import seal
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR, list_points
from dwcp_runtime.vms.recovery_points.stored_vms import summarize_vm
from tests.fakes.point_store import FIRST, PointStore, editing_seal

MONDAY = FIRST.replace(day=7, hour=0)


class Store(PointStore):
    """Times are hours since `MONDAY`, on which both clocks agree."""

    def sync(self, hours, vm="web-1", **fields):
        for hour in hours:
            now = MONDAY + timedelta(hours=hour)
            seal(self.directory, vm, *self.stage(0, vm, {"vda": b"data"}, instant=now, **fields), now=now)

    def hours(self, vm="web-1"):
        return [
            (each.sealed.arrived - MONDAY) / timedelta(hours=1) for each in list_points(self.directory, vm)
        ]

    def sync_as_earlier_release(self, hours, *, keep_daily=0, **fields):
        retention.set_policy(self.directory, History(keep_daily=keep_daily))
        self.sync(hours, **fields)
        for point in list_points(self.directory, "web-1"):
            with editing_seal(point.path) as sealed:
                del sealed["week_points"]
        retention.set_policy(self.directory, History())


@pytest.fixture
def reflinks():
    return False


@pytest.fixture
def store(tmp_path, monkeypatch, reflinks):
    monkeypatch.setattr(retention, "supports_reflinks", lambda directory: reflinks)
    store = Store(tmp_path)
    retention.set_policy(tmp_path, History())
    return store


def days(first, last):
    return list(range(24 * first, 24 * last + 1, 24))


@pytest.mark.parametrize("reflinks", [False, True])
def test_new_vm_has_a_week_of_history_even_with_keep_1(store):
    store.sync([*days(0, 8), 193, 194], keep=1)
    assert store.hours() == [*days(2, 8), 194]


@pytest.mark.parametrize(("reflinks", "latest"), [(False, 3), (True, 10)])
def test_daily_points_count_towards_keep_only_without_reflinks(store, latest):
    store.sync([*days(0, 6), *range(145, 157)], keep=10)
    assert store.hours() == [*days(0, 6), *range(157 - latest, 157)]


@pytest.mark.parametrize(
    ("keep", "copies_that_fit", "expected"),
    [(24, 25, (24, True, 24)), (24, 13, (24, False, 12)), (24, 8, (24, False, 0)), (1, 9, (8, True, 1))],
)
def test_cost_counts_the_week_and_suggests_only_a_keep_that_fits(
    store, monkeypatch, keep, copies_that_fit, expected
):
    store.sync([0], keep=keep)
    points = list_points(store.directory, "web-1")
    free = (copies_that_fit - 1) * retention_cost(store.directory, points).point_bytes
    monkeypatch.setattr(capacity, "volume_usage", lambda _: capacity.VolumeUsage(used=0, free=free))
    cost = retention_cost(store.directory, points)
    assert (cost.keep + cost.history, cost.fits, cost.max_keep) == expected


def test_only_the_owner_can_lower_the_history(store):
    store.sync(days(0, 6), keep=24)
    reclaim.recover_from_full_volume(store.directory, "web-1", RetentionRequest.for_vm(1, ()))
    assert store.hours() == days(0, 6)
    retention.set_policy(store.directory, History(keep_daily=0))
    store.sync([145], keep=1)
    assert store.hours() == [145]


def test_new_identity_under_the_same_name_leaves_the_history_alone(store):
    old = store.expect(uuid="11111111-2222-3333-4444-555555555555")
    store.sync(days(0, 2), old, keep=1)
    rebuilt = store.expect(uuid="99999999-2222-3333-4444-555555555555")
    store.sync(days(3, 11), rebuilt, keep=1)
    reclaim.recover_from_full_volume(store.directory, rebuilt)
    assert store.hours(old) == days(0, 2)


@pytest.mark.parametrize(
    ("keep", "expected"),
    [(1, [216]), (3, [96, 168, 216]), (8, [*days(3, 8), 204, 216])],
)
def test_upgrade_without_reflinks_takes_no_more_copies(store, keep, expected):
    store.sync_as_earlier_release(range(keep), keep=keep, every_seconds=3600)
    for hour in sorted([*days(1, 9), 204]):
        store.sync([hour], keep=keep, every_seconds=3600)
        assert len(store.hours()) == keep
    assert store.hours() == expected
    cost = retention_cost(store.directory, list_points(store.directory, "web-1"))
    assert cost.keep + cost.history == keep


def test_upgrade_takes_no_more_copies_than_the_minimum_age_did(store):
    store.sync_as_earlier_release([0], keep=4, every_seconds=4 * 3600)
    retention.set_policy(store.directory, History(min_age_hours=12))
    store.sync(range(4, 53, 4), keep=4, every_seconds=4 * 3600)
    assert store.hours() == [40, 44, 48, 52]


def test_upgraded_vm_cannot_shorten_its_week_by_waiting_for_the_old_points_to_expire(store):
    store.sync_as_earlier_release([0], keep=24)
    store.sync([*days(1, 16), 385], keep=1)
    assert store.hours() == [*days(10, 16), 385]


@pytest.mark.parametrize(("reflinks", "has_marker"), [(True, True), (True, False), (False, True)])
def test_upgrade_retains_the_daily_points_of_an_earlier_release(store, has_marker):
    store.sync_as_earlier_release([*days(0, 6), 145, 146], keep=2, keep_daily=7)
    if has_marker:
        (store.directory / POINTS_DIR / ".daily-by-default").touch()
    store.sync([147], keep=2)
    assert store.hours() == [*days(0, 6), 146, 147]


def test_daily_points_do_not_delay_the_deadline_of_an_inferred_schedule(store):
    store.sync([*days(0, 6), *range(145, 157)], keep=12)
    assert overdue_at(summarize_vm(store.directory, "web-1")) == MONDAY + timedelta(hours=159)
