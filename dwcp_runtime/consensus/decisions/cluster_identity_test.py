from dataclasses import replace

import pytest

from dwcp_runtime.consensus.decisions import cluster_identity
from dwcp_runtime.consensus.decisions.bootstrap import (
    Cluster,
    Disk,
    Grant,
    GrantState,
    ListedMember,
    Restart,
    SetAside,
    StartNewCluster,
    Wait,
    decide_start,
)
from dwcp_runtime.consensus.decisions.cluster_identity import ClusterMatch, classify_clusters, match_cluster
from dwcp_runtime.consensus.decisions.peer_map import parse
from dwcp_runtime.consensus.decisions.view import Joiner

ABSENT = Grant(state=GrantState.ABSENT)
UNUSED = Grant(state=GrantState.UNUSED)
GIVEN = Grant(state=GrantState.GIVEN, holder="disk-a", mark="ours")
BOOTSTRAPPED = replace(GIVEN, founded=True)

FIRST_MEMBER_ID = 100
CLUSTER_ID = cluster_identity.cluster_id_for(FIRST_MEMBER_ID)

OURS = Disk(
    instance="disk-a",
    has_data=True,
    epoch=1,
    mark="ours",
    cluster_id=CLUSTER_ID,
    member_id=FIRST_MEMBER_ID,
    member_name="c-0",
)
LEGACY = replace(OURS, mark=None)
EMPTY = Disk(instance="disk-b")

CLUSTER = Cluster(cluster_id=CLUSTER_ID, epoch=1, members=(), mark="ours")
THEIRS = Cluster(cluster_id=8, epoch=5, members=(), mark="theirs")
UNMARKED = replace(THEIRS, mark=None)


def decide(disk, grant, *clusters, ordinal=0):
    discovered = classify_clusters(clusters, disk, grant)
    return decide_start(f"c-{ordinal}", disk, cluster_identity.grant_for_disk(grant, disk), discovered)


@pytest.mark.parametrize("matches_peers", [True, False])
@pytest.mark.parametrize("grant", [ABSENT, UNUSED, BOOTSTRAPPED])
def test_member_keeps_its_data_whatever_another_cluster_reports(grant, matches_peers):
    for theirs in (THEIRS, replace(THEIRS, cluster_id=CLUSTER_ID)):
        assert isinstance(decide(OURS, grant, replace(theirs, matches_peers=matches_peers)), Restart)


def test_member_sets_data_aside_when_its_own_cluster_was_recovered():
    recovered = replace(CLUSTER, cluster_id=9, epoch=2)
    assert isinstance(decide(OURS, UNUSED, THEIRS, recovered), SetAside)
    assert isinstance(decide(OURS, replace(BOOTSTRAPPED, epoch=2)), SetAside)


def test_bootstrap_proceeds_next_to_another_cluster_unless_it_uses_the_peer_addresses():
    first_disk = replace(EMPTY, instance="disk-a")
    assert decide(first_disk, GIVEN, replace(THEIRS, matches_peers=False)) == StartNewCluster(
        epoch=1, mark="ours"
    )
    decision = decide(first_disk, GIVEN, THEIRS)
    assert isinstance(decision, Wait)
    assert "the peers belong to cluster theirs" in decision.reason


def test_grant_of_another_cluster_does_not_fence_the_data():
    theirs = replace(BOOTSTRAPPED, mark="theirs", epoch=5)
    decision = decide(OURS, theirs)
    assert isinstance(decision, Wait)
    assert "grant belongs to cluster theirs, but the data belongs to cluster ours" in decision.reason
    listed = replace(CLUSTER, members=(ListedMember(id=FIRST_MEMBER_ID, name="c-0", peer_url=""),))
    assert decide(OURS, theirs, listed) == Restart()


def test_empty_disk_matches_a_cluster_by_grant_or_else_by_peer_addresses():
    assert match_cluster(CLUSTER, EMPTY, BOOTSTRAPPED) is ClusterMatch.OWN
    assert match_cluster(THEIRS, EMPTY, BOOTSTRAPPED) is ClusterMatch.OTHER
    for cluster in (THEIRS, UNMARKED):
        assert match_cluster(cluster, EMPTY, UNUSED) is ClusterMatch.OWN
        assert match_cluster(replace(cluster, matches_peers=False), EMPTY, UNUSED) is ClusterMatch.OTHER


def test_neither_of_two_candidate_clusters_is_joined():
    discovered = classify_clusters((CLUSTER, THEIRS), EMPTY, UNUSED)
    assert discovered.own is None
    assert discovered.unclear is not None
    assert isinstance(decide(EMPTY, UNUSED, CLUSTER, THEIRS), Wait)


