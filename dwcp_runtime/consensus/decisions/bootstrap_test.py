from dataclasses import replace

import pytest

from dwcp_runtime.consensus.decisions.bootstrap import (
    AssignDiskId,
    Cluster,
    DiscoveredClusters,
    Disk,
    Grant,
    GrantState,
    ListedMember,
    RemoveUnusedLog,
    RequestJoin,
    Restart,
    SetAside,
    StartAdmitted,
    StartNewCluster,
    TakeGrant,
    Wait,
    decide_start,
)

ABSENT = Grant(state=GrantState.ABSENT)
UNKNOWN = Grant(state=GrantState.UNKNOWN, problem="the API server does not answer")
UNUSED = Grant(state=GrantState.UNUSED)
GIVEN = Grant(state=GrantState.GIVEN, holder="disk-a")
BOOTSTRAPPED = replace(GIVEN, founded=True)

EMPTY = Disk()
NAMED = Disk(instance="disk-a")
OTHER = Disk(instance="disk-b")
LEGACY = Disk(instance="disk-a", has_data=True, epoch=1, cluster_id=7, member_id=100)
DATA = replace(LEGACY, member_name="c-0", log_cluster_id=7, log_member_id=100)

CLUSTER = Cluster(
    cluster_id=7,
    epoch=1,
    members=(
        ListedMember(id=100, name="c-0", peer_url="https://c-0:2380"),
        ListedMember(id=101, name="c-1", peer_url="https://c-1:2380"),
    ),
    admitted={101: "disk-b"},
)


def start(disk, grant=ABSENT, cluster=None, ordinal=0):
    return decide_start(f"c-{ordinal}", disk, grant, DiscoveredClusters(own=cluster))


@pytest.mark.parametrize("grant", [ABSENT, UNKNOWN, UNUSED, GIVEN, BOOTSTRAPPED])
@pytest.mark.parametrize("cluster", [None, CLUSTER])
def test_empty_disk_is_assigned_an_id_first(grant, cluster):
    assert start(EMPTY, grant, cluster) == AssignDiskId()


def test_first_member_takes_the_grant_and_then_bootstraps():
    assert start(NAMED, ABSENT) == TakeGrant(instance="disk-a")
    assert start(NAMED, GIVEN) == StartNewCluster(epoch=1, mark="disk-a")
    assert start(NAMED, replace(GIVEN, mark="m")) == StartNewCluster(epoch=1, mark="m")


@pytest.mark.parametrize("ordinal", [1, 4, None])
def test_only_ordinal_zero_bootstraps(ordinal):
    assert isinstance(start(NAMED, ABSENT, ordinal=ordinal), Wait)
    assert isinstance(start(NAMED, GIVEN, ordinal=ordinal), Wait)


@pytest.mark.parametrize("grant", [GIVEN, BOOTSTRAPPED])
def test_ordinal_zero_with_a_replaced_disk_waits_instead_of_bootstrapping(grant):
    decision = start(OTHER, grant)
    assert isinstance(decision, Wait)
    assert "will not bootstrap a second one" in decision.reason


def test_grant_holder_that_lost_its_data_does_not_bootstrap_again():
    assert isinstance(start(NAMED, BOOTSTRAPPED), Wait)


def test_no_bootstrap_while_the_grant_is_unreadable():
    decision = start(NAMED, UNKNOWN)
    assert isinstance(decision, Wait)
    assert "does not answer" in decision.reason


def test_no_bootstrap_without_a_configured_grant():
    assert isinstance(start(NAMED, UNUSED), Wait)


def test_holder_of_an_unused_grant_joins_a_running_cluster():
    assert start(NAMED, GIVEN, CLUSTER) == RequestJoin(instance="disk-a")


def test_ordinal_zero_does_not_join_a_cluster_while_the_grant_is_absent():
    decision = start(NAMED, ABSENT, CLUSTER)
    assert isinstance(decision, Wait)
    assert "write the grant within seconds" in decision.reason
    assert start(NAMED, ABSENT, CLUSTER, ordinal=2) == RequestJoin(instance="disk-a")
    assert start(NAMED, UNUSED, CLUSTER) == RequestJoin(instance="disk-a")


def test_admitted_disk_starts_as_the_member_that_was_added_for_it():
    assert start(OTHER, BOOTSTRAPPED, CLUSTER, ordinal=1) == StartAdmitted(member_id=101)


def test_replacement_disk_requests_to_join_instead_of_reusing_the_old_member():
    assert start(Disk(instance="disk-c"), BOOTSTRAPPED, CLUSTER, ordinal=1) == RequestJoin(instance="disk-c")


def test_started_disk_that_lost_its_log_is_set_aside():
    assert isinstance(start(replace(OTHER, started=True), BOOTSTRAPPED, CLUSTER, ordinal=1), SetAside)


@pytest.mark.parametrize("grant", [ABSENT, GIVEN])
def test_member_of_a_running_cluster_records_a_missing_or_incomplete_grant(grant):
    assert start(DATA, grant, CLUSTER) == Restart(record_grant=True)


