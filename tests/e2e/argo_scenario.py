"""Test a real Argo CD hub that syncs each pushed commit to the clusters of all regions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field

import yaml

from charts_py.contract import names
from tests.docs.doc_examples import examples
from tests.e2e.argo_fleet import LAYERS, ArgoFleet, all_applications, region_applications
from tests.e2e.region_scenario import Suite
from tests.e2e.rollout_records import publish_record_schema
from tests.harness import apply, argo
from tests.harness.control_plane import ControlPlane
from tests.harness.fake_metrics_api import FakeMetricsApi
from tests.harness.kubectl import Kubectl, Object, as_list
from tests.harness.region_tree import read_regions
from tests.harness.report import CheckError, Report, check_contains, check_equal
from tests.harness.wait import wait_until

ROLLOUT_TIMEOUT_SECONDS = 900
HEAL_TIMEOUT_SECONDS = 300

STAGED_ENVIRONMENT = "production"
"""The environment whose regions are updated one after another."""

EXISTING_SETTINGS = {"statusbadge.enabled": "false"}
"""Entries that an administrator had already set in `argocd-cm`."""

LATE_CRD = "verticalpodautoscalers.autoscaling.k8s.io"
"""A CRD that is installed in one cluster only after the first sync."""

MEMBERS = 3
"""The consensus size that the test sets in place of the operator."""


@dataclass(frozen=True, kw_only=True)
class RegionCluster:
    """A region's cluster. `name` is its name in the fleet file, and therefore in Argo CD."""

    name: str
    plane: ControlPlane
    metrics: FakeMetricsApi

    @property
    def kubectl(self) -> Kubectl:
        return self.plane.kubectl


@dataclass(frozen=True, kw_only=True)
class HubContext:
    """State shared by the steps. `clusters` is keyed by `<environment>-<region>`."""

    fleet: ArgoFleet
    argo: argo.Argo
    clusters: Mapping[str, RegionCluster]

    def rollouts(self, revision: str) -> list[RolloutTracker]:
        (environment,) = (each for each in self.fleet.environments if each.name == STAGED_ENVIRONMENT)
        return [
            RolloutTracker(names=region_applications(environment, layer), revision=revision)
            for layer in LAYERS
        ]


@dataclass(frozen=True, kw_only=True)
class RolloutTracker:
    """Checks that one layer of an environment reaches a commit region by region, in fleet file order.

    `done` holds the Applications that were observed Synced and Healthy at that commit.
    """

    names: Sequence[str]
    revision: str
    done: set[str] = field(default_factory=set)

    def observe(self, applications: Mapping[str, Object]) -> None:
        """Record one snapshot of the Applications.

        Raises:
            CheckError: A region started before an earlier region had finished.
        """
        for position, name in enumerate(self.names):
            application = applications.get(name)
            if not application or application["spec"]["source"].get("targetRevision") != self.revision:
                continue
            if argo.is_settled(application, self.revision):
                self.done.add(name)
            if unfinished := [ahead for ahead in self.names[:position] if ahead not in self.done]:
                message = f"{name} was given {self.revision[:8]}"
                raise CheckError(f"{message} while {', '.join(unfinished)} did not run it yet")


def run_argo(suite: Suite, report: Report) -> None:
    with suite.supervisor.scope(), ExitStack() as stack:
        setup_step = "hub: Argo CD and a cluster for each region are up"
        context = report.step_with_result(setup_step, lambda: _start(suite, report, stack))
        if context:
            _run_steps(context, report)


