"""The real Argo CD: a hub that delivers what is pushed to the clusters of all regions."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field

import yaml

from charts_py.contract import names
from tests.e2e import apply, argo
from tests.e2e.argo_fleet import PARTS, ArgoFleet, all_applications, region_applications
from tests.e2e.control_plane import ControlPlane
from tests.e2e.fake_metrics_api import MetricsApi
from tests.e2e.kubectl import Kubectl, Object, as_list
from tests.e2e.region_scenario import Site
from tests.e2e.region_tree import read_regions
from tests.guide_examples import example
from tests.harness.report import CheckError, Report, check_same, check_says
from tests.harness.wait import until

ROUND_SECONDS = 900
HEAL_SECONDS = 300

CANARY = "production"
"""The environment whose regions wait for each other."""

SETTINGS = {"statusbadge.enabled": "false"}
"""What whoever installed Argo CD had set."""

LATE_ADD_ON = "verticalpodautoscalers.autoscaling.k8s.io"
"""A definition that one cluster gets only after everything else."""

MEMBERS = 3
"""What the operator is said to have scaled consensus to."""


@dataclass(frozen=True, kw_only=True)
class Cluster:
    """A region's cluster. `name` is what the fleet file and so Argo CD call it."""

    name: str
    plane: ControlPlane
    metrics: MetricsApi

    @property
    def kubectl(self) -> Kubectl:
        return self.plane.kubectl


@dataclass(frozen=True, kw_only=True)
class Delivery:
    """What the steps work on. `clusters` by `<environment>-<region>`."""

    fleet: ArgoFleet
    argo: argo.Argo
    clusters: Mapping[str, Cluster]

    def rounds(self, revision: str) -> list[Round]:
        (environment,) = (each for each in self.fleet.environments if each.name == CANARY)
        return [Round(names=region_applications(environment, part), revision=revision) for part in PARTS]


@dataclass(frozen=True, kw_only=True)
class Round:
    """One part of an environment on its way to a commit, region after region in the order of the fleet file.
    `done` are the Applications that were seen to run it, Synced and Healthy."""

    names: Sequence[str]
    revision: str
    done: set[str] = field(default_factory=set)

    def look(self, applications: Mapping[str, Object]) -> None:
        """Take one snapshot. CheckError if a region was begun before the one ahead of it was done."""
        for position, name in enumerate(self.names):
            application = applications.get(name)
            if not application or application["spec"]["source"].get("targetRevision") != self.revision:
                continue
            if argo.is_settled(application, self.revision):
                self.done.add(name)
            if early := [ahead for ahead in self.names[:position] if ahead not in self.done]:
                told = f"{name} was given {self.revision[:8]}"
                raise CheckError(f"{told} while {', '.join(early)} did not run it yet")


def run_argo(site: Site, report: Report) -> None:
    with site.supervisor.scope(), ExitStack() as stack:
        up = "hub: Argo CD and a cluster for each region are up"
        run = report.make(up, lambda: _start(site, report, stack))
        if run:
            _deliver(run, report)


def _start(site: Site, report: Report, stack: ExitStack) -> Delivery:
    fleet = ArgoFleet.make(site.supervisor.folder / "fleet")
    environments = fleet.environments
    trees = {tree.name: tree for tree in read_regions(fleet.copy.root / "generated")}
    hub = site.start_cluster("hub", controllers=False)
    clusters: dict[str, Cluster] = {}
    for environment in environments:
        for region in environment.regions:
            name = f"{environment.name}-{region.name}"
            plane = site.start_cluster(f"argo-{name}")
            metrics = site.furnish(plane, trees[name], report, stack)
            clusters[name] = Cluster(name=region.cluster, plane=plane, metrics=metrics)
    definitions = site.definitions(hub, report).of_groups({"argoproj.io"})
    running = argo.start_argo(site.supervisor, hub.kubectl, definitions, SETTINGS)
    hub.kubectl.apply([argo.cluster_secret(cluster.name, cluster.plane) for cluster in clusters.values()])
    return Delivery(fleet=fleet, argo=running, clusters=clusters)


def _deliver(run: Delivery, report: Report) -> None:
    missing = "argo: a missing add-on holds up neither the core nor the other add-ons"
    first = "argo: three `kubectl apply -f` and a push: all Applications Synced and Healthy, region by region"
    pushed = report.make(missing, lambda: _first_push(run)) or ""
    report.step(first, lambda: _until_round_over(run, pushed), needs=missing)
    for name, act in {
        "`argocd app sync novacron-core`": _sync_by_hand,
        "what the operator and the HPA scaled stays": _others_fields,
        "one changed fleet value syncs just its Applications, region by region": _one_value,
        "a hand edit is healed": _hand_edit,
        "another fleet can't take its place": _second_fleet,
        "what leaves the fleet is pruned": _prune,
        "after two more comparisons everything is Synced": _stays_synced,
    }.items():
        report.step(f"argo: {name}", lambda act=act: act(run), needs=first)


