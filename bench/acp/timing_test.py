from dataclasses import replace

import pytest

from bench.acp.timing import HealthyState, TimingResult, count_spurious_elections, healthy_state
from dwcp_runtime.consensus_client.status import ClusterStatus, Phase, Quorum, Role, TimingStatus

NEVER = float("inf")


def timing(*failovers_s: float, elections: int = 0, watched_s: float = 600) -> TimingResult:
    settled = {"heartbeat_ms": 150, "election_ms": 1500, "settled_s": 60}
    return TimingResult(**settled, watched_s=watched_s, elections=elections, failovers=failovers_s)


def labels(result: TimingResult) -> list[str]:
    return [each.label for each in result.verdicts]


def test_timing_goals_are_met_with_no_election_and_every_failover_in_time():
    assert labels(timing(2.9, 1.9)) == ["reached", "reached", "reached"]


def test_short_watch_gives_no_verdict_unless_an_election_occurs():
    assert labels(timing(watched_s=60)) == ["no result"] * 3
    assert labels(timing(elections=1, watched_s=60))[0] == "MISSED"


@pytest.mark.parametrize("slow", [3.1, NEVER])
def test_one_slow_failover_misses_the_worst_case_goal_and_half_miss_the_median(slow):
    assert labels(timing(2.0, 2.2, slow))[1:] == ["reached", "MISSED"]
    assert labels(timing(2.0, slow))[1:] == ["MISSED", "MISSED"]


def test_failover_that_never_completes_is_reported_without_a_time():
    assert timing(2.0, NEVER).verdicts[1].details == "none of 3.00 s"
    assert timing(2.0, 2.2, NEVER).verdicts[2].details == "2 of 3 kills"


TIMINGS = TimingStatus(heartbeat_ms=150, election_ms=1500)
OTHER = ClusterStatus(name="c-1", phase=Phase.RUNNING, leader="c-0", term=4, timings_running=TIMINGS)
LEADER = replace(OTHER, name="c-0", role=Role.LEADER, quorum=Quorum(size=2, voters=3, healthy=3, held=True))


@pytest.mark.parametrize(
    ("statuses", "expected"),
    [
        ([LEADER, OTHER, OTHER], HealthyState(0, 4, TIMINGS)),
        ([LEADER, OTHER], None),
        ([LEADER, OTHER, replace(OTHER, term=3)], None),
        ([replace(LEADER, quorum=Quorum(size=2, voters=3, healthy=2, held=True)), OTHER, OTHER], None),
        ([OTHER, OTHER, OTHER], None),
    ],
    ids=["healthy", "no-response", "stale-term", "member-down", "leaderless"],
)
def test_cluster_is_healthy_when_all_members_report_the_same_leader_and_term(statuses, expected):
    assert healthy_state(statuses) == expected


def test_only_terms_that_follow_a_pre_vote_count_as_spurious_elections():
    transferred = "1a became follower at term 2, 1a became candidate at term 3, 1a became leader at term 3"
    timed_out = "2b became pre-candidate at term 3\n2b became candidate at term 4"
    failed_pre_vote = (
        "3c became pre-candidate at term 4, 3c became follower at term 4, 3c became candidate at term 5"
    )
    assert count_spurious_elections([transferred, timed_out, failed_pre_vote], 2) == 1
    assert count_spurious_elections([transferred, timed_out, failed_pre_vote], 4) == 0
