"""Compare the API server's CPU time for writes to 500 Applications with and without the rollout policies."""

from __future__ import annotations

import argparse
import itertools
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from statistics import median
from typing import Final
from urllib.error import HTTPError

import yaml

from bench import report_file, table
from bench.cli import Benchmark
from bench.measure import cpu_seconds, progress, run_interleaved
from bench.system_info import RunInfo, versions
from charts_py.contract import labels
from charts_py.contract.argocd import releases
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.contract.settings.freeze import Freeze
from charts_py.resources.argocd import records
from charts_py.resources.argocd.applications import rollout_applications
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.environment_order import EnvironmentOrder
from charts_py.resources.argocd.freeze_policy import freeze_policy
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.argocd.order_policy import region_order_policy
from charts_py.resources.argocd.projects import Destination
from charts_py.resources.argocd.release_policies import release_policies
from tests.fakes.argocd_hub import apply, healthy_status, path_of
from tests.harness import argo
from tests.harness.apply import apply_crds
from tests.harness.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.harness.processes import Supervisor
from tests.harness.toolchain import find_toolchain
from tests.harness.wait import wait_until

TEAMS, WRITING_TEAMS, OBJECTS = 50, 16, 20
REGIONS = {"dev": 1, "staging": 2, "production": 7}
"""Each environment waits for the previous one. Production also needs approvals, and has a future freeze."""
WITH_POLICY, WITHOUT_POLICY = "with-policy", "without-policy"
"""Two namespaces of one API server, so that the measurements can alternate."""

_VERSION: Final = "3.7.0"
_COMMIT: Final = "1" * 40
_SINCE: Final = "2020-01-01T00:00:00Z"
_NUMBERS: Final = itertools.count()
_FREEZE: Final = Freeze(name="holiday", start="2099-12-20 18:00", end="2099-12-27 08:00", time_zone="UTC")


@dataclass(frozen=True)
class Rollout:
    """One team's Applications in the first and the last region of production."""

    hub: ControlPlane
    first: Manifest
    last: Manifest

    def update_status(self) -> None:
        self.hub.request(path_of(self.last), {"status": {"controllerNamespace": f"n{next(_NUMBERS)}"}})

    def promote(self) -> None:
        _next_release(self.last)
        apply(self.hub, self.last)

    def enter_production(self) -> None:
        _next_release(self.first)
        apply(self.hub, self.first)


def _environments(namespace: str) -> list[Environment]:
    argocd = ArgoCd(mode="hub", repo_url="https://git.example.com/fleet.git", namespace=namespace, soak="10m")
    settings = {
        "dev": argocd,
        "staging": replace(argocd, after="dev"),
        "production": replace(argocd, after="staging", approval=True, freezes=(_FREEZE,)),
    }
    return [
        Environment(name=name, version=_VERSION, argocd=each, regions=_regions(name))
        for name, each in settings.items()
    ]


def _regions(environment: str) -> tuple[Region, ...]:
    names = [f"{environment}-{position}" for position in range(REGIONS[environment])]
    return tuple(
        Region(environment=environment, name=name, cluster=name, version=_VERSION, position=position)
        for position, name in enumerate(names)
    )


def _applications(namespace: str, team: str) -> list[Manifest]:
    """Return a team's records, and then its Applications in all environments, in the order of a release."""
    environments = _environments(namespace)
    objects = [ObjectId(group="", kind="Service", namespace=team, name="web")]
    layer = partial(RegionLayer, name=f"app/{team}", instance=HUB, objects=objects)
    layers = [
        [layer(region=region, destination=Destination.named(region.name)) for region in environment.regions]
        for environment in environments
    ]
    order = EnvironmentOrder(environments, itertools.chain(*layers))
    applications: list[Manifest] = []
    own_records: list[Manifest] = []
    for environment, own_layers in zip(environments, layers, strict=True):
        rollout = rollout_applications(environment.argocd, own_layers, team, {})
        order.annotate(rollout, own_layers)
        applications += rollout
        own_records += itertools.chain(*order.record_file(rollout, own_layers).values())
    return own_records + applications


def _next_release(application: Manifest) -> None:
    """Change the source but not the commit, so that every check runs and passes.

    The same write stores the approval for the release after it.
    """
    source = application["spec"]["source"]
    source["name"] += "+"
    source["repoURL"] = f"https://git.example.com/{next(_NUMBERS)}.git"
    approval = releases.approval(source["name"], f"{source['name']}+")
    application["metadata"]["annotations"][labels.APPROVED] = approval


