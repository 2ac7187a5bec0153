"""Follow the federation guide with a real Karmada and Argo CD, from the handover to the removal."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from charts_py.contract import names
from tests.harness import apply, argo
from tests.harness.kubectl import Object, is_ready
from tests.harness.kwok import nodes, start_nodes
from tests.harness.processes import Supervisor
from tests.harness.report import Report, check_contains, check_equal
from tests.harness.wait import wait_until
from tests.platform import guides
from tests.platform.bare import karmada
from tests.platform.bare.federation import (
    FIRST,
    KARMADA,
    MEMBERS,
    SECOND,
    Federation,
    identity,
    manager,
    start_federation,
    variables,
)
from tests.platform.bare.fleet import ENVIRONMENT, merged

_GUIDE: Final = "federation"
_MIN_PODS: Final = {FIRST: 3, SECOND: 2}
_MAX_PODS: Final = {FIRST: 20, SECOND: 11}
_MAX_TOTAL: Final = 27
"""With one more pod, the share of the second region could be rounded up to 12."""
_VARIABLE: Final = "LEGACY_FLAG"
_NEW_NAMES: Final = {FIRST: "eu-1", SECOND: "ap-1"}
_TIMEOUT_SECONDS: Final = 120


@dataclass(frozen=True, kw_only=True)
class _Fleet:
    """The settings that the steps change. `regions` maps each cluster to the name of its region."""

    members: tuple[str, ...] = ()
    version: str = "3.7.0"
    regions: Mapping[str, str] = field(default_factory=lambda: {cluster: cluster for cluster in MEMBERS})
    handover: bool = False
    has_variable: bool = False

    def settings(self) -> Object:
        regions = []
        for cluster, name in self.regions.items():
            api = {"minReplicas": _MIN_PODS[cluster], "maxReplicas": _MAX_PODS[cluster]}
            has_left = self.members and cluster not in self.members
            regions.append({"name": name, "cluster": cluster, "api": api})
            regions[-1] |= {"federation": None} if has_left else {}
        defaults: Object = {"patches": {f"Deployment/{names.API}": {"spec": {"minReadySeconds": 1}}}}
        # `connect` installs every layer, and these clusters cannot run the replica store.
        defaults["dwcp"] = {"enabled": False}
        return merged(
            {"version": self.version, "regions": regions, "defaults": defaults},
            {"defaults": {"pods": {"env": {_VARIABLE: "on"}}}} if self.has_variable else {},
            guides.settings(_GUIDE, "karmada: karmada") if self.members else {},
            guides.settings(_GUIDE, "Prune=false") if self.handover else {},
        )

    def karmada_objects(self) -> set[str]:
        if not self.members:
            return set()
        objects = {f"{kind} {names.API}" for kind in ("Deployment", "PropagationPolicy")}
        objects |= {f"FederatedHPA {names.API_HPA}", f"ResourceBinding {names.API}-deployment"}
        for cluster in self.members:
            objects |= {f"Work {cluster}", f"OverridePolicy {names.API}-{cluster}"}
        return objects | {f"OverridePolicy {names.API}-0-initial-{cluster}" for cluster in self.members[1:]}


@dataclass(kw_only=True)
class _Scenario:
    supervisor: Supervisor
    federation: Federation
    fleet: _Fleet

    def push(self, fleet: _Fleet) -> None:
        self.fleet = fleet
        self.federation.push(fleet.settings())

    def merge(self, fleet: _Fleet) -> None:
        self.push(fleet)
        self.federation.sync(self.problems)

    def problems(self) -> list[str]:
        """Describe how Karmada and the regions differ from the fleet file."""
        problems = []
        for cluster, region in self.fleet.regions.items():
            pods = list(self.federation.pods(cluster).values())
            states = [(*identity(pod), _VARIABLE in variables(pod), is_ready(pod)) for pod in pods]
            expected = (region, self.fleet.version, self.fleet.has_variable, True)
            if set(states) != {expected} or not _MIN_PODS[cluster] <= len(pods) <= _MAX_PODS[cluster]:
                problems.append(f"{cluster}: expected pods like {expected}, found {states}")
                continue
            core = names.region_application(ENVIRONMENT, region, "core")
            current_manager = manager(self.federation.deployment(cluster))
            if current_manager != (KARMADA if cluster in self.fleet.members else core):
                problems.append(f"{cluster}: {current_manager} manages the Deployment")
        unexpected = self.federation.karmada_objects() ^ self.fleet.karmada_objects()
        return problems + [f"missing or left in Karmada: {name}" for name in sorted(unexpected)]

    @contextmanager
    def no_pod_restarts(self) -> Iterator[None]:
        """Check that the block keeps every API pod, and never gives a region another pod template."""
        pods = {cluster: set(self.federation.pods(cluster)) for cluster in MEMBERS}
        revisions = {cluster: self.federation.revisions(cluster) for cluster in MEMBERS}
        yield
        for cluster in MEMBERS:
            current = self.federation.revisions(cluster)
            added = [identity(current[name]) for name in current.keys() - revisions[cluster].keys()]
            check_equal(f"the new pod templates in {cluster}", [], added)
            deleted = pods[cluster] - self.federation.pods(cluster).keys()
            check_equal(f"the deleted pods in {cluster}", set(), deleted)

    def wait_for_replicas(self, expected: Mapping[str, int]) -> None:
        def replicas() -> dict[str, int]:
            return {cluster: len(self.federation.pods(cluster)) for cluster in expected}

        wait_until(
            f"{expected} pods", lambda: replicas() == expected, seconds=_TIMEOUT_SECONDS, details=replicas
        )


def run_federation(supervisor: Supervisor, report: Report) -> None:
    report.simulated.update(karmada.SIMULATED | argo.SIMULATED)
    with ExitStack() as stack:
        previous = "karmada: two regions serve the API, and have joined Karmada"
        scenario = report.step_with_result(previous, partial(_start, supervisor, stack))
        if scenario is None:
            return
        for description, check in {
            "enabling federation keeps every pod": _check_enabling,
            "a release reaches each region with its own pod template": _check_release,
            "renaming both regions leaves no policy behind": _check_rename,
            "the first region leaves with its pods, and the other one stays": _check_leaving,
            "disabling federation keeps every pod and leaves nothing in Karmada": _check_disabling,
            "a setting that is removed afterwards disappears from the pods": _check_removed_setting,
            "the commands for use without Argo CD enable, scale and disable it": _check_without_argo_cd,
        }.items():
            report.step(f"karmada: {description}", partial(check, scenario), needs=previous)
            previous = f"karmada: {description}"


def _start(supervisor: Supervisor, stack: ExitStack) -> _Scenario:
    federation = start_federation(supervisor, stack)
    scenario = _Scenario(supervisor=supervisor, federation=federation, fleet=_Fleet(handover=True))
    scenario.push(scenario.fleet)
    for region in MEMBERS:
        cluster = federation.clusters.planes[region]
        apply.apply_crds(cluster.kubectl, federation.fleet.objects(region, ["CustomResourceDefinition"]))
        start_nodes(supervisor, cluster, nodes(region, [f"{region}a"])[:2])
    federation.shell("novacron connect --context $HUB")
    federation.sync(scenario.problems)
    return scenario


def _check_enabling(scenario: _Scenario) -> None:
    with scenario.no_pod_restarts():
        scenario.push(replace(scenario.fleet, members=MEMBERS))
        scenario.federation.shell(guides.command(_GUIDE, "novacron connect"))
        scenario.federation.sync(scenario.problems)
    scenario.wait_for_replicas(_MIN_PODS)


def _check_release(scenario: _Scenario) -> None:
    scenario.merge(replace(scenario.fleet, version="3.7.1", handover=False, has_variable=True))
    for cluster in MEMBERS:
        history = sorted(map(identity, scenario.federation.revisions(cluster).values()))
        check_equal(f"the pod templates in {cluster}", [(cluster, "3.7.0"), (cluster, "3.7.1")], history)


def _check_rename(scenario: _Scenario) -> None:
    for cluster in MEMBERS:
        _rename(scenario, cluster, _NEW_NAMES[cluster])


def _rename(scenario: _Scenario, cluster: str, name: str) -> None:
    """Follow the guide: rename one region in its own commit, and delete its old NovaCronRegion."""
    old_name = scenario.fleet.regions[cluster]
    scenario.merge(replace(scenario.fleet, regions={**scenario.fleet.regions, cluster: name}))
    in_region = ("--context", cluster, "-n", names.NAMESPACE)
    scenario.federation.kubectl(*in_region, "delete", "novacronregion", old_name)


def _check_leaving(scenario: _Scenario) -> None:
    with scenario.no_pod_restarts():
        scenario.merge(replace(scenario.fleet, members=(SECOND,)))
        _release_fields(scenario, FIRST)


def _release_fields(scenario: _Scenario, cluster: str) -> None:
    scenario.federation.shell(f"CLUSTER={cluster}\n{guides.command(_GUIDE, 'managedFields')}")


def _check_disabling(scenario: _Scenario) -> None:
    federation, region = scenario.federation, scenario.fleet.regions[SECOND]
    application = names.region_application(ENVIRONMENT, region, names.FEDERATION)
    karmada_kubectl = federation.clusters.planes[KARMADA].kubectl
    with scenario.no_pod_restarts():
        scenario.push(replace(scenario.fleet, members=()))
        federation.wait_for_confirmation_prompt(application)
        confirm = guides.command(_GUIDE, "confirm-deletion")
        federation.shell(confirm.replace("ENVIRONMENT", ENVIRONMENT).replace("REGION", region))
        karmada_kubectl(
            "wait", "--for=delete", "namespace", names.NAMESPACE, f"--timeout={_TIMEOUT_SECONDS}s"
        )
        federation.sync(scenario.problems)
        _release_fields(scenario, SECOND)
    for context in (KARMADA, SECOND):
        check_contains("0 objects", federation.shell(f"novacron leftovers {region} --context {context}"))
    _clean_up_after_pruning(scenario)


def _clean_up_after_pruning(scenario: _Scenario) -> None:
    federation = scenario.federation
    federation.shell(guides.command("remove-objects", "--forget-removed"))
    federation.clusters.git.push("forget the federation")
    delete = guides.command("remove-objects", "delete applicationset")
    federation.shell(delete.replace("dwcp", names.FEDERATION))
    federation.sync(scenario.problems)
    left = [name for name in federation.argo.applications() if names.FEDERATION in name]
    check_equal("the Applications of the federation", [], left)


def _check_removed_setting(scenario: _Scenario) -> None:
    scenario.merge(replace(scenario.fleet, has_variable=False, regions={**_NEW_NAMES, FIRST: FIRST}))


def _check_without_argo_cd(scenario: _Scenario) -> None:
    federation = scenario.federation
    with scenario.supervisor.paused("argocd-application-controller"):
        without_argo = {"argocd": {"mode": "none"}}
        federation.fleet.synth(replace(scenario.fleet, members=MEMBERS).settings(), without_argo)
        with scenario.no_pod_restarts():
            for region in MEMBERS:
                federation.kubectl("--context", region, "delete", "hpa", names.API_HPA, "-n", names.NAMESPACE)
            federation.shell(guides.command(_GUIDE, "OverridePolicy.*"))
            scenario.wait_for_replicas({FIRST: 15, SECOND: 10})
        federation.shell(guides.command(_GUIDE, "--replicas=100"))
        wait_until(
            "the FederatedHPA lowers the total to its maximum",
            lambda: federation.deployment(KARMADA)["spec"]["replicas"] == _MAX_TOTAL,
            seconds=_TIMEOUT_SECONDS,
        )
        wait_until(
            "the regions run the maximum total",
            lambda: sum(len(federation.pods(cluster)) for cluster in MEMBERS) == _MAX_TOTAL,
            seconds=_TIMEOUT_SECONDS,
        )
        with scenario.no_pod_restarts():
            federation.shell(guides.command(_GUIDE, "delete namespace"))
            wait_until("Karmada is empty", lambda: not federation.karmada_objects(), seconds=_TIMEOUT_SECONDS)
