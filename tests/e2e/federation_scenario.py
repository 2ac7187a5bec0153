"""Shrink and disable a federation with a real Argo CD. An API server with Karmada's CRDs stands in for it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

import yaml

from charts_py.contract import names
from tests.e2e.region_scenario import Suite
from tests.harness import apply, argo
from tests.harness.git_repository import GitRepository
from tests.harness.report import Report, check_equal
from tests.harness.wait import wait_until
from tests.repository import Repository

_TIMEOUT_SECONDS: Final = 300
_GROUPS: Final = {"argoproj.io", "policy.karmada.io", "autoscaling.karmada.io"}
_KINDS: Final = "deployments,propagationpolicies,overridepolicies,federatedhpas"


@dataclass(frozen=True, kw_only=True)
class _Context:
    git: GitRepository
    argo: argo.Argo

    def federate(self, *members: str) -> None:
        """Push a fleet in which these regions are federated."""
        regions = [
            {"name": name, "federation": {"karmada": "karmada"} if name in members else None}
            for name in "abc"
        ]
        fleet_file = {
            "environment": "lab",
            "version": "3.7.0",
            "argocd": {"mode": "hub", "repoURL": self.git.url, "regionByRegion": False},
            "defaults": {"security": {"certificates": "self-signed"}},
            "regions": regions,
        }
        (self.git.work / "fleet").mkdir(exist_ok=True)
        (self.git.work / "fleet/lab.yaml").write_text(yaml.safe_dump(fleet_file))
        Repository(root=self.git.work).synth()
        self.git.push("change the federation")

    def objects(self) -> dict[str, str]:
        """Return the UID of each object in Karmada."""
        items = self.argo.kubectl.items(_KINDS, "-n", names.NAMESPACE)
        return {f"{item['kind']} {item['metadata']['name']}": item["metadata"]["uid"] for item in items}

    def wait_for_policies(self, *suffixes: str) -> None:
        def policies() -> set[str]:
            return {name.partition(" ")[2] for name in self.objects() if name.startswith("OverridePolicy ")}

        def details() -> str:
            states = [argo.describe(app, name) for name, app in self.argo.applications().items()]
            return "\n".join([*sorted(self.objects()), *states])

        expected = {f"{names.API}-{suffix}" for suffix in suffixes}
        wait_until(
            f"Karmada has the OverridePolicies {sorted(expected)}",
            lambda: policies() == expected and len(self.objects()) == len(expected) + (3 if expected else 0),
            seconds=_TIMEOUT_SECONDS,
            details=details,
            interval=1,
        )


def run_federation(suite: Suite, report: Report) -> None:
    with suite.supervisor.scope():
        first = "federation: Argo CD syncs the objects of three regions to Karmada"
        context = report.step_with_result(first, lambda: _start(suite, report))
        if context:
            second = (
                "federation: when the first region leaves, its policies are pruned and the Deployment stays"
            )
            report.step(second, lambda: _check_first_region_leaves(context))
            report.step(
                "federation: disabling it prunes all objects", lambda: _check_disabling(context), needs=second
            )


def _start(suite: Suite, report: Report) -> _Context:
    directory = suite.supervisor.directory / "federation-fleet"
    directory.mkdir()
    cluster = suite.start_cluster("federation")
    crds = suite.load_crds(_GROUPS)
    apply.apply_crds(cluster.kubectl, crds.in_groups(_GROUPS - {"argoproj.io"}))
    report.simulated["Karmada"] = "an API server with its CRDs; nothing is propagated"
    argocd = argo.start_argo(
        suite.supervisor, cluster.kubectl, crds.in_groups({"argoproj.io"}), name="federation-argo"
    )
    cluster.kubectl.apply([argo.cluster_secret("karmada", cluster)])
    context = _Context(git=GitRepository(directory), argo=argocd)
    context.federate("a", "b", "c")
    cluster.kubectl("apply", "-f", context.git.work / "argocd/novacron-federation.yaml")
    context.wait_for_policies("a", "b", "c", "0-initial-b", "0-initial-c")
    return context


def _check_first_region_leaves(context: _Context) -> None:
    before = context.objects()
    context.federate("b", "c")
    context.wait_for_policies("b", "c", "0-initial-c")
    after = context.objects()
    check_equal("the UIDs of the remaining objects", {name: before[name] for name in after}, after)


def _check_disabling(context: _Context) -> None:
    context.federate()
    context.wait_for_policies()