def _start(suite: Suite, report: Report, stack: ExitStack) -> HubContext:
    fleet = ArgoFleet.create(suite.supervisor.directory / "fleet")
    environments = fleet.environments
    trees = {tree.name: tree for tree in read_regions(fleet.repository.root / "generated")}
    hub = suite.start_cluster("hub", controllers=False)
    clusters: dict[str, RegionCluster] = {}
    for environment in environments:
        for region in environment.regions:
            name = f"{environment.name}-{region.name}"
            plane = suite.start_cluster(f"argo-{name}")
            metrics = suite.prepare_cluster(plane, trees[name], report, stack)
            clusters[name] = RegionCluster(name=region.cluster, plane=plane, metrics=metrics)
    crds = suite.all_crds(hub, report).in_groups({"argoproj.io"})
    argocd = argo.start_argo(suite.supervisor, hub.kubectl, crds, EXISTING_SETTINGS)
    hub.kubectl.apply([argo.cluster_secret(cluster.name, cluster.plane) for cluster in clusters.values()])
    return HubContext(fleet=fleet, argo=argocd, clusters=clusters)


def _run_steps(context: HubContext, report: Report) -> None:
    missing_addon_step = "argo: a missing add-on blocks neither the core layer nor the other add-ons"
    first_sync_step = (
        "argo: three `kubectl apply -f` and a push: all Applications Synced and Healthy, region by region"
    )
    revision = report.step_with_result(missing_addon_step, lambda: _first_push(context)) or ""
    report.step(first_sync_step, lambda: _wait_for_rollout(context, revision), needs=missing_addon_step)
    for name, action in {
        "`argocd app sync novacron-core`": _check_manual_sync,
        "replica counts set by the operator and the HPA are preserved": _check_scaled_replicas_preserved,
        "one changed fleet value syncs just its Applications, region by region": _check_single_value_change,
        "self-heal reverts a manual edit": _check_self_heal,
        "a second fleet cannot overwrite the first": _check_second_fleet_rejected,
        "objects removed from the fleet are pruned": _check_prune,
        "everything is still Synced after two more polls": _check_stays_synced,
    }.items():
        report.step(f"argo: {name}", lambda action=action: action(context), needs=first_sync_step)


def _first_push(context: HubContext) -> str:
    """Sync to a cluster that lacks the Vertical Pod Autoscaler CRD, then install the CRD.

    Return the commit.
    """
    (cluster,) = [each for name, each in context.clusters.items() if not name.startswith(STAGED_ENVIRONMENT)]
    crd = cluster.kubectl.get("crd", LATE_CRD)
    cluster.kubectl("delete", "crd", LATE_CRD)
    revision = context.fleet.git.push("first")
    kubectl = context.argo.kubectl
    (commands,) = examples("docs/reference/argocd-files.md", "novacron-core.yaml")
    kubectl.shell(f"cd {context.fleet.repository.root}\n{commands}")
    publish_record_schema(kubectl)
    settings = kubectl.get("configmap", "argocd-cm", "-n", argo.NAMESPACE)["data"]
    if not EXISTING_SETTINGS.items() <= settings.items():
        raise CheckError(f"existing settings were lost; only {sorted(settings)} are left")

    def velero_objects_exist() -> bool:
        args = ("schedules.velero.io", names.HOURLY_BACKUP, "-n", names.VELERO_NAMESPACE)
        return cluster.kubectl.find(*args) is not None

    wait_until(
        "the Velero objects, which sync last",
        velero_objects_exist,
        seconds=ROLLOUT_TIMEOUT_SECONDS,
        interval=1,
    )
    # Drop the metadata and status that the API server had assigned to the deleted CRD.
    metadata = {"name": LATE_CRD, "annotations": crd["metadata"].get("annotations", {})}
    body = {key: crd[key] for key in ("apiVersion", "kind", "spec")}
    apply.apply_crds(cluster.kubectl, [{**body, "metadata": metadata}])
    return revision


def _wait_for_rollout(context: HubContext, revision: str) -> None:
    """Wait until all Applications are at `revision`, and check the order of the regions on every poll."""
    rollouts = context.rollouts(revision)
    expected = all_applications(context.fleet.environments)

    def pending() -> list[str]:
        current = context.argo.applications()
        for rollout in rollouts:
            rollout.observe(current)
        return [
            argo.describe(current.get(name), name)
            for name in expected
            if name not in current or not argo.is_settled(current[name], revision)
        ]

    # Poll slowly: each poll uses as much CPU as a sync.
    description = f"every Application at {revision[:8]}, Synced and Healthy"
    wait_until(
        description,
        lambda: not pending(),
        seconds=ROLLOUT_TIMEOUT_SECONDS,
        details=lambda: "\n".join(pending()),
        interval=1,
    )
    for rollout in rollouts:
        check_equal("Applications observed at the revision", set(rollout.names), rollout.done)