def _create(hub: ControlPlane, namespace: str) -> list[Rollout]:
    """Create the Applications. Without the policies, a write reads no others, so those are omitted."""
    progress(f"creating the Applications in {namespace}")
    hub.kubectl("create", "namespace", namespace)
    resources = [{"kind": "Service", "name": f"web-{each}", "status": "Synced"} for each in range(OBJECTS)]
    rollouts = []
    for team in range(TEAMS if namespace == WITH_POLICY else WRITING_TEAMS):
        applications = _applications(namespace, f"team-{team}")
        first, last = applications[-REGIONS["production"]], applications[-1]
        _next_release(first)
        for application in applications if namespace == WITH_POLICY else (first, last):
            application["spec"]["source"]["targetRevision"] = _COMMIT
            apply(hub, application)
            if application["kind"] != "Application":
                continue
            status = {**healthy_status(application, _SINCE), "resources": resources}
            refreshed = {"annotations": {labels.REFRESH: None}}
            hub.request(path_of(application), {"metadata": refreshed, "status": status})
        rollouts.append(Rollout(hub, first, last))
    return rollouts


def _install_policies(hub: ControlPlane, spare: Rollout) -> None:
    """Apply the policies, and wait until they hold the `spare` rollout, which is not measured."""
    policies = [
        *freeze_policy(WITH_POLICY),
        *release_policies(WITH_POLICY, has_mutating_policies=True),
        *region_order_policy(WITH_POLICY),
    ]
    hub.kubectl.apply(policies)

    def denies(application: Manifest, field: str, message: str) -> bool:
        try:
            hub.request(path_of(application), {"spec": {"source": {field: f"{next(_NUMBERS):040}"}}})
        except HTTPError as error:
            return message in error.read().decode()
        return False

    def are_active() -> bool:
        # The approval is the last check, so this denial shows that `find-release` has run.
        return denies(spare.first, "name", "waiting for approval") and denies(
            spare.last, "targetRevision", "does not have this commit"
        )

    wait_until("the policies are active", are_active, seconds=30, interval=1)


def _milliseconds(pid: int, write: Callable[[Rollout], None], rollouts: list[Rollout]) -> float:
    before = cpu_seconds([pid])
    for rollout in rollouts[:WRITING_TEAMS]:
        write(rollout)
    return 1000 * (cpu_seconds([pid]) - before) / WRITING_TEAMS


def _measure(options: argparse.Namespace) -> Iterator[str]:
    info, toolchain = RunInfo(), find_toolchain("etcd", "kube-apiserver", "kubectl")
    crd = argo.source_directory(argo.NEWEST, toolchain.go) / "manifests/crds/application-crd.yaml"
    rows = []
    with Supervisor() as supervisor:
        hub = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        pid = supervisor.process_named("hub-apiserver").handle.pid
        apply_crds(hub.kubectl, [yaml.load(crd.read_bytes(), yaml.CSafeLoader), records.definition()])
        fleets = {namespace: _create(hub, namespace) for namespace in (WITH_POLICY, WITHOUT_POLICY)}
        _install_policies(hub, fleets[WITH_POLICY][-1])

        # The last write leaves the first region without a comparison, which would hold the later ones.
        writes = {
            "Status update": Rollout.update_status,
            "Promotion to the last region": Rollout.promote,
            "Promotion from staging, with an approval": Rollout.enter_production,
        }
        for label, write in writes.items():
            progress(f"measuring: {label}")
            candidates = {name: partial(_milliseconds, pid, write, each) for name, each in fleets.items()}
            results = run_interleaved(candidates, options.runs)
            ratio = median(results[WITH_POLICY]) / median(results[WITHOUT_POLICY])
            rows.append([label, *(table.spread(each, 0, " ms") for each in results.values()), f"{ratio:.1f}"])

    regions = "regions: " + ", ".join(f"{count} in {name}" for name, count in REGIONS.items())
    yield report_file.render(
        "# Cost of the order policy",
        info.describe(
            versions(Kubernetes=toolchain.versions["kube-apiserver"]),
            command="`python -m bench.order_policy`",
        ),
        f"CPU time of the API server for one write in production, with {TEAMS} teams in three ordered "
        f"environments ({regions}), {OBJECTS} objects per Application, and Argo CD's CRD. The policies are "
        "`region-order`, `region-order.release`, `find-release` and `freezes`. "
        f"Median and range of {options.runs} alternating runs. Each write opens a TLS connection.",
        table.markdown(["Write", "With the policies", "Without", "Ratio"], rows),
    )


if __name__ == "__main__":
    sys.exit(Benchmark(__file__, __doc__, runs=5).main(_measure))
