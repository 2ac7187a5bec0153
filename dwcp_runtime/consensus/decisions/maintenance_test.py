from dataclasses import replace

import pytest

from dwcp_runtime.consensus.decisions.maintenance import (
    DEFRAGMENT_RETRY_SECONDS,
    MEMBER_GONE_AFTER_SECONDS,
    MIN_DEFRAGMENT_BYTES,
    NO_SPACE_RETRY_SECONDS,
    SNAPSHOT_INTERVAL_SECONDS,
    SNAPSHOT_RETRY_SECONDS,
    compact_history,
    defragment,
    resolve_no_space,
    snapshot,
)
from dwcp_runtime.consensus.decisions.view import (
    Decision,
    Defragment,
    DisarmNoSpace,
    Memory,
    MoveLeader,
    TakeSnapshot,
)
from tests.fakes.consensus_views import NOW, down, learner, view, voter

FRESH = Memory()
LARGE = MIN_DEFRAGMENT_BYTES
QUOTA = 2 * MIN_DEFRAGMENT_BYTES
HUGE = {"db_size": QUOTA, "db_in_use": QUOTA // 2}


def sparse(ordinal, **overrides):
    return voter(ordinal, db_size=LARGE, db_in_use=LARGE // 2, **overrides)


def dense(ordinal, **overrides):
    return voter(ordinal, db_size=LARGE, db_in_use=LARGE, **overrides)


def tried(kind, ordinal, ago):
    return Memory(tried={(kind, 100 + ordinal): NOW - ago})


@pytest.mark.parametrize("age", [None, SNAPSHOT_INTERVAL_SECONDS])
def test_snapshot_is_due_initially_and_then_hourly(age):
    assert snapshot(view(voter(0), snapshot_age=age), FRESH).action == TakeSnapshot()
    assert snapshot(view(voter(0), snapshot_age=SNAPSHOT_INTERVAL_SECONDS - 1), FRESH).action is None


def test_failed_snapshot_is_retried_after_a_delay():
    old = view(voter(0), snapshot_age=SNAPSHOT_INTERVAL_SECONDS)
    assert snapshot(old, FRESH).memory == tried("snapshot", 0, 0)
    assert snapshot(old, tried("snapshot", 0, SNAPSHOT_RETRY_SECONDS - 1)).action is None
    assert snapshot(old, tried("snapshot", 0, SNAPSHOT_RETRY_SECONDS)).action == TakeSnapshot()


def compactions(share, *, alarms=frozenset()):
    """Return the time and revision of each compaction during ten minutes of one write per second.

    `share` is the fraction of the quota that is in use.
    """
    memory, events = FRESH, []
    for second in range(600):
        member = voter(0, db_size=QUOTA, db_in_use=int(QUOTA * share), alarms=alarms)
        decision = compact_history(view(member, quota=QUOTA, now=second, revision=second), memory)
        memory = decision.memory
        if decision.action:
            events.append((second, decision.action.revision))
    return events


def test_compaction_keeps_five_minutes_when_filling_and_one_minute_when_full():
    assert compactions(0.59) == []
    assert compactions(0.61) == [(300, 0)]
    full = compactions(0.61, alarms=frozenset({"NOSPACE"}))
    assert full == compactions(0.81) == [(second, second - 60) for second in range(60, 600, 60)]


def test_filling_database_is_defragmented_for_a_smaller_gain():
    member = voter(2, db_size=LARGE, db_in_use=LARGE * 3 // 4)
    for quota, action in ((2 * LARGE, None), (LARGE * 3 // 2, Defragment(id=102))):
        cluster = view(voter(0), voter(1), member, quota=quota)
        assert defragment(cluster, FRESH, in_progress=False).action == action


def test_defragmentation_is_sequential_and_leader_goes_last_after_transfer():
    first = defragment(view(sparse(0), sparse(1), sparse(2)), FRESH, in_progress=False)
    assert (first.action, first.memory) == (Defragment(id=102), tried("defragment", 2, 0))
    last = defragment(view(sparse(0), dense(1), dense(2)), FRESH, in_progress=False).action
    assert isinstance(last, MoveLeader)
    assert last.to == 101
    alone = defragment(view(sparse(0), leader=0), FRESH, in_progress=False)
    assert alone.action == Defragment(id=100)


@pytest.mark.parametrize(
    "member",
    [voter(1, db_size=LARGE - 1, db_in_use=1), voter(1, db_size=LARGE, db_in_use=LARGE // 2 + 1), voter(1)],
    ids=["small", "in use", "unknown"],
)
def test_defragmentation_is_skipped_when_the_gain_is_small(member):
    assert defragment(view(voter(0), member, voter(2)), FRESH, in_progress=False) == Decision()


def test_no_defragmentation_while_a_member_is_down_joining_or_restarting():
    cluster = view(voter(0), voter(1), sparse(2))
    assert defragment(cluster, FRESH, in_progress=False).action is not None
    assert defragment(cluster, FRESH, in_progress=True).action is None
    assert defragment(replace(cluster, restarting="c-1"), FRESH, in_progress=False).action is None
    for unavailable in (down(voter(3)), learner(3, behind=10**6)):
        waiting = defragment(
            replace(cluster, members=(*cluster.members, unavailable)), FRESH, in_progress=False
        )
        assert waiting.action is None
        assert "c-2" in waiting.reasons[0]


def test_defragmentation_is_not_repeated_before_the_retry_delay():
    cluster = view(voter(0), voter(1), sparse(2))
    recent = tried("defragment", 2, DEFRAGMENT_RETRY_SECONDS - 1)
    assert defragment(cluster, recent, in_progress=False) == Decision(memory=recent)
    assert defragment(cluster, tried("defragment", 2, DEFRAGMENT_RETRY_SECONDS), in_progress=False).action


def full(*members, **overrides):
    alarmed = replace(members[0], alarms=frozenset({"NOSPACE"}))
    return view(alarmed, *members[1:], quota=QUOTA, **overrides)


def test_full_database_is_defragmented_before_nospace_is_cleared():
    cluster = full(voter(0, **HUGE), voter(1, **HUGE), voter(2, **HUGE))
    assert resolve_no_space(cluster, FRESH).action == Defragment(id=102)
    small = full(*(voter(o, db_size=LARGE, db_in_use=LARGE) for o in range(3)))
    assert resolve_no_space(small, FRESH).action == DisarmNoSpace(id=100)


def test_defragmentation_is_retried_sooner_during_nospace():
    cluster = full(voter(0), voter(1), voter(2, **HUGE))
    cluster = replace(cluster, members=tuple(replace(m, db_size=m.db_size or 1) for m in cluster.members))
    assert resolve_no_space(cluster, tried("defragment", 2, NO_SPACE_RETRY_SECONDS - 1)).action is None
    assert resolve_no_space(cluster, tried("defragment", 2, NO_SPACE_RETRY_SECONDS)).action == Defragment(
        id=102
    )


def test_defragmentation_stalls_the_cluster_only_if_the_missing_voter_is_gone():
    for seconds, action in (
        (MEMBER_GONE_AFTER_SECONDS - 1, None),
        (MEMBER_GONE_AFTER_SECONDS, Defragment(id=102)),
    ):
        unavailable = down(voter(1), seconds=seconds)
        assert resolve_no_space(full(voter(0, **HUGE), unavailable, voter(2, **HUGE)), FRESH).action == action


def test_nospace_is_not_cleared_while_a_database_size_is_unknown():
    cluster = full(voter(0, db_size=1, db_in_use=1), voter(1, db_size=1, db_in_use=1), down(voter(2)))
    assert resolve_no_space(cluster, FRESH).action is None


def test_member_that_is_gone_does_not_keep_nospace_raised():
    small = [voter(ordinal, db_size=1, db_in_use=1) for ordinal in range(2)]
    for seconds, action in (
        (MEMBER_GONE_AFTER_SECONDS - 1, None),
        (MEMBER_GONE_AFTER_SECONDS, DisarmNoSpace(id=102)),
    ):
        lost = down(voter(2, alarms=frozenset({"NOSPACE"})), seconds=seconds)
        assert resolve_no_space(view(*small, lost, quota=QUOTA), FRESH).action == action


def test_learner_is_not_defragmented_and_does_not_keep_nospace_raised():
    small = [voter(ordinal, db_size=1, db_in_use=1) for ordinal in range(3)]
    huge = learner(3, db_size=QUOTA, db_in_use=1, alarms=frozenset({"NOSPACE"}))
    assert resolve_no_space(view(*small, huge, quota=QUOTA), FRESH).action == DisarmNoSpace(id=103)
    assert defragment(view(*small, huge), FRESH, in_progress=False) == Decision()


def test_nospace_of_a_removed_member_is_cleared_when_all_members_have_space():
    small = [voter(ordinal, db_size=1, db_in_use=1) for ordinal in range(3)]
    cluster = view(*small, quota=QUOTA, removed_without_space=(7, 8))
    assert resolve_no_space(cluster, FRESH).action == DisarmNoSpace(id=7)
    large = replace(cluster, members=(*small[:2], voter(2, db_size=QUOTA, db_in_use=QUOTA)))
    decision = resolve_no_space(large, FRESH)
    assert decision.action is None
    assert "the database of c-2 is full" in decision.reasons[0]
    assert "delete keys" in decision.reasons[0]