def _check_manual_sync(context: HubContext) -> None:
    root = names.argocd_application("core")
    before = context.argo.application(root)["status"]["operationState"]["startedAt"]
    context.argo.cli("app", "sync", root)
    state = context.argo.application(root)["status"]["operationState"]
    if state["phase"] != "Succeeded" or state["startedAt"] == before:
        raise CheckError(f"{root}: {state['phase']} {state.get('message', '')}")


def _check_scaled_replicas_preserved(context: HubContext) -> None:
    """Check that Argo CD neither reports nor reverts the replica counts that the operator and the HPA set."""
    ((name, cluster),) = [(n, c) for n, c in context.clusters.items() if not n.startswith(STAGED_ENVIRONMENT)]
    apply.scale_consensus(cluster.kubectl, MEMBERS)
    floor = _replicas(cluster, "deployment", names.API)
    cluster.metrics.cpu *= 2

    def scaled() -> bool:
        return _replicas(cluster, "deployment", names.API) > floor

    wait_until("the HPA adds API pods", scaled, seconds=HEAL_TIMEOUT_SECONDS)
    # Restore the load, so that the replica count stays constant while the test observes Argo CD.
    cluster.metrics.cpu /= 2
    application = f"{names.PRODUCT}-{name}-core"
    context.argo.wait_until_settled([application], seconds=HEAL_TIMEOUT_SECONDS)
    _wait_for_next_poll(context, [application])
    context.argo.cli("app", "sync", application)
    context.argo.wait_until_settled([application], seconds=HEAL_TIMEOUT_SECONDS)
    _wait_for_next_poll(context, [application])
    if _replicas(cluster, "deployment", names.API) <= floor:
        raise CheckError(f"Argo CD scaled the API back to {floor} replicas")
    if _replicas(cluster, "statefulset", names.CONSENSUS) != MEMBERS:
        raise CheckError("Argo CD changed the number of consensus members")
    for kind, workload in (("deployment", names.API), ("statefulset", names.CONSENSUS)):
        if "argocd-controller" in _owners_of_replicas(cluster, kind, workload):
            raise CheckError(f"Argo CD took ownership of {workload}'s replicas")


def _owners_of_replicas(cluster: RegionCluster, kind: str, name: str) -> set[str]:
    args = (kind, name, "-n", names.NAMESPACE, "--show-managed-fields")
    entries = cluster.kubectl.get(*args)["metadata"]["managedFields"]
    return {entry["manager"] for entry in entries if "f:replicas" in entry["fieldsV1"].get("f:spec", {})}


def _replicas(cluster: RegionCluster, kind: str, name: str) -> int:
    replicas: int = cluster.kubectl.get(kind, name, "-n", names.NAMESPACE)["spec"]["replicas"]
    return replicas


def _check_single_value_change(context: HubContext) -> None:
    context.fleet.repository.change(
        f"fleet/{STAGED_ENVIRONMENT}.yaml", "compressionLevel: 9", "compressionLevel: 8"
    )
    changed = {
        path for path in context.fleet.synth() if path.startswith("generated/") and path.endswith(".yaml")
    }
    expected = {_application_of(path) for path in changed}
    before = _operation_start_times(context)
    revision = context.fleet.git.push("second")
    _wait_for_rollout(context, revision)
    regions = {
        name for e in context.fleet.environments for layer in LAYERS for name in region_applications(e, layer)
    }
    synced = {
        name for name, started in _operation_start_times(context).items() if started != before[name]
    } & regions
    check_equal("Applications that were synced", sorted(expected), sorted(synced))


def _application_of(path: str) -> str:
    _, environment, region, layer, *_ = path.split("/")
    return names.region_application(environment, region, layer)


