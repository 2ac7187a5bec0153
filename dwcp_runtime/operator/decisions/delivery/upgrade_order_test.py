import pytest

from charts_py.contract import names
from dwcp_runtime.operator.decisions.delivery.upgrade_order import (
    RegionVersion,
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
