from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.consensus.decisions.view import Joiner, SharedState, Timings
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.cluster_keys import shared_state
from dwcp_runtime.consensus.etcd.formats.messages import KeyValue


def kv(key, value):
    return KeyValue(key=key, value=value)


def test_shared_state_round_trips():
    joiner = Joiner(name="lab-1", peer_url="http://x:1", instance="abc")
    timings = Timings(heartbeat_ms=150, election_ms=1500)
    assert shared_state(
        (
            kv(cluster_keys.EPOCH, b"3"),
            kv(cluster_keys.VOTERS, b"5"),
            kv(cluster_keys.TIMINGS, cluster_keys.timings_value(timings, 7)),
            kv(cluster_keys.RESTARTING, b"lab-2"),
            kv(cluster_keys.MOVES + b"1", b""),
            kv(cluster_keys.joining_key("lab-1"), cluster_keys.joiner_value(joiner)),
            kv(cluster_keys.admitted_key(255), b"abc"),
        )
    ) == SharedState(
        epoch=3,
        desired_voters=5,
        desired_timings=timings,
        timings_generation=7,
        restarting="lab-2",
        placement_moves=1,
        joiners=(joiner,),
        admitted={255: "abc"},
    )


def test_no_keys_give_the_default_shared_state():
    assert shared_state(()) == SharedState()


_KEYS = st.sampled_from(
    [
        cluster_keys.EPOCH,
        cluster_keys.VOTERS,
        cluster_keys.TIMINGS,
        cluster_keys.RESTARTING,
        cluster_keys.JOINING + b"x",
        cluster_keys.ADMITTED + b"ff",
        cluster_keys.ADMITTED + b"no number",
    ]
)


@given(st.lists(st.tuples(_KEYS, st.binary(max_size=40) | st.sampled_from([b"[]", b"{}", b"null", b"1e9"]))))
def test_invalid_values_are_treated_as_absent(pairs):
    state = shared_state(tuple(kv(key, value) for key, value in pairs))
    assert state.epoch >= 1
    assert state.desired_timings is None or state.timings_generation > 0
