"""Decisions against random schedules: what fails, when, and how many voters are wanted meanwhile."""

from __future__ import annotations

import os
from random import Random

import pytest

from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from dwcp_runtime.consensus.decisions.timing import DEFAULT_TIMINGS
from tests.fakes.simulated_cluster import QUOTA, BrokenError, Pod, SimulatedGroup, empty

SCHEDULES = int(os.environ.get("ACP_SCHEDULES", "300"))
"""They take a few seconds; `make simulate-acp` tries 50,000."""

SHARDS = 5
PODS = 12
POSITIONS = (0.0, 0.001, 0.05, 0.15, 0.4)
CALM_ROUNDS = 400


def crash(group: SimulatedGroup, pod: Pod, seconds: float) -> None:
    """A pod goes away for a while; its etcd goes with it."""
    if pod.etcd_up and group.up(pod):
        group.failures += 1
    pod.etcd_up = False
    pod.down_until = group.now + seconds


def lose_disk(group: SimulatedGroup, pod: Pod) -> None:
    """A volume is lost, unless that ends the group for good: the grant's holder never founds again."""
    if pod.instance is not None and pod.instance == group.grant.holder and not group.grant.founded:
        return
    voters = [entry.pod for entry in group.voters()]
    if any(entry.pod is pod for entry in group.entries.values()):
        needed = group.quorum()
        if pod not in voters:
            needed = (len(voters) + 1) // 2 + 1  # It may be promoted in this moment.
        elif group.wanted_voters == 1:
            needed = len(voters)  # On the way to one there is no voter to spare.
        holders = [e for e in group.voters() if e.pod is not pod and e.pod.member_id == e.id == e.pod.log_of]
        if len(holders) < needed:
            return
    crash(group, pod, 2.0)
    kind = group.random.random()
    if kind < 0.5:
        empty(pod)
    elif kind < 0.8 or not pod.has_data:
        # The log alone: the disk still knows its name.
        pod.has_data, pod.member_id, pod.log_of = False, None, None
    else:
        pod.log_of = 0  # People have put other data there.


def lose_quorum(group: SimulatedGroup) -> None:
    """Disks are lost for good, one at most is left, and people make the group anew of it or of a snapshot."""
    holders = [e for e in group.voters() if e.pod.member_id == e.id == e.pod.log_of]
    if not group.grant.founded or not holders:
        return
    kept = max(holders, key=lambda entry: entry.index)
    for entry in group.voters():
        crash(group, entry.pod, 2.0)
        if entry is not kept and group.random.random() < 0.7:
            empty(entry.pod)
    if group.random.random() < 0.5:
        empty(kept.pod)
    group.make_anew(kept.pod, group.random.randint(0, kept.index))


def readdress(group: SimulatedGroup) -> None:
    """Its members take addresses at which the neighbour expects its own. Both groups have marks by then: data
    without one can't be told from another group's there."""
    known = [each.grant.mark for each in (group, group.neighbour) if each is not None and each.grant.founded]
    group.readdressed = None not in known and len(known) == 2


def cut(group: SimulatedGroup, sides: dict[int, int]) -> None:
    """The network is cut between pods of different sides, or heals when all are on one."""
    for pod in group.pods:
        side = sides.get(pod.ordinal, 0)
        if side != pod.side and pod.etcd_up:
            group.failures += 1
        pod.side = side


def scale(group: SimulatedGroup, replicas: int) -> None:
    """Pods appear, or vanish with their volumes kept."""
    for pod in group.pods:
        if pod.exists and pod.ordinal >= replicas:
            crash(group, pod, 0.0)
        pod.exists = pod.ordinal < replicas


def happen(group: SimulatedGroup) -> None:
    """One thing that people, machines or networks do."""
    random = group.random
    pod = group.pods[random.randrange(PODS)]
    kind = random.random()
    if kind < 0.30:
        crash(group, pod, random.choice((0.5, 2.0, 20.0, 400.0)))
    elif kind < 0.38:
        lose_disk(group, pod)
    elif kind < 0.46:
        cut(group, {} if random.random() < 0.5 else {o: random.randrange(2) for o in range(PODS)})
    elif kind < 0.56:
        scale(group, random.randint(1, PODS))
    elif kind < 0.72:
        group.wanted_voters = random.choice((None, *CONSENSUS_SIZES))
    elif kind < 0.80:
        pod.position = random.choice(POSITIONS)
    elif kind < 0.84:
        group.ca += 1
    elif kind < 0.88:
        pod.db_size = QUOTA
    elif kind < 0.90:
        lose_quorum(group)
    elif kind < 0.92:
        group.marks = True
    elif kind < 0.94:
        readdress(group)
    else:
        group.now += random.choice((31.0, 65.0, 130.0, 310.0))


