from datetime import UTC, datetime, timedelta

import pytest

from dwcp_runtime.vms.recover import point_in_time
from dwcp_runtime.vms.recover.region_client import ListedPoint, PointListing
from dwcp_runtime.vms.recover.selection import choose

NOW = datetime(2026, 12, 22, 12, tzinfo=UTC)
SNAPSHOT = datetime(2026, 12, 22, 6, 25, 37, 123000, UTC)


@pytest.mark.parametrize(
    "text",
    ["2026-12-22T06:25:37Z", "2026-12-22 07:25:37+01:00", "2026-12-21T22:25:37-0800", "20261222T062537.123Z"],
)
def test_listed_time_in_any_zone_selects_that_recovery_point_and_not_the_next(text):
    times = [SNAPSHOT + timedelta(seconds=offset) for offset in (-1, 0, 1)]
    assert point_in_time.at_or_before(times, point_in_time.parse(text, NOW), lambda each: each)[0] == SNAPSHOT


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
