from datetime import UTC, datetime

import pytest

from charts_py.contract import labels
from charts_py.contract.argocd import records
from charts_py.fleet.merge import deep_merge
from charts_py.hub import report
from charts_py.hub.files import read_hub_files
from charts_py.hub.pending_changes import PendingChanges
from charts_py.hub.progress import RolloutId, find_rollouts
from tests.fakes.argocd_hub import healthy_status
from tests.fakes.live_applications import EARLIER
from tests.fakes.ordered_fleet import OrderedFleet
from tests.fakes.team_fleet import config_map

pytestmark = pytest.mark.slow

SHOP = RolloutId("production", "app/shop")


@pytest.fixture
def fleet(tmp_path):
    fleet = OrderedFleet.create(tmp_path)
    fleet.set_environment("production", ["east", "west"], after="staging", approval=True)
    fleet.release("shop", "1", extra=[config_map("default", "old")])
    return fleet


def read(fleet, newest, record="Synced", **running):
    """Return the shop's rollout when Argo CD sees `newest`. `running` has the commit of each environment."""
    generated = read_hub_files(fleet.root).applications
    live = []
    for application in generated:
        own_labels = application["metadata"]["labels"]
        is_region = labels.REGION in own_labels
        commit = running.get(own_labels.get(labels.ENVIRONMENT)) if is_region else newest
        if commit:
            source = {"targetRevision": commit, "name": "running"}
            applied = deep_merge(application, {"metadata": {"uid": "1"}, "spec": {"source": source}})
            resources = [{"name": "a", "status": "OutOfSync"}, {"kind": records.KIND, "status": record}]
            status = healthy_status(applied, EARLIER) | {"resources": resources}
            live.append(applied | {"status": status})

    rollouts = find_rollouts(generated, live, datetime.now(UTC))
    pending = PendingChanges(fleet.root, "hub")
    (rollout,) = (each for each in rollouts if each.identity == SHOP)
    return pending.with_change(rollout, rollouts), pending.problems


def test_change_keeps_its_id_and_age_until_its_own_layer_changes(fleet):
    running = dict.fromkeys(("staging", "production"), fleet.commit())
    fleet.release("shop", "2")
    release = fleet.commit()
    rollout, _ = read(fleet, release, **running)
    assert report.approval_lines([rollout])[0].splitlines()[1:] == [
        "  ConfigMap default/old: deleted",
        "  ConfigMap default/shop: updated",
        "  To approve it, run: novacron approve --environment production --layer app/shop --change "
        f"{rollout.change.id} --context hub",
    ]

    fleet.release("search", "1")
    fleet.release("shop", "3", "staging")
    later = read(fleet, fleet.commit(), **running)[0].change
    assert (later.id, later.commit) == (rollout.change.id, release)

    fleet.release("shop", "3")
    assert read(fleet, fleet.commit(), **running)[0].change.id != rollout.change.id


def test_change_dates_from_its_approval_setting_and_keeps_that_age_through_other_settings(fleet):
    def configure(**argocd):
        fleet.set_environment("production", ["east", "west"], after="staging", **argocd)
        return fleet.commit()

    running = dict.fromkeys(("staging", "production"), configure())
    fleet.release("shop", "2")
    fleet.commit()
    first = configure(approval=True)
    weekend = {"name": "weekend", "start": "Fri 16:00", "end": "Mon 08:00", "timeZone": "UTC"}
    configure(approval=True, freezes=[weekend])
    newest = configure(approval=True, soak="1m")
    assert read(fleet, newest, **running)[0].change.commit == first


def test_without_mutating_policies_a_first_release_can_be_approved_only_after_stagings_record(fleet):
    fleet.set_environment("production", ["east", "west"], after="staging", kubernetes="1.35")
    commit = fleet.commit()
    assert read(fleet, commit, "OutOfSync", staging=commit)[0].change is None
    assert set(read(fleet, commit, staging=commit)[0].change.objects.values()) == {"created"}


def test_rollout_whose_record_the_hub_does_not_know_waits_for_connect(fleet):
    commit = fleet.commit()
    rollout, _ = read(fleet, commit, "Unknown", staging=commit, production=commit)
    assert "Run `novacron connect`" in rollout.obstacle.reason


def test_commit_that_cannot_be_fetched_is_reported(fleet):
    commit = fleet.commit()
    rollout, problems = read(fleet, "1" * 40, staging=commit, production=commit)
    assert rollout.change is None
    assert "lacks commit 11111111" in problems[SHOP].problem
