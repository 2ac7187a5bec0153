"""Test the decisions against random schedules of failures and changes to the desired number of voters."""

from __future__ import annotations

import os
from math import inf
from random import Random

import pytest

from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from dwcp_runtime.consensus.decisions.timing import DEFAULT_TIMINGS
from dwcp_runtime.consensus.observe import PEER_POLL_INTERVAL_SECONDS
from tests.fakes.simulated_cluster import QUOTA, InvariantError, Pod, SimulatedCluster, wipe_disk

SCHEDULES = int(os.environ.get("ACP_SCHEDULES", "300"))
"""The default takes a few seconds. `make simulate-acp` runs 50,000."""

SHARDS = 5
PODS = 12
POSITIONS = (0.0, 0.001, 0.05, 0.15, 0.4)
MAX_SETTLE_ROUNDS = 400


def crash(cluster: SimulatedCluster, pod: Pod, seconds: float) -> None:
    """Take a pod and its etcd down for `seconds`."""
    if pod.etcd_up and cluster.up(pod):
        cluster.failures += 1
    pod.etcd_up = False
    pod.down_until = cluster.now + seconds


def lose_disk(cluster: SimulatedCluster, pod: Pod) -> None:
    """Lose a volume, unless that would end the cluster for good: a grant holder never bootstraps twice."""
    if pod.instance is not None and pod.instance == cluster.grant.holder and not cluster.grant.founded:
        return
    voters = [entry.pod for entry in cluster.voters()]
    if any(entry.pod is pod for entry in cluster.entries.values()):
        needed = cluster.quorum()
        if pod not in voters:
            needed = (len(voters) + 1) // 2 + 1  # The learner may be promoted at any moment.
        elif cluster.desired_voters == 1:
            needed = len(voters)  # While scaling down to one, no voter can be spared.
        holders = [
            e for e in cluster.voters() if e.pod is not pod and e.pod.member_id == e.id == e.pod.log_member_id
        ]
        if len(holders) < needed:
            return
    crash(cluster, pod, 2.0)
    kind = cluster.random.random()
    if kind < 0.5:
        wipe_disk(pod)
    elif kind < 0.8 or not pod.has_data:
        # Lose only the log. The disk keeps its ID.
        pod.has_data, pod.member_id, pod.log_member_id = False, None, None
    else:
        pod.log_member_id = 0  # The data was replaced manually.


def lose_quorum(cluster: SimulatedCluster) -> None:
    """Lose disks permanently, then recover the cluster from one surviving disk or from a snapshot."""
    holders = [e for e in cluster.voters() if e.pod.member_id == e.id == e.pod.log_member_id]
    if not cluster.grant.founded or not holders:
        return
    survivor = max(holders, key=lambda entry: entry.index)
    for entry in cluster.voters():
        crash(cluster, entry.pod, 2.0)
        if entry is not survivor and cluster.random.random() < 0.7:
            wipe_disk(entry.pod)
    if cluster.random.random() < 0.5:
        wipe_disk(survivor.pod)
    cluster.recover_from(survivor.pod, cluster.random.randint(0, survivor.index))


def readdress(cluster: SimulatedCluster) -> None:
    """Move the members to addresses at which the neighboring cluster expects its own.

    This happens only if both clusters have marks, because unmarked data cannot be distinguished from the
    other cluster's at those addresses.
    """
    known = [
        each.grant.mark for each in (cluster, cluster.neighbour) if each is not None and each.grant.founded
    ]
    cluster.readdressed = None not in known and len(known) == 2


def partition(cluster: SimulatedCluster, sides: dict[int, int]) -> None:
    """Partition the network between pods on different sides. It heals when all pods are on the same side."""
    for pod in cluster.pods:
        side = sides.get(pod.ordinal, 0)
        if side != pod.side and pod.etcd_up:
            cluster.failures += 1
        pod.side = side


def scale(cluster: SimulatedCluster, replicas: int) -> None:
    """Add or remove pods, keeping their volumes."""
    for pod in cluster.pods:
        if pod.exists and pod.ordinal >= replicas:
            crash(cluster, pod, 0.0)
        pod.exists = pod.ordinal < replicas


def random_event(cluster: SimulatedCluster) -> None:
    """Apply one random administrator action, node failure or network event."""
    random = cluster.random
    pod = cluster.pods[random.randrange(PODS)]
    kind = random.random()
    if kind < 0.30:
        crash(cluster, pod, random.choice((0.5, 2.0, 20.0, 400.0)))
    elif kind < 0.38:
        lose_disk(cluster, pod)
    elif kind < 0.46:
        partition(cluster, {} if random.random() < 0.5 else {o: random.randrange(2) for o in range(PODS)})
    elif kind < 0.56:
        scale(cluster, random.randint(1, PODS))
    elif kind < 0.72:
        cluster.desired_voters = random.choice((None, *CONSENSUS_SIZES))
    elif kind < 0.80:
        pod.position = random.choice(POSITIONS)
    elif kind < 0.84:
        cluster.ca += 1
    elif kind < 0.88:
        pod.db_size = QUOTA
    elif kind < 0.90:
        lose_quorum(cluster)
    elif kind < 0.92:
        cluster.marks = True
    elif kind < 0.94:
        readdress(cluster)
    else:
        cluster.now += random.choice((31.0, 65.0, 130.0, 310.0))


def maybe_event(cluster: SimulatedCluster, probability: float) -> None:
    if cluster.random.random() < probability:
        random_event(cluster)


