import pytest

from charts_py.contract import names
from dwcp_runtime.operator.decisions.delivery.upgrade_order import (
    RegionVersion,
    next_pod_to_replace,
    next_upgrade_step,
    target_versions,
)

OLD, NEW = "3.0.0", "3.1.0"
ALL = {names.CONSENSUS: OLD, names.DWCP: OLD, names.DWCP_STORE: OLD, names.API: OLD}


def region(name, spec_version=OLD, status_version=None, *, ready=True):
    return RegionVersion(
        name=name, spec_version=spec_version, status_version=status_version or spec_version, ready=ready
    )


def regions_with_target(regions, desired=NEW):
    return {name for name, version in target_versions(desired, regions).items() if version == desired}


def test_upgrade_order_is_consensus_then_agents_and_store_then_api():
    rolled_out, current, order = {}, dict(ALL), []
    while (step := next_upgrade_step(NEW, current, rolled_out)).versions != current or step.waits_for:
        order.append(step.starting or f"waits for {step.waits_for[0]}")
        current = dict(step.versions)
        if step.waits_for:
            rolled_out |= dict.fromkeys(step.waits_for, True)
    assert order == [
        (names.CONSENSUS,),
        f"waits for {names.CONSENSUS}",
        (names.DWCP, names.DWCP_STORE),
        f"waits for {names.DWCP}",
        (names.API,),
    ]
    assert set(current.values()) == {NEW}


def test_upgrade_without_agents_continues_with_the_api():
    current = {names.CONSENSUS: NEW, names.API: OLD}
    assert next_upgrade_step(NEW, current, {names.CONSENSUS: True}).starting == (names.API,)


@pytest.mark.parametrize(
    ("regions", "expected"),
    [
        ([region("a"), region("b"), region("c")], {"a"}),
        ([region("a", NEW, OLD, ready=False), region("b")], {"a"}),
        ([region("a", NEW, OLD, ready=True), region("b")], {"a", "b"}),
        ([region("a", NEW), region("b", NEW, OLD, ready=False), region("c")], {"a", "b"}),
        ([region("a", ready=False), region("b")], set()),
        ([region("a"), region("b", None)], {"a", "b"}),
    ],
    ids=[
        "the first region starts",
        "the next region waits for a rollout",
        "the next region follows a ready one",
        "a region that failed stops the rest",
        "an unhealthy region keeps its version",
        "a region that isn't there yet has no old version",
    ],
)
def test_regions_are_upgraded_one_at_a_time(regions, expected):
    assert regions_with_target(regions) == expected


def test_rollback_starts_in_the_region_where_the_upgrade_failed():
    regions = [region("a", NEW), region("b", NEW, OLD, ready=False), region("c")]
    assert regions_with_target(regions, OLD) == {"b", "c"}
    regions[1] = region("b", OLD, OLD, ready=True)
    assert regions_with_target(regions, OLD) == {"a", "b", "c"}


def test_fix_version_goes_first_to_the_region_where_the_upgrade_failed():
    regions = [region("a", NEW), region("b", NEW, OLD, ready=False), region("c")]
    assert regions_with_target(regions, "3.1.1") == {"b"}


def pods(revisions, down=()):
    return [
        {
            "metadata": {"name": f"c-{ordinal}", "labels": {"controller-revision-hash": revision}},
            "status": {"conditions": [{"type": "Ready", "status": "False" if ordinal in down else "True"}]},
        }
        for ordinal, revision in enumerate(revisions)
    ]


def stateful_set(revision="n", *, available=3, observed=2):
    status = {"observedGeneration": observed, "updateRevision": revision, "availableReplicas": available}
    return {"metadata": {"generation": 2}, "spec": {"replicas": 3}, "status": status}


HEALTHY = {"members": 3, "healthy": 3, "leader": "c-2"}


def test_etcd_pods_are_replaced_one_at_a_time_and_the_leader_last():
    assert next_pod_to_replace(pods("ooo"), stateful_set(), HEALTHY) == "c-1"
    assert next_pod_to_replace(pods("ono", down=[1]), stateful_set(), HEALTHY) is None
    assert next_pod_to_replace(pods("ono"), stateful_set(), HEALTHY) == "c-0"
    assert next_pod_to_replace(pods("nno"), stateful_set(), HEALTHY) == "c-2"
    assert next_pod_to_replace(pods("nnn"), stateful_set(), HEALTHY) is None


def test_next_etcd_pod_waits_until_the_previous_one_is_available():
    assert next_pod_to_replace(pods("oon"), stateful_set(available=2), HEALTHY) is None
    assert next_pod_to_replace(pods("ooo"), stateful_set(observed=1), HEALTHY) is None


def test_no_etcd_pod_is_replaced_while_a_member_is_down():
    assert next_pod_to_replace(pods("ooo"), stateful_set(), {**HEALTHY, "healthy": 2}) is None
    assert next_pod_to_replace(pods("ooo"), stateful_set(), {}) is None


def test_unready_outdated_etcd_pod_is_replaced_immediately():
    assert next_pod_to_replace(pods("oob", down=[2]), stateful_set("o"), {**HEALTHY, "healthy": 2}) == "c-2"
