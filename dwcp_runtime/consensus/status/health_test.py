from dataclasses import replace

import pytest
from hypothesis import given

from dwcp_runtime.consensus.status import health
from dwcp_runtime.consensus_client.status import ClusterStatus, ConditionStatus, Phase, Quorum, Role
from tests.fakes.consensus_statuses import ANY_STATUS, HEALTHY, NO_QUORUM, UNREACHABLE_MEMBER


def test_member_of_a_healthy_cluster_is_healthy_ready_and_serving():
    assert health.is_healthy(HEALTHY)
    assert health.is_ready(HEALTHY)
    assert health.blocking_condition(HEALTHY) is None
    assert {each.status for each in health.conditions(HEALTHY)} == {ConditionStatus.TRUE}


LEARNER = replace(HEALTHY, role=Role.LEARNER)
MAJORITY_NOT_HELD = Quorum(size=2, voters=3, healthy=3, held=False)
RETIRED = ClusterStatus(name="d", phase=Phase.RETIRED, waiting_for=("it was removed; 3 voters are wanted",))


@pytest.mark.parametrize(
    ("status", "healthy", "reason", "message"),
    [
        (NO_QUORUM, False, "MajorityLost", "b, c cannot be reached"),
        (replace(NO_QUORUM, quorum=MAJORITY_NOT_HELD), False, "NoLeader", "there is no quorum: 3 of 3"),
        (
            replace(HEALTHY, quorum=MAJORITY_NOT_HELD),
            False,
            "LeaderDoesNotAnswer",
            "leader b does not respond",
        ),
        (LEARNER, True, "Learner", "use another member"),
        (replace(LEARNER, leader=None, members=(), quorum=None), False, "NotTold", "no voter's agent"),
        (RETIRED, False, "NotAMember", "the member is retired: it was removed; 3 voters are wanted"),
    ],
    ids=["alone", "election", "leader-unresponsive", "learner", "learner-no-report", "retired"],
)
def test_member_that_is_not_ready_reports_the_reason(status, healthy, reason, message):
    assert health.is_healthy(status) == healthy
    assert not health.is_ready(status)
    condition = health.blocking_condition(status)
    assert condition.reason == reason
    assert message in condition.message
    assert bool(condition.runbook) == (reason in ("MajorityLost", "NoLeader"))
    assert (condition.status is ConditionStatus.UNKNOWN) == (reason in ("NotTold", "NotAMember"))


def test_cluster_without_failure_tolerance_names_the_unreachable_voters():
    degraded = replace(
        HEALTHY,
        members=(*HEALTHY.members[:2], UNREACHABLE_MEMBER),
        quorum=Quorum(size=2, voters=3, healthy=2, held=True),
    )
    assert health.is_healthy(degraded)
    condition = {each.type: each for each in health.conditions(degraded)}[health.TOLERANCE]
    assert (condition.status, condition.reason) == (ConditionStatus.FALSE, "VotersAway")
    assert condition.runbook == "docs/runbooks/etcd.md#novacronconsensusmemberaway"
    assert "c cannot be reached" in condition.message


@pytest.mark.parametrize(
    ("errors", "reason"),
    [
        ((), "NoAlarm"),
        (("etcdserver: no leader",), "NoAlarm"),
        (("memberID:100 alarm:NOSPACE ",), "StoreFull"),
        (("memberID:100 alarm:NOSPACE ", "memberID:101 alarm:CORRUPT "), "StoreDamaged"),
    ],
    ids=["healthy", "no-leader", "full", "damaged"],
)
def test_etcd_alarms_determine_the_writes_condition(errors, reason):
    condition = health.writes_condition(errors)
    assert condition.reason == reason
    assert (condition.status is ConditionStatus.TRUE) == (reason == "NoAlarm")


@pytest.mark.slow
@given(ANY_STATUS)
def test_ready_implies_healthy_and_every_blocking_condition_has_a_message(status):
    assert health.is_healthy(status) or not health.is_ready(status)
    condition = health.blocking_condition(status)
    assert (condition is None) == health.is_ready(status) or status.role is Role.NONE
    assert condition is None or condition.message
