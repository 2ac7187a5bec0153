import pytest

from dwcp_runtime.cli.shared.quantities import format_duration, parse_duration


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("0", 0),
        ("1.5", 1.5),
        ("60", 60),
        ("30s", 30),
        ("5m", 300),
        ("1.5h", 5400),
        ("1h30m", 5400),
        ("7d", 604_800),
    ],
)
def test_duration_is_a_number_of_seconds_or_has_units(text, expected):
    assert parse_duration(text, maximum=604_800) == expected


@pytest.mark.parametrize(
    "text", ["", "soon", "nan", "inf", "-1", "61", "2m", "-1s", "m", "1m1", "1M", "5ms", "1s\n"]
)
def test_invalid_or_out_of_range_duration_is_rejected_with_the_range(text):
    with pytest.raises(ValueError, match="expected a duration from 0s to 1m"):
        parse_duration(text, maximum=60)


@pytest.mark.parametrize(("seconds", "text"), [(0.4, "0 s"), (59, "59 s"), (185, "3:05"), (7384, "2:03:04")])
def test_duration_is_formatted_as_seconds_or_clock_time(seconds, text):
    assert format_duration(seconds) == text
