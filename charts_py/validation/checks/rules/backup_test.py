import pytest

from charts_py.validation.checks.rules.backup import start_times


@pytest.mark.parametrize(
    ("schedule", "starts"),
    [
        ("0 2 * * *", {(2, 0)}),
        ("*/30 1,3 * * *", {(1, 0), (1, 30), (3, 0), (3, 30)}),
        ("10-12 5 * * 1", {(5, 10), (5, 11), (5, 12)}),
        ("58/1 0 * * *", {(0, 58), (0, 59)}),
        ("@daily", {(0, 0)}),
        ("CRON_TZ=UTC 5 23-0 * * mon", {(23, 5), (0, 5)}),
        ("@every 1h", set()),
        ("0/0 2 * * *", set()),
        ("a 2 * * *", set()),
    ],
)
def test_cron_schedule_is_parsed_into_start_times(schedule, starts: set[tuple[int, int]]):
    assert start_times(schedule) == starts
