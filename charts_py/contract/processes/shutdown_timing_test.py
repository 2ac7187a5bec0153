import pytest

from charts_py.contract.clouds import CLOUDS
from charts_py.contract.processes.shutdown_timing import (
    AGENT_DRAIN_SECONDS,
    API_DRAIN_SECONDS,
    API_GRACE_SECONDS,
    API_LAME_DUCK_SECONDS,
    API_PRE_STOP_SECONDS,
    agent_grace_seconds,
    agent_pre_stop_seconds,
)


@pytest.mark.parametrize("cloud", CLOUDS.values(), ids=CLOUDS)
def test_agent_drain_ends_within_termination_grace_period(cloud):
    assert 0 < AGENT_DRAIN_SECONDS < agent_grace_seconds(cloud) - agent_pre_stop_seconds(cloud)


def test_api_stops_accepting_then_drains_within_termination_grace_period():
    assert 0 < API_LAME_DUCK_SECONDS < API_DRAIN_SECONDS < API_GRACE_SECONDS - API_PRE_STOP_SECONDS
