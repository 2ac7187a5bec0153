from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.node_agent.stream_pool import StreamPool


def make_pool(max_streams=8, **demand):
    pool = StreamPool(max_streams)
    for transfer, streams in demand.items():
        assert pool.join(transfer)
        pool.set_demand(transfer, streams)
    return pool


def test_single_transfer_gets_all_streams_and_shares_them_with_a_new_one():
    pool = make_pool(a=8)
    assert pool.share("a") == 8
    pool.join("b")
    assert (pool.share("a"), pool.share("b")) == (7, 4)
    pool.set_demand("b", 8)
    assert (pool.share("a"), pool.share("b")) == (4, 4)
    pool.leave("a")
    assert pool.share("b") == 8


def test_join_fails_when_transfers_equal_streams():
    pool = make_pool(**{f"t{number}": 8 for number in range(8)})
    assert not pool.join("late")
    pool.leave("t3")
    pool.leave("t3")
    assert pool.join("late")


def test_lower_limit_keeps_existing_transfers():
    pool = make_pool(4, a=4, b=4, c=4)
    pool.resize(2)
    assert [pool.share(name) for name in "abc"] == [1, 1, 1]
    assert not pool.join("d")
    pool.leave("a")
    pool.leave("b")
    pool.resize(2)
    assert pool.share("c") == 2


@given(st.integers(1, 512), st.lists(st.integers(-3, 600), max_size=40))
def test_transfers_with_unlimited_demand_split_all_streams_evenly(most, wants):
    pool = StreamPool(most)
    joined = [str(number) for number in range(len(wants)) if pool.join(str(number))]
    for transfer, demand in zip(joined, wants, strict=False):
        pool.set_demand(transfer, demand)
        assert 1 <= pool.share(transfer) <= most
    for transfer in joined:
        pool.set_demand(transfer, most)
    shares = [pool.share(transfer) for transfer in joined]
    assert not joined or (sum(shares) == most and max(shares) - min(shares) <= 1)
