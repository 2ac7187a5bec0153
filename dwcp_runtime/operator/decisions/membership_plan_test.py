import pytest

from dwcp_runtime.operator.decisions.membership_plan import (
    Scale,
    WantVoters,
    next_step,
    recorded,
    wanted_voters,
)
from tests.fakes.consensus_statuses import told


class Cluster:
    """A region, with the status that each look leaves behind."""

    def __init__(self, *, nodes, pods=1):
        self.nodes, self.pods = nodes, pods
        self.status = {}

    def look(self, *, members=1):
        reports = [told(*range(members))] if members else []
        before = recorded({"status": self.status})
        found = wanted_voters(before, nodes=self.nodes, pods=self.pods, reports=reports)
        self.status = {"consensus": {"wanted": found.document()}}
        return found.voters


def test_the_fleets_number_holds_up_and_down_however_late_the_pods_follow():
    cluster = Cluster(nodes=5)
    found = [cluster.look()]
    cluster.pods = 5
    found += [cluster.look(members=3), cluster.look(members=5)]
    cluster.nodes = 3
    found += [cluster.look(members=5), cluster.look(members=4), cluster.look(members=3)]
    cluster.pods = 3
    found += [cluster.look(members=3)]

    assert found == [5, 5, 5, 3, 3, 3, 3]


def test_a_larger_number_at_the_stateful_set_holds_until_the_fleet_asks_for_another():
    cluster = Cluster(nodes=7, pods=7)
    found = [cluster.look(members=7)]
    cluster.pods = 9
    found += [cluster.look(members=7), cluster.look(members=9)]
    for nodes in (9, 7):
        cluster.nodes = nodes
        found += [cluster.look(members=9), cluster.look(members=9)]

    assert found == [7, 9, 9, 9, 9, 7, 7]


def test_whoever_scales_once_more_is_heard_again():
    cluster = Cluster(nodes=1)
    cluster.look()
    found = []
    for pods, members in ((3, 1), (5, 3)):
        cluster.pods = pods
        found.append(cluster.look(members=members))

    assert found == [3, 5]


def test_a_group_that_was_scaled_before_there_was_an_operator_keeps_its_members():
    assert Cluster(nodes=3, pods=5).look(members=5) == 5


def test_pods_that_come_back_for_members_that_there_are_are_nobodys_wish():
    cluster = Cluster(nodes=5, pods=5)
    cluster.look(members=5)
    cluster.nodes = 3
    cluster.look(members=5)
    # The StatefulSet was made anew, and the operator gives it a pod for each member.
    cluster.pods = 1
    cluster.look(members=5)
    cluster.pods = 5

    assert (cluster.look(members=0), cluster.look(members=5)) == (3, 3)


@pytest.mark.parametrize("pods", [1, 4, 13])
def test_a_number_that_no_group_may_have_is_no_wish(pods):
    cluster = Cluster(nodes=3, pods=3)
    cluster.look(members=3)
    cluster.pods = pods

    assert cluster.look(members=3) == 3


def group(*ordinals, wanted=None, **more):
    return told(*ordinals, wanted_voters=wanted, **more)


def step(wanted, pods, *reports):
    found = next_step(wanted=wanted, pods=pods, reports=reports)
    match found:
        case Scale():
            return f"{found.pods} pods"
        case WantVoters():
            return f"{found.voters} voters"
    return "rest"


@pytest.mark.parametrize(
    ("wanted", "pods", "report", "expected"),
    [
        (3, 1, group(0), "3 pods"),
        (3, 3, group(0), "3 voters"),
        (3, 3, group(0, wanted=3), "rest"),
        (3, 3, group(0, 1, 2, wanted=3), "rest"),
        # Down: the members go before their pods, and each pod stays as long as its member.
        (3, 5, group(0, 1, 2, 3, 4, wanted=5), "3 voters"),
        (3, 5, group(0, 1, 2, 3, 4, wanted=3), "rest"),
        (3, 5, group(0, 1, 2, 3, wanted=3), "4 pods"),
        (3, 4, group(0, 1, 2, wanted=3), "3 pods"),
        (3, 5, group(0, 1, 4, wanted=3), "rest"),
        (3, 5, group(0, 1, 2, wanted=3, learners=(4,)), "rest"),
        # Pods that somebody added by hand, and that the fleet doesn't ask for.
        (3, 9, group(0, 1, 2, wanted=3), "3 pods"),
    ],
)
def test_members_change_before_fewer_pods_and_after_more(wanted, pods, report, expected):
    assert step(wanted, pods, report) == expected


def test_no_pod_is_taken_away_while_nobody_knows_the_members():
    assert step(1, 5) == "rest"
    assert step(1, 5, group(0, 1, 2, 3, 4, held=False)) == "rest"


def test_a_group_whose_stateful_set_was_made_anew_gets_all_its_pods_back():
    assert step(3, 1, group(0, 1, 2, 3, 4, held=False)) == "5 pods"


def test_what_a_follower_has_not_heard_yet_brings_no_pod_back():
    late = group(0, 1, 2, 3, 4, held=False)

    assert step(3, 3, late, group(0, 1, 2, wanted=3)) == "rest"
