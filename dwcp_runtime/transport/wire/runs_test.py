from itertools import pairwise

from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.transport.wire.runs import filter_run, merge_runs


def blocks(runs):
    return [index for start, count in runs for index in range(start, start + count)]


@given(st.lists(st.tuples(st.integers(0, 40), st.integers(1, 8))))
def test_merge_runs_keeps_the_blocks_and_leaves_gaps_between_runs(runs):
    result = list(merge_runs(sorted(runs)))

    assert blocks(result) == sorted(set(blocks(runs)))
    assert all(before[0] + before[1] < after[0] for before, after in pairwise(result))


@given(st.integers(0, 9), st.integers(1, 99), st.sets(st.integers(0, 110)))
def test_filter_run_yields_exactly_the_accepted_blocks(start, count, accepted):
    def predicate(first, length):
        matches = len(accepted.intersection(range(first, first + length)))
        return None if 0 < matches < length else matches > 0

    assert blocks(filter_run(start, count, predicate)) == sorted(
        accepted.intersection(range(start, start + count))
    )