def sometimes(group: SimulatedGroup, share: float) -> None:
    if group.random.random() < share:
        happen(group)


def storm(group: SimulatedGroup, rounds: int) -> None:
    for _ in range(rounds):
        group.now += 1.0
        sometimes(group, 0.4)
        group.reconcile(between=lambda: sometimes(group, 0.15))


def calm(group: SimulatedGroup) -> None:
    """Everything that can come back does, and stays until the group is at rest.

    If a number of voters is wanted, there are as many pods. Else there are as many as before, or one more.
    """
    cut(group, {})
    for pod in group.pods:
        pod.down_until = min(pod.down_until, group.now)
    size = group.wanted_voters or min(highest_voter(group) + group.random.choice((1, 2)), CONSENSUS_SIZES[-1])
    for number in range(CALM_ROUNDS):
        scale(group, max(size, highest_voter(group) + 1))
        group.now += 1.0 if number % 8 else 20.0
        group.reconcile()
        if number % 4 == 3 and not unrest(group, size):
            stay(group, size)
            return
    pytest.fail(f"not at rest: {unrest(group, size)}; {group.reasons}; wanted {group.wanted_voters}")


def stay(group: SimulatedGroup, size: int) -> None:
    """A group at rest stays as it is, but for timings and the leader's place."""
    members = [(entry.id, entry.learner) for entry in group.entries.values()]
    for _ in range(4):
        group.now += 70.0
        group.reconcile()
        if members != [(entry.id, entry.learner) for entry in group.entries.values()]:
            pytest.fail(f"not at rest for long with {size} pods; wanted {group.wanted_voters}")


def highest_voter(group: SimulatedGroup) -> int:
    return max((entry.pod.ordinal for entry in group.voters()), default=0)


def unrest(group: SimulatedGroup, pods: int) -> str:
    """What keeps the group from being whole, odd, as many as wanted, and up to date."""
    if group.leads() is None:
        return "no leader"
    members = sorted(entry.pod.ordinal for entry in group.entries.values())
    if members != list(range(pods)):
        return f"members {members} of {pods} pods"
    voters = len(group.voters())
    # Two voters never become one unless that is wanted, and a learner waits for a second one.
    if voters != pods - (pods + 1) % 2 and not (pods == 2 and group.wanted_voters is None):
        return f"{voters} voters of {pods} pods"
    if any(not group.alive(entry) for entry in group.entries.values()):
        return "a member is away"
    if group.restarting is not None:
        return f"{group.restarting} restarts"
    timings = group.wanted_timings or DEFAULT_TIMINGS
    if any(e.pod.timings != timings or e.pod.ca != group.ca for e in group.entries.values()):
        return "a member runs with old settings"
    return ""


def two_groups(random: Random) -> tuple[SimulatedGroup, SimulatedGroup]:
    """Their pods have the same names, and each answers at addresses where the other looks for its peers."""
    one, other = (
        SimulatedGroup(
            random=random,
            pods=[Pod(ordinal=o) for o in range(PODS)],
            place=place,
            marks=random.random() < 0.7,
        )
        for place in (1, 2)
    )
    one.neighbour, other.neighbour = other, one
    for group in (one, other):
        scale(group, random.choice((1, 1, 3, 5, 12)))
        group.wanted_voters = random.choice((None, None, 1, 3, 5, 7))
    return one, other


def run(seed: int) -> None:
    random = Random(seed)
    groups = two_groups(random)
    try:
        for _ in range(random.choice((1, 3, 8))):
            for group in groups:
                storm(group, 5)
        for group in groups:
            calm(group)
    except (BrokenError, pytest.fail.Exception) as broken:
        steps = "\n".join(f"{each.place}: {step}" for each in groups for step in each.history[-30:])
        raise AssertionError(f"schedule {seed}: {broken}\n{steps}") from broken


@pytest.mark.slow
@pytest.mark.parametrize("shard", range(SHARDS))
def test_no_schedule_loses_the_quorum_by_a_step_of_ours_and_every_one_ends_whole(shard):
    for seed in range(shard, SCHEDULES, SHARDS):
        run(seed)