def _first_push(run: Delivery) -> str:
    """Deliver to a cluster without the Vertical Pod Autoscaler, which is installed afterwards.

    Returns the commit.
    """
    (cluster,) = [each for name, each in run.clusters.items() if not name.startswith(CANARY)]
    definition = cluster.kubectl.get("crd", LATE_ADD_ON)
    cluster.kubectl("delete", "crd", LATE_ADD_ON)
    revision = run.fleet.git.push("first")
    kubectl = run.argo.kubectl
    kubectl.shell(f"cd {run.fleet.copy.root}\n{example('argocd/install/')}")
    kept = kubectl.get("configmap", "argocd-cm", "-n", argo.NAMESPACE)["data"]
    if not SETTINGS.items() <= kept.items():
        raise CheckError(f"of the settings that were there, {sorted(kept)} are left")

    def others() -> bool:
        words = ("schedules.velero.io", names.HOURLY_BACKUP, "-n", names.VELERO_NAMESPACE)
        return cluster.kubectl.find(*words) is not None

    until("the objects of Velero, which come last", others, seconds=ROUND_SECONDS, interval=1)
    # What it says of itself is of the cluster that it came from.
    metadata = {"name": LATE_ADD_ON, "annotations": definition["metadata"].get("annotations", {})}
    body = {key: definition[key] for key in ("apiVersion", "kind", "spec")}
    apply.apply_definitions(cluster.kubectl, [{**body, "metadata": metadata}])
    return revision


def _until_round_over(run: Delivery, revision: str) -> None:
    """Wait until everything runs `revision`, watching the order of the regions all along."""
    rounds = run.rounds(revision)
    wanted = all_applications(run.fleet.environments)

    def waits() -> list[str]:
        there = run.argo.applications()
        for each in rounds:
            each.look(there)
        return [
            argo.describe(there.get(name), name)
            for name in wanted
            if name not in there or not argo.is_settled(there[name], revision)
        ]

    # Each look costs as much of a core as a sync.
    what = f"every Application at {revision[:8]}, Synced and Healthy"
    until(what, lambda: not waits(), seconds=ROUND_SECONDS, seen=lambda: "\n".join(waits()), interval=1)
    for each in rounds:
        check_same("Applications that were seen at it", set(each.names), each.done)


def _sync_by_hand(run: Delivery) -> None:
    root = names.argocd_application("core")
    before = run.argo.application(root)["status"]["operationState"]["startedAt"]
    run.argo.cli("app", "sync", root)
    state = run.argo.application(root)["status"]["operationState"]
    if state["phase"] != "Succeeded" or state["startedAt"] == before:
        raise CheckError(f"{root}: {state['phase']} {state.get('message', '')}")


def _others_fields(run: Delivery) -> None:
    """The operator scales consensus, load scales the API; neither is drift, and a sync doesn't touch them."""
    ((name, cluster),) = [(n, c) for n, c in run.clusters.items() if not n.startswith(CANARY)]
    apply.scale_consensus(cluster.kubectl, MEMBERS)
    floor = _replicas(cluster, "deployment", names.API)
    cluster.metrics.cpu *= 2

    def scaled() -> bool:
        return _replicas(cluster, "deployment", names.API) > floor

    until("the HPA adds API pods", scaled, seconds=HEAL_SECONDS)
    # So that the number stays where it is while Argo CD is watched.
    cluster.metrics.cpu /= 2
    application = f"{names.PRODUCT}-{name}-core"
    run.argo.until_settled([application], seconds=HEAL_SECONDS)
    _compare(run, [application])
    run.argo.cli("app", "sync", application)
    run.argo.until_settled([application], seconds=HEAL_SECONDS)
    _compare(run, [application])
    if _replicas(cluster, "deployment", names.API) <= floor:
        raise CheckError(f"Argo CD took the API back to {floor} replicas")
    if _replicas(cluster, "statefulset", names.CONSENSUS) != MEMBERS:
        raise CheckError("Argo CD changed the number of consensus members")
    for kind, workload in (("deployment", names.API), ("statefulset", names.CONSENSUS)):
        if "argocd-controller" in _owners_of_replicas(cluster, kind, workload):
            raise CheckError(f"Argo CD took the ownership of {workload}'s replicas")


def _owners_of_replicas(cluster: Cluster, kind: str, name: str) -> set[str]:
    words = (kind, name, "-n", names.NAMESPACE, "--show-managed-fields")
    entries = cluster.kubectl.get(*words)["metadata"]["managedFields"]
    return {entry["manager"] for entry in entries if "f:replicas" in entry["fieldsV1"].get("f:spec", {})}


