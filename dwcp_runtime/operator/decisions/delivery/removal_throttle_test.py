import pytest

from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Acp, Dwcp
from dwcp_runtime.operator.decisions.conditions import format_time
from dwcp_runtime.operator.decisions.delivery.removal_throttle import (
    REMOVAL_INTERVAL_SECONDS,
    next_removal_slot,
    queued_reason,
    without_scale_down,
)

NOW = 1e9


def region(*, nodes=5, enabled=True):
    dwcp = Dwcp(enabled=enabled, acp=Acp(nodes=nodes))
    return Region(environment="p", name="a", cluster="a", version="3.0.0", dwcp=dwcp)


RUNNING = {"dwcp": {"enabled": True, "acp": {"nodes": 5}}}


@pytest.mark.parametrize(
    ("desired", "effective", "description"),
    [
        (region(nodes=3), region(), "5 voters instead of 3"),
        (region(enabled=False), region(), "its agents"),
        (region(nodes=1, enabled=False), region(), "5 voters instead of 1 and its agents"),
        (region(nodes=7), region(nodes=7), None),
        (region(), region(), None),
    ],
    ids=["fewer voters", "no agents", "both", "more voters", "nothing new"],
)
def test_scale_down_of_voters_or_agents_is_held_back(desired, effective, description):
    assert without_scale_down(desired, RUNNING) == (effective, description)


def test_nothing_is_held_back_for_a_new_region_or_one_without_agents():
    assert without_scale_down(region(nodes=1, enabled=False), None) == (region(nodes=1, enabled=False), None)
    without_agents = {"dwcp": {"enabled": False, "acp": {"nodes": 1}}}
    assert without_scale_down(region(enabled=False), without_agents) == (region(enabled=False), None)


def test_only_one_region_is_removed_per_hour():
    first = next_removal_slot(None, ["b", "a"], NOW)
    assert first == {"region": "a", "at": format_time(NOW)}
    assert next_removal_slot(first, ["a", "b"], NOW + 9999) == first
    assert next_removal_slot(first, ["b"], NOW + REMOVAL_INTERVAL_SECONDS - 1) == first
    assert "one region is removed per hour" in queued_reason("b", first)
    assert next_removal_slot(first, ["b"], NOW + REMOVAL_INTERVAL_SECONDS)["region"] == "b"


def test_removal_slot_dated_in_the_future_does_not_block_other_regions():
    assert next_removal_slot({"region": "a", "at": format_time(NOW + 86400)}, ["b"], NOW) == {
        "region": "b",
        "at": format_time(NOW),
    }
