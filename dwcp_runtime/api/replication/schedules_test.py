from datetime import UTC, datetime, timedelta

import pytest
from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import from_json, to_json
from dwcp_runtime.api.replication.job_state import failing_jobs, reject_job, to_response
from dwcp_runtime.api.replication.schedules import ScheduleRecord, ScheduleRequest, is_due, start_run

NOW = datetime(2026, 12, 24, 8, tzinfo=UTC)
HOURLY = ScheduleRecord(
    id="a", wish=ScheduleRequest(image="disk.img", region="lab-2", every=3600, keep=3), by="ann", next=NOW
)
HOUR = timedelta(hours=1)


@pytest.mark.parametrize(
    ("code", "state", "numbers"),
    [
        (None, "done", [1, 2, 3, 1, 2, 3]),
        ("no-space", "failed", [1, 2, 3, 1, 1, 2]),
        ("cancelled", "cancelled", [1, 2, 3, 1, 1, 2]),
        ("precondition", "failed", [1, 2, 3, 1, 2, 3]),
    ],
)
def test_each_run_replaces_the_oldest_replica_whatever_the_fourth_run_did(code, state, numbers):
    schedule, job, names = HOURLY, None, []
    for number in range(6):
        schedule, job = start_run(schedule, schedule.next + timedelta(seconds=1), str(number), job)
        names.append(job.order.name)
        result = {"state": state, "code": code} if number == 3 else {"state": "done"}
        job = replace(job, ended=replace(to_response(job), **result))
    assert names == [f"disk.img.{number}" for number in numbers]
    assert (schedule.next, schedule.runs, schedule.last) == (NOW + 6 * HOUR, 6, "5")
    assert from_json(to_json(schedule), ScheduleRecord) == schedule


def test_failed_run_is_no_longer_reported_once_the_next_starts():
    schedule, first = start_run(HOURLY, NOW, "a", None)
    failed = reject_job(first, "no room", NOW)
    assert failing_jobs([failed]) == [failed]
    assert failing_jobs([failed, start_run(schedule, schedule.next, "b", failed)[1]]) == []


def test_keep_1_uses_the_name_without_a_suffix():
    only = replace(HOURLY, wish=replace(HOURLY.wish, keep=1, name="there.img"))
    assert start_run(only, NOW, "b", None)[1].order.name == "there.img"


def test_missed_runs_are_skipped_and_the_deadline_is_the_next_run():
    schedule, job = start_run(HOURLY, NOW + 5.5 * HOUR, "b", None)
    assert (schedule.next, job.until) == (NOW + 6 * HOUR, NOW + 6 * HOUR)


def test_schedule_recovers_from_a_temporary_clock_jump():
    schedule, _ = start_run(HOURLY, NOW + timedelta(days=500), "a", None)
    assert schedule.next > NOW + timedelta(days=500)
    assert is_due(schedule, NOW + timedelta(seconds=5))
    corrected, job = start_run(schedule, NOW + timedelta(seconds=5), "b", None)
    assert (corrected.next, job.until) == (NOW + HOUR, NOW + HOUR)


def test_run_is_not_due_early_on_a_server_whose_clock_is_slightly_behind():
    schedule, _ = start_run(HOURLY, NOW, "a", None)
    assert not is_due(schedule, NOW - timedelta(seconds=30))
    assert not is_due(schedule, NOW + HOUR - timedelta(seconds=1))
    assert is_due(schedule, NOW + HOUR)
