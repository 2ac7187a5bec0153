from datetime import timedelta

import pytest

from charts_py.contract.cron import longest_gap


@pytest.mark.parametrize(
    ("schedule", "hours"),
    [
        ("0 * * * *", 1),
        ("*/45 * * * *", 0.75),
        ("0 */7 * * *", 7),
        ("0 1,23 * * *", 22),
        ("0 22-2 * * *", 20),
        ("0 9-17 * * MON-fri", 64),
        ("0 2 * * 7", 7 * 24),
        ("0 0 31 * *", 61 * 24),
        ("0 0 29 feb ?", 1461 * 24),
        ("0 0 1-7 * 1", 35 * 24),
        ("@daily", 24),
        ("@every 1h30m", 1.5),
        ("CRON_TZ=Asia/Tokyo 0 3/6 * * *", 6),
    ],
)
def test_longest_gap_spans_nights_weekends_and_short_months(schedule, hours):
    assert longest_gap(schedule) == timedelta(hours=hours)


@pytest.mark.parametrize(
    ("schedule", "reason"),
    [
        ("0 0 2 * * *", "five fields"),
        ("0 24 * * *", "not within 0-23"),
        ("*/0 * * * *", "not a number or a range"),
        ("0 */24 * * *", "not smaller than its range"),
        ("0 0 30 2 *", "no date matches"),
        ("@every 1d", "not a duration"),
    ],
)
def test_schedule_that_velero_never_runs_is_rejected(schedule, reason):
    with pytest.raises(ValueError, match=reason):
        longest_gap(schedule)
