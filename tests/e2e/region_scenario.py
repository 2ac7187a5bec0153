"""Every region, one after the other: its tree in an empty cluster of its own."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path

from charts_py.contract import names
from tests.e2e import apply
from tests.e2e.admission_scenario import check_host_network, check_refusals, check_scaling
from tests.e2e.control_plane import ControlPlane, start_control_plane
from tests.e2e.crds import Definitions, third_party
from tests.e2e.diff_prediction_scenario import check_review
from tests.e2e.fake_metrics_api import MetricsApi
from tests.e2e.guide_scenario import check_guide
from tests.e2e.kubectl import Kubectl
from tests.e2e.kwok import PLAYED_KINDS, nodes, start_nodes
from tests.e2e.region_tree import RegionTree, issued, read_regions
from tests.guide_examples import example
from tests.harness.processes import Supervisor
from tests.harness.report import CheckError, Report
from tests.harness.toolchain import CHECKOUT, Machine
from tests.repository import Repository


@dataclass(kw_only=True)
class Site:
    """Where a run's clusters come from. `etcd` is the URL of one for all of them."""

    supervisor: Supervisor
    machine: Machine
    etcd: str
    mirror: Path | None
    trees: list[RegionTree]
    _definitions: Definitions | None = field(default=None, init=False)

    def start_cluster(self, name: str, *, controllers: bool = True) -> ControlPlane:
        return start_control_plane(self.supervisor, self.etcd, name, controllers=controllers)

    def third_party(self, groups: Collection[str]) -> Definitions:
        return third_party(groups, mirror=self.mirror, go=self.machine.go)

    def definitions(self, cluster: ControlPlane, report: Report) -> Definitions:
        """Third-party CRDs of every kind in the trees and of Argo CD's own; read once."""
        if self._definitions is None:
            groups = apply.third_party_groups(self.trees, cluster.kubectl) | {"argoproj.io"}
            self._definitions = self.third_party(groups)
            report.real[f"{len(self._definitions.objects)} third-party CRDs"] = self._definitions.source
        return self._definitions

    def furnish(
        self, cluster: ControlPlane, tree: RegionTree, report: Report, stack: ExitStack
    ) -> MetricsApi:
        """Give a cluster what a region's tree expects to find: definitions, nodes, metrics."""
        definitions = self.definitions(cluster, report)
        own = [file.object for file in tree.of_kind("CustomResourceDefinition")]
        apply.apply_definitions(cluster.kubectl, [*definitions.of_groups(tree.groups()), *own])
        for namespace in apply.make_foreign_namespaces(cluster.kubectl, tree):
            report.played[f"Namespace {namespace}"] = "empty, where a cluster add-on would be installed"
        zones = [f"{tree.region}{letter}" for letter in "abc"]
        start_nodes(self.supervisor, cluster, nodes(tree.region, zones))
        kinds = {"PersistentVolume", *(file.kind for file in tree.files)}
        report.played.update({kind: how for kind, how in PLAYED_KINDS.items() if kind in kinds})
        report.played["Node, Pod status"] = (
            "by KWOK: pods are scheduled and Ready, their containers don't run"
        )
        report.played["metrics.k8s.io, custom.metrics.k8s.io"] = (
            "a fixed load per pod, for HPA and kubectl top"
        )
        return stack.enter_context(MetricsApi.served(cluster))


BUSIEST = "production-us-east-1"
"""The region on which everything is asked that need be asked only once."""

BY_HAND = "example-local"
"""The region that is delivered and removed as the deployment guide does it without Argo CD."""


def run_regions(site: Site, report: Report) -> None:
    for tree in site.trees:
        with site.supervisor.scope(), ExitStack() as stack:
            _run_region(site, report, tree, stack)


def run_review(site: Site, report: Report) -> None:
    (tree,) = (each for each in site.trees if each.name == BUSIEST)
    with site.supervisor.scope(), ExitStack() as stack:
        up = f"{BUSIEST} is rolled out"
        cluster = report.make(up, lambda: _rolled_out(site, report, tree.name, tree, stack))
        if cluster:
            check_review(cluster.kubectl, tree, report, needs=up)


def _run_region(site: Site, report: Report, tree: RegionTree, stack: ExitStack) -> None:
    where = f"{tree.environment}/{tree.region}"
    up = f"{where}: a cluster with definitions and nodes is up"
    applied = f"{where}: the API server admits all {len(tree.files)} objects, in the order of waves"
    rolled_out = f"{where}: API ({tree.api_replicas}), consensus ({tree.consensus_members}) and DWCP roll out"

    def start() -> Kubectl:
        cluster = site.start_cluster(tree.name)
        site.furnish(cluster, tree, report, stack)
        return cluster.kubectl

    def roll_out() -> None:
        kubectl.apply(issued(tree))
        report.played["Secret of each certificate"] = (
            "empty, where cert-manager or the operator would issue it"
        )
        apply.roll_out(kubectl, tree)

    kubectl = report.make(up, start)
    if kubectl is None:
        return
    report.step(applied, lambda: _deliver(kubectl, tree), needs=up)
    report.step(rolled_out, roll_out, needs=applied)
    report.step(
        f"{where}: applying again changes nothing",
        lambda: apply.apply_again_changes_nothing(kubectl, tree),
        needs=applied,
    )
    check_refusals(kubectl, tree, report, needs=applied)
    if tree.name == BUSIEST:
        check_guide(kubectl, tree, report, needs=rolled_out)
        check_review(kubectl, tree, report, needs=rolled_out)
        check_scaling(kubectl, report, where=where, needs=rolled_out)
    if tree.name == BY_HAND:
        report.step("guide: kubectl delete namespace", lambda: _remove(kubectl), needs=rolled_out)


def _rolled_out(site: Site, report: Report, name: str, tree: RegionTree, stack: ExitStack) -> ControlPlane:
    cluster = site.start_cluster(name)
    site.furnish(cluster, tree, report, stack)
    apply.apply_tree(cluster.kubectl, tree)
    cluster.kubectl.apply(issued(tree))
    apply.roll_out(cluster.kubectl, tree)
    return cluster


def _deliver(kubectl: Kubectl, tree: RegionTree) -> None:
    if tree.name == BY_HAND:
        kubectl.shell(f"cd '{CHECKOUT}'\n{example('tree=generated/example/local')}")
    else:
        apply.apply_tree(kubectl, tree)


def _remove(kubectl: Kubectl) -> None:
    kubectl.shell(example("kubectl delete namespace"))
    if kubectl.find("namespace", names.NAMESPACE) is not None:
        raise CheckError("the namespace is still there")


def run_host_mode(site: Site, report: Report) -> None:
    where = "lab with hostNetwork"
    up = f"{where}: synth, a cluster, and every object admitted"
    with site.supervisor.scope(), ExitStack() as stack:

        def start() -> ControlPlane:
            lab = Repository.copy(site.supervisor.folder / "host-mode", published=False, only="example")
            lab.change("fleet/example.yaml", "dwcp:\n", "dwcp:\n      networking: {hostNetwork: true}\n")
            lab.synth()
            (tree,) = read_regions(lab.root / "generated")
            return _rolled_out(site, report, "host-network", tree, stack)

        cluster = report.make(up, start)
        if cluster:
            check_host_network(cluster.kubectl, report, needs=up)
