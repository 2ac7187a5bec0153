import json
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions.recovery_plan import (
    FALLBACK_REVISION_BUMP,
    MAX_PLAUSIBLE_TIME,
    MIN_PLAUSIBLE_TIME,
    RecoveryPlan,
    SurvivingState,
    Survivor,
    as_json,
    parse,
    plan,
    revision_bump,
)

FIVE = ("c-0", "c-1", "c-2", "c-3", "c-4")


def data_dir(
    name: str, *, index: int = 900, term: int | None = 4, revision: int = 500, **overrides
) -> Survivor:
    fields = {"kind": "data-dir", "path": f"/data/{name}", "intact": True, "epoch": 1, **overrides}
    return Survivor(name=name, revision=revision, raft_term=term, raft_index=index, **fields)


def snapshot(name: str, *, revision: int, age: float | None = 60.0) -> Survivor:
    return Survivor(
        kind="snapshot", name=name, path=f"/s/{name}", intact=True, epoch=1, revision=revision, age=age
    )


def make_plan(*survivors, grant_epoch=1, **state) -> RecoveryPlan:
    result = plan(SurvivingState(**{"voters": FIVE, **state}, survivors=survivors), grant_epoch=grant_epoch)
    assert isinstance(result, RecoveryPlan), result
    return result


def plan_refusal(*survivors, leader=None) -> str:
    refusal = plan(SurvivingState(voters=FIVE, leader=leader, survivors=survivors))
    assert isinstance(refusal, str), refusal
    return refusal


def test_survivor_with_the_newest_log_is_the_source():
    assert (
        make_plan(data_dir("c-0", index=10, term=5), data_dir("c-1", index=900, term=4)).source.name == "c-0"
    )
    assert make_plan(data_dir("c-0", index=899), data_dir("c-1", index=900)).source.name == "c-1"


@pytest.mark.parametrize("revision", [0, 500])
def test_complete_voter_disk_is_preferred_over_a_snapshot(revision):
    chosen = make_plan(data_dir("c-0", revision=revision), snapshot("c-4", revision=501))
    assert chosen.source.name == "c-0"
    assert "c-4" not in chosen.may_lose


def test_plan_warns_about_a_specified_snapshot_that_may_be_newer():
    message = make_plan(data_dir("c-0", revision=500), snapshot("c-0", revision=501, age=None)).may_lose
    assert "/s/c-0 is at revision 501" in message
    assert "restore-consensus.md" in message
    assert (
        "/s/c-0"
        not in make_plan(data_dir("c-0", revision=500), snapshot("c-0", revision=500, age=None)).may_lose
    )


def test_snapshot_ahead_of_all_damaged_disks_is_the_source():
    torn = replace(data_dir("c-0", revision=500), whole=False)
    chosen = make_plan(torn, snapshot("c-4", revision=501))
    assert chosen.source.kind == "snapshot"
    assert "after revision 501" in chosen.may_lose
    assert "60 s old" in chosen.may_lose
    assert "no response from c-1, c-2, c-3, c-4. If any of those disks survived" in chosen.may_lose
    assert make_plan(torn, snapshot("c-4", revision=500)).source.kind == "data-dir"


def test_older_data_is_preferred_over_a_new_learner_that_holds_nothing():
    joining = replace(data_dir("c-1", revision=1, index=3, voter=False), epoch=2)
    aside = data_dir("c-1", revision=500, voter=False)
    chosen = make_plan(joining, aside, voters=("c-0",), learners=("c-1",), grant_epoch=2)
    assert (chosen.source, chosen.epoch) == (aside, 3)
    assert "acknowledged in epoch 2" in chosen.may_lose
    caught_up = replace(joining, revision=1_000_000_501)
    assert make_plan(caught_up, aside, voters=("c-0",), learners=("c-1",), grant_epoch=2).source == caught_up


def test_each_step_names_its_actor():
    steps = make_plan(data_dir("c-0")).steps
    assert all(step.startswith(("You ", "The agent of c-0 ", "The other agents ")) for step in steps)


def test_learner_log_is_a_last_resort():
    learner = data_dir("c-5", index=10_000, voter=False)
    assert make_plan(data_dir("c-0"), learner, learners=("c-5",)).source.name == "c-0"
    assert make_plan(learner, learners=("c-5",)).source.name == "c-5"


def test_commit_index_is_used_when_the_log_end_is_unknown():
    unread = data_dir("c-0", index=900, term=None)
    assert make_plan(unread, data_dir("c-1", index=901)).source.name == "c-1"
    assert make_plan(unread, data_dir("c-1", index=900)).source.name == "c-1"
    assert make_plan(unread, data_dir("c-1", index=899)).source.name == "c-0"
    older = data_dir("c-1", index=990, term=3)
    assert make_plan(unread, older, data_dir("c-2", index=10), voters=(*FIVE, "c-5")).source.name == "c-0"


def test_plan_warns_of_possible_loss_when_a_log_end_is_unknown():
    four = FIVE[:4]
    message = make_plan(data_dir("c-0", term=None), data_dir("c-1"), voters=four).may_lose
    assert message.startswith("writes that were acknowledged just before the quorum was lost. For c-0, only")
    assert "create the plan again" in message
    message = make_plan(data_dir("c-0", term=None), data_dir("c-1")).may_lose
    assert "among the 3 voters" in message
    assert "For c-0, only" in message
    assert "only the commit index" not in make_plan(data_dir("c-0", term=None)).may_lose


