"""Sync a fleet with a real Argo CD: one team's cdk8s chart, and another team's manifests."""

from __future__ import annotations

import os
import shutil
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from tests.e2e.region_scenario import Suite
from tests.harness import argo
from tests.harness.git_repository import GitRepository
from tests.harness.kubectl import Kubectl
from tests.harness.region_tree import read_regions
from tests.harness.report import CheckError, Report, check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until
from tests.repository import ROOT, Repository

_TIMEOUT_SECONDS: Final = 300
_CORE, _APP, _SHOP = (
    names.region_application("lab", "lab-1", layer) for layer in ("core", "app/reports", "app/shop")
)


@dataclass(frozen=True, kw_only=True)
class _Context:
    fleet: Repository
    git: GitRepository
    argo: argo.Argo
    kubectl: Kubectl


def run_app(suite: Suite, report: Report) -> None:
    with suite.supervisor.scope(), ExitStack() as stack:
        context = report.step_with_result(
            "app: Argo CD and one cluster are up", lambda: _start(suite, report, stack)
        )
        if context:
            first_step = "app: Argo CD syncs the patch, the cdk8s-plus workload and the Helm chart"
            report.step(first_step, lambda: _check_first_sync(context))
            report.step(
                "app: one team's failing app blocks neither the other team nor the core layer",
                lambda: _check_failing_app(context),
                needs=first_step,
            )


def _synth(fleet: Repository) -> None:
    result = fleet.novacron("synth", PATH=f"{BINARIES}{os.pathsep}{os.environ['PATH']}")
    if result.returncode:
        raise CheckError(f"novacron synth exited with {result.returncode}\n{result.stdout}{result.stderr}")


def _start(suite: Suite, report: Report, stack: ExitStack) -> _Context:
    directory = suite.supervisor.directory / "app-fleet"
    directory.mkdir()
    git = GitRepository(directory)
    shutil.copytree(ROOT / "tests/fakes/two_teams/fleet", git.work / "fleet")
    fleet = Repository(root=git.work)
    fleet.change("fleet/lab.yaml", "https://git.example.com/platform/fleet.git", git.url)
    _synth(fleet)
    (tree,) = read_regions(fleet.root / "generated")
    cluster = suite.start_cluster("app")
    suite.prepare_cluster(cluster, tree, report, stack)
    crds = suite.all_crds(cluster, report).in_groups({"argoproj.io"})
    argocd = argo.start_argo(suite.supervisor, cluster.kubectl, crds, name="app-argo")
    cluster.kubectl.apply([argo.cluster_secret("lab-1", cluster)])
    return _Context(fleet=fleet, git=git, argo=argocd, kubectl=cluster.kubectl)


def _check_first_sync(context: _Context) -> None:
    revision = context.git.push("first")
    for layer in ("core", names.APP_PART):
        context.kubectl(
            "apply", "-f", str(context.fleet.root / f"argocd/{names.argocd_application(layer)}.yaml")
        )
    context.argo.wait_until_settled([_CORE, _APP, _SHOP], seconds=_TIMEOUT_SECONDS, revision=revision)
    resources = context.argo.application(_APP)["status"]["resources"]
    kinds = ["CronJob", "Deployment", "Namespace", "Service", "ServiceAccount"]
    check_equal("the kinds in the app's Application", kinds, sorted(each["kind"] for each in resources))
    check_equal("the patched minReadySeconds", 30, _min_ready_seconds(context))
    cache = context.kubectl.get("deployment", "cache", "-n", "reports")
    check_equal("ready pods of the Helm chart", 1, cache["status"].get("readyReplicas"))


def _check_failing_app(context: _Context) -> None:
    """Push a selector change that the API server rejects, in a commit that changes all Applications."""
    context.fleet.change("fleet/app/main.py", '"/spec/minReadySeconds", 30', '"/spec/minReadySeconds", 1')
    template = context.fleet.root / "fleet/app/cache/templates/cache.yaml"
    template.write_text(template.read_text().replace("{app: ", "{name: "))
    context.fleet.change(
        "fleet/manifests/lab/shop/web.yaml", "spec:\n  selector:", "spec:\n  replicas: 3\n  selector:"
    )
    _synth(context.fleet)
    revision = context.git.push("change a selector")

    def state() -> str:
        return argo.describe(context.argo.application(_APP), _APP)

    wait_until(
        "the app's sync fails",
        lambda: "immutable" in state(),
        seconds=_TIMEOUT_SECONDS,
        details=state,
        interval=1,
    )
    context.argo.wait_until_settled([_CORE, _SHOP], seconds=_TIMEOUT_SECONDS, revision=revision)
    web = context.kubectl.get("deployment", "web", "-n", "shop")
    check_equal("ready pods of the other team", 3, web["status"].get("readyReplicas"))
    check_equal("the patched minReadySeconds", 1, _min_ready_seconds(context))


def _min_ready_seconds(context: _Context) -> object:
    stateful_set = context.kubectl.get("statefulset", names.CONSENSUS, "-n", names.NAMESPACE)
    return stateful_set["spec"].get("minReadySeconds")