class TestLegacyDataWithoutMark:
    def test_matches_its_cluster_by_id(self):
        assert match_cluster(CLUSTER, LEGACY, UNUSED) is ClusterMatch.OWN
        assert match_cluster(replace(CLUSTER, mark=None), LEGACY, UNUSED) is ClusterMatch.OWN
        assert match_cluster(replace(UNMARKED, matches_peers=False), LEGACY, UNUSED) is ClusterMatch.OTHER

    def test_is_unclear_for_a_cluster_with_the_same_id_but_unknown_members(self):
        """Two clusters that were bootstrapped at the same address have the same ID."""
        others = tuple(ListedMember(id=each, name="", peer_url="") for each in (FIRST_MEMBER_ID, 201, 202))
        cluster = replace(CLUSTER, members=others)
        related = replace(LEGACY, database_members=frozenset({FIRST_MEMBER_ID, 202, 203}))
        unrelated = replace(LEGACY, database_members=frozenset({FIRST_MEMBER_ID, 301}))
        assert match_cluster(cluster, related, UNUSED) is ClusterMatch.OWN
        assert match_cluster(cluster, unrelated, UNUSED) is ClusterMatch.UNCLEAR
        assert isinstance(decide(unrelated, UNUSED, cluster), Wait)

    def test_is_set_aside_when_a_recovered_cluster_knows_its_disk(self):
        recovered = replace(THEIRS, admitted={FIRST_MEMBER_ID: "disk-a"}, matches_peers=False)
        assert isinstance(decide(LEGACY, UNUSED, recovered), SetAside)

    @pytest.mark.parametrize(
        ("disk_mark", "cluster_mark", "disk_epoch", "cluster_epoch", "expected"),
        [
            (None, None, 1, 2, ClusterMatch.OWN),
            (None, None, None, 2, ClusterMatch.OWN),
            (None, None, None, 1, ClusterMatch.UNCLEAR),
            (None, None, 2, 2, ClusterMatch.UNCLEAR),
            (None, None, 3, 2, ClusterMatch.UNCLEAR),
            ("ours", None, 1, 2, ClusterMatch.UNCLEAR),
            (None, "theirs", 1, 2, ClusterMatch.UNCLEAR),
        ],
    )
    def test_matches_another_cluster_id_only_at_a_later_epoch_and_if_neither_has_a_mark(
        self, disk_mark, cluster_mark, disk_epoch, cluster_epoch, expected
    ):
        """A recovery by an older agent changes the cluster ID and raises the epoch, but writes no mark."""
        disk = replace(OURS, mark=disk_mark, epoch=disk_epoch)
        cluster = replace(THEIRS, mark=cluster_mark, epoch=cluster_epoch)
        assert match_cluster(cluster, disk, UNUSED) is expected

    def test_waits_when_the_cluster_cannot_be_identified(self):
        decision = decide(LEGACY, UNUSED, THEIRS)
        assert isinstance(decision, Wait)
        assert "no recovery links the two" in decision.reason


PEERS = parse("c-{i}=10.0.0.{i+1}")


def join_request(name, address, mark=None):
    return Joiner(name=name, peer_url=f"http://{address}:2380", instance="disk", mark=mark)


def test_join_request_with_another_clusters_mark_is_refused():
    assert cluster_identity.join_refusal(join_request("c-1", "10.0.0.2", "ours"), "ours", PEERS) is None
    assert cluster_identity.join_refusal(join_request("c-1", "10.0.0.2", "theirs"), "ours", PEERS)


def test_join_request_from_an_unexpected_address_is_refused_despite_the_right_mark():
    assert "lists it at 10.0.0.2:2380" in str(
        cluster_identity.join_refusal(join_request("c-1", "10.0.0.9", "ours"), "ours", PEERS)
    )
    assert "no member with that name" in str(
        cluster_identity.join_refusal(join_request("other-1", "10.0.0.2", "ours"), "ours", PEERS)
    )


def test_join_request_without_a_mark_is_accepted_only_from_the_expected_address():
    assert cluster_identity.join_refusal(join_request("c-1", "10.0.0.2"), "ours", PEERS) is None
    assert "c-1 at http://10.0.0.9:2380" in str(
        cluster_identity.join_refusal(join_request("c-1", "10.0.0.9"), "ours", PEERS)
    )


def test_members_match_peers_only_at_the_addresses_of_their_ordinals():
    started = ListedMember(id=1, name="before-1", peer_url="http://10.0.0.2:2380")
    new = ListedMember(id=2, name="", peer_url="http://10.0.0.3:2380")
    assert cluster_identity.members_match_peers((started, new), PEERS)
    assert not cluster_identity.members_match_peers(
        (started, replace(started, peer_url="http://10.0.0.3:2380")), PEERS
    )
    assert not cluster_identity.members_match_peers(
        (replace(started, peer_url="http://10.0.9.9:2380"),), PEERS
    )