def storm(cluster: SimulatedCluster, rounds: int) -> None:
    for _ in range(rounds):
        cluster.now += 1.0
        maybe_event(cluster, 0.4)
        cluster.reconcile(between=lambda: maybe_event(cluster, 0.15))


def settle(cluster: SimulatedCluster) -> None:
    """End all failures and reconcile until the cluster is stable.

    If a number of voters is desired, that many pods run. Otherwise the number of pods stays the same or grows
    by one.
    """
    partition(cluster, {})
    for pod in cluster.pods:
        pod.down_until = min(pod.down_until, cluster.now)
    size = cluster.desired_voters or min(
        highest_voter(cluster) + cluster.random.choice((1, 2)), CONSENSUS_SIZES[-1]
    )
    for number in range(MAX_SETTLE_ROUNDS):
        scale(cluster, max(size, highest_voter(cluster) + 1))
        cluster.now += 1.0 if number % 8 else 20.0
        cluster.reconcile()
        if number % 4 == 3 and not unsettled_reason(cluster, size):
            assert_stable(cluster, size)
            return
    pytest.fail(
        f"not at rest: {unsettled_reason(cluster, size)}; {cluster.reasons}; wanted {cluster.desired_voters}"
    )


def assert_stable(cluster: SimulatedCluster, size: int) -> None:
    """Check that the membership of a stable cluster does not change. Timings and leadership may."""
    members = [(entry.id, entry.learner) for entry in cluster.entries.values()]
    for _ in range(4):
        cluster.now += 70.0
        cluster.reconcile()
        if members != [(entry.id, entry.learner) for entry in cluster.entries.values()]:
            pytest.fail(f"not at rest for long with {size} pods; wanted {cluster.desired_voters}")


def highest_voter(cluster: SimulatedCluster) -> int:
    return max((entry.pod.ordinal for entry in cluster.voters()), default=0)


def unsettled_reason(cluster: SimulatedCluster, pods: int) -> str:
    """Return why the cluster is not yet complete, odd-sized and up to date, or an empty string if it is."""
    if cluster.current_leader() is None:
        return "no leader"
    members = sorted(entry.pod.ordinal for entry in cluster.entries.values())
    if members != list(range(pods)):
        return f"members {members} of {pods} pods"
    voters = len(cluster.voters())
    # Two voters never shrink to one unless that is desired, and a single learner waits for a second one.
    if voters != pods - (pods + 1) % 2 and not (pods == 2 and cluster.desired_voters is None):
        return f"{voters} voters of {pods} pods"
    if any(not cluster.alive(entry) for entry in cluster.entries.values()):
        return "a member is away"
    if cluster.restarting is not None:
        return f"{cluster.restarting} restarts"
    timings = cluster.desired_timings or DEFAULT_TIMINGS
    if any(e.pod.timings != timings or e.pod.ca != cluster.ca for e in cluster.entries.values()):
        return "a member runs with old settings"
    return ""


def two_clusters(random: Random) -> tuple[SimulatedCluster, SimulatedCluster]:
    """Create two clusters with the same pod names.

    Each responds at addresses where the other looks for peers.
    """
    one, other = (
        SimulatedCluster(
            random=random,
            pods=[Pod(ordinal=o) for o in range(PODS)],
            location=place,
            marks=random.random() < 0.7,
        )
        for place in (1, 2)
    )
    one.neighbour, other.neighbour = other, one
    for cluster in (one, other):
        scale(cluster, random.choice((1, 1, 3, 5, 12)))
        cluster.desired_voters = random.choice((None, None, 1, 3, 5, 7))
    return one, other


def run(seed: int) -> None:
    random = Random(seed)
    clusters = two_clusters(random)
    try:
        for _ in range(random.choice((1, 3, 8))):
            for cluster in clusters:
                storm(cluster, 5)
        for cluster in clusters:
            settle(cluster)
    except (InvariantError, pytest.fail.Exception) as broken:
        steps = "\n".join(f"{each.location}: {step}" for each in clusters for step in each.history[-30:])
        raise AssertionError(f"schedule {seed}: {broken}\n{steps}") from broken


@pytest.mark.slow
@pytest.mark.parametrize("shard", range(SHARDS))
def test_agents_never_cause_quorum_loss_and_every_random_schedule_converges(shard):
    for seed in range(shard, SCHEDULES, SHARDS):
        run(seed)


@pytest.mark.parametrize("size", [3, 5, 7])
@pytest.mark.parametrize("spread_seconds", [0, 4, 120])
def test_restart_of_all_members_moves_the_leadership_at_most_twice_despite_stale_reports(
    size, spread_seconds
):
    for seed in range(size):
        random = Random(seed)
        cluster = SimulatedCluster(
            random=random,
            pods=[Pod(ordinal=o) for o in range(size)],
            desired_voters=size,
            report_interval=PEER_POLL_INTERVAL_SECONDS,
        )
        settle(cluster)
        cluster.leader = cluster.voters()[seed].id
        # The second round starts with what the leader remembers of the first.
        for _ in range(2):
            term, deadline = cluster.term, cluster.now + 600
            # In the worst case, each successor becomes due next.
            for pod in cluster.pods:
                position = 0 if pod is cluster.current_leader().pod else pod.ordinal + 1
                pod.restart_due_at = cluster.now + 1 + spread_seconds * position / size
            while cluster.restarting or any(pod.restart_due_at < inf for pod in cluster.pods):
                assert cluster.now < deadline, cluster.reasons
                cluster.now += 0.5
                cluster.reconcile()

            assert cluster.term - term <= 2, "\n".join(cluster.history[-30:])
