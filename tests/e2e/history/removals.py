"""Fixed histories in which objects, teams and regions are removed, and confirmations arrive late.

`Deployment` checks each of them like a random history. A function asserts only what goes beyond that.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from tests.e2e.history.deployment import Deployment
from tests.e2e.history.model import CLAIM, EAST, NAMESPACE, SEPARATE, WEST, Fleet, Item, Pace, PullRequest
from tests.e2e.history.sources import Setup
from tests.e2e.history.testbed import Testbed
from tests.harness import argo
from tests.harness.kubectl import Object
from tests.harness.report import check_equal
from tests.harness.wait import wait_until

_SETUP: Final = Setup(runtime=False, changes_regions=True)
_BOTH: Final = (EAST, WEST)
_SHOP: Final = Item(kind=NAMESPACE, name="shop", owner="manifests/shop")


def _item(kind: str, name: str, owner: str = "manifests/shop") -> Item:
    return Item(kind=kind, namespace=_SHOP.name, name=name, owner=owner)


_WEB: Final = _item("Deployment", "web")
_DATABASE: Final = _item("StatefulSet", "db")
_SCRATCH, _ORDERS = _item(CLAIM, "scratch"), _item(CLAIM, "orders")

_RELEASE_THAT_ALLOWS_FORCE: Final = "709c6304"
"""Later versions reject `Force=true,Replace=true` on a StatefulSet, but a cluster can still have it."""


def _fleet(*items: Item, separate: bool = True) -> Fleet:
    features = frozenset([SEPARATE] if separate else [])
    return Fleet(items=(_SHOP,), features=features).with_items(*items)


def _deploy(testbed: Testbed, fleet: Fleet, release: str = "") -> Deployment:
    return testbed.deploy(fleet, replace(_SETUP, regions=fleet.regions), release=release)


def _merge(deployment: Deployment, fleet: Fleet, pace: Pace = Pace.SYNCED) -> None:
    deployment.merge(PullRequest(fleet=fleet, pace=pace))


def _applications(deployment: Deployment) -> list[Object]:
    return list(deployment.clusters.applications().values())


def _wait_for_message(deployment: Deployment, text: str) -> None:
    """Wait until a sync reports this text, which shows that the history has reached its bad state."""

    def state() -> str:
        return "\n".join(argo.describe(app, app["metadata"]["name"]) for app in _applications(deployment))

    wait_until(f"a sync reports {text!r}", lambda: text in state(), seconds=60, details=state)


def _east_applications(deployment: Deployment) -> dict[str, str]:
    """Return the UIDs of the Applications that sync workloads to the first region, by name."""
    return {
        application["metadata"]["name"]: application["metadata"]["uid"]
        for application in _applications(deployment)
        if application["spec"]["destination"].get("name") == EAST.cluster
    }


def _lost(deployment: Deployment) -> list[str]:
    return sorted(name.path for name in deployment.ledger.lost.values())


def _stale_confirmation(testbed: Testbed) -> None:
    """a confirmation does not approve a removal that a later commit adds to a failing sync"""
    smoke_test = replace(_item("Job", "smoke-test"), hook="PostSync")
    deployment = _deploy(testbed, _fleet(_SCRATCH, _ORDERS, smoke_test))
    _merge(deployment, _fleet(_ORDERS, replace(smoke_test, broken=True)), Pace.HELD)
    _wait_for_message(deployment, "Job was active longer")
    check_equal("deleted after the first confirmation", ["shop/scratch"], _lost(deployment))
    _merge(deployment, _fleet(smoke_test))
    check_equal("deleted after the second confirmation", ["shop/orders", "shop/scratch"], _lost(deployment))


def _stale_confirmation_in_rollout(testbed: Testbed) -> None:
    """a confirmation in a rollout does not approve the removal in the commit that replaces a failing one"""

    def fleet(*items: Item) -> Fleet:
        return replace(_fleet(*items), regions=_BOTH)

    smoke_test = replace(_item("Job", "smoke-test"), hook="PostSync")
    deployment = _deploy(testbed, fleet(_SCRATCH, _ORDERS, smoke_test))
    _merge(deployment, fleet(_ORDERS, replace(smoke_test, broken=True)), Pace.HELD)
    _wait_for_message(deployment, "Job was active longer")
    check_equal("deleted after the first confirmation", ["shop/scratch"], _lost(deployment))
    _merge(deployment, fleet(smoke_test))
    check_equal("deleted in both regions", ["shop/orders"] * 2 + ["shop/scratch"] * 2, _lost(deployment))


def _delete_hook_of_removed_region(testbed: Testbed) -> None:
    """removing a region runs Argo CD's delete hook only there, and the diff reports that as a danger"""
    fleet = _fleet(_WEB, replace(_item("Job", "uninstall"), hook="PreDelete"))
    deployment = _deploy(testbed, replace(fleet, regions=_BOTH))
    _merge(deployment, fleet)
    hook_runs = list(map(str, deployment.ledger.hook_runs))
    check_equal("delete hooks that ran", ["Job shop/uninstall in west"], hook_runs)


