"""Deploy changes as a user does: edit the fleet file, run `novacron synth`, push, and wait for Argo CD."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import names
from tests.harness.argo import Argo, start_argo
from tests.harness.crds import CrdSet
from tests.harness.kubectl import Kubectl, Object, condition, is_ready
from tests.harness.report import Report, check_equal
from tests.harness.wait import wait_until
from tests.pods.fleet import REGION, ExampleFleet
from tests.pods.local_cluster import Cluster

SYNC_TIMEOUT_SECONDS = 180
NAMESPACES = (names.NAMESPACE, names.SYSTEM_NAMESPACE)


@dataclass(frozen=True, kw_only=True)
class DeployedRegion:
    """A cluster, the fleet that describes it, and the Argo CD that syncs it.

    `log` prints a progress message.
    """

    cluster: Cluster
    fleet: ExampleFleet
    argo: Argo
    log: Callable[[str], None]

    @property
    def kubectl(self) -> Kubectl:
        return self.cluster.kubectl

    def push(self, message: str, *, seconds: float = SYNC_TIMEOUT_SECONDS) -> str:
        """Synthesize and push the fleet file, wait until the cluster runs it, and return the commit."""
        revision = self.fleet.synth_and_push(message)
        self.wait_for_revision(revision, seconds=seconds)
        return revision

    def wait_for_revision(self, revision: str, *, seconds: float = SYNC_TIMEOUT_SECONDS) -> None:
        """Wait until every Application is Synced and Healthy at this commit, and every pod is Ready."""
        self.argo.wait_until_settled(self.fleet.applications, seconds=seconds, revision=revision)
        self.wait_for_pods(seconds=seconds)

    def pods(self, app: str = "") -> list[Object]:
        """Return NovaCron's pods, or only those of one workload, sorted by name."""
        selector = ("-l", f"app={app}") if app else ()
        matches = [
            pod for namespace in NAMESPACES for pod in self.kubectl.items("pods", "-n", namespace, *selector)
        ]
        return sorted(matches, key=lambda pod: str(pod["metadata"]["name"]))

    def kill_container(self, name: str) -> None:
        """Kill the processes in a pod's container to simulate a crash. The kubelet restarts the container."""
        (pod,) = (pod for pod in self.pods() if pod["metadata"]["name"] == name)
        (node,) = (node for node in self.cluster.nodes if node.name == pod["spec"]["nodeName"])
        (container,) = pod["status"]["containerStatuses"]
        node.kill(container["containerID"].removeprefix("containerd://"))

    def wait_for_reason(self, *, reason: str, seconds: float) -> str:
        """Wait until the region's Ready condition has this reason, and return its message."""

        def ready_condition() -> dict[str, str]:
            region = self.kubectl.find("novacronregion", REGION, "-n", names.NAMESPACE)
            return condition(region or {}, "Ready")

        def message() -> str | None:
            ready = ready_condition()
            return ready["message"] if ready.get("reason") == reason else None

        return wait_until(
            f"reason {reason}", message, seconds=seconds, details=lambda: str(ready_condition()), interval=1
        )

    def lose_volume(self, member: str) -> None:
        """Simulate the permanent loss of a member's disk: the PVC remains, and the pod cannot start."""
        pvc = self.kubectl.get("pvc", names.consensus_claim(member), "-n", names.NAMESPACE)
        volume = pvc["spec"]["volumeName"]
        self.kubectl("delete", "pv", volume, "--wait=false")
        self.kubectl("patch", "pv", volume, "--type=merge", "-p", '{"metadata": {"finalizers": null}}')
        self.kubectl("delete", "pod", member, "-n", names.NAMESPACE)

    def wait_for_pods(self, *, seconds: float = SYNC_TIMEOUT_SECONDS) -> None:
        """Wait until both namespaces have pods, and all of them are Running, Ready and not terminating."""

        def ready() -> bool:
            pods = self.pods()
            namespaces = {pod["metadata"]["namespace"] for pod in pods}
            return namespaces == set(NAMESPACES) and not any(map(pod_problem, pods))

        def details() -> str:
            return "\n".join(filter(None, map(pod_problem, self.pods()))) or "a namespace has no pods"

        wait_until("every pod Running and Ready", ready, seconds=seconds, details=details, interval=1)


