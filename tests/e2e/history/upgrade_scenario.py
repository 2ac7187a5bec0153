"""Check that the upgrade of an unchanged fleet from the last release deletes and restarts nothing."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from charts_py.contract.manifest import ObjectId
from tests.e2e.history.deployment import Deployment
from tests.e2e.history.model import CLAIM, CRD, CRD_NAME, EAST, SEPARATE, WEST, Fleet, Item, Pace, PullRequest
from tests.e2e.history.sources import Setup
from tests.e2e.history.testbed import SIMULATED, Testbed, open_testbed
from tests.e2e.region_scenario import Suite
from tests.harness import argo
from tests.harness.report import Report, check_equal

LAST_RELEASE: Final = "6623c6fd4"
"""The commit of 3.7.0."""

_WITH_RUNTIME: Final = Setup()
_WITHOUT_RUNTIME: Final = Setup(runtime=False, changes_regions=True)

_in_chart: Final = partial(Item, namespace="default", owner="helm/storage")
_WITH_DELETE_HOOKS: Final = (
    _in_chart(kind="Deployment", name="manager", replicas=2),
    _in_chart(kind="StatefulSet", name="volumes", deletes_claims=True),
    _in_chart(kind="Job", name="uninstall", hook="pre-delete"),
    _in_chart(kind="Job", name="clean-up", hook="post-delete"),
    Item(kind=CRD, name=CRD_NAME, owner="manifests/blog"),
    Item(kind="Namespace", name="blog", owner="manifests/blog"),
    Item(
        kind="Deployment", namespace="blog", name="web", owner="manifests/blog", replicas=3, autoscaled=True
    ),
    Item(kind=CLAIM, namespace="blog", name="uploads", owner="manifests/blog"),
    Item(kind="Job", namespace="blog", name="farewell", owner="manifests/blog", hook="PreDelete"),
)
"""A Helm chart with Helm's delete hooks, and custom manifests with one of Argo CD's."""


class LiveObject(NamedTuple):
    cluster: str
    name: str
    uid: str


def run_upgrade(suite: Suite, report: Report) -> None:
    report.simulated.update(SIMULATED)
    with open_testbed(suite, "upgrade-teams", _WITHOUT_RUNTIME) as testbed:
        _run_team_layouts(testbed, report)

    with open_testbed(suite, "upgrade-runtime", _WITH_RUNTIME) as testbed:
        report.step(
            _step_name("the runtime in one region"),
            partial(_check_unchanged, testbed, Fleet(items=_WITH_DELETE_HOOKS), _WITH_RUNTIME),
        )


def _run_team_layouts(testbed: Testbed, report: Report) -> None:
    def check(condition: str, fleet: Fleet, setup: Setup = _WITHOUT_RUNTIME) -> None:
        report.step(_step_name(condition), partial(_check_unchanged, testbed, fleet, setup))

    shared = Fleet(items=_WITH_DELETE_HOOKS)
    separate = replace(shared, features=frozenset([SEPARATE]))
    check("separate Applications in one region", separate)
    check("separate Applications in two regions", replace(separate, regions=(EAST, WEST)))
    check("shared Applications in two regions", replace(shared, regions=(EAST, WEST)))
    report.step(
        "upgrade: with argocd/install/ applied after the merge, nothing is deleted",
        partial(_check_late_installation, testbed, replace(separate, regions=(EAST, WEST))),
    )
    check("an Argo CD in the cluster", shared, replace(_WITHOUT_RUNTIME, mode="per-cluster"))


def _step_name(condition: str) -> str:
    return f"upgrade: with {condition}, nothing is deleted or restarted"


def _check_unchanged(testbed: Testbed, fleet: Fleet, setup: Setup) -> None:
    deployment = testbed.deploy(fleet, replace(setup, regions=fleet.regions), release=LAST_RELEASE)
    deployment.terminates_syncs = False
    deployment.wait_until("the Applications are Healthy", lambda: _is_healthy(deployment))
    before = object_uids(deployment)
    deployment.merge(PullRequest(fleet=fleet))
    check_equal("objects that were deleted or replaced", set(), before - object_uids(deployment))
    check_equal("delete hooks that ran", [], deployment.ledger.hook_runs)
    check_equal("pod templates that changed", 0, deployment.effects["rolling restart"])


def _check_late_installation(testbed: Testbed, fleet: Fleet) -> None:
    deployment = testbed.deploy(fleet, replace(_WITHOUT_RUNTIME, regions=fleet.regions), release=LAST_RELEASE)
    deployment.terminates_syncs = deployment.administrator.installs_before_merge = False
    deployment.wait_until("the Applications are Healthy", lambda: _is_healthy(deployment))
    before = object_uids(deployment)

    deployment.merge(PullRequest(fleet=fleet, pace=Pace.UNSEEN))
    upgrade = deployment.clusters.git.head
    deployment.wait_until("every region has the upgrade", lambda: _is_healthy(deployment, upgrade))
    deployment.sync()
    deployment.merge(PullRequest(fleet=fleet))  # the first commit that the new policies see
    check_equal("objects that were deleted or replaced", set(), before - object_uids(deployment))


def _is_healthy(deployment: Deployment, revision: str | None = None) -> bool:
    return all(argo.is_settled(each, revision) for each in deployment.clusters.applications().values())


def object_uids(deployment: Deployment) -> set[LiveObject]:
    """Return the pods, the claims, the objects in Git and their Applications."""
    examples = {key: manifest for key, manifest in deployment.tree.items() if key[1].kind != "ApplicationSet"}
    for cluster in deployment.clusters.region_planes:
        for kind in ("Pod", CLAIM):
            example = {"apiVersion": "v1", "kind": kind, "metadata": {"name": "example"}}
            examples[cluster, ObjectId.of(example)] = example
    return {
        LiveObject(cluster, str(identity), live["metadata"]["uid"])
        for (cluster, identity), live in deployment.clusters.read_live(examples).items()
        if "deletionTimestamp" not in live["metadata"]
    }
