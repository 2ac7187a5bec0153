import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dwcp_runtime.node_agent.transfer_stats import OTHER, Ledger
from dwcp_runtime.transport.progress import Progress, State

RUNNING, DONE, FAILED = State.RUNNING, State.DONE, State.FAILED


def at(state=RUNNING, **values):
    given = {"transfer": "t", "name": "n", "peer": "lab-2", "direction": "out", **values}
    return Progress(state=state, **given)


def ledger():
    return Ledger(regions={"lab-2": "lab-2", "two:8888": "lab-2"})


def watched(*steps):
    made = ledger()
    for now, step in enumerate(steps):
        made.observe(float(now), [(each.transfer, each) for each in step])
    return made


def test_what_is_seen_twice_counts_once():
    seen = at(wire=10, durable=7, retransmits=1, lost_streams=3, blocks={"zstd": 2}, limited={"link": 0.5})
    made = watched([seen], [seen])
    assert made.wire["lab-2", "out"] == 10
    assert made.durable["lab-2", "out"] == 7
    assert made.retransmits["lab-2"] == 1
    assert made.lost_streams["lab-2"] == 3
    assert made.blocks["out", "zstd"] == made.encoded == 2
    assert made.limited["out", "link"] == 0.5


def test_totals_stay_when_a_transfer_is_forgotten():
    made = watched([at(wire=10)], [at(DONE, wire=15, elapsed=1)], [])
    assert made.wire["lab-2", "out"] == 15
    assert made.outcomes == {("out", "done", ""): 1}
    assert made.running == []


def test_a_second_run_under_the_same_id_adds_to_the_first_while_both_are_listed():
    first = at(FAILED, begun=1.0, wire=10, code="closed")
    made = watched(
        [at(begun=1.0, wire=8)],
        [first, at(begun=2.0, wire=4)],
        [first, at(begun=2.0, wire=20)],
        [first, at(DONE, begun=2.0, wire=21)],
        [first, at(DONE, begun=2.0, wire=21)],
    )
    assert made.wire["lab-2", "out"] == 31
    assert made.outcomes == {("out", "failed", "closed"): 1, ("out", "done", ""): 1}


def test_bytes_from_an_earlier_run_are_not_made_durable_again():
    made = watched([at()], [at(durable=100, resumed=100)], [at(durable=130, resumed=100)])
    assert made.durable["lab-2", "out"] == 30


def test_peers_that_are_not_configured_share_one_label():
    made = watched([at(transfer=str(n), peer=f"10.0.0.{n}:1", wire=1) for n in range(3)])
    assert made.wire == {(OTHER, "out"): 3}


def test_loss_is_that_of_the_last_minute():
    made = ledger()
    made.observe(0.0, [("t", at(segments=100, retransmits=2))])
    assert made.loss() == {"lab-2": pytest.approx(0.02)}
    made.observe(59.0, [("t", at(segments=200, retransmits=2))])
    assert made.loss() == {"lab-2": pytest.approx(2 / 200)}
    made.observe(60.0, [("t", at(segments=200, retransmits=2))])
    assert made.loss() == {"lab-2": 0.0}
    made.observe(200.0, [("t", at(segments=200, retransmits=2))])
    assert made.loss() == {}


def test_connections_are_degraded_by_loss_or_by_not_coming_about():
    lossy = watched([at(segments=100, retransmits=10, streams=4)])
    assert lossy.connections() == {("lab-2", False): 4}
    fine = watched([at(segments=1000, retransmits=1, streams=4)])
    assert fine.connections() == {("lab-2", True): 4}
    stuck = watched(*[[at(State.CONNECTING, elapsed=float(now))] for now in range(12)])
    assert stuck.connections() == {("lab-2", False): 1}
    assert watched([at(State.CONNECTING, elapsed=1.0)]).connections() == {}


def test_a_long_transfer_that_connects_anew_is_degraded_no_sooner_than_a_new_one():
    hour = 3600.0
    lost = [[at(streams=2, elapsed=hour)], [at(State.CONNECTING, elapsed=hour + 1)]]
    assert watched(*lost).connections() == {}
    again = watched(
        *lost, [at(streams=2, elapsed=hour + 2)], *[[at(State.CONNECTING, elapsed=hour + 3)]] * 10
    )
    assert again.connections() == {}
    again.observe(15.0, [("t", at(State.CONNECTING, elapsed=hour + 15))])
    assert again.connections() == {("lab-2", False): 1}


def test_what_is_received_is_no_work_of_the_encoder():
    made = watched([at(direction="in", blocks={"raw": 5}, encoding_failures=1, retransmits=3)])
    assert (made.encoded, made.encoding_failures) == (0, 0)
    assert not made.retransmits
    assert made.blocks["in", "raw"] == 5


@settings(max_examples=30)
@given(st.lists(st.lists(st.tuples(st.sampled_from("ab"), st.integers(0, 50), st.sampled_from(list(State))))))
def test_no_total_ever_falls(steps):
    made, last = ledger(), (0, 0, 0)
    for now, step in enumerate(steps):
        made.observe(
            float(now), [(t, at(state, transfer=t, wire=n, durable=n, elapsed=n)) for t, n, state in step]
        )
        figures = (made.wire.total(), made.durable.total(), made.outcomes.total())
        assert all(new >= old for new, old in zip(figures, last, strict=True))
        last = figures