def _delete_hook_add_region(testbed: Testbed, *, separate: bool) -> None:
    """adding and removing a second region keeps the first region's Application, and runs no Helm hook"""
    uninstall = replace(_item("Job", "uninstall"), hook="pre-delete")
    fleet = _fleet(_WEB, uninstall, separate=separate)
    deployment = _deploy(testbed, fleet)
    applications = _east_applications(deployment)
    for regions in (_BOTH, (EAST,)):
        _merge(deployment, replace(fleet, regions=regions))
        check_equal("delete hooks that ran", [], deployment.ledger.hook_runs)
        check_equal("Applications of the first region", applications, _east_applications(deployment))


def _delete_hook_on_rename(testbed: Testbed) -> None:
    """renaming both regions at once runs no Helm hook"""
    uninstall = replace(_item("Job", "uninstall"), hook="pre-delete")
    fleet = replace(_fleet(_WEB, uninstall), regions=_BOTH)
    deployment = _deploy(testbed, fleet)
    _merge(deployment, replace(fleet, regions=(replace(EAST, name="e1"), replace(WEST, name="w1"))))
    check_equal("delete hooks that ran", [], deployment.ledger.hook_runs)


def _force_replace_removed(testbed: Testbed) -> None:
    """the diff predicts that removing Force=true,Replace=true recreates a StatefulSet and its claim"""
    database = replace(_DATABASE, deletes_claims=True)
    forced = replace(database, sync_options="Force=true,Replace=true")
    deployment = _deploy(testbed, _fleet(), _RELEASE_THAT_ALLOWS_FORCE)
    # Every sync recreates such a StatefulSet, and Argo CD can sync a new object twice.
    risk = {"severity": "danger", "consequence": "every sync recreates it"}
    places = _fleet().clusters
    deployment.ledger.record_review([{"object": "StatefulSet shop/db", "places": places, "risks": [risk]}])
    deployment.push_directly(_fleet(forced), testbed.code_of(_RELEASE_THAT_ALLOWS_FORCE))
    deployment.sync()
    deployment.ledger.lost.clear()

    _merge(deployment, _fleet(database))
    check_equal("the StatefulSet was recreated", True, "shop/db" in _lost(deployment))


def _kept_claim_in_pruned_namespace(testbed: Testbed) -> None:
    """the diff predicts that a claim with Prune=false is deleted with its Namespace"""
    deployment = _deploy(testbed, _fleet(replace(_ORDERS, sync_options="Prune=false")))
    _merge(deployment, _fleet().without(_SHOP))
    check_equal("deleted", ["shop", "shop/orders"], _lost(deployment))


def _wave_blocks_fix(testbed: Testbed) -> None:
    """a fix gets through a sync that waits for a pending Job"""

    def release(number: int, *, broken: bool = False) -> Fleet:
        migration = replace(_item("Job", f"migrate-{number}", "charts/store"), awaited=True, broken=broken)
        return _fleet(migration, replace(_WEB, owner="charts/store", version=2 * number))

    deployment = _deploy(testbed, release(1))
    _merge(deployment, release(2, broken=True), Pace.HELD)
    _wait_for_message(deployment, "waiting for healthy state of batch/Job/migrate-2")
    _merge(deployment, release(3))


