import pytest

from charts_py.contract.schema.load import load
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES, AgentConfig, Amst, Networking, Peer, quorum


@pytest.mark.parametrize("nodes", CONSENSUS_SIZES)
def test_quorums_overlap_and_survive_loss_of_minority(nodes):
    assert 2 * quorum(nodes) > nodes
    assert nodes - (nodes - 1) // 2 >= quorum(nodes)


def test_agent_config_round_trips_through_plain_data():
    config = AgentConfig(
        environment="lab",
        region="lab-1",
        amst=Amst(min_streams=4, max_streams=8),
        networking=Networking(mtu=9000, rate_limit=2_000_000),
        peers=(Peer(region="lab-2", endpoint="dwcp.lab-2.example:8888", cidrs=("192.0.2.0/24",)),),
    )
    assert load(AgentConfig, to_plain_data(config)) == config
