from dataclasses import replace

import pytest
import yaml

from tests.e2e.history.clusters import read_tree
from tests.e2e.history.comparison import Snapshot, differences_from_git
from tests.e2e.history.expected_state import ExpectedState
from tests.e2e.history.model import CLAIM, EAST, WEST, Target
from tests.e2e.history.pull_requests import FleetRepository
from tests.e2e.history.sources import generated_directory, manifest
from tests.e2e.history.team_fleets import HUB, team_fleet, team_item
from tests.e2e.history.timeline import Timeline
from tests.harness.git_repository import GitRepository

FIRST = team_fleet(["shop", "shop-2"])
SECOND = team_fleet(["shop", "shop-2"], 1).with_items(team_item("shop", CLAIM, "data"))
ROLLED_BACK = SECOND.with_override("app/shop", EAST, 0)
OVERRIDDEN, HELD = Target("app/shop", EAST), Target("app/shop", WEST)


@pytest.fixture
def expected(tmp_path):
    repository = FleetRepository(git=GitRepository(tmp_path), setup=HUB)
    expected = ExpectedState(repository=repository, timeline=Timeline())
    for fleet in (FIRST, SECOND, ROLLED_BACK):
        for region in fleet.regions:
            for item in fleet.items:
                directory = repository.root / generated_directory(Target(fleet.layer_of(item.owner), region))
                directory.mkdir(parents=True, exist_ok=True)
                (directory / f"{item.kind}.yaml").write_text(yaml.safe_dump(manifest(item)))
        repository.commits.append(repository.git.push("Change the fleet"))
        expected.timeline.record_commit(fleet)
        expected.record_commit(read_tree(repository.root, fleet))
    return expected


def test_region_that_ignores_its_override_differs_from_the_expected_state(expected):
    *_, newest = expected.trees.values()
    before, after = Snapshot(tree=newest, live=newest), Snapshot(tree=expected.tree, live=newest)
    assert {line.partition(":")[0] for line in differences_from_git(before, after, ())} == {
        "Deployment.apps shop/web in east",
        "PersistentVolumeClaim shop/data in east",
    }


def test_only_a_held_region_can_be_found_at_another_commit_and_only_at_one_from_before_the_hold(expected):
    def is_accepted(target, commit):
        revision = expected.repository.commits[commit]
        application = {"spec": {"source": {"path": generated_directory(target), "targetRevision": revision}}}
        expected.observe(application)
        return expected.pinned_revision(application) == revision

    assert not is_accepted(OVERRIDDEN, 1)
    assert not is_accepted(HELD, 2)
    assert not expected.undelivered()

    assert is_accepted(HELD, 0)
    undelivered = {(cluster, identity.name) for cluster, identity in expected.undelivered()}
    assert undelivered == {("west", "web"), ("west", "data")}

    expected.timeline.record_sync()
    assert not is_accepted(HELD, 1)


@pytest.mark.parametrize("change", [{"wave_sizes": (2,)}, {"lost": (EAST,)}])
def test_override_in_the_same_wave_or_in_a_lost_region_holds_nothing(change):
    assert ROLLED_BACK.holds(HELD)
    assert not replace(ROLLED_BACK, **change).holds(HELD)
