"""`KUBECONFIG=...`: the same tree on a cluster that somebody else runs.

Nothing of it is played, and what a run made it takes away again.
"""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract.names import NAMESPACE, SYSTEM_NAMESPACE
from tests.e2e import apply
from tests.e2e.admission_scenario import check_refusals
from tests.e2e.kubectl import CommandError, Kubectl
from tests.e2e.region_tree import RegionTree
from tests.harness.report import CheckError, NotRunError, Report

_NAMESPACES = (NAMESPACE, SYSTEM_NAMESPACE)

_LEFT_OUT = {
    "the real Argo CD": "it is started beside a control plane of its own, so not on your cluster",
    "the guide's commands": "their answers show production's sizes and the played metrics",
    "host mode": "lifts the namespace's Pod Security level, so not on your cluster",
    "API, consensus and DWCP roll out": "needs images: `make e2e-pods` brings them",
    "scaling consensus": "needs an operator, and images that run",
}
"""Parts of a run that are left out here -> why."""


class UnfitClusterError(Exception):
    """The cluster can't be used; the message says why and what to do."""


@dataclass(frozen=True, kw_only=True)
class UserCluster:
    """A cluster that KUBECONFIG names, by its current context."""

    kubectl: Kubectl
    context: str
    version: str

    @classmethod
    def look(cls, kubeconfig: str, cache: Path) -> UserCluster:
        """Reach the cluster. UnfitClusterError if nothing answers, or NovaCron is there already."""
        missing = [path for path in kubeconfig.split(os.pathsep) if path and not Path(path).is_file()]
        if missing:
            raise UnfitClusterError(
                f"KUBECONFIG: no file {', '.join(missing)}; unset it to run without a cluster of your own"
            )
        environment = {"KUBECONFIG": kubeconfig, "KUBECACHEDIR": str(cache)}
        kubectl = Kubectl(environment=environment)
        try:
            context = kubectl("config", "current-context").strip()
            version = str(json.loads(kubectl("get", "--raw", "/version"))["gitVersion"])
            occupied = [name for name in _NAMESPACES if kubectl.find("namespace", name)]
        except CommandError as error:
            raise UnfitClusterError(f"KUBECONFIG: the cluster does not answer\n{error}") from None
        if occupied:
            raise UnfitClusterError(
                f"namespace {occupied[0]} exists in the cluster of context {context}; the run would "
                "overwrite and delete what is in it. Use a cluster without it, or unset KUBECONFIG to have "
                "one started here"
            )
        return cls(kubectl=kubectl, context=context, version=version)


def run_on_user_cluster(cluster: UserCluster, trees: Sequence[RegionTree], report: Report) -> None:
    report.real[f"the cluster of KUBECONFIG, context {cluster.context}"] = cluster.version
    for tree in trees:
        _run_region(cluster.kubectl, tree, report)
    report.leave_out(_LEFT_OUT)


def _run_region(kubectl: Kubectl, tree: RegionTree, report: Report) -> None:
    where = f"{tree.environment}/{tree.region}"
    fits = f"{where}: your cluster has the definitions and add-ons, and none of the objects"
    applied = f"{where}: your API server admits all {len(tree.files)} objects, in the order of waves"
    if not report.step(fits, lambda: _fits(kubectl, tree)):
        return
    try:
        report.step(applied, lambda: apply.apply_tree(kubectl, tree))
        report.step(
            f"{where}: applying again changes nothing",
            lambda: apply.apply_again_changes_nothing(kubectl, tree),
            needs=applied,
        )
        check_refusals(kubectl, tree, report, needs=applied)
    finally:
        report.step(f"{where}: everything that was applied is removed again", lambda: _remove(kubectl, tree))


def _fits(kubectl: Kubectl, tree: RegionTree) -> None:
    lacking = apply.third_party_groups([tree], kubectl)
    if lacking:
        raise NotRunError(f"your cluster has no definitions of {', '.join(sorted(lacking))}")
    absent = [name for name in tree.foreign_namespaces() if not kubectl.find("namespace", name)]
    if absent:
        raise NotRunError(f"your cluster has no namespace {', '.join(absent)}, so not its add-on")
    own = {crd.object["spec"]["group"] for crd in tree.of_kind("CustomResourceDefinition")}
    there = [file for file in tree.files if file.group not in own and kubectl.find(*file.words)]
    if there:
        names = ", ".join(" ".join(file.words) for file in there)
        raise NotRunError(f"your cluster has these already, and this run would take them over: {names}")


def _remove(kubectl: Kubectl, tree: RegionTree) -> None:
    for _, files in reversed(list(tree.waves())):
        names = [word for file in files for word in ("-f", str(file.path))]
        kubectl("delete", "--ignore-not-found", "--timeout=120s", *names)
    left = [" ".join(file.words) for file in tree.of_kind("Namespace") if kubectl.find(*file.words)]
    if left:
        raise CheckError(f"still there: {', '.join(left)}")
