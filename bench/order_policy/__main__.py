"""Compare the API server's CPU time for writes to 500 Applications with and without the order policy."""

from __future__ import annotations

import argparse
import itertools
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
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
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.resources.argocd.applications import rollout_applications
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.argocd.order_policy import region_order_policy
from charts_py.resources.argocd.projects import Destination
from tests.fakes.argocd_hub import apply, healthy_status, path_of
from tests.harness import argo
from tests.harness.apply import apply_crds
from tests.harness.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.harness.processes import Supervisor
from tests.harness.toolchain import find_toolchain
from tests.harness.wait import wait_until

TEAMS, REGIONS, OBJECTS = 20, 25, 20
WITH_POLICY, WITHOUT_POLICY = "with-policy", "without-policy"
"""Two namespaces of one API server, so that the measurements can alternate."""

_COMMIT: Final = "1" * 40
_SINCE: Final = "2020-01-01T00:00:00Z"
_NUMBERS: Final = itertools.count()


@dataclass(frozen=True)
class Rollouts:
    hub: ControlPlane
    last_regions: list[Manifest]
    """The Application of each team that waits for the most regions."""

    def update_status(self, application: Manifest) -> None:
        self.hub.request(path_of(application), {"status": {"controllerNamespace": f"n{next(_NUMBERS)}"}})

    def promote(self, application: Manifest) -> None:
        """Change the source but not the commit, so that every earlier region passes all checks."""
        application["spec"]["source"]["repoURL"] = f"https://git.example.com/{next(_NUMBERS)}.git"
        apply(self.hub, application)

    def denies_new_commit(self) -> bool:
        patch = {"spec": {"source": {"targetRevision": str(next(_NUMBERS))}}}
        try:
            self.hub.request(path_of(self.last_regions[0]), patch)
        except HTTPError as error:
            return b"waiting for" in error.read()
        return False


def _applications(namespace: str, team: str) -> list[Manifest]:
    argocd = ArgoCd(mode="hub", repo_url="https://git.example.com/fleet.git", namespace=namespace, soak="10m")
    objects = [ObjectId(group="", kind="Service", namespace=team, name="web")]
    layers = []
    for position in range(REGIONS):
        name = f"region-{position}"
        region = Region(environment="bench", name=name, cluster=name, version="3.7.0", position=position)
        destination = Destination.named(name)
        layers.append(
            RegionLayer(
                region=region, name=f"app/{team}", instance=HUB, destination=destination, objects=objects
            )
        )
    return rollout_applications(argocd, layers, team, {})


def _create(hub: ControlPlane, namespace: str) -> Rollouts:
    """Create the Applications. Without the policy, a write reads no others, so the last region is enough."""
    count = REGIONS if namespace == WITH_POLICY else 1
    progress(f"creating {TEAMS * count} Applications in {namespace}")
    hub.kubectl("create", "namespace", namespace)
    resources = [{"kind": "Service", "name": f"web-{each}", "status": "Synced"} for each in range(OBJECTS)]
    last_regions = []
    for team in range(TEAMS):
        applications = _applications(namespace, f"team-{team}")[-count:]
        for application in applications:
            application["spec"]["source"]["targetRevision"] = _COMMIT
            apply(hub, application)
            status = {**healthy_status(application, _SINCE), "resources": resources}
            refreshed = {"annotations": {labels.REFRESH: None}}
            hub.request(path_of(application), {"metadata": refreshed, "status": status})
        last_regions.append(applications[-1])
    return Rollouts(hub, last_regions)


def _milliseconds(pid: int, write: Callable[[Rollouts, Manifest], None], rollouts: Rollouts) -> float:
    applications = rollouts.last_regions
    before = cpu_seconds([pid])
    for application in applications:
        write(rollouts, application)
    return 1000 * (cpu_seconds([pid]) - before) / len(applications)


def _measure(options: argparse.Namespace) -> Iterator[str]:
    info, toolchain = RunInfo(), find_toolchain("etcd", "kube-apiserver", "kubectl")
    crd = argo.source_directory(argo.NEWEST, toolchain.go) / "manifests/crds/application-crd.yaml"
    rows = []
    with Supervisor() as supervisor:
        hub = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        pid = supervisor.process_named("hub-apiserver").handle.pid
        apply_crds(hub.kubectl, [yaml.load(crd.read_bytes(), yaml.CSafeLoader)])
        fleets = {namespace: _create(hub, namespace) for namespace in (WITH_POLICY, WITHOUT_POLICY)}
        hub.kubectl.apply(region_order_policy(WITH_POLICY))
        wait_until("the policy is active", fleets[WITH_POLICY].denies_new_commit, seconds=90, interval=1)

        for label, write in {"Status update": Rollouts.update_status, "Promotion": Rollouts.promote}.items():
            progress(f"measuring: {label}")
            candidates = {name: partial(_milliseconds, pid, write, each) for name, each in fleets.items()}
            results = run_interleaved(candidates, options.runs)
            ratio = median(results[WITH_POLICY]) / median(results[WITHOUT_POLICY])
            rows.append([label, *(table.spread(each, 0, " ms") for each in results.values()), f"{ratio:.1f}"])

    yield report_file.render(
        "# Cost of the order policy",
        info.describe(
            versions(Kubernetes=toolchain.versions["kube-apiserver"]),
            command="`python -m bench.order_policy`",
        ),
        f"CPU time of the API server for one write, with {TEAMS} teams in {REGIONS} regions, "
        f"{OBJECTS} objects per Application, and Argo CD's CRD. Median and range of {options.runs} "
        "alternating runs. Each write opens a TLS connection.",
        table.markdown(["Write", "With the policy", "Without", "Ratio"], rows),
    )


if __name__ == "__main__":
    sys.exit(Benchmark(__file__, __doc__, runs=5).main(_measure))
