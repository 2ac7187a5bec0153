from dataclasses import replace

import pytest

from dwcp_runtime.consensus.decisions import cluster_identity
from dwcp_runtime.consensus.decisions.bootstrap import (
    Disk,
    Grant,
    GrantState,
    Group,
    ListedMember,
    Restart,
    SetAside,
    StartNewGroup,
    Wait,
    decide_start,
)
from dwcp_runtime.consensus.decisions.cluster_identity import Kin, kin_of, sort_out
from dwcp_runtime.consensus.decisions.peer_map import parse
from dwcp_runtime.consensus.decisions.view import Joiner

ABSENT = Grant(state=GrantState.ABSENT)
UNUSED = Grant(state=GrantState.UNUSED)
GIVEN = Grant(state=GrantState.GIVEN, holder="disk-a", mark="ours")
FOUNDED = replace(GIVEN, founded=True)

FOUNDER = 100
GROUP_ID = cluster_identity.founded_by(FOUNDER)

OURS = Disk(
    instance="disk-a",
    has_data=True,
    epoch=1,
    mark="ours",
    cluster_id=GROUP_ID,
    member_id=FOUNDER,
    member_name="c-0",
)
RELEASED = replace(OURS, mark=None)
EMPTY = Disk(instance="disk-b")

GROUP = Group(cluster_id=GROUP_ID, epoch=1, members=(), mark="ours")
THEIRS = Group(cluster_id=8, epoch=5, members=(), mark="theirs")
UNMARKED = replace(THEIRS, mark=None)


def started(disk, grant, *groups, ordinal=0):
    found = sort_out(groups, disk, grant)
    return decide_start(f"c-{ordinal}", disk, cluster_identity.of_this_group(grant, disk), found)


@pytest.mark.parametrize("in_place", [True, False])
@pytest.mark.parametrize("grant", [ABSENT, UNUSED, FOUNDED])
def test_data_stays_whatever_another_group_says_of_itself(grant, in_place):
    for theirs in (THEIRS, replace(THEIRS, cluster_id=GROUP_ID)):
        assert isinstance(started(OURS, grant, replace(theirs, in_place=in_place)), Restart)


def test_members_of_the_own_group_follow_when_it_was_made_anew():
    anew = replace(GROUP, cluster_id=9, epoch=2)
    assert isinstance(started(OURS, UNUSED, THEIRS, anew), SetAside)
    assert isinstance(started(OURS, replace(FOUNDED, epoch=2)), SetAside)


def test_a_disk_founds_its_group_beside_another_one_but_not_in_the_place_of_one():
    founder = replace(EMPTY, instance="disk-a")
    assert started(founder, GIVEN, replace(THEIRS, in_place=False)) == StartNewGroup(epoch=1, mark="ours")
    waits = started(founder, GIVEN, THEIRS)
    assert isinstance(waits, Wait)
    assert "the peers belong to cluster theirs" in waits.why


def test_the_grant_of_another_group_says_nothing_of_the_data():
    theirs = replace(FOUNDED, mark="theirs", epoch=5)
    waits = started(OURS, theirs)
    assert isinstance(waits, Wait)
    assert "grant belongs to cluster theirs, but the data belongs to cluster ours" in waits.why
    listed = replace(GROUP, members=(ListedMember(id=FOUNDER, name="c-0", peer_url=""),))
    assert started(OURS, theirs, listed) == Restart()


def test_an_empty_disk_is_invited_by_the_grant_or_else_by_the_pattern_of_its_peers():
    assert kin_of(GROUP, EMPTY, FOUNDED) is Kin.OWN
    assert kin_of(THEIRS, EMPTY, FOUNDED) is Kin.OTHER
    for group in (THEIRS, UNMARKED):
        assert kin_of(group, EMPTY, UNUSED) is Kin.OWN
        assert kin_of(replace(group, in_place=False), EMPTY, UNUSED) is Kin.OTHER


def test_of_two_groups_that_may_be_the_own_one_neither_is_taken():
    kin = sort_out((GROUP, THEIRS), EMPTY, UNUSED)
    assert kin.own is None
    assert kin.unclear is not None
    assert isinstance(started(EMPTY, UNUSED, GROUP, THEIRS), Wait)


class TestDataOfVersionsWithoutMarks:
    def test_knows_its_group_by_the_id(self):
        assert kin_of(GROUP, RELEASED, UNUSED) is Kin.OWN
        assert kin_of(replace(GROUP, mark=None), RELEASED, UNUSED) is Kin.OWN
        assert kin_of(replace(UNMARKED, in_place=False), RELEASED, UNUSED) is Kin.OTHER

    def test_is_of_no_group_with_the_same_id_whose_members_it_has_never_met(self):
        """Two groups that were founded at one address have the same id."""
        others = tuple(ListedMember(id=each, name="", peer_url="") for each in (FOUNDER, 201, 202))
        group = replace(GROUP, members=others)
        met = replace(RELEASED, store_members=frozenset({FOUNDER, 202, 203}))
        stranger = replace(RELEASED, store_members=frozenset({FOUNDER, 301}))
        assert kin_of(group, met, UNUSED) is Kin.OWN
        assert kin_of(group, stranger, UNUSED) is Kin.UNCLEAR
        assert isinstance(started(stranger, UNUSED, group), Wait)

    def test_follows_a_group_that_was_made_anew_and_remembers_its_disk(self):
        anew = replace(THEIRS, admitted={FOUNDER: "disk-a"}, in_place=False)
        assert isinstance(started(RELEASED, UNUSED, anew), SetAside)

    def test_waits_where_nothing_says_whether_the_group_is_its_own(self):
        waits = started(RELEASED, UNUSED, THEIRS)
        assert isinstance(waits, Wait)
        assert "no recovery links the two" in waits.why


PEERS = parse("c-{i}=10.0.0.{i+1}")


def asks(name, address, mark=None):
    return Joiner(name=name, peer_url=f"http://{address}:2380", instance="disk", mark=mark)


def test_who_asks_to_join_another_group_is_not_let_in():
    assert cluster_identity.why_not_invited(asks("c-1", "10.0.0.2", "ours"), "ours", PEERS) is None
    assert cluster_identity.why_not_invited(asks("c-1", "10.0.0.2", "theirs"), "ours", PEERS)


def test_who_is_not_where_the_leader_has_that_name_is_not_let_in_though_it_says_the_groups_mark():
    assert "lists it at 10.0.0.2:2380" in str(
        cluster_identity.why_not_invited(asks("c-1", "10.0.0.9", "ours"), "ours", PEERS)
    )
    assert "no member with that name" in str(
        cluster_identity.why_not_invited(asks("other-1", "10.0.0.2", "ours"), "ours", PEERS)
    )


def test_an_agent_without_marks_is_let_in_at_its_place_alone():
    assert cluster_identity.why_not_invited(asks("c-1", "10.0.0.2"), "ours", PEERS) is None
    assert "c-1 at http://10.0.0.9:2380" in str(
        cluster_identity.why_not_invited(asks("c-1", "10.0.0.9"), "ours", PEERS)
    )


def test_members_are_in_place_where_the_pattern_has_their_ordinals():
    here = ListedMember(id=1, name="before-1", peer_url="http://10.0.0.2:2380")
    new = ListedMember(id=2, name="", peer_url="http://10.0.0.3:2380")
    assert cluster_identity.in_place((here, new), PEERS)
    assert not cluster_identity.in_place((here, replace(here, peer_url="http://10.0.0.3:2380")), PEERS)
    assert not cluster_identity.in_place((replace(here, peer_url="http://10.0.9.9:2380"),), PEERS)
