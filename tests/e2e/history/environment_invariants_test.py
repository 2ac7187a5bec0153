from dataclasses import replace

import pytest

from tests.e2e.history.consent import Event
from tests.e2e.history.environment_commits import Commit, Place, Team
from tests.e2e.history.environment_invariants import EnvironmentInvariants, namespace_of
from tests.fakes.team_fleet import deployment

FIRST = Commit(teams={"shop": Team()})
SECOND = FIRST.with_release("shop", 2)
DEV, STAGING, WEST, NORTH = FIRST.places()
UNAPPROVED = "which nobody has approved"
UNPROVED = "which staging has not run healthily"


def run(invariants, commit, *places: Place, ready=1):
    """Let these places run their part of a commit, and return the violations without their subjects."""
    events = []
    for place in places:
        live = deployment(namespace_of("shop", place.environment), tag=commit.tag("shop", place.environment))
        live["metadata"]["generation"] = live["spec"]["replicas"] = 1
        live["status"] = {
            "observedGeneration": 1,
            "replicas": 1,
            "updatedReplicas": 1,
            "readyReplicas": ready,
        }
        events.append(Event(cluster=place.cluster, type="MODIFIED", object=live))
    return [violation.partition(", ")[2] for violation in invariants.violations(events)]


def merge(invariants, commit, *, approved=False):
    invariants.commits.append(commit)
    if approved:
        invariants.record_approval("shop", commit)
    return commit


@pytest.fixture
def invariants():
    invariants = EnvironmentInvariants()
    assert run(invariants, merge(invariants, FIRST, approved=True), *FIRST.places()) == []
    return invariants


def test_environment_must_not_get_a_release_before_its_predecessor(invariants):
    merge(invariants, SECOND, approved=True)
    assert run(invariants, SECOND, STAGING, ready=0) == ["which dev has not run healthily"]


def test_unhealthy_run_in_the_predecessor_is_no_proof(invariants):
    merge(invariants, SECOND, approved=True)
    assert run(invariants, SECOND, DEV) == run(invariants, SECOND, STAGING, ready=0) == []
    assert run(invariants, SECOND, WEST) == [UNPROVED]


def test_setting_of_production_needs_only_the_unchanged_release_in_staging(invariants):
    commit = merge(invariants, FIRST.with_team("shop", Team(settings={"production": 2})), approved=True)
    assert run(invariants, commit, WEST, NORTH) == []


def test_commit_that_rolls_staging_back_is_no_proof(invariants):
    commit = merge(invariants, FIRST.with_team("shop", Team(settings={"production": 2})), approved=True)
    invariants.commits[-1] = replace(commit, overrides={STAGING: 0})
    assert run(invariants, commit, WEST) == [UNPROVED]


@pytest.mark.parametrize("place", [WEST, NORTH], ids=str)
def test_approval_does_not_cover_a_later_change(invariants, place):
    merge(invariants, SECOND, approved=True)
    later = merge(invariants, FIRST.with_release("shop", 4))
    assert run(invariants, later, DEV, STAGING, place) == [UNAPPROVED]


def test_revert_needs_another_approval(invariants):
    assert run(invariants, merge(invariants, SECOND, approved=True), *SECOND.places()) == []
    assert run(invariants, merge(invariants, FIRST), DEV, STAGING, WEST) == [UNAPPROVED]


def test_frozen_environment_must_not_get_a_release(invariants):
    commit = merge(invariants, replace(SECOND, frozen="staging"))
    assert run(invariants, commit, DEV, STAGING) == ["although the environment is frozen"]


def test_override_excuses_only_its_own_region(invariants):
    merge(invariants, SECOND)
    merge(invariants, replace(SECOND, overrides={WEST: 1}, frozen="production"))
    assert run(invariants, SECOND, WEST) == []
    assert run(invariants, SECOND, NORTH) == [UNPROVED, UNAPPROVED]


def test_override_that_has_ended_excuses_nothing(invariants):
    merge(invariants, replace(FIRST, overrides={WEST: 0}))
    assert run(invariants, merge(invariants, SECOND, approved=True), *SECOND.places()) == []
    assert run(invariants, FIRST, WEST) == ["which no recent commit gives it"]
