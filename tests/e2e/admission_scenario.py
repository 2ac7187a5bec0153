"""Check which requests the API server's admission control accepts and rejects after a region is applied."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

from charts_py.contract.names import CONSENSUS, NAMESPACE
from charts_py.contract.schema.setting import declared_rules
from tests.e2e.rule_samples import SAMPLES, Sample, samples
from tests.harness import apply
from tests.harness.kubectl import Kubectl, Object, as_list
from tests.harness.region_tree import RegionTree
from tests.harness.report import CheckError, Report, check_contains, check_equal

_REJECTION_PREFIX = re.compile(
    r'^(?:Error from server \(Invalid\): error when creating "STDIN": |The )\S+ "([^"]+)" is invalid:',
    flags=re.MULTILINE,
)
"""Matches the start of kubectl's error for one rejected object, whether it submitted one object or
several.
"""

_NET_ADMIN = {"drop": ["ALL"], "add": ["NET_ADMIN"]}

GUIDE_CLUSTER = Path(__file__).with_name("guide_cluster.yaml")


def check_admission(kubectl: Kubectl, tree: RegionTree, report: Report, *, needs: str) -> None:
    """Run the checks that change nothing: server-side dry runs that go through admission control."""
    label = f"{tree.environment}/{tree.region}"

    def step(name: str, action: Callable[[], object]) -> None:
        report.step(f"{label}: {name}", action, needs=needs)

    step(
        "a changed NovaCronRegion.spec.region is rejected",
        lambda: _check_region_name_immutable(kubectl, tree),
    )
    step(
        "Pod Security rejects a pod on the host network",
        lambda: _check_rejected(
            kubectl, 'violates PodSecurity "restricted', [restricted_pod("bad", hostNetwork=True)]
        ),
    )
    step(
        "the quota rejects a pod that is larger than the region",
        lambda: _check_rejected(kubectl, "exceeded quota", [restricted_pod("huge", cpu="1000000")]),
    )
    step("the guide's NovaCronCluster is accepted", lambda: _check_guide_cluster_accepted(kubectl))
    all_samples = samples()
    step(
        f"CEL and the fleet reader agree on {len(all_samples)} samples of every rule",
        lambda: _check_cel_matches_fleet_reader(kubectl, all_samples),
    )


def check_scaling(kubectl: Kubectl, report: Report, *, label: str, needs: str) -> None:
    """Check that `kubectl scale` works on a NovaCronCluster and on consensus, and rejects invalid sizes."""
    namespace_args = ("-n", NAMESPACE)

    def scale(target: str, replicas: int) -> tuple[str, ...]:
        return ("scale", target, f"--replicas={replicas}", *namespace_args)

    def scale_cluster() -> None:
        kubectl("apply", "--server-side", "-f", GUIDE_CLUSTER)
        check_contains("quorumSize must be floor", kubectl.error_output(*scale("ncc/production", 9)))
        unset_quorum = '{"spec": {"dwcp": {"acp": {"quorumSize": null}}}}'
        kubectl("patch", "ncc/production", *namespace_args, "--type=merge", "-p", unset_quorum)
        kubectl(*scale("ncc/production", 5))
        check_equal(
            "nodes", 5, kubectl.get("ncc/production", *namespace_args)["spec"]["dwcp"]["acp"]["nodes"]
        )
        kubectl("delete", "ncc", "production", *namespace_args)

    def scale_consensus() -> None:
        consensus = f"statefulset/{CONSENSUS}"
        kubectl(*scale(consensus, 9))
        apply.wait_for_workload(kubectl, consensus)
        check_equal("members", 9, apply.ready_replicas(kubectl, "statefulset", CONSENSUS))
        even_message = "consensus needs an odd number of members, not 8"
        check_contains(even_message, kubectl.error_output(*scale(consensus, 8)))
        scale_down_message = "only the operator may scale from 9 to 7 members"
        check_contains(scale_down_message, kubectl.error_output(*scale(consensus, 7)))

    name = f"{label}: kubectl scale works on a NovaCronCluster, and its rules are enforced"
    report.step(name, scale_cluster, needs=needs)
    name = f"{label}: kubectl scale grows consensus to 9 members, and rejects 8 or fewer"
    report.step(name, scale_consensus, needs=needs)


def check_host_network(kubectl: Kubectl, report: Report, *, needs: str) -> None:
    """Check that host network mode admits the DWCP agents and grants no other additional privileges."""
    label = "lab with hostNetwork"

    def agents_use_the_host_network() -> None:
        agents = kubectl.items("pods", "-n", NAMESPACE, "-l", f"app={apply.DWCP}")
        check_equal("agents on the host network", len(kubectl.items("nodes")), len(agents))
        if not all(agent["spec"].get("hostNetwork") for agent in agents):
            raise CheckError("an agent is not on the host network")

    report.step(f"{label}: agents are admitted to the host network", agents_use_the_host_network, needs=needs)
    rejected_pods: dict[str, tuple[Object, str]] = {
        "another pod on the host network": (
            restricted_pod("guest", hostNetwork=True),
            "only the DWCP agents may use the host network",
        ),
        "a pod that mounts the node's files": (
            restricted_pod("reader", volumes=[{"name": "root", "hostPath": {"path": "/"}}]),
            "volumes must not mount the node",
        ),
        "an agent that is privileged": (
            # A privileged container can always escalate, so the API server does not accept `false` here. Our
            # policy is evaluated first.
            restricted_pod(
                "root",
                serviceAccountName=apply.DWCP,
                container={"privileged": True, "allowPrivilegeEscalation": None},
            ),
            "containers must set allowPrivilegeEscalation: false",
        ),
        "an agent that may configure the network": (
            restricted_pod("admin", serviceAccountName=apply.DWCP, container={"capabilities": _NET_ADMIN}),
            "containers must drop ALL capabilities and add none but NET_BIND_SERVICE",
        ),
    }
    for description, (bad_pod, message) in rejected_pods.items():
        report.step(
            f"{label}: {description} is rejected",
            lambda bad_pod=bad_pod, message=message: _check_rejected(kubectl, message, [bad_pod]),
            needs=needs,
        )


def restricted_pod(
    name: str, *, cpu: str = "10m", container: dict[str, Any] | None = None, **spec: Any
) -> Object:
    """Return a pod that satisfies the `restricted` Pod Security level, with the given fields overridden."""
    security = {
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]},
        "runAsNonRoot": True,
        "seccompProfile": {"type": "RuntimeDefault"},
    }
    requests = {"cpu": cpu, "memory": "16Mi"}
    container_spec = {
        "name": "only",
        "image": "novacron/api:3.0.0",
        "securityContext": {**security, **(container or {})},
        "resources": {"requests": requests, "limits": {"memory": "16Mi"}},
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"containers": [container_spec], **spec},
    }


def _dry_run_create(kubectl: Kubectl, objects: list[Object]) -> str:
    return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list(objects))


def _check_rejected(kubectl: Kubectl, message: str, objects: list[Object]) -> None:
    check_contains(message, _dry_run_create(kubectl, objects))


def _check_region_name_immutable(kubectl: Kubectl, tree: RegionTree) -> None:
    (region,) = tree.of_kind("NovaCronRegion")
    patch = '{"spec": {"region": "elsewhere"}}'
    stderr = kubectl.error_output(
        "patch", *region.kubectl_args, "--type=merge", "--dry-run=server", "-p", patch
    )
    check_contains("region is immutable", stderr)


def _check_guide_cluster_accepted(kubectl: Kubectl) -> None:
    output = kubectl("apply", "--server-side", "--dry-run=server", "--force-conflicts", "-f", GUIDE_CLUSTER)
    check_contains("novacroncluster.novacron.io/production serverside-applied", output)


def _check_cel_matches_fleet_reader(kubectl: Kubectl, all_samples: list[Sample]) -> None:
    rejections = rejections_by_object(_dry_run_create(kubectl, [sample.object for sample in all_samples]))
    rule_messages = {rule.message for cls in SAMPLES for rule in declared_rules(cls)}
    differences = []
    for sample in all_samples:
        stderr = rejections.get(sample.name, "")
        violated = {message for message in rule_messages if message in stderr}
        if violated != sample.violations or bool(stderr) != bool(sample.violations):
            differences.append(
                f"{sample.object['kind']} {sample.object['spec']}\n"
                f"  the fleet reader: {sorted(sample.violations) or 'accepted'}\n"
                f"  the API server: {stderr or 'accepted'}"
            )
    if differences:
        raise CheckError("\n".join(differences))


def rejections_by_object(stderr: str) -> dict[str, str]:
    """Split kubectl's error output into one message for each rejected object, keyed by object name."""
    parts = _REJECTION_PREFIX.split(stderr)
    if parts[0].strip():
        raise CheckError(f"rejected for another reason:\n{parts[0].strip()}")
    return dict(zip(parts[1::2], (part.strip() for part in parts[2::2]), strict=True))
