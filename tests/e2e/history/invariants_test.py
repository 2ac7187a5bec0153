from dataclasses import replace

import pytest

from tests.e2e.history.consent import Event
from tests.e2e.history.invariants import Invariants
from tests.e2e.history.model import EAST, SEPARATE, WEST, Fleet, Item
from tests.e2e.history.sources import manifest

OLD = Item(kind="Deployment", namespace="shop", name="web", owner="charts/shop", replicas=4)
NEW = replace(OLD, version=2)
SETTINGS = Item(kind="ConfigMap", namespace="shop", name="settings", owner="charts/shop")


def running(cluster, item, count=4, **status):
    live = manifest(item)
    live["metadata"]["generation"] = 2
    live["spec"]["replicas"] = count
    counts = dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas"), count)
    live["status"] = {"observedGeneration": 2, **counts, **status}
    return Event(cluster=cluster, type="MODIFIED", object=live)


def commit(invariants, items, *events):
    invariants.expire()
    invariants.record_commit(Fleet(items=items, regions=(EAST, WEST)))
    return list(invariants.violations(events))


@pytest.fixture
def invariants():
    invariants = Invariants()
    assert commit(invariants, [OLD], running("east", OLD), running("west", OLD)) == []
    return invariants


def test_second_region_must_not_get_a_release_first(invariants):
    (violation,) = commit(invariants, [NEW], running("west", NEW), running("east", NEW))
    assert violation.startswith(
        "Deployment shop/web in west: got a release before Deployment shop/web in east"
    )


@pytest.mark.parametrize(
    "status", [{"observedGeneration": 1}, {"updatedReplicas": 0}, {"readyReplicas": 3}, {"replicas": 5}]
)
def test_unfinished_update_in_the_first_region_is_not_evidence(invariants, status):
    assert commit(invariants, [NEW], running("east", NEW, **status), running("west", NEW))


@pytest.mark.parametrize(("owner", "count"), [("charts/shop", 1), ("charts/wiki", 0)])
def test_first_region_must_run_every_object_of_the_same_team(invariants, owner, count):
    items = [NEW, replace(SETTINGS, owner=owner)]
    assert len(commit(invariants, items, running("east", NEW), running("west", NEW))) == count


def test_returning_version_needs_new_evidence(invariants):
    assert not commit(invariants, [NEW], running("east", NEW), running("west", NEW))
    assert commit(invariants, [OLD], running("west", OLD))


@pytest.mark.parametrize(
    ("minimum", "count", "is_allowed"),
    [(4, 1, False), (2, 2, True), (2, 1, False), (6, 4, True), (6, 3, False)],
)
def test_replicas_stay_at_the_lower_of_both_minimums(invariants, minimum, count, is_allowed):
    autoscaled = replace(OLD, replicas=minimum, autoscaled=True)
    assert bool(commit(invariants, [autoscaled], running("east", autoscaled, count))) != is_allowed


WIKI = replace(OLD, namespace="wiki", owner="charts/wiki")
TEAMS = Fleet(items=(OLD, WIKI), regions=(EAST, WEST), features=frozenset([SEPARATE]))
RELEASED = TEAMS.with_items(NEW, replace(WIKI, version=2))


def after_syncs(*fleets):
    invariants = Invariants()
    for fleet in fleets:
        invariants.record_commit(fleet)
        events = [running(cluster, item) for cluster in fleet.clusters for item in fleet.items]
        assert not list(invariants.violations(events))
        invariants.expire()
    return invariants


@pytest.mark.parametrize(
    ("event", "is_allowed"),
    [
        (running("west", OLD), True),
        (running("east", OLD), False),
        (running("west", WIKI), False),
        (running("west", replace(OLD, version=4)), False),
        (replace(running("east", NEW), type="DELETED"), False),
        (running("west", OLD, count=1), False),
    ],
    ids=["its target", "other region", "other team", "other commit", "deletion", "lost replicas"],
)
def test_rollback_moves_only_its_layer_in_its_region(event, is_allowed):
    invariants = after_syncs(TEAMS, RELEASED)
    invariants.record_commit(RELEASED.with_override("app/shop", WEST, 0))
    assert any(invariants.violations([event])) != is_allowed


def test_urgent_fix_skips_the_order_only_for_its_team():
    invariants = after_syncs(TEAMS)
    invariants.record_commit(RELEASED)
    invariants.record_commit(RELEASED.with_override("app/shop", WEST, 1))
    (violation,) = invariants.violations(running("west", item) for item in RELEASED.items)
    assert violation.startswith("Deployment wiki/web in west: got a release before")


def test_overridden_region_is_no_proof_even_if_it_runs_the_release():
    invariants = after_syncs(TEAMS)
    invariants.record_commit(RELEASED.with_override("app/shop", EAST, 0))
    invariants.record_commit(RELEASED.with_override("app/shop", EAST, 1))
    (violation,) = invariants.violations([running("east", NEW), running("west", NEW)])
    assert violation.startswith("Deployment shop/web in west: changed to version-2")


@pytest.mark.parametrize(("order", "is_allowed"), [(("east", "west"), True), (("west", "east"), False)])
def test_region_waits_for_its_turn_after_its_override_is_removed(order, is_allowed):
    invariants = after_syncs(TEAMS, TEAMS.with_override("app/shop", WEST, 0))
    invariants.record_commit(RELEASED)
    assert any(invariants.violations(running(cluster, NEW) for cluster in order)) != is_allowed


def test_region_that_was_healthy_before_it_became_unreachable_is_no_proof(invariants):
    assert not commit(invariants, [NEW], running("east", NEW))
    invariants.unreachable.add("east")
    (violation,) = invariants.violations([running("west", NEW)])
    assert "east became unreachable during its soak" in violation