def _operation_start_times(context: HubContext) -> dict[str, str]:
    return {
        name: application["status"].get("operationState", {}).get("startedAt", "")
        for name, application in context.argo.applications().items()
    }


def _check_self_heal(context: HubContext) -> None:
    """Check that Argo CD restores a manually changed image and a deleted object."""
    cluster, *_ = context.clusters.values()
    kubectl, namespace_args = cluster.kubectl, ("-n", names.NAMESPACE)
    budget = ("poddisruptionbudget", names.API, *namespace_args)

    def image() -> str:
        deployment = kubectl.get("deployment", names.API, *namespace_args)
        return str(deployment["spec"]["template"]["spec"]["containers"][0]["image"])

    before = image()
    kubectl("set", "image", f"deployment/{names.API}", f"{names.API_CONTAINER}=edited:1", *namespace_args)
    kubectl("delete", *budget)

    def healed() -> bool:
        return image() == before and kubectl.find(*budget) is not None

    wait_until(f"{cluster.name} is healed", healed, seconds=HEAL_TIMEOUT_SECONDS)


def _check_second_fleet_rejected(context: HubContext) -> None:
    """Check that objects of another fleet cannot overwrite those of the fleet that the hub manages."""
    kubectl, file = context.argo.kubectl, context.fleet.repository.root / "argocd/novacron-core.yaml"
    objects = list(yaml.safe_load_all(file.read_text()))
    repo_url = next(manifest for manifest in objects if manifest["kind"] == "Application")["spec"]["source"][
        "repoURL"
    ]
    other_url = "https://git.example/another-fleet.git"
    for manifest in objects:
        other = yaml.safe_load(yaml.safe_dump(manifest).replace(repo_url, other_url))
        stderr = kubectl.error_output("apply", "--dry-run=server", "-f", "-", stdin=as_list([other]))
        check_contains(f"this Argo CD already manages the fleet in {repo_url}", stderr)
        check_contains(f"kubectl delete -n argocd {manifest['kind']} {manifest['metadata']['name']}", stderr)
        changed = yaml.safe_load(yaml.safe_dump(manifest))
        changed["metadata"]["labels"]["team"] = "platform"
        kubectl("apply", "--dry-run=server", "-f", "-", stdin=as_list([changed]))


def _check_prune(context: HubContext) -> None:
    def recommenders() -> set[str]:
        args = ("verticalpodautoscaler", names.API_VPA, "-n", names.NAMESPACE)
        return {name for name, cluster in context.clusters.items() if cluster.kubectl.find(*args)}

    if recommenders() != set(context.clusters):
        raise CheckError(f"only {recommenders()} have the object to be pruned")
    context.fleet.repository.change("fleet/staging.yaml", "recommender: true", "recommender: false")
    context.fleet.synth()
    revision = context.fleet.git.push("third")
    _wait_for_rollout(context, revision)
    expected = {name for name in context.clusters if name.startswith(STAGED_ENVIRONMENT)}
    if recommenders() != expected:
        raise CheckError(
            f"it is still in {recommenders() - expected}, and gone from {expected - recommenders()}"
        )


def _check_stays_synced(context: HubContext) -> None:
    expected = all_applications(context.fleet.environments)
    for _ in range(2):
        _wait_for_next_poll(context, expected)
    unknown = context.argo.applications().keys() - set(expected)
    if unknown:
        raise CheckError(f"unexpected Applications: {sorted(unknown)}")


def _wait_for_next_poll(context: HubContext, applications: list[str]) -> None:
    """Wait until Argo CD has compared the Applications again, and all are Synced and Healthy."""
    before = {name: context.argo.application(name)["status"]["reconciledAt"] for name in applications}

    def compared() -> bool:
        current = context.argo.applications()
        return all(current[name]["status"]["reconciledAt"] != before[name] for name in applications)

    wait_until("the next poll", compared, seconds=HEAL_TIMEOUT_SECONDS)
    # A comparison can trigger a sync. That is acceptable as long as the sync finishes.
    context.argo.wait_until_settled(applications, seconds=HEAL_TIMEOUT_SECONDS)
