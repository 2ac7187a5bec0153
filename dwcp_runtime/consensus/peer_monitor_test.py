"""Test when streams are reset. `tests/acp/partition_scenario.py` tests the effect after a partition."""

from dataclasses import replace

import pytest

from dwcp_runtime.consensus.etcd.errors import NoResponseError
from dwcp_runtime.consensus.etcd.formats import messages
from dwcp_runtime.consensus.etcd.formats.messages import EtcdStatus
from dwcp_runtime.consensus.etcd.peer_client import Streams
from dwcp_runtime.consensus.observe import Observation
from dwcp_runtime.consensus.peer_monitor import MIN_OUTAGE_SECONDS, PeerMonitor
from tests.fakes.consensus_views import view, voter

LOCAL, PEER, OTHER = voter(0), voter(1), voter(2)
LOCAL_URL = "http://127.0.0.1:2380"
CLUSTER = view(LOCAL, PEER, OTHER)
STATUS = messages.decode(b'{"header": {"cluster_id": "7", "member_id": "%d"}}' % LOCAL.id, EtcdStatus)
OBSERVATION = Observation(status=STATUS, shared=CLUSTER, view=CLUSTER)
BOTH_DIRECTIONS = [
    Streams(cluster_id=7, sender_id=PEER.id, sender_url=PEER.peer_url, receiver_id=LOCAL.id),
    Streams(cluster_id=7, sender_id=LOCAL.id, sender_url=LOCAL_URL, receiver_id=PEER.id),
]


class Network:
    """Stands in for the peer ports and the clock, and records the resets."""

    def __init__(self):
        self.now = 0.0
        self.silent = set()
        self.drops_resets = False
        self.resets = []
        self.monitor = PeerMonitor(self, LOCAL_URL, clock=lambda: self.now)

    async def probe(self, url):
        if url in self.silent:
            raise NoResponseError(url)

    async def reset(self, streams):
        if self.drops_resets:
            raise NoResponseError(streams.sender_url)
        self.resets.append(streams)
        return True

    async def run(self, seconds, *, silent=(), observation=OBSERVATION):
        self.silent = {member.peer_url for member in silent}
        for _ in range(int(seconds)):
            await self.monitor.check(observation)
            self.now += 1


@pytest.fixture
def network():
    return Network()


async def test_only_the_returning_peers_streams_are_reset_and_only_once(network):
    await network.run(120, silent=[PEER])
    assert network.resets == []
    await network.run(120)
    assert network.resets == BOTH_DIRECTIONS


async def test_short_outages_do_not_add_up_to_a_reset(network):
    for _ in range(5):
        await network.run(MIN_OUTAGE_SECONDS - 1, silent=[PEER])
        await network.run(1)
    assert network.resets == []


async def test_slow_election_among_responding_peers_causes_no_reset(network):
    await network.run(120, observation=replace(OBSERVATION, view=replace(CLUSTER, leader=None)))
    assert network.resets == []


async def test_reset_without_a_response_is_repeated(network):
    await network.run(MIN_OUTAGE_SECONDS, silent=[PEER])
    network.drops_resets = True
    await network.run(1)
    network.drops_resets = False
    await network.run(1)
    assert network.resets == BOTH_DIRECTIONS


async def test_first_start_of_a_member_causes_no_reset(network):
    added = replace(OBSERVATION, view=view(LOCAL, replace(PEER, name=""), OTHER))
    await network.run(120, silent=[PEER], observation=added)
    await network.run(1)
    assert network.resets == []


async def test_outage_is_forgotten_when_the_local_etcd_exits(network):
    await network.run(120, silent=[PEER])
    await network.run(1, observation=None)
    await network.run(1)
    assert network.resets == []
