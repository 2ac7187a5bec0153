from datetime import UTC, datetime, timedelta

import pytest
from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import from_json, to_json
from dwcp_runtime.api.models.images import Order, Replication
from dwcp_runtime.api.replication.job_state import (
    AGAIN,
    MOST_OF_A_REGION,
    KeptReplication,
    Step,
    advanced,
    new_tries,
    next_step,
    problems,
    redated,
    refused,
    replication,
)

NOW = datetime(2026, 12, 24, 8, tzinfo=UTC)
NEW = KeptReplication(
    id="0123456789abcdef",
    order=Order(image="disk.img", region="lab-2"),
    by="ann",
    ordered=NOW,
    until=NOW + timedelta(hours=1),
)
TRIED = replace(NEW, tries=1, trying=True)


def told(state, code=None):
    error = None if code is None else f"because of {code}"
    return Replication(
        id=TRIED.transfer,
        name="disk.img",
        region="lab-2",
        direction="out",
        state=state,
        code=code,
        error=error,
    )


def test_an_order_whose_region_is_away_is_tried_again_until_its_time_is_over():
    waiting = advanced(TRIED, told("failed", "timeout"), NOW)
    assert (replication(waiting).state, replication(waiting).error) == ("connecting", "because of timeout")
    assert list(new_tries([waiting], NOW)) == []
    (again,) = new_tries([waiting], NOW + AGAIN)
    assert (again.transfer, again.trying) == ("0123456789abcdef-2", True)

    assert advanced(waiting, None, NOW) == waiting
    assert list(new_tries([waiting], waiting.until)) == []
    ended = advanced(waiting, None, waiting.until).ended
    assert (ended.state, ended.code) == ("failed", "deadline")
    assert ended.error == "because of timeout; the deadline passed at 2026-12-24T09:00:00Z"


@pytest.mark.parametrize(
    ("state", "code"), [("done", None), ("failed", "no-space"), ("cancelled", "cancelled")]
)
def test_what_another_try_would_not_mend_ends_the_order(state, code):
    ended = advanced(TRIED, told(state, code), NOW).ended
    assert (ended.id, ended.state, ended.code, ended.ended) == (NEW.id, state, code, NOW)


@pytest.mark.parametrize("state", ["done", "failed", "cancelled"])
def test_a_copy_is_over_for_clients_when_they_may_order_the_next_one(state):
    found = told(state, None if state == "done" else "io")
    assert (replication(TRIED, found).state, replication(TRIED, found).error) == ("running", None)
    assert replication(advanced(TRIED, found, NOW), found).state == state


def test_a_copy_that_the_stores_next_process_goes_on_with_has_not_ended():
    cut = told("cancelled", "shutdown")
    assert advanced(TRIED, cut, NOW) == TRIED
    assert replication(TRIED, cut).state == "connecting"
    assert next_step(TRIED, cut) is None


def test_an_order_that_somebody_cancels_ends_with_its_try_or_before_the_first():
    assert advanced(replace(NEW, cancelled=True), None, NOW).ended
    tried = replace(TRIED, cancelled=True)
    assert next_step(tried, None) is Step.CANCEL
    assert next_step(tried, told("running")) is Step.CANCEL
    assert advanced(tried, told("running"), NOW) == tried
    assert advanced(tried, told("failed", "timeout"), NOW).ended
    assert list(new_tries([replace(NEW, cancelled=True)], NOW)) == []


def test_a_region_that_is_away_keeps_no_place_of_the_others():
    away = [replace(NEW, id=f"{number:016x}") for number in range(100)]
    other = replace(NEW, order=Order(image="disk.img", region="lab-3"), ordered=NOW + timedelta(seconds=1))
    begun = list(new_tries([other, *away], NOW))
    assert len(begun) == MOST_OF_A_REGION + 1
    assert begun[-1].order.region == "lab-3"
    assert list(new_tries([*begun, *away[MOST_OF_A_REGION:]], NOW)) == []


def test_copies_that_fail_are_told_until_the_same_ones_succeed():
    away = advanced(TRIED, told("failed", "timeout"), NOW)
    full = advanced(TRIED, told("failed", "no-space"), NOW)
    other = replace(full, order=Order(image="other.img", region="lab-2"))
    assert list(problems([away])) == [
        "1 replication job is failing for destination lab-2: because of timeout"
    ]
    assert list(problems([away, other])) == [
        "2 replication jobs are failing for destination lab-2: because of no-space"
    ]
    again = replace(TRIED, ordered=NOW + timedelta(minutes=1))
    assert list(problems([again, full])) == []
    assert list(problems([advanced(again, told("done"), NOW), full])) == []


def test_an_order_is_kept_whole():
    for kept in (NEW, TRIED, refused(TRIED, "image: 'x' is not there", NOW)):
        assert from_json(to_json(kept), KeptReplication) == kept


def test_an_order_that_a_clock_ahead_has_dated_has_its_time_from_now_on():
    ahead = timedelta(days=500)
    wrong = replace(NEW, ordered=NOW + ahead, until=NEW.until + ahead, again=NOW + ahead)
    assert redated(wrong, NOW) == NEW
    # Somebody has said this one.
    said = replace(NEW.order, until=NOW + timedelta(days=2))
    assert redated(replace(wrong, order=said), NOW).until == said.until
    assert redated(NEW, NOW - timedelta(seconds=30)) == NEW
