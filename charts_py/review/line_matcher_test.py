"""Tests of the line matcher's results, and of the work that it leaves to difflib."""

from difflib import SequenceMatcher

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from charts_py.review.line_matcher import LineMatcher
from charts_py.review.unified_diff import text_diff


def panels(count: int, metric: str, *, has_ids: bool) -> list[str]:
    lines = []
    for number in range(count):
        lines += ["{", f"id: {number if has_ids else 0}", "targets: [", f"expr: {metric}", "]", "}"]
    return lines


def edits(old: list[str], new: list[str]) -> list[tuple[list[str], list[str]]]:
    opcodes = LineMatcher(old, new).get_opcodes()
    return [(old[a:b], new[c:d]) for tag, a, b, c, d in opcodes if tag != "equal"]


@pytest.mark.parametrize("has_ids", [True, False])
def test_many_edits_search_each_line_a_few_times(has_ids: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    searched = []
    find = SequenceMatcher.find_longest_match

    def counting(matcher, old_start, old_end, new_start, new_end):
        searched.append(old_end - old_start)
        return find(matcher, old_start, old_end, new_start, new_end)

    monkeypatch.setattr(SequenceMatcher, "find_longest_match", counting)
    old, new = (panels(500, metric, has_ids=has_ids) for metric in ("requests", "server_requests"))

    lines = text_diff("\n".join(old), "\n".join(new))

    changed = [str(line) for line in lines if line.sign in "+-"]
    assert changed == ["-expr: requests", "+expr: server_requests"] * 500
    assert sum(searched) <= 3 * len(old)


def test_moved_block_of_a_long_text_is_removed_and_added() -> None:
    old = [f"line {number}" for number in range(1000)]

    assert edits(old, old[5:] + old[:5]) == [(old[:5], []), ([], old[:5])]


def test_long_texts_without_a_common_line_are_one_replacement() -> None:
    assert edits(["a"] * 400, ["b"] * 500) == [(["a"] * 400, ["b"] * 500)]


@settings(max_examples=25, deadline=None)
@given(st.randoms(use_true_random=True), st.sampled_from([5, 50, 5000]))
def test_opcodes_turn_the_old_text_into_the_new_one(random, distinct_lines: int) -> None:
    old = [str(random.randrange(distinct_lines)) for _ in range(random.randrange(800))]
    new = list(old)
    for _ in range(random.randrange(30)):
        target, source = random.randint(0, len(new)), random.randint(0, len(old))
        new[target : target + random.randrange(20)] = old[source : source + random.randrange(20)]

    opcodes = LineMatcher(old, new).get_opcodes()

    assert [line for _, a, b, _, _ in opcodes for line in old[a:b]] == old
    assert [line for tag, a, b, c, d in opcodes for line in (old[a:b] if tag == "equal" else new[c:d])] == new
