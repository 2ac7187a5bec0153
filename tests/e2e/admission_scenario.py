"""What the API server itself refuses once a region is applied, and what it must accept."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

from charts_py.contract.names import CONSENSUS, NAMESPACE
from charts_py.contract.schema.setting import rules_of
from tests.e2e import apply
from tests.e2e.kubectl import Kubectl, Object, as_list
from tests.e2e.region_tree import RegionTree
from tests.e2e.rule_samples import SAMPLES, Sample, samples
from tests.harness.report import CheckError, Report, check_same, check_says

_REFUSAL = re.compile(
    r'^(?:Error from server \(Invalid\): error when creating "STDIN": |The )\S+ "([^"]+)" is invalid:',
    flags=re.MULTILINE,
)
"""How kubectl begins what it says of one refused object: of several, and of a single one."""

_NET_ADMIN = {"drop": ["ALL"], "add": ["NET_ADMIN"]}

GUIDE_CLUSTER = Path(__file__).with_name("guide_cluster.yaml")


def check_refusals(kubectl: Kubectl, tree: RegionTree, report: Report, *, needs: str) -> None:
    """Everything that only asks and changes nothing: dry runs against the server's own admission."""
    where = f"{tree.environment}/{tree.region}"

    def step(name: str, act: Callable[[], object]) -> None:
        report.step(f"{where}: {name}", act, needs=needs)

    step("a changed NovaCronRegion.spec.region is refused", lambda: _region_keeps_its_name(kubectl, tree))
    step(
        "Pod Security refuses a pod on the host network",
        lambda: _refused(kubectl, 'violates PodSecurity "restricted', [pod("bad", hostNetwork=True)]),
    )
    step(
        "the quota refuses a pod beyond the region's size",
        lambda: _refused(kubectl, "exceeded quota", [pod("huge", cpu="1000000")]),
    )
    step("the guide's own NovaCronCluster is accepted", lambda: _guide_cluster_is_accepted(kubectl))
    judged = samples()
    step(
        f"CEL and the fleet reader agree on {len(judged)} samples of every rule",
        lambda: _spellings_agree(kubectl, judged),
    )


def check_scaling(kubectl: Kubectl, report: Report, *, where: str, needs: str) -> None:
    here = ("-n", NAMESPACE)

    def scale(target: str, replicas: int) -> tuple[str, ...]:
        return ("scale", target, f"--replicas={replicas}", *here)

    def cluster_is_scaled() -> None:
        kubectl("apply", "--server-side", "-f", GUIDE_CLUSTER)
        check_says("quorumSize must be floor", kubectl.refusal(*scale("ncc/production", 9)))
        free = '{"spec": {"dwcp": {"acp": {"quorumSize": null}}}}'
        kubectl("patch", "ncc/production", *here, "--type=merge", "-p", free)
        kubectl(*scale("ncc/production", 5))
        check_same("nodes", 5, kubectl.get("ncc/production", *here)["spec"]["dwcp"]["acp"]["nodes"])
        kubectl("delete", "ncc", "production", *here)

    def consensus_grows() -> None:
        consensus = f"statefulset/{CONSENSUS}"
        kubectl(*scale(consensus, 9))
        kubectl("rollout", "status", consensus, *here, "--timeout=120s")
        check_same("members", 9, apply.ready_replicas(kubectl, "statefulset", CONSENSUS))
        even = "consensus needs an odd number of members, not 8"
        check_says(even, kubectl.refusal(*scale(consensus, 8)))
        fewer = "only the operator may scale from 9 to 7 members"
        check_says(fewer, kubectl.refusal(*scale(consensus, 7)))

    name = f"{where}: kubectl scale works on a NovaCronCluster, and its rules hold"
    report.step(name, cluster_is_scaled, needs=needs)
    name = f"{where}: kubectl scale brings consensus to 9 members, and neither to 8 nor to fewer"
    report.step(name, consensus_grows, needs=needs)


