import pytest

from charts_py.contract import names
from dwcp_runtime.operator.decisions.membership_plan import (
    ScaleStatefulSet,
    SetDesiredVoters,
    desired_voters,
    held_scale_down,
    members_with_place,
    next_step,
    recorded_voters,
)
from tests.fakes.consensus_statuses import cluster_status
from tests.fakes.zone_layouts import layout


class FakeRegion:
    """A region that carries its status from one reconciliation to the next."""

    def __init__(self, *, nodes, pods=1):
        self.nodes, self.pods = nodes, pods
        self.status = {}

    def reconcile(self, *, members=1):
        reports = [cluster_status(*range(members))] if members else []
        before = recorded_voters({"status": self.status})
        decision = desired_voters(before, nodes=self.nodes, pods=self.pods, reports=reports)
        self.status = {"consensus": {"wanted": decision.to_status()}}
        return decision.voters


def test_desired_voters_follow_the_fleet_file_even_while_pods_lag():
    region = FakeRegion(nodes=5)
    voters = [region.reconcile()]
    region.pods = 5
    voters += [region.reconcile(members=3), region.reconcile(members=5)]
    region.nodes = 3
    voters += [region.reconcile(members=5), region.reconcile(members=4), region.reconcile(members=3)]
    region.pods = 3
    voters += [region.reconcile(members=3)]

    assert voters == [5, 5, 5, 3, 3, 3, 3]


def test_manual_scale_up_applies_until_the_fleet_file_changes():
    region = FakeRegion(nodes=7, pods=7)
    voters = [region.reconcile(members=7)]
    region.pods = 9
    voters += [region.reconcile(members=7), region.reconcile(members=9)]
    for nodes in (9, 7):
        region.nodes = nodes
        voters += [region.reconcile(members=9), region.reconcile(members=9)]

    assert voters == [7, 9, 9, 9, 9, 7, 7]


def test_second_manual_scale_up_is_also_accepted():
    region = FakeRegion(nodes=1)
    region.reconcile()
    voters = []
    for pods, members in ((3, 1), (5, 3)):
        region.pods = pods
        voters.append(region.reconcile(members=members))

    assert voters == [3, 5]


def test_cluster_scaled_before_the_operator_existed_keeps_its_members():
    assert FakeRegion(nodes=3, pods=5).reconcile(members=5) == 5


def test_restoring_pods_of_existing_members_is_not_a_manual_scale_up():
    region = FakeRegion(nodes=5, pods=5)
    region.reconcile(members=5)
    region.nodes = 3
    region.reconcile(members=5)
    # The StatefulSet was recreated, and the operator scales it back to one pod per member.
    region.pods = 1
    region.reconcile(members=5)
    region.pods = 5

    assert (region.reconcile(members=0), region.reconcile(members=5)) == (3, 3)


@pytest.mark.parametrize("pods", [1, 4, 13])
def test_invalid_replica_count_does_not_change_desired_voters(pods):
    region = FakeRegion(nodes=3, pods=3)
    region.reconcile(members=3)
    region.pods = pods

    assert region.reconcile(members=3) == 3


def member_report(*ordinals, desired=None, **overrides):
    return cluster_status(*ordinals, wanted_voters=desired, **overrides)


def step(desired, pods, *reports, placed=None):
    """By default, every pod has a node."""
    members = [f"{names.CONSENSUS}-{ordinal}" for ordinal in (range(pods) if placed is None else placed)]
    result = next_step(desired=desired, pods=pods, reports=reports, placed=members)
    match result:
        case ScaleStatefulSet():
            return f"{result.pods} pods"
        case SetDesiredVoters():
            return f"{result.voters} voters"
    return "rest"


@pytest.mark.parametrize(
    ("desired", "pods", "report", "expected"),
    [
        (3, 1, member_report(0), "2 pods"),
        (3, 2, member_report(0), "3 pods"),
        (3, 3, member_report(0), "3 voters"),
        (3, 3, member_report(0, desired=3), "rest"),
        (3, 3, member_report(0, 1, 2, desired=3), "rest"),
        # Scaling down: members are removed before their pods, and each pod stays for as long as its member.
        (3, 5, member_report(0, 1, 2, 3, 4, desired=5), "3 voters"),
        (3, 5, member_report(0, 1, 2, 3, 4, desired=3), "rest"),
        (3, 5, member_report(0, 1, 2, 3, desired=3), "4 pods"),
        (3, 4, member_report(0, 1, 2, desired=3), "3 pods"),
        (3, 5, member_report(0, 1, 4, desired=3), "rest"),
        (3, 5, member_report(0, 1, 2, desired=3, learners=(4,)), "rest"),
        # Pods that were added manually and that the fleet file does not ask for.
        (3, 9, member_report(0, 1, 2, desired=3), "3 pods"),
    ],
)
def test_pods_are_added_before_members_and_removed_after_them(desired, pods, report, expected):
    assert step(desired, pods, report) == expected


def test_no_pod_is_removed_without_a_leader():
    assert step(1, 5) == "rest"
    assert step(1, 5, member_report(0, 1, 2, 3, 4, held=False)) == "rest"


def test_recreated_stateful_set_gets_a_pod_for_every_member():
    assert step(3, 1, member_report(0, 1, 2, 3, 4, held=False)) == "5 pods"


def test_stale_follower_report_does_not_restore_a_pod():
    stale = member_report(0, 1, 2, 3, 4, held=False)

    assert step(3, 3, stale, member_report(0, 1, 2, desired=3)) == "rest"


def test_next_pod_is_created_only_when_the_previous_ones_have_a_node():
    report = member_report(0, 1, 2, desired=7)

    assert step(7, 1, placed=()) == "rest"
    assert step(7, 4, report, placed=range(3)) == "rest"
    assert step(7, 4, report, placed=range(4)) == "5 pods"


def test_members_with_a_volume_get_their_pods_while_a_lower_one_has_no_node():
    assert step(5, 1, placed=(2, 3, 4)) == "5 pods"


def test_member_has_a_place_once_it_is_scheduled_or_its_volume_is_bound():
    members = names.consensus_members(4)
    pods = [
        {"metadata": {"name": name}, "status": {"conditions": [{"type": "PodScheduled", "status": status}]}}
        for name, status in ((members[0], "True"), (members[1], "False"))
    ]
    pvcs = [
        {"metadata": {"name": names.consensus_claim(name)}, "status": {"phase": phase}}
        for name, phase in ((members[2], "Bound"), (members[3], "Pending"))
    ]

    assert members_with_place(pods, pvcs) == {members[0], members[2]}


@pytest.mark.parametrize(
    ("zones", "desired", "report", "kept"),
    [
        (layout("abcabca"), 5, member_report(*range(7), desired=7), None),
        (layout("abcccab"), 5, member_report(*range(7), desired=7), 7),
        (layout("abcccab"), 3, member_report(*range(7), desired=7), None),
        (layout("abcccab"), 1, member_report(*range(7), desired=7), None),
        (layout("aaaaaaa", zones="a"), 5, member_report(*range(7), desired=7), None),
        # Member 4 is being moved.
        (layout("abcc-ab"), 5, member_report(0, 1, 2, 3, 5, 6, desired=7), 7),
        # The scale-down has started.
        (layout("abcccab"), 5, member_report(*range(6), desired=5), None),
        # A scale-up that never happened is reverted.
        (layout("aab-"), 3, member_report(0, 1, 2, desired=5), None),
    ],
)
def test_scale_down_is_held_only_while_the_remaining_members_may_be_unbalanced(zones, desired, report, kept):
    held = held_scale_down(desired, [report], zones)
    assert (held and held.voters) == kept
