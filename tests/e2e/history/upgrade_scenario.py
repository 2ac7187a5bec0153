"""Check that the upgrade of an unchanged fleet from an earlier release deletes and restarts nothing."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from charts_py.contract.manifest import ObjectId
from tests.e2e.history import sources
from tests.e2e.history.comparison import disturbed
from tests.e2e.history.deployment import Deployment
from tests.e2e.history.model import CLAIM, CRD, CRD_NAME, EAST, SEPARATE, WEST, Fleet, Item, Pace, PullRequest
from tests.e2e.history.sources import Setup
from tests.e2e.history.testbed import SIMULATED, Testbed, open_testbed
from tests.e2e.region_scenario import Suite
from tests.harness import argo
from tests.harness.report import Report, check_equal
from tests.harness.toolchain import BINARIES
from tests.repository import Repository

RELEASE_3_1: Final = "17b25c95"
RELEASE_3_2: Final = "709c6304"
RELEASE_3_3: Final = "d1bf0da9"
RELEASE_3_4: Final = "4319e97c"
RELEASE_3_5: Final = "847cab96"
RELEASE_3_6: Final = "f55ceb4c"
_VERSIONS: Final = {
    RELEASE_3_2: "3.2.0",
    RELEASE_3_3: "3.3.0",
    RELEASE_3_4: "3.4.0",
    RELEASE_3_5: "3.5.0",
    RELEASE_3_6: "3.6.0",
}

_WITH_RUNTIME: Final = Setup()
_WITHOUT_RUNTIME: Final = Setup(runtime=False, changes_regions=True)

_REMAINING: Final = (
    Item(kind="ClusterRoleBinding", name="amber", owner="manifests/blog"),
    Item(kind="ConfigMap", namespace="default", name="amber", owner="manifests/blog"),
    Item(kind="ConfigMap", namespace="default", name="birch", owner="charts/shop"),
)
_LEFT_BEHIND: Final = (
    Item(kind="ClusterRoleBinding", name="birch", owner="manifests/blog"),
    Item(kind="CronJob", namespace="default", name="amber", owner="charts/shop"),
    Item(kind="Namespace", name="cedar", owner="charts/mail"),
    Item(kind="Deployment", namespace="cedar", name="amber", owner="charts/mail"),
    Item(kind=CLAIM, namespace="cedar", name="amber", owner="charts/mail"),
)
"""A cluster-scoped object, the last object of a kind, and a whole chart with its namespace and data."""
_KEYS: Final = {(EAST.cluster, ObjectId.of(sources.manifest(item))) for item in _LEFT_BEHIND}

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
    _run_unchanged(suite, report, "upgrade-teams", [RELEASE_3_6])


def run_older_upgrades(suite: Suite, report: Report) -> None:
    report.simulated.update(SIMULATED)
    _run_unchanged(suite, report, "older-upgrade-teams", [RELEASE_3_5, RELEASE_3_4, RELEASE_3_3, RELEASE_3_2])
    _run_from_3_1(suite, report)


def _run_unchanged(suite: Suite, report: Report, testbed_name: str, releases: Sequence[str]) -> None:
    with open_testbed(suite, testbed_name, _WITHOUT_RUNTIME) as testbed:
        for release in releases:
            _run_team_layouts(testbed, report, release)

    # A testbed cannot remove the runtime, so each release needs a new one.
    for release in releases:
        with open_testbed(suite, f"upgrade-runtime-{release}", _WITH_RUNTIME) as testbed:
            report.step(
                _step_name(release, "the runtime in one region"),
                partial(_check_unchanged, testbed, release, Fleet(items=_WITH_DELETE_HOOKS), _WITH_RUNTIME),
            )


def _run_team_layouts(testbed: Testbed, report: Report, release: str) -> None:
    def check(condition: str, fleet: Fleet, setup: Setup = _WITHOUT_RUNTIME) -> None:
        report.step(_step_name(release, condition), partial(_check_unchanged, testbed, release, fleet, setup))

    shared = Fleet(items=_WITH_DELETE_HOOKS)
    separate = replace(shared, features=frozenset([SEPARATE]))
    check("separate Applications in one region", separate)
    check("separate Applications in two regions", replace(separate, regions=(EAST, WEST)))
    check("shared Applications in two regions", replace(shared, regions=(EAST, WEST)))
    # Earlier releases require the installation before the merge.
    if release in (RELEASE_3_4, RELEASE_3_5, RELEASE_3_6):
        version = _VERSIONS[release]
        report.step(
            f"upgrade: from {version}, with argocd/install/ applied after the merge, nothing is deleted",
            partial(_check_late_installation, testbed, release, replace(separate, regions=(EAST, WEST))),
        )
    check("an Argo CD in the cluster", shared, replace(_WITHOUT_RUNTIME, mode="per-cluster"))


def _step_name(release: str, condition: str) -> str:
    return f"upgrade: from {_VERSIONS[release]}, with {condition}, nothing is deleted or restarted"


def _check_unchanged(testbed: Testbed, release: str, fleet: Fleet, setup: Setup) -> None:
    deployment = testbed.deploy(fleet, replace(setup, regions=fleet.regions), release=release)
    deployment.terminates_syncs = False
    deployment.wait_until("the Applications are Healthy", lambda: _is_healthy(deployment))
    before = object_uids(deployment)
    deployment.merge(PullRequest(fleet=fleet))
    check_equal("objects that were deleted or replaced", set(), before - object_uids(deployment))
    check_equal("delete hooks that ran", [], deployment.ledger.hook_runs)
    check_equal("pod templates that changed", 0, deployment.effects["rolling restart"])


def _check_late_installation(testbed: Testbed, release: str, fleet: Fleet) -> None:
    deployment = testbed.deploy(fleet, replace(_WITHOUT_RUNTIME, regions=fleet.regions), release=release)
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


def _run_from_3_1(suite: Suite, report: Report) -> None:
    """Check that the upgrade deletes none of the objects that 3.1.0 never pruned."""
    report.simulated["Leftovers of 3.1.0"] = "the test narrows the AppProjects before Argo CD can prune"
    with open_testbed(suite, "upgrade", _WITH_RUNTIME) as testbed:
        first_step = "upgrade: with 3.1.0, removed objects stay in the cluster"
        deployment = report.step_with_result(first_step, lambda: _leave_objects_behind(testbed))
        if deployment is None:
            return
        upgrade_step = "upgrade: the upgrade deletes none of them, and novacron diff predicts its effects"
        report.step(upgrade_step, lambda: _check_kept(deployment, Fleet(items=_REMAINING)))
        report.step(
            "upgrade: novacron leftovers lists exactly these objects",
            lambda: _check_listed(deployment),
            needs=upgrade_step,
        )
        report.step(
            "upgrade: the next removal is pruned, and they still stay",
            lambda: _check_kept(deployment, Fleet(items=_REMAINING[1:])),
            needs=upgrade_step,
        )


def _leave_objects_behind(testbed: Testbed) -> Deployment:
    deployment = testbed.deploy(Fleet(items=(*_REMAINING, *_LEFT_BEHIND)), _WITH_RUNTIME, release=RELEASE_3_1)
    clusters = deployment.clusters
    # Version 3.1.0 leaves objects behind only if Argo CD happens to update the AppProjects first.
    with clusters.supervisor.killed(argo.CONTROLLER), clusters.supervisor.killed(argo.CACHE):
        deployment.push_directly(Fleet(items=_REMAINING), testbed.code_of(RELEASE_3_1))
        for manifest in deployment.tree.values():
            if manifest["kind"] == "AppProject":
                patch = json.dumps([{"op": "replace", "path": "/spec", "value": manifest["spec"]}])
                project = ("appproject", manifest["metadata"]["name"], "--namespace", argo.NAMESPACE)
                clusters.hub.kubectl("patch", *project, "--type=json", "--patch", patch)
    deployment.left |= _KEYS
    deployment.sync()
    check_equal("objects that were pruned", set(), _KEYS - deployment.state.live.keys())
    return deployment


def _check_kept(deployment: Deployment, fleet: Fleet) -> None:
    leftovers = {key: deployment.state.live[key] for key in _KEYS}
    deployment.merge(PullRequest(fleet=fleet))
    check_equal("changes", [], list(disturbed(leftovers, deployment.state.live)))


def _check_listed(deployment: Deployment) -> None:
    result = Repository(root=deployment.repository.root).novacron(
        "leftovers",
        "--json",
        KUBECONFIG=str(deployment.clusters.hub.kubeconfig),
        PATH=f"{BINARIES}:/usr/bin:/bin",
    )
    listed = [entry["object"] for entry in json.loads(result.stdout)["leftovers"]]
    check_equal("leftovers", sorted(str(identity) for _, identity in _KEYS), sorted(listed))