def check_host_network(kubectl: Kubectl, report: Report, *, needs: str) -> None:
    """Host mode: the agents are admitted, and nobody else gets more than before."""
    where = "lab with hostNetwork"

    def agents_use_the_host_network() -> None:
        agents = kubectl.items("pods", "-n", NAMESPACE, "-l", f"app={apply.DWCP}")
        check_same("agents on the host network", len(kubectl.items("nodes")), len(agents))
        if not all(agent["spec"].get("hostNetwork") for agent in agents):
            raise CheckError("an agent has a network of its own")

    report.step(f"{where}: agents are admitted to the host network", agents_use_the_host_network, needs=needs)
    refused: dict[str, tuple[Object, str]] = {
        "another pod on the host network": (
            pod("guest", hostNetwork=True),
            "only the DWCP agents may use the host network",
        ),
        "a pod that mounts the node's files": (
            pod("reader", volumes=[{"name": "root", "hostPath": {"path": "/"}}]),
            "volumes must not mount the node",
        ),
        "an agent that is privileged": (
            # It may always escalate: the API server takes no word against that, and our rule comes first.
            pod(
                "root",
                serviceAccountName=apply.DWCP,
                container={"privileged": True, "allowPrivilegeEscalation": None},
            ),
            "containers must set allowPrivilegeEscalation: false",
        ),
        "an agent that may configure the network": (
            pod("admin", serviceAccountName=apply.DWCP, container={"capabilities": _NET_ADMIN}),
            "containers must drop ALL capabilities and add none but NET_BIND_SERVICE",
        ),
    }
    for what, (bad, message) in refused.items():
        report.step(
            f"{where}: {what} is refused",
            lambda bad=bad, message=message: _refused(kubectl, message, [bad]),
            needs=needs,
        )


def pod(name: str, *, cpu: str = "10m", container: dict[str, Any] | None = None, **spec: Any) -> Object:
    """A pod that `restricted` admits, with these fields changed."""
    security = {
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]},
        "runAsNonRoot": True,
        "seccompProfile": {"type": "RuntimeDefault"},
    }
    size = {"cpu": cpu, "memory": "16Mi"}
    only = {
        "name": "only",
        "image": "novacron/api:3.0.0",
        "securityContext": {**security, **(container or {})},
        "resources": {"requests": size, "limits": {"memory": "16Mi"}},
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"containers": [only], **spec},
    }


def _create(kubectl: Kubectl, objects: list[Object]) -> str:
    return kubectl.refusal("create", "--dry-run=server", "-f", "-", stdin=as_list(objects))


def _refused(kubectl: Kubectl, message: str, objects: list[Object]) -> None:
    check_says(message, _create(kubectl, objects))


def _region_keeps_its_name(kubectl: Kubectl, tree: RegionTree) -> None:
    (region,) = tree.of_kind("NovaCronRegion")
    patch = '{"spec": {"region": "elsewhere"}}'
    said = kubectl.refusal("patch", *region.words, "--type=merge", "--dry-run=server", "-p", patch)
    check_says("region is immutable", said)


def _guide_cluster_is_accepted(kubectl: Kubectl) -> None:
    said = kubectl("apply", "--server-side", "--dry-run=server", "--force-conflicts", "-f", GUIDE_CLUSTER)
    check_says("novacroncluster.novacron.io/production serverside-applied", said)


def _spellings_agree(kubectl: Kubectl, judged: list[Sample]) -> None:
    refusals = by_object(_create(kubectl, [sample.object for sample in judged]))
    known = {rule.message for cls in SAMPLES for rule in rules_of(cls)}
    differences = []
    for sample in judged:
        said = refusals.get(sample.name, "")
        broken = {message for message in known if message in said}
        if broken != sample.broken or bool(said) != bool(sample.broken):
            differences.append(
                f"{sample.object['kind']} {sample.object['spec']}\n"
                f"  the fleet reader: {sorted(sample.broken) or 'accepted'}\n"
                f"  the API server: {said or 'accepted'}"
            )
    if differences:
        raise CheckError("\n".join(differences))


def by_object(stderr: str) -> dict[str, str]:
    """What kubectl prints about several refused objects, by their names."""
    parts = _REFUSAL.split(stderr)
    if parts[0].strip():
        raise CheckError(f"refused for another reason:\n{parts[0].strip()}")
    return dict(zip(parts[1::2], (part.strip() for part in parts[2::2]), strict=True))
