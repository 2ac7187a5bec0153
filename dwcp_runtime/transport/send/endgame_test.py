from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.transport.send.endgame import StreamLoad, streams_to_duplicate, streams_to_hold

BLOCK = 1 << 20

loads = st.lists(
    st.tuples(st.floats(0, 1e8), st.floats(0, 1e9)), min_size=1, max_size=20, unique_by=lambda pair: pair
).map(lambda pairs: [StreamLoad(stream=n, waiting=w, rate=r) for n, (w, r) in enumerate(pairs, 1)])


@given(loads, st.floats(0, 1e10))
def test_at_least_one_stream_is_never_held(streams, left):
    assert len(streams_to_hold(streams, untaken=left, block=BLOCK)) < len(streams)


def test_slow_stream_is_held_once_it_would_delay_the_end():
    fast = [StreamLoad(stream=n, waiting=2 * BLOCK, rate=10 * BLOCK) for n in (1, 2, 3)]
    slow = StreamLoad(stream=4, waiting=BLOCK, rate=BLOCK)

    assert streams_to_hold([*fast, slow], untaken=100 * BLOCK, block=BLOCK) == frozenset()
    assert streams_to_hold([*fast, slow], untaken=10 * BLOCK, block=BLOCK) == {4}
    assert streams_to_hold([*fast, slow], untaken=0, block=BLOCK) == {4}


def test_equally_fast_streams_are_not_held():
    equal = [StreamLoad(stream=n, waiting=2 * BLOCK, rate=3 * BLOCK) for n in range(8)]

    assert streams_to_hold(equal, untaken=8 * BLOCK, block=BLOCK) == frozenset()


def test_stream_with_unknown_rate_is_neither_held_nor_duplicated():
    known = StreamLoad(stream=1, waiting=0, rate=BLOCK)
    new = StreamLoad(stream=2, waiting=BLOCK, rate=0)

    assert streams_to_hold([known, new], untaken=0, block=BLOCK) == frozenset()
    assert streams_to_duplicate([known, new], block=BLOCK) == frozenset()


def test_blocks_are_duplicated_only_if_an_idle_stream_is_much_faster():
    slow = StreamLoad(stream=1, waiting=BLOCK, rate=BLOCK / 4)

    assert streams_to_duplicate([slow, StreamLoad(stream=2, waiting=0, rate=4 * BLOCK)], block=BLOCK) == {1}
    assert (
        streams_to_duplicate([slow, StreamLoad(stream=2, waiting=1, rate=4 * BLOCK)], block=BLOCK)
        == frozenset()
    )
    assert (
        streams_to_duplicate([slow, StreamLoad(stream=2, waiting=0, rate=BLOCK / 2)], block=BLOCK)
        == frozenset()
    )
    assert streams_to_duplicate([slow], block=BLOCK) == frozenset()


def test_stuck_blocks_are_duplicated_on_an_idle_stream_with_unknown_rate():
    stuck = StreamLoad(stream=1, waiting=3 * BLOCK, rate=1.0)
    assert streams_to_duplicate([stuck, StreamLoad(stream=2, waiting=0, rate=0)], block=BLOCK) == {1}
    assert streams_to_duplicate(
        [StreamLoad(stream=1, waiting=BLOCK, rate=8 * BLOCK), StreamLoad(stream=2, waiting=0, rate=0)],
        block=BLOCK,
    ) == (frozenset())
