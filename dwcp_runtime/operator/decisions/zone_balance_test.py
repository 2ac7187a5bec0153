from itertools import product

import pytest

from charts_py.contract import labels, names
from dwcp_runtime.operator.decisions.zone_balance import can_return, find_imbalance, trim_node, zone_layout
from tests.fakes.zone_layouts import layout


@pytest.mark.parametrize(
    ("members", "zones", "max_skew", "move"),
    [
        ("abcab", "abc", 1, None),
        ("abccc", "abc", 1, "4 to a"),
        ("abccc", "abc", None, "4 to a"),
        ("aaa", "abc", None, "2 to b"),
        # The quorum survives a zone, but the scheduler would refuse a restarted member.
        ("aaabbbc", "abc", 1, "2 to c"),
        ("abcab", "abcd", 1, "3 to d"),
        ("aaabbbc", "abc", None, None),
        # A zone that is down still counts.
        ("abccc", "bc", 1, "4 to a"),
        ("abcab", "bc", 1, None),
        # No layout survives a zone.
        ("aaaaa", "a", 1, None),
        ("aabab", "ab", 1, None),
        ("aaaab", "ab", None, None),
        ("a", "abc", 1, None),
        ("ab-cc", "abc", 1, None),
    ],
)
def test_imbalance_is_reported_only_if_a_move_helps(members, zones, max_skew, move):
    found = find_imbalance(layout(members, zones=zones, max_skew=max_skew), len(members))
    assert (found and f"{found.member[-1]} to {found.target}") == move


@pytest.mark.parametrize("size", [3, 5, 7])
def test_following_the_advice_balances_the_remaining_members_of_every_layout(size):
    for letters in product("abc", repeat=7):
        zones, moves = list(letters), 0
        while imbalance := find_imbalance(layout("".join(zones)), size):
            zones[int(imbalance.member[-1])] = imbalance.target
            moves += 1
            assert moves < size
        assert max(map(zones[:size].count, "abc")) <= size // 2


def test_member_cannot_return_to_a_zone_that_the_spread_constraint_closes():
    def returning(zones):
        return [can_return(zones, name) for name in names.consensus_members(5)]

    assert returning(layout("abccc")) == [True, True, False, False, False]
    assert all(returning(layout("abcab")))
    assert all(returning(layout("abccc", max_skew=None)))
    assert all(returning(layout("abccc", zones="c")))


def test_layout_counts_only_zones_with_a_node_that_accepts_members():
    spread = {"topologyKey": labels.ZONE, "whenUnsatisfiable": "DoNotSchedule", "maxSkew": 1}
    stateful_set = {"spec": {"template": {"spec": {"topologySpreadConstraints": [spread]}}}}
    specs = {"a": {}, "b": {"unschedulable": True}, "c": {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}}
    nodes = {
        zone: trim_node({"metadata": {"name": zone, "labels": {labels.ZONE: zone}}, "spec": spec})
        for zone, spec in specs.items()
    }
    pods = [
        {"metadata": {"name": name}, "spec": spec}
        for name, spec in (("cordoned", {"nodeName": "b"}), ("no-zone", {"nodeName": "x"}), ("pending", {}))
    ]

    found = zone_layout(stateful_set, pods, nodes)

    assert (found.members, found.usable_zones) == ({"cordoned": "b", "no-zone": ""}, {"a"})
    assert (found.zones, found.max_skew) == (["a", "b"], 1)
