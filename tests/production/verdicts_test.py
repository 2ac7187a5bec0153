"""The verdicts detect the faults that the suite exists to find."""

import pytest

from tests.acp.history import Operation
from tests.production.verdicts import (
    Period,
    Request,
    failed_share,
    longest_pause,
    unexcused_failures,
    write_problems,
)


def request(at, failure="", *, needs_store=False):
    return Request(route="GET /", needs_store=needs_store, period=Period(start=at, end=at), failure=failure)


def test_pause_counts_the_time_until_the_end_of_the_event():
    assert longest_pause([-5, 1, 2, 11], Period(start=0, end=10)) == 8


def test_store_restart_excuses_only_its_own_routes_at_that_time():
    during, later = request(100, "503", needs_store=True), request(200, "503", needs_store=True)
    other_route = request(100, "503")
    assert unexcused_failures([during, later, other_route, request(300)], [101]) == [later, other_route]


def test_failed_share_ignores_the_requests_before_and_after_the_failures():
    requests = [request(at, "503" if at in (50, 53) else "") for at in range(100)]
    assert failed_share(requests) == 0.5


@pytest.mark.parametrize(
    ("outcome", "swapped", "times_applied", "problem"),
    [
        ("ok", True, 1, None),
        ("unknown", False, 0, None),
        ("unknown", False, 1, None),
        ("ok", True, 0, "a was acknowledged, but the watch did not see it"),
        ("unknown", False, 2, "a was applied 2 times"),
        ("ok", False, 1, "a was reported as not written, but it was applied"),
        ("failed", False, 1, "a was reported as not written, but it was applied"),
    ],
)
def test_outcome_of_a_write_must_agree_with_the_watch(outcome, swapped, times_applied, problem):
    write = Operation(client=0, op="cas", key="k", call=0, outcome=outcome, value="a", swapped=swapped)
    assert write_problems([write], ["a"] * times_applied) == ([problem] if problem else [])
