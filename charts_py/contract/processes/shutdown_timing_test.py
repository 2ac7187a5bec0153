import pytest

from charts_py.contract.clouds import CLOUDS
from charts_py.contract.processes.shutdown_timing import (
    AGENT_DRAIN_SECONDS,
    API_DRAIN_SECONDS,
    API_GRACE_SECONDS,
    API_LEAVE_SECONDS,
    API_PRE_STOP_SECONDS,
    agent_grace_seconds,
    agent_pre_stop_seconds,
)


@pytest.mark.parametrize("cloud", CLOUDS.values(), ids=CLOUDS)
def test_an_agent_ends_by_itself_before_the_kubelet_kills_it(cloud):
    assert 0 < AGENT_DRAIN_SECONDS < agent_grace_seconds(cloud) - agent_pre_stop_seconds(cloud)


def test_an_api_server_leaves_then_drains_and_ends_before_the_kubelet_kills_it():
    assert 0 < API_LEAVE_SECONDS < API_DRAIN_SECONDS < API_GRACE_SECONDS - API_PRE_STOP_SECONDS