def _replicas(cluster: Cluster, kind: str, name: str) -> int:
    found: int = cluster.kubectl.get(kind, name, "-n", names.NAMESPACE)["spec"]["replicas"]
    return found


def _one_value(run: Delivery) -> None:
    run.fleet.copy.change(f"fleet/{CANARY}.yaml", "compressionLevel: 9", "compressionLevel: 8")
    changed = {path for path in run.fleet.synth() if path.startswith("generated/") and path.endswith(".yaml")}
    expected = {_application_of(path) for path in changed}
    before = _operations(run)
    revision = run.fleet.git.push("second")
    _until_round_over(run, revision)
    regions = {
        name for e in run.fleet.environments for part in PARTS for name in region_applications(e, part)
    }
    synced = {name for name, started in _operations(run).items() if started != before[name]} & regions
    check_same("Applications that were synced", sorted(expected), sorted(synced))


def _application_of(path: str) -> str:
    _, environment, region, part, *_ = path.split("/")
    return names.region_application(environment, region, part)


def _operations(run: Delivery) -> dict[str, str]:
    return {
        name: application["status"].get("operationState", {}).get("startedAt", "")
        for name, application in run.argo.applications().items()
    }


def _hand_edit(run: Delivery) -> None:
    """In a cluster, a changed image and a deleted object come back."""
    cluster, *_ = run.clusters.values()
    kubectl, here = cluster.kubectl, ("-n", names.NAMESPACE)
    budget = ("poddisruptionbudget", names.API, *here)

    def image() -> str:
        deployment = kubectl.get("deployment", names.API, *here)
        return str(deployment["spec"]["template"]["spec"]["containers"][0]["image"])

    before = image()
    kubectl("set", "image", f"deployment/{names.API}", f"{names.API_CONTAINER}=edited:1", *here)
    kubectl("delete", *budget)

    def healed() -> bool:
        return image() == before and kubectl.find(*budget) is not None

    until(f"{cluster.name} is healed", healed, seconds=HEAL_SECONDS)


def _second_fleet(run: Delivery) -> None:
    """What would be put over the one that the hub delivers is refused."""
    kubectl, file = run.argo.kubectl, run.fleet.copy.root / "argocd/novacron-core.yaml"
    objects = list(yaml.safe_load_all(file.read_text()))
    own = next(each for each in objects if each["kind"] == "Application")["spec"]["source"]["repoURL"]
    theirs = "https://git.example/another-fleet.git"
    for each in objects:
        other = yaml.safe_load(yaml.safe_dump(each).replace(own, theirs))
        said = kubectl.refusal("apply", "--dry-run=server", "-f", "-", stdin=as_list([other]))
        check_says(f"this Argo CD already manages the fleet in {own}", said)
        check_says(f"kubectl delete -n argocd {each['kind']} {each['metadata']['name']}", said)
        changed = yaml.safe_load(yaml.safe_dump(each))
        changed["metadata"]["labels"]["team"] = "platform"
        kubectl("apply", "--dry-run=server", "-f", "-", stdin=as_list([changed]))


def _prune(run: Delivery) -> None:
    def recommenders() -> set[str]:
        words = ("verticalpodautoscaler", names.API_VPA, "-n", names.NAMESPACE)
        return {name for name, cluster in run.clusters.items() if cluster.kubectl.find(*words)}

    if recommenders() != set(run.clusters):
        raise CheckError(f"only {recommenders()} have the object that is to go")
    run.fleet.copy.change("fleet/staging.yaml", "recommender: true", "recommender: false")
    run.fleet.synth()
    revision = run.fleet.git.push("third")
    _until_round_over(run, revision)
    left = {name for name in run.clusters if name.startswith(CANARY)}
    if recommenders() != left:
        raise CheckError(f"it is still in {recommenders() - left}, and gone from {left - recommenders()}")


def _stays_synced(run: Delivery) -> None:
    wanted = all_applications(run.fleet.environments)
    for _ in range(2):
        _compare(run, wanted)
    unknown = run.argo.applications().keys() - set(wanted)
    if unknown:
        raise CheckError(f"Applications that nobody asked for: {sorted(unknown)}")


def _compare(run: Delivery, wanted: list[str]) -> None:
    """Have these Applications compared with Git anew; CheckError unless each is Synced and Healthy then."""
    before = {name: run.argo.application(name)["status"]["reconciledAt"] for name in wanted}
    # A time of comparison has full seconds.
    time.sleep(1)
    run.argo.refresh(*wanted)

    def compared() -> bool:
        there = run.argo.applications()
        return all(there[name]["status"]["reconciledAt"] != before[name] for name in wanted)

    until("a new comparison", compared, seconds=HEAL_SECONDS)
    # A comparison may begin a sync of its own; what counts is that it comes to an end.
    run.argo.until_settled(wanted, seconds=HEAL_SECONDS)
