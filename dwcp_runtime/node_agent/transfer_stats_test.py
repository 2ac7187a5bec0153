import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dwcp_runtime.node_agent.transfer_stats import OTHER_REGION, TransferStats
from dwcp_runtime.transport.progress import Progress, State

RUNNING, DONE, FAILED = State.RUNNING, State.DONE, State.FAILED


def snapshot(state=RUNNING, **values):
    fields = {"transfer": "t", "name": "n", "peer": "lab-2", "direction": "out", **values}
    return Progress(state=state, **fields)


def new_stats():
    return TransferStats(regions={"lab-2": "lab-2", "two:8888": "lab-2"})


def stats_after(*steps):
    stats = new_stats()
    for now, step in enumerate(steps):
        stats.observe(float(now), [(each.transfer, each) for each in step])
    return stats


def test_repeated_snapshot_is_counted_once():
    progress = snapshot(
        wire=10, durable=7, retransmits=1, lost_streams=3, blocks={"zstd": 2}, limited={"link": 0.5}
    )
    stats = stats_after([progress], [progress])
    assert stats.wire["lab-2", "out"] == 10
    assert stats.durable["lab-2", "out"] == 7
    assert stats.retransmits["lab-2"] == 1
    assert stats.lost_streams["lab-2"] == 3
    assert stats.blocks["out", "zstd"] == stats.encoded == 2
    assert stats.limited["out", "link"] == 0.5


def test_totals_remain_after_transfer_leaves_the_list():
    stats = stats_after([snapshot(wire=10)], [snapshot(DONE, wire=15, elapsed=1)], [])
    assert stats.wire["lab-2", "out"] == 15
    assert stats.outcomes == {("out", "done", ""): 1}
    assert stats.running == []


def test_two_runs_with_same_id_are_added_together():
    first = snapshot(FAILED, begun=1.0, wire=10, code="closed")
    stats = stats_after(
        [snapshot(begun=1.0, wire=8)],
        [first, snapshot(begun=2.0, wire=4)],
        [first, snapshot(begun=2.0, wire=20)],
        [first, snapshot(DONE, begun=2.0, wire=21)],
        [first, snapshot(DONE, begun=2.0, wire=21)],
    )
    assert stats.wire["lab-2", "out"] == 31
    assert stats.outcomes == {("out", "failed", "closed"): 1, ("out", "done", ""): 1}


def test_resumed_bytes_are_not_counted_as_durable_again():
    stats = stats_after(
        [snapshot()], [snapshot(durable=100, resumed=100)], [snapshot(durable=130, resumed=100)]
    )
    assert stats.durable["lab-2", "out"] == 30


def test_unconfigured_peers_share_one_label():
    stats = stats_after([snapshot(transfer=str(n), peer=f"10.0.0.{n}:1", wire=1) for n in range(3)])
    assert stats.wire == {(OTHER_REGION, "out"): 3}


def test_loss_covers_only_the_last_minute():
    stats = new_stats()
    stats.observe(0.0, [("t", snapshot(segments=100, retransmits=2))])
    assert stats.loss() == {"lab-2": pytest.approx(0.02)}
    stats.observe(59.0, [("t", snapshot(segments=200, retransmits=2))])
    assert stats.loss() == {"lab-2": pytest.approx(2 / 200)}
    stats.observe(60.0, [("t", snapshot(segments=200, retransmits=2))])
    assert stats.loss() == {"lab-2": 0.0}
    stats.observe(200.0, [("t", snapshot(segments=200, retransmits=2))])
    assert stats.loss() == {}


def test_connection_is_degraded_by_packet_loss_or_slow_connect():
    lossy = stats_after([snapshot(segments=100, retransmits=10, streams=4)])
    assert lossy.connections() == {("lab-2", False): 4}
    fine = stats_after([snapshot(segments=1000, retransmits=1, streams=4)])
    assert fine.connections() == {("lab-2", True): 4}
    stuck = stats_after(*[[snapshot(State.CONNECTING, elapsed=float(now))] for now in range(12)])
    assert stuck.connections() == {("lab-2", False): 1}
    assert stats_after([snapshot(State.CONNECTING, elapsed=1.0)]).connections() == {}


def test_reconnecting_transfer_gets_same_grace_as_new_one_before_it_is_degraded():
    hour = 3600.0
    lost = [[snapshot(streams=2, elapsed=hour)], [snapshot(State.CONNECTING, elapsed=hour + 1)]]
    assert stats_after(*lost).connections() == {}
    reconnecting = stats_after(
        *lost, [snapshot(streams=2, elapsed=hour + 2)], *[[snapshot(State.CONNECTING, elapsed=hour + 3)]] * 10
    )
    assert reconnecting.connections() == {}
    reconnecting.observe(15.0, [("t", snapshot(State.CONNECTING, elapsed=hour + 15))])
    assert reconnecting.connections() == {("lab-2", False): 1}


def test_incoming_transfers_do_not_count_toward_sender_totals():
    stats = stats_after([snapshot(direction="in", blocks={"raw": 5}, encoding_failures=1, retransmits=3)])
    assert (stats.encoded, stats.encoding_failures) == (0, 0)
    assert not stats.retransmits
    assert stats.blocks["in", "raw"] == 5


@settings(max_examples=30)
@given(st.lists(st.lists(st.tuples(st.sampled_from("ab"), st.integers(0, 50), st.sampled_from(list(State))))))
def test_totals_never_decrease(steps):
    stats, last = new_stats(), (0, 0, 0)
    for now, step in enumerate(steps):
        stats.observe(
            float(now),
            [(t, snapshot(state, transfer=t, wire=n, durable=n, elapsed=n)) for t, n, state in step],
        )
        totals = (stats.wire.total(), stats.durable.total(), stats.outcomes.total())
        assert all(new >= old for new, old in zip(totals, last, strict=True))
        last = totals