def test_plan_states_which_writes_may_be_lost():
    assert "among the 3 voters" in make_plan(data_dir("c-0"), data_dir("c-1")).may_lose
    four = FIVE[:4]
    assert "no acknowledged writes" in make_plan(data_dir("c-0"), data_dir("c-1"), voters=four).may_lose
    assert "among the 3 voters" in make_plan(data_dir("c-0"), voters=four).may_lose


def test_plan_fences_all_other_members_and_raises_the_epoch():
    chosen = make_plan(data_dir("c-1"), learners=("c-5",))
    assert chosen.fenced == ("c-0", "c-2", "c-3", "c-4", "c-5")
    assert chosen.epoch == 2


def test_voter_disk_from_the_newest_epoch_is_preferred_over_older_ones():
    newer = replace(data_dir("c-1", index=3), epoch=2)
    chosen = make_plan(data_dir("c-0"), newer)
    assert (chosen.source.name, chosen.epoch) == ("c-1", 3)


def test_new_epoch_exceeds_the_grant_epoch_even_if_its_data_is_lost():
    chosen = make_plan(data_dir("c-0"), data_dir("c-1"), voters=FIVE[:4], grant_epoch=2)
    assert chosen.epoch == 3
    assert "to epoch 3" in " ".join(chosen.steps)
    assert "all writes acknowledged in epoch 2" in chosen.may_lose


def test_disk_with_a_damaged_log_is_a_last_resort_and_does_not_count_for_quorum():
    torn = replace(data_dir("c-0", index=800), whole=False)
    assert make_plan(torn, data_dir("c-1"), data_dir("c-2")).source.name == "c-1"
    alone = make_plan(torn, voters=FIVE[:1])
    assert alone.source.name == "c-0"
    assert "acknowledged by a quorum among the 1 voters" in alone.may_lose


def test_unreadable_data_is_never_the_source():
    assert (
        make_plan(replace(data_dir("c-0", index=10_000), intact=False), data_dir("c-1")).source.name == "c-1"
    )
    assert "restore a backup" in plan_refusal(replace(data_dir("c-0"), intact=False))


@pytest.mark.parametrize("disks", [3, 4, 5])
def test_no_plan_while_a_quorum_of_disks_survives(disks):
    assert "Start those members" in plan_refusal(*(data_dir(name) for name in FIVE[:disks]))


def test_no_plan_while_the_cluster_has_a_leader():
    message = plan_refusal(data_dir("c-0"), leader="c-1")
    assert "nothing to recover" in message
    assert "if c-1 is not responding, try again" in message


PLAN = RecoveryPlan(
    source=data_dir("lab-2"), epoch=2, may_lose="nothing", fenced=("lab-0",), steps=("stop", "start")
)


def test_plan_round_trips_through_json():
    assert parse(json.dumps(as_json(PLAN)).encode()) == PLAN


@pytest.mark.parametrize("field", ["source", "epoch", "may_lose", "fenced", "steps"])
def test_plan_with_a_missing_field_is_rejected(field):
    fields = as_json(PLAN)
    del fields[field]
    with pytest.raises(UserError, match="create one with"):
        parse(json.dumps(fields).encode())


@given(st.binary(max_size=60) | st.sampled_from([b"{}", b"[]", b"null", b'{"source": [], "epoch": 1}']))
def test_arbitrary_document_is_rejected(document):
    with pytest.raises(UserError):
        parse(document)


DAY = 86400.0
NOW = MIN_PLAUSIBLE_TIME.timestamp() + 300 * DAY
MAX_WRITES_PER_SECOND = 100_000


@given(
    st.lists(
        st.tuples(st.integers(0), st.floats(1, 400 * DAY), st.integers(0, MAX_WRITES_PER_SECOND)),
        min_size=1,
        max_size=20,
    )
)
def test_revisions_never_repeat_for_any_sequence_of_restores(restores):
    """Each restore picks any earlier backup, and the cluster then accepts writes until the next restore."""
    backups, newest, now = [24], 24, NOW
    for chosen, seconds, rate in restores:
        backup = backups[chosen % len(backups)]
        first_revision = backup + revision_bump(backup, now)
        assert first_revision > newest
        backups.append(first_revision)
        newest = first_revision + int(seconds * rate)
        backups.append(newest)
        now += seconds


def test_revisions_stay_exact_in_json_until_the_latest_plausible_time():
    assert 1 + revision_bump(1, MAX_PLAUSIBLE_TIME.timestamp() - 1) < 1 << 53


def test_revision_still_increases_when_the_clock_was_set_back():
    ahead = int(NOW * 1e6)
    assert revision_bump(ahead, NOW - DAY) == FALLBACK_REVISION_BUMP


@pytest.mark.parametrize(
    "now", [0.0, MIN_PLAUSIBLE_TIME.timestamp() - 1, MAX_PLAUSIBLE_TIME.timestamp(), float("nan")]
)
def test_implausible_clock_is_rejected(now):
    with pytest.raises(UserError, match="Correct it first"):
        revision_bump(24, now)
