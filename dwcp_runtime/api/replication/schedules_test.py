from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import from_json, to_json
from dwcp_runtime.api.replication.job_state import failing, refused
from dwcp_runtime.api.replication.schedules import KeptSchedule, Wish, due, run

NOW = datetime(2026, 12, 24, 8, tzinfo=UTC)
HOURLY = KeptSchedule(
    id="a", wish=Wish(image="disk.img", region="lab-2", every=3600, keep=3), by="ann", next=NOW
)
HOUR = timedelta(hours=1)


def test_each_run_replaces_the_oldest_copy():
    kept, names = HOURLY, []
    for number in range(5):
        kept, order = run(kept, kept.next + timedelta(seconds=1), str(number))
        names.append(order.order.name)
    assert names == ["disk.img.1", "disk.img.2", "disk.img.3", "disk.img.1", "disk.img.2"]
    assert (kept.next, kept.runs, kept.last) == (NOW + 5 * HOUR, 5, "4")
    assert from_json(to_json(kept), KeptSchedule) == kept


def test_a_run_that_failed_is_no_problem_any_more_when_the_next_is_under_way():
    kept, first = run(HOURLY, NOW, "a")
    failed = refused(first, "no room", NOW)
    assert failing([failed]) == [failed]
    assert failing([failed, run(kept, kept.next, "b")[1]]) == []


def test_one_copy_has_the_name_itself():
    only = replace(HOURLY, wish=replace(HOURLY.wish, keep=1, name="there.img"))
    assert run(only, NOW, "b")[1].order.name == "there.img"


def test_runs_that_nobody_began_in_time_are_left_out_and_one_ends_before_the_next():
    kept, order = run(HOURLY, NOW + 5.5 * HOUR, "b")
    assert (kept.next, order.until) == (NOW + 6 * HOUR, NOW + 6 * HOUR)


def test_a_clock_that_was_wrong_for_a_moment_stops_no_schedule():
    kept, _ = run(HOURLY, NOW + timedelta(days=500), "a")
    assert kept.next > NOW + timedelta(days=500)
    assert due(kept, NOW + timedelta(seconds=5))
    again, order = run(kept, NOW + timedelta(seconds=5), "b")
    assert (again.next, order.until) == (NOW + HOUR, NOW + HOUR)


def test_the_next_run_waits_for_its_time_also_where_the_next_server_is_some_seconds_behind():
    kept, _ = run(HOURLY, NOW, "a")
    assert not due(kept, NOW - timedelta(seconds=30))
    assert not due(kept, NOW + HOUR - timedelta(seconds=1))
    assert due(kept, NOW + HOUR)