def _prune_last_blocks_fix(testbed: Testbed) -> None:
    """a revert gets through a sync that removes a claim beside an unhealthy StatefulSet"""
    fleet = _fleet(_DATABASE, _SCRATCH)
    deployment = _deploy(testbed, fleet)
    _merge(deployment, _fleet(replace(_DATABASE, broken=True)), Pace.UNCONFIRMED)
    _wait_for_message(deployment, "waiting for")
    deployment.merge(PullRequest(fleet=fleet, reverts=1))
    check_equal("deleted", [], _lost(deployment))


def _move_while_held(testbed: Testbed) -> None:
    """an object that moves away from a team whose rollout is held has one owner at a time"""
    invoices = _item("Deployment", "invoices")
    namespace = replace(_SHOP, owner="manifests/platform")
    settings = _item("ConfigMap", "billing", "manifests/billing")
    fleet = replace(_fleet(namespace, _WEB, invoices, settings), regions=_BOTH)
    deployment = _deploy(testbed, fleet)
    held = fleet.with_items(replace(_WEB, broken=True))
    moved = replace(invoices, owner="manifests/billing", version=2)
    _merge(deployment, held, Pace.HELD)
    _merge(deployment, held.with_items(moved), Pace.HELD)
    deployment.rest(confirms=True)
    _merge(deployment, fleet.with_items(moved))


def _two_regions_to_one(testbed: Testbed, *, separate: bool) -> None:
    """going from two regions to one deletes the removed region's Applications, and keeps the others"""
    fleet = _fleet(_item("ConfigMap", "settings"), separate=separate)
    deployment = _deploy(testbed, replace(fleet, regions=_BOTH))
    applications = _east_applications(deployment)
    _merge(deployment, fleet)
    check_equal("Applications of the first region", applications, _east_applications(deployment))


def _second_region_early(testbed: Testbed) -> None:
    """a new second region waits while the first region is unhealthy"""
    deployment = _deploy(testbed, _fleet(_WEB, separate=False))
    fleet = replace(_fleet(replace(_WEB, version=2), separate=False), regions=_BOTH)
    _merge(deployment, fleet.with_items(replace(_WEB, version=2, broken=True)), Pace.HELD)
    deployment.rest(confirms=True)
    _merge(deployment, fleet)


def _only_hook_remains(testbed: Testbed) -> None:
    """Argo CD prunes the last objects of a team that keeps only a hook"""
    migration = replace(_item("Job", "migrate"), hook="PreSync")
    fleet = _fleet(replace(_SHOP, owner="manifests/platform"), migration)
    deployment = _deploy(testbed, fleet.with_items(_WEB))
    _merge(deployment, fleet)


CASES: Final[dict[str, Callable[[Testbed], None]]] = {
    "stale-confirmation": _stale_confirmation,
    "stale-confirmation-in-rollout": _stale_confirmation_in_rollout,
    "delete-hook-of-removed-region": _delete_hook_of_removed_region,
    "delete-hook-add-region": partial(_delete_hook_add_region, separate=True),
    "delete-hook-add-region-shared": partial(_delete_hook_add_region, separate=False),
    "delete-hook-on-rename": _delete_hook_on_rename,
    "force-replace-removed": _force_replace_removed,
    "kept-claim-in-pruned-namespace": _kept_claim_in_pruned_namespace,
    "wave-blocks-fix": _wave_blocks_fix,
    "prune-last-blocks-fix": _prune_last_blocks_fix,
    "move-while-held": _move_while_held,
    "two-regions-to-one": partial(_two_regions_to_one, separate=True),
    "two-regions-to-one-shared": partial(_two_regions_to_one, separate=False),
    "second-region-early": _second_region_early,
    "only-hook-remains": _only_hook_remains,
}
"""With `-shared`, the teams share one Application."""
