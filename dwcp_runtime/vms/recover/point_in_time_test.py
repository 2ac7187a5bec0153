from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.recover import point_in_time
from dwcp_runtime.vms.recover.region_client import ListedPoint, PointListing
from dwcp_runtime.vms.recover.selection import choose, explain_no_point
from dwcp_runtime.vms.recovery_points.store_layout import INACCESSIBLE

NOW = datetime(2026, 12, 22, 12, tzinfo=UTC)
SNAPSHOT = datetime(2026, 12, 22, 6, 25, 37, 123000, UTC)


def taken_at(instant):
    name = f"{instant:%Y%m%dT%H%M%S.%f}"[:-3] + "Z"
    return ListedPoint(point=name, instant=instant, arrived=instant, age=0, late=False)


@pytest.mark.parametrize(
    "text",
    ["2026-12-22T06:25:37Z", "2026-12-22 07:25:37+01:00", "2026-12-21T22:25:37-0800", "20261222T062537.123Z"],
)
def test_listed_time_in_any_zone_selects_that_recovery_point_and_not_the_next(text):
    points = [taken_at(SNAPSHOT + timedelta(seconds=offset)) for offset in (-1, 0, 1)]
    assert point_in_time.candidates(points, point_in_time.parse(text, NOW))[0] == points[1]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("2026-12-22T06:25", "the time zone is missing"),
        ("2026-12-22", "the time zone is missing"),
        ("2026-12-22T06:25-08:00", "in the future. It is now 2026-12-22T12:00:00Z"),
        ("yesterday", "expected a date"),
        ("", "expected a date"),
        ("0001-01-01T00:00+01:00", "expected a date"),
    ],
)
def test_ambiguous_or_invalid_time_is_refused(text, problem):
    with pytest.raises(ValueError, match=f"for --point-in-time: .*{problem}"):
        point_in_time.parse(text, NOW)


def listed(hour, *, arrived=None, late=False):
    instant = NOW.replace(hour=hour)
    name = f"20261222T{hour:02d}0000.000Z"
    return ListedPoint(
        point=name, instant=instant, arrived=NOW.replace(hour=arrived or hour), age=0, late=late
    )


def test_backdated_and_diverged_points_are_not_chosen():
    points = (listed(1), listed(2, late=True), listed(5), listed(3, arrived=6))
    chosen, _ = choose(PointListing(points=points, damaged={}, why=None), NOW.replace(hour=4))
    assert chosen == points[0]


def test_only_damaged_points_between_the_choice_and_the_limit_are_reported():
    damaged = {listed(hour).point: "bad" for hour in (1, 3, 5)}
    chosen, skipped = choose(
        PointListing(points=(listed(2),), damaged=damaged, why=None), NOW.replace(hour=4)
    )
    assert (chosen, list(skipped)) == (listed(2), [listed(3).point])


def chosen_from(points, limit, damaged=()):
    return choose(PointListing(points=points, damaged=dict.fromkeys(damaged, "bad"), why=None), limit)[0]


@pytest.mark.parametrize(
    "encrypted",
    [
        pytest.param(
            replace(listed(4, arrived=6), started=NOW.replace(hour=6)), id="clock set back a little"
        ),
        pytest.param(listed(1, arrived=6), id="clock set back before the good point, older store"),
    ],
)
def test_time_does_not_select_data_that_was_sent_after_it(encrypted):
    assert chosen_from((listed(3), encrypted), NOW.replace(hour=5)) == listed(3)
    assert chosen_from((listed(3), encrypted), NOW.replace(hour=7)) == encrypted


def test_time_selects_a_point_whose_long_transfer_began_before_it():
    slow = replace(listed(4, arrived=9), started=NOW.replace(hour=4, second=30))
    assert chosen_from((listed(3), slow), NOW.replace(hour=4)) == slow


def test_name_selects_exactly_that_point_whatever_its_time():
    points = (listed(5), listed(3, arrived=6), listed(23, arrived=7), listed(8, late=True))
    for point in points:
        assert chosen_from(points, point_in_time.parse(point.name, NOW)) == point


def test_name_of_a_missing_or_damaged_point_selects_no_other():
    name = listed(2).name
    assert chosen_from((listed(1),), name) is None
    assert chosen_from((listed(1),), name, damaged=[name]) is None
    listing = PointListing(points=(listed(1),), damaged={}, why=None)
    assert explain_no_point(listing, name, {}).startswith(f"no recovery point is named {name}")
    assert explain_no_point(listing, name, {name: "bad"}) == f"recovery point {name} is damaged: bad"


def test_newer_point_that_the_store_cannot_read_is_not_skipped_as_damaged():
    listing = PointListing(points=(listed(1),), damaged={listed(3).name: f"vda: {INACCESSIBLE}"}, why=None)
    with pytest.raises(RetryableError, match="cannot read recovery point 20261222T03"):
        choose(listing, None)
    assert choose(listing, NOW.replace(hour=2)) == (listed(1), {})


def by_clocks(hour, *, store=timedelta(), host=timedelta()):
    """Return a recovery point that was taken at `hour` long ago, with the given errors of the two clocks."""
    time = datetime(2020, 1, 1, hour, tzinfo=UTC)
    return replace(taken_at(time + host), started=time + store, arrived=time + store)


def at(hour):
    return datetime(2020, 1, 1, hour, 30, tzinfo=UTC)


@pytest.mark.parametrize("clock", ["store", "host"])
def test_point_from_a_clock_that_was_ahead_does_not_hide_later_points(clock):
    points = (by_clocks(1), by_clocks(2, **{clock: timedelta(days=365)}), by_clocks(3))
    assert chosen_from(points, at(3)) == points[2]
    assert point_in_time.clock_warning(points, at(3), points[2]) is None


@pytest.mark.parametrize("clock", ["store", "host"])
@pytest.mark.parametrize("hours", [-3, -9000])
def test_point_from_a_clock_that_was_behind_is_passed_over_with_a_warning(clock, hours):
    points = (by_clocks(1), by_clocks(5, **{clock: timedelta(hours=hours)}))
    assert chosen_from(points, at(4)) == points[0]
    warning = point_in_time.clock_warning(points, at(4), points[0])
    assert points[1].name in warning and "pass its name" in warning


def test_host_clock_that_is_still_in_the_future_is_ignored_with_a_warning():
    points = tuple(by_clocks(hour, host=timedelta(days=99_999)) for hour in (1, 2, 3))
    assert chosen_from(points, at(2)) == points[1]
    assert "Check its data" in point_in_time.clock_warning(points, at(2), points[1])


def test_reason_for_no_point_mentions_the_clocks():
    listing = PointListing(points=(by_clocks(1, store=timedelta(days=365)),), damaged={}, why=None)
    assert choose(listing, at(2))[0] is None
    assert "the clocks disagree" in explain_no_point(listing, at(2), {})
