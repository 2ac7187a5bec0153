import re
from datetime import datetime

import pytest

from charts_py.contract.settings.rates import RATE_SCHEDULE_PATTERN, RateSchedule

DAY = "08:00-18:00=50M,200M"


@pytest.mark.parametrize(
    ("text", "time", "expected"),
    [
        (DAY, "07:59", 200),
        (DAY, "08:00", 50),
        (DAY, "17:59", 50),
        (DAY, "18:00", 200),
        ("22:00-06:00=1G", "23:30", 1000),
        ("22:00-06:00=1G", "05:59", 1000),
        ("22:00-06:00=1G", "06:00", None),
        ("08:00-12:00=10M,08:00-18:00=50M,1G", "13:00", 50),
        ("00:00-24:00=10M", "13:00", 10),
        ("20M", "13:00", 20),
    ],
)
def test_first_period_that_contains_the_time_sets_the_rate(text, time, expected):
    limit = RateSchedule.parse(text).rate_at(datetime.fromisoformat(f"2026-12-22 {time}"))
    assert limit == (None if expected is None else expected * 1_000_000)


@pytest.mark.parametrize("text", ["8-18=50M", "08:00-25:00=50M", "08:00-18:00=", "08:00-18:00=5k", "x", ""])
def test_invalid_rate_schedule_is_rejected(text):
    with pytest.raises(ValueError, match=r"is not a valid rate|has an invalid time"):
        RateSchedule.parse(text)


def test_schedules_that_match_fleet_file_pattern_can_be_parsed():
    for text in (DAY, "22:00-06:00=1G", "08:00-12:00=1.5G,13:00-14:00=5M"):
        assert re.fullmatch(RATE_SCHEDULE_PATTERN, text)
        RateSchedule.parse(text)
    assert not re.fullmatch(RATE_SCHEDULE_PATTERN, "200M")