def simulate_load_balancer(kubectl: Kubectl) -> None:
    """Assign an address to the gateway Service, as a cloud controller would."""
    gateway = ("service", names.DWCP_GATEWAY, "-n", names.NAMESPACE)

    def is_load_balancer() -> bool:
        service = kubectl.find(*gateway)
        return bool(service and service["spec"]["type"] == "LoadBalancer")

    wait_until(
        f"{names.DWCP_GATEWAY} asks for a load balancer", is_load_balancer, seconds=SYNC_TIMEOUT_SECONDS
    )
    status = '{"status": {"loadBalancer": {"ingress": [{"ip": "10.77.0.100"}]}}}'
    kubectl("patch", *gateway, "--subresource=status", "--type=merge", "-p", status)


DEPLOY_STEP = "fleet/example.yaml is Synced and Healthy, and all pods are Ready under the restricted policy"


def deploy_example(
    cluster: Cluster, crds: CrdSet, report: Report, directory: Path | None = None, host: str = ""
) -> DeployedRegion | None:
    """Start Argo CD and deploy the example region. Return None if either step fails.

    Args:
        directory: Location of the fleet's Git repository. The default is in the run's temporary directory.
        host: Name of a hypervisor host to enroll, if any.
    """

    def start() -> DeployedRegion:
        argocd = start_argo(cluster.supervisor, cluster.kubectl, crds.in_groups({"argoproj.io"}))
        fleet = ExampleFleet.create(directory or cluster.supervisor.directory / "fleet")
        if host:
            fleet.enroll_host(host)
        return DeployedRegion(cluster=cluster, fleet=fleet, argo=argocd, log=report.log)

    region = report.step_with_result("Argo CD is running and tracks a bare Git repository", start)
    if region is None:
        return None
    deployed = report.step(
        DEPLOY_STEP,
        lambda: deploy(region, region.fleet.synth_and_push("Describe our region"), load_balancer=bool(host)),
    )
    return region if deployed else None


def deploy(region: DeployedRegion, revision: str, *, load_balancer: bool) -> None:
    """Apply the root Applications, and wait until the cluster runs `revision`."""
    region.kubectl("apply", "--server-side", "--field-manager=novacron", "-f", region.fleet.argocd_settings)
    for root in region.fleet.root_applications:
        region.kubectl("apply", "-f", root)
    if load_balancer:
        simulate_load_balancer(region.kubectl)
    region.wait_for_revision(revision, seconds=2 * SYNC_TIMEOUT_SECONDS)
    for namespace in NAMESPACES:
        labels = region.kubectl.get("namespace", namespace)["metadata"]["labels"]
        check_equal(f"{namespace} enforces", "restricted", labels.get("pod-security.kubernetes.io/enforce"))


def pod_problem(pod: Object) -> str:
    """Return the reason why a pod is not Running and Ready, or "" if it is."""
    name, status = pod["metadata"]["name"], pod.get("status", {})
    if "deletionTimestamp" in pod["metadata"]:
        return f"{name}: is being deleted"
    if is_ready(pod) and status.get("phase") == "Running":
        return ""
    return f"{name}: {status.get('phase')} {'; '.join(_reasons(status))}"


def _reasons(status: Object) -> Iterator[str]:
    for entry in status.get("conditions", []):
        if entry["status"] != "True" and entry.get("message"):
            yield entry["message"]
    for container in status.get("containerStatuses", []):
        for state in (container.get("state", {}), container.get("lastState", {})):
            for detail in (state.get("waiting"), state.get("terminated")):
                if detail:
                    yield f"{detail.get('reason')} {detail.get('message', '')}".strip()
