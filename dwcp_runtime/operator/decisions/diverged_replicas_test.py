import json

import pytest

from dwcp_runtime.operator.decisions.diverged_replicas import Suspects, find_rejection, find_suspects

FORKED = (
    "new timeline 3 forked off current database system timeline 2 before current recovery point 0/B0000A0"
)


def log_line(message, backend="startup"):
    return json.dumps(
        {"logger": "postgres", "record": {"message": message, "backend_type": backend}}
    ).encode()


def cluster(primary_report, **status):
    reports = {"db-1": primary_report, "db-2": {"timeLineID": 3}, "db-3": {"timeLineID": 2}, "db-4": {}}
    defaults = {"currentPrimary": "db-1", "targetPrimary": "db-1", "instanceNames": [*reports, "db-5"]}
    return {"status": {**defaults, "instancesReportedState": reports, **status}}


def test_replicas_with_an_older_or_unknown_timeline_are_suspects():
    suspects = find_suspects(cluster({"isPrimary": True, "timeLineID": 3}))
    assert suspects == Suspects(timeline=3, replicas=("db-3", "db-4", "db-5"))


@pytest.mark.parametrize(
    "without_primary",
    [
        pytest.param({}, id="new"),
        pytest.param(cluster({"isPrimary": True, "timeLineID": 3}, targetPrimary="db-3"), id="failover"),
        pytest.param(cluster({"isPrimary": False, "timeLineID": 3}), id="standby"),
        pytest.param(cluster({"isPrimary": True}), id="silent-primary"),
    ],
)
def test_nothing_is_replaced_without_a_working_primary(without_primary):
    assert find_suspects(without_primary) is None


@pytest.mark.parametrize(
    "message",
    [
        FORKED,
        "new timeline 3 is not a child of database system timeline 2",
        "requested timeline 3 is not a child of this server's history",
        "requested timeline 3 does not contain minimum recovery point 0/B0000A0 on timeline 2",
    ],
)
def test_running_and_restarted_replicas_reject_the_timeline(message):
    assert find_rejection([b"", b"[]", b'{"record": "cut', b"\xff", log_line(message)], 3) == message


@pytest.mark.parametrize(
    "line",
    [
        pytest.param(log_line("new target timeline is 3"), id="follows"),
        pytest.param(log_line(FORKED.replace("timeline 3", "timeline 31")), id="timeline-of-another-server"),
        pytest.param(log_line(FORKED, "client backend"), id="logged-by-a-client"),
    ],
)
def test_other_messages_prove_nothing(line):
    assert find_rejection([line], 3) is None
