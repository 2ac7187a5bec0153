import pytest

from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Acp, Dwcp
from dwcp_runtime.operator.decisions.conditions import stamp
from dwcp_runtime.operator.decisions.delivery.removal_throttle import (
    BETWEEN_SECONDS,
    removal,
    spared,
    why_not,
)

NOW = 1e9


def region(*, nodes=5, enabled=True):
    dwcp = Dwcp(enabled=enabled, acp=Acp(nodes=nodes))
    return Region(environment="p", name="a", cluster="a", version="3.0.0", dwcp=dwcp)


RUNNING = {"dwcp": {"enabled": True, "acp": {"nodes": 5}}}


@pytest.mark.parametrize(
    ("wanted", "kept", "lost"),
    [
        (region(nodes=3), region(), "5 voters instead of 3"),
        (region(enabled=False), region(), "its agents"),
        (region(nodes=1, enabled=False), region(), "5 voters instead of 1 and its agents"),
        (region(nodes=7), region(nodes=7), None),
        (region(), region(), None),
    ],
    ids=["fewer voters", "no agents", "both", "more voters", "nothing new"],
)
def test_a_region_keeps_what_new_settings_would_take_away(wanted, kept, lost):
    assert spared(wanted, RUNNING) == (kept, lost)


def test_a_region_that_isnt_there_yet_has_nothing_to_lose():
    assert spared(region(nodes=1, enabled=False), None) == (region(nodes=1, enabled=False), None)
    without = {"dwcp": {"enabled": False, "acp": {"nodes": 1}}}
    assert spared(region(enabled=False), without) == (region(enabled=False), None)


def test_one_region_goes_in_an_hour_however_many_a_mistake_leaves_out():
    first = removal(None, ["b", "a"], NOW)
    assert first == {"region": "a", "at": stamp(NOW)}
    assert removal(first, ["a", "b"], NOW + 9999) == first
    assert removal(first, ["b"], NOW + BETWEEN_SECONDS - 1) == first
    assert "one region is removed per hour" in why_not("b", first)
    assert removal(first, ["b"], NOW + BETWEEN_SECONDS)["region"] == "b"


def test_a_turn_that_a_wrong_clock_has_dated_holds_up_no_other():
    assert removal({"region": "a", "at": stamp(NOW + 86400)}, ["b"], NOW) == {"region": "b", "at": stamp(NOW)}
