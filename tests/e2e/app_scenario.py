"""The real Argo CD syncs the example app: a patch, a cdk8s-plus workload and a local Helm chart."""

from __future__ import annotations

import os
import shutil
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from tests.e2e import argo
from tests.e2e.git_repository import GitRepository
from tests.e2e.kubectl import Kubectl
from tests.e2e.region_scenario import Site
from tests.e2e.region_tree import read_regions
from tests.harness.report import CheckError, Report, check_same
from tests.harness.toolchain import BINARIES
from tests.harness.wait import until
from tests.repository import ROOT, Repository

_SECONDS: Final = 300
_CORE, _APP = (names.region_application("lab", "lab-1", part) for part in ("core", names.APP_PART))


@dataclass(frozen=True, kw_only=True)
class _Run:
    fleet: Repository
    git: GitRepository
    argo: argo.Argo
    kubectl: Kubectl


def run_app(site: Site, report: Report) -> None:
    with site.supervisor.scope(), ExitStack() as stack:
        run = report.make("app: Argo CD and one cluster are up", lambda: _start(site, report, stack))
        if run:
            first = "app: Argo CD syncs the patch, the cdk8s-plus workload and the Helm chart"
            report.step(first, lambda: _first_sync(run))
            report.step(
                "app: a failing app does not block the core layer", lambda: _broken_app(run), needs=first
            )


def _synth(fleet: Repository) -> None:
    done = fleet.novacron("synth", PATH=f"{BINARIES}{os.pathsep}{os.environ['PATH']}")
    if done.returncode:
        raise CheckError(f"novacron synth exited with {done.returncode}\n{done.stdout}{done.stderr}")


def _start(site: Site, report: Report, stack: ExitStack) -> _Run:
    directory = site.supervisor.folder / "app-fleet"
    directory.mkdir()
    git = GitRepository(directory)
    shutil.copytree(ROOT / "examples/fleet_app/fleet", git.work / "fleet")
    fleet = Repository(root=git.work)
    fleet.change("fleet/lab.yaml", "https://git.example.com/platform/fleet.git", git.url)
    _synth(fleet)
    (tree,) = read_regions(fleet.root / "generated")
    cluster = site.start_cluster("app")
    site.furnish(cluster, tree, report, stack)
    definitions = site.definitions(cluster, report).of_groups({"argoproj.io"})
    running = argo.start_argo(site.supervisor, cluster.kubectl, definitions, name="app-argo")
    cluster.kubectl.apply([argo.cluster_secret("lab-1", cluster)])
    return _Run(fleet=fleet, git=git, argo=running, kubectl=cluster.kubectl)


def _first_sync(run: _Run) -> None:
    revision = run.git.push("first")
    for part in ("core", names.APP_PART):
        run.kubectl("apply", "-f", str(run.fleet.root / f"argocd/{names.argocd_application(part)}.yaml"))
    run.argo.until_settled([_CORE, _APP], seconds=_SECONDS, revision=revision)
    resources = run.argo.application(_APP)["status"]["resources"]
    kinds = ["CronJob", "Deployment", "Namespace", "NetworkPolicy", "Service", "ServiceAccount"]
    check_same("the kinds in the app's Application", kinds, sorted(each["kind"] for each in resources))
    check_same("the patched minReadySeconds", 30, _min_ready_seconds(run))
    cache = run.kubectl.get("deployment", "cache", "-n", "reports")
    check_same("ready pods of the Helm chart", 1, cache["status"].get("readyReplicas"))


def _broken_app(run: _Run) -> None:
    """The API server rejects a changed selector. The same commit changes the core layer."""
    run.fleet.change("fleet/app/main.py", '"/spec/minReadySeconds", 30', '"/spec/minReadySeconds", 1')
    template = run.fleet.root / "fleet/app/cache/templates/cache.yaml"
    template.write_text(template.read_text().replace("{app: ", "{name: "))
    _synth(run.fleet)
    revision = run.git.push("change a selector")
    run.argo.refresh(_CORE, _APP)

    def state() -> str:
        return argo.describe(run.argo.application(_APP), _APP)

    until("the app's sync fails", lambda: "immutable" in state(), seconds=_SECONDS, seen=state, interval=1)
    run.argo.until_settled([_CORE], seconds=_SECONDS, revision=revision)
    check_same("the patched minReadySeconds", 1, _min_ready_seconds(run))


def _min_ready_seconds(run: _Run) -> object:
    stateful_set = run.kubectl.get("statefulset", names.CONSENSUS, "-n", names.NAMESPACE)
    return stateful_set["spec"].get("minReadySeconds")
