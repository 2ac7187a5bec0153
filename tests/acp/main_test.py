import pytest

from tests.acp.__main__ import LONG_SCENARIO_SECONDS, SCENARIOS, expected_seconds


@pytest.mark.parametrize("substring", LONG_SCENARIO_SECONDS)
def test_each_long_duration_matches_exactly_one_scenario(substring):
    (name,) = (name for name in SCENARIOS if substring in name)
    assert expected_seconds(name) == LONG_SCENARIO_SECONDS[substring]
