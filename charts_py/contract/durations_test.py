import pytest

from charts_py.contract.durations import GO_UNITS, duration_seconds


@pytest.mark.parametrize(("text", "seconds"), [("30s", 30), ("1.5h", 5400), ("720h0m0s", 2_592_000)])
def test_duration_is_the_sum_of_its_parts(text, seconds):
    assert duration_seconds(text) == duration_seconds(text, GO_UNITS) == seconds


def test_go_duration_has_no_days():
    assert duration_seconds("7d") == 604_800
    with pytest.raises(ValueError, match="'7d' is not a duration"):
        duration_seconds("7d", GO_UNITS)


@pytest.mark.parametrize("text", ["", "30", "-1s", "1h 30m", "1s\n", "9" * 20 + "h"])
def test_other_text_is_rejected(text):
    with pytest.raises(ValueError, match="is not a duration"):
        duration_seconds(text)
