"""Which side of a machine goes on, as a table."""

import pytest

from dwcp_runtime.vms.recovery_points.failover_state import FIRST, Sides

A = Sides()
STARTED = A.started("1")


@pytest.mark.parametrize(
    ("what", "known", "starts", "late", "goes_on"),
    [
        ("a machine that nobody started from a copy", A, (), False, FIRST),
        ("the old machine after a takeover", STARTED, (), True, "1"),
        ("the one that was started", STARTED, ("1",), False, "1"),
        ("one that another store started from that one's copy", STARTED, ("1", "2"), False, "2"),
        ("one with a mark that a host invented", STARTED, ("x",), True, "1"),
        ("one with the mark of an earlier start", STARTED.started("2"), ("1",), True, "2"),
        ("an earlier start with an invented one", STARTED.started("2"), ("1", "x"), True, "2"),
        ("marks in another order", STARTED.started("2"), ("2", "1"), True, "2"),
        ("one that was started elsewhere, at a store that has heard of nothing", A, ("1",), False, "1"),
        ("whichever comes first when it was given back", STARTED.given_back(), (), False, FIRST),
    ],
)
def test_these_copies_are_late(what, known, starts, late, goes_on):
    after, is_late = known.with_copy(starts)
    assert (is_late, after.goes_on) == (late, goes_on), what


def test_a_machine_that_was_given_back_does_not_go_on_from_the_start_that_is_over():
    back, _ = STARTED.given_back().with_copy(())
    assert back.with_copy(("1",)) == (Sides(goes_on=FIRST, known=("1",), apart=True), True)
    # Another store starts a copy of it, and knows of both.
    assert back.with_copy(("1", "2"))[0].goes_on == "2"


def test_a_start_is_past_when_the_machine_went_on_from_another_one():
    assert not A.is_past("1")
    assert not STARTED.is_past("1")
    assert STARTED.started("2").is_past("1")
    assert not STARTED.given_back().is_past("1")
