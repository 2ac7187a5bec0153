import pytest

from charts_py.contract import names
from dwcp_runtime.operator.decisions.delivery.upgrade_order import Running, next_pod, step, targets

OLD, NEW = "3.0.0", "3.1.0"
ALL = {names.CONSENSUS: OLD, names.DWCP: OLD, names.DWCP_STORE: OLD, names.API: OLD}


def region(name, asked=OLD, settled=None, *, ready=True):
    return Running(name=name, asked=asked, settled=settled or asked, ready=ready)


def new_ones(regions, wanted=NEW):
    return {name for name, version in targets(wanted, regions).items() if version == wanted}


def test_consensus_then_agents_and_store_then_the_api():
    complete, now, order = {}, dict(ALL), []
    while (found := step(NEW, now, complete)).versions != now or found.waits_for:
        order.append(found.begins or f"waits for {found.waits_for[0]}")
        now = dict(found.versions)
        if found.waits_for:
            complete |= dict.fromkeys(found.waits_for, True)
    assert order == [
        (names.CONSENSUS,),
        f"waits for {names.CONSENSUS}",
        (names.DWCP, names.DWCP_STORE),
        f"waits for {names.DWCP}",
        (names.API,),
    ]
    assert set(now.values()) == {NEW}


def test_a_region_without_agents_goes_on_with_its_api():
    now = {names.CONSENSUS: NEW, names.API: OLD}
    assert step(NEW, now, {names.CONSENSUS: True}).begins == (names.API,)


@pytest.mark.parametrize(
    ("regions", "new"),
    [
        ([region("a"), region("b"), region("c")], {"a"}),
        ([region("a", NEW, OLD, ready=False), region("b")], {"a"}),
        ([region("a", NEW, OLD, ready=True), region("b")], {"a", "b"}),
        ([region("a", NEW), region("b", NEW, OLD, ready=False), region("c")], {"a", "b"}),
        ([region("a", ready=False), region("b")], set()),
        ([region("a"), region("b", None)], {"a", "b"}),
    ],
    ids=[
        "the first one begins",
        "nobody follows one that is on its way",
        "the next one follows one that is ready",
        "a region that failed stops the rest",
        "one that isn't well keeps its version",
        "a region that isn't there yet has no old version",
    ],
)
def test_one_region_after_the_other(regions, new):
    assert new_ones(regions) == new


def test_the_way_back_begins_where_the_new_version_failed():
    regions = [region("a", NEW), region("b", NEW, OLD, ready=False), region("c")]
    assert new_ones(regions, OLD) == {"b", "c"}
    regions[1] = region("b", OLD, OLD, ready=True)
    assert new_ones(regions, OLD) == {"a", "b", "c"}


def test_a_version_that_mends_the_failed_one_goes_there_first():
    regions = [region("a", NEW), region("b", NEW, OLD, ready=False), region("c")]
    assert new_ones(regions, "3.1.1") == {"b"}


def pods(revisions, away=()):
    return [
        {
            "metadata": {"name": f"c-{ordinal}", "labels": {"controller-revision-hash": revision}},
            "status": {"conditions": [{"type": "Ready", "status": "False" if ordinal in away else "True"}]},
        }
        for ordinal, revision in enumerate(revisions)
    ]


def members(revision="n", *, available=3, observed=2):
    status = {"observedGeneration": observed, "updateRevision": revision, "availableReplicas": available}
    return {"metadata": {"generation": 2}, "spec": {"replicas": 3}, "status": status}


WELL = {"members": 3, "healthy": 3, "leader": "c-2"}


def test_members_are_replaced_one_at_a_time_and_the_leader_last():
    assert next_pod(pods("ooo"), members(), WELL) == "c-1"
    assert next_pod(pods("ono", away=[1]), members(), WELL) is None
    assert next_pod(pods("ono"), members(), WELL) == "c-0"
    assert next_pod(pods("nno"), members(), WELL) == "c-2"
    assert next_pod(pods("nnn"), members(), WELL) is None


def test_the_next_member_waits_until_the_last_one_has_been_ready_for_a_while():
    assert next_pod(pods("oon"), members(available=2), WELL) is None
    assert next_pod(pods("ooo"), members(observed=1), WELL) is None


def test_no_member_is_replaced_while_another_one_is_away():
    assert next_pod(pods("ooo"), members(), {**WELL, "healthy": 2}) is None
    assert next_pod(pods("ooo"), members(), {}) is None


def test_a_pod_that_does_not_run_is_replaced_whatever_the_others_do():
    assert next_pod(pods("oob", away=[2]), members("o"), {**WELL, "healthy": 2}) == "c-2"