def test_removed_member_sets_its_data_aside():
    assert isinstance(start(replace(DATA, member_id=99), BOOTSTRAPPED, CLUSTER), SetAside)


@pytest.mark.parametrize(
    ("grant", "cluster"),
    [
        (replace(BOOTSTRAPPED, epoch=2), None),
        (replace(BOOTSTRAPPED, epoch=2), CLUSTER),
        (UNUSED, replace(CLUSTER, epoch=2, cluster_id=8)),
        (UNKNOWN, replace(CLUSTER, epoch=2, cluster_id=8)),
    ],
)
def test_data_from_an_older_epoch_is_set_aside(grant, cluster):
    assert isinstance(start(DATA, grant, cluster), SetAside)


def test_data_of_another_cluster_waits_for_manual_action():
    decision = start(DATA, BOOTSTRAPPED, replace(CLUSTER, cluster_id=8))
    assert isinstance(decision, Wait)
    assert "manually" in decision.reason


@pytest.mark.parametrize(
    ("disk", "expected"),
    [
        (Disk(has_data=True, log_cluster_id=0xCDF8, log_member_id=0x8E9E), "member 8e9e of cluster cdf8"),
        (
            replace(NAMED, has_data=True, log_cluster_id=0xCDF8, log_member_id=1),
            "was not created by an agent",
        ),
        (replace(DATA, log_cluster_id=0xCDF8), "this disk last held member 64 of cluster 7"),
        (replace(DATA, log_member_id=101), "it belongs to member 65 of cluster 7"),
        (replace(DATA, member_name="c-1"), "it belongs to c-1"),
        (replace(DATA, database_members=frozenset({8})), "its database belongs to another cluster"),
        (replace(DATA, runs=4, log_runs=3), "older than the data that this disk last held"),
        (replace(DATA, runs=4), "or it was recreated"),
    ],
)
@pytest.mark.parametrize("grant", [ABSENT, UNKNOWN, UNUSED, GIVEN, BOOTSTRAPPED])
def test_manually_replaced_data_is_never_started(disk, expected, grant):
    alone = start(disk, grant)
    assert isinstance(alone, Wait)
    assert expected in alone.reason
    assert "recover --snapshot" in alone.reason
    joins = start(disk, grant, CLUSTER)
    assert isinstance(joins, SetAside)
    assert expected in joins.reason


def test_member_list_identifies_the_owner_of_a_copied_legacy_disk():
    copied = replace(LEGACY, member_id=101)
    assert isinstance(start(copied, BOOTSTRAPPED, CLUSTER), SetAside)
    assert start(copied, BOOTSTRAPPED, CLUSTER, ordinal=1) == Restart()


def test_member_restarts_when_a_crash_left_the_log_run_count_ahead():
    assert start(replace(DATA, runs=4, log_runs=4), BOOTSTRAPPED) == Restart()
    assert start(replace(DATA, runs=4, log_runs=5), BOOTSTRAPPED) == Restart()


def test_unused_log_is_removed_only_if_the_disk_owns_it_and_the_database_is_new():
    unused = replace(DATA, log_unused=True)
    assert start(unused, GIVEN) == RemoveUnusedLog()
    assert start(replace(unused, database_members=frozenset({100})), GIVEN) == Restart(record_grant=True)
    assert isinstance(start(replace(unused, log_cluster_id=8), GIVEN), Wait)


def test_joining_member_restarts_with_an_unused_log():
    assert start(replace(DATA, log_unused=True, started=True), BOOTSTRAPPED, CLUSTER) == Restart()


def test_renamed_member_restarts_if_its_ordinal_is_unchanged():
    assert start(replace(DATA, member_name="before-0"), BOOTSTRAPPED, CLUSTER) == Restart()


@pytest.mark.parametrize("disk", [LEGACY, replace(LEGACY, cluster_id=None, member_id=None)])
def test_legacy_data_without_newer_metadata_restarts(disk):
    assert start(disk, BOOTSTRAPPED) == Restart()
    assert (
        start(replace(disk, database_members=frozenset({100, 101}), log_member_id=100), BOOTSTRAPPED)
        == Restart()
    )
    assert start(replace(disk, log_cluster_id=7, log_member_id=100), BOOTSTRAPPED, CLUSTER) == Restart()


def test_member_waits_when_neither_grant_nor_cluster_confirms_its_epoch():
    assert isinstance(start(DATA, UNKNOWN), Wait)
    assert start(DATA, UNKNOWN, CLUSTER) == Restart()


def test_member_with_data_restarts_without_a_configured_grant():
    assert start(DATA, UNUSED) == Restart()


def test_pod_above_desired_voters_is_retired_until_the_number_is_raised():
    new = Disk(instance="disk-d")
    assert start(new, BOOTSTRAPPED, replace(CLUSTER, desired_voters=3), ordinal=3).retired
    decision = start(new, BOOTSTRAPPED, replace(CLUSTER, desired_voters=5), ordinal=3)
    assert decision == RequestJoin(instance="disk-d")
