"""The way of a change: the fleet file, `novacron synth`, a push, Argo CD, pods."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import names
from tests.e2e.argo import Argo, start_argo
from tests.e2e.crds import Definitions
from tests.e2e.kubectl import Kubectl, Object, condition, is_ready
from tests.harness.report import Report, check_same
from tests.harness.wait import until
from tests.pods.fleet import REGION, ExampleFleet
from tests.pods.local_cluster import Site

SYNC_SECONDS = 180
NAMESPACES = (names.NAMESPACE, names.SYSTEM_NAMESPACE)


@dataclass(frozen=True, kw_only=True)
class Delivery:
    """A cluster, what is pushed for it, and the Argo CD that brings it there. `say` prints a detail."""

    site: Site
    fleet: ExampleFleet
    argo: Argo
    say: Callable[[str], None]

    @property
    def kubectl(self) -> Kubectl:
        return self.site.kubectl

    def push(self, message: str, *, seconds: float = SYNC_SECONDS) -> str:
        """Publish the fleet file as it is now, and wait until the cluster has it; returns the commit."""
        revision = self.fleet.publish(message)
        self.arrived(revision, seconds=seconds)
        return revision

    def arrived(self, revision: str, *, seconds: float = SYNC_SECONDS) -> None:
        """Wait until every Application is at this commit, Synced and Healthy, and every pod Ready."""
        self.argo.refresh()
        self.argo.until_settled(self.fleet.applications, seconds=seconds, revision=revision)
        self.until_pods_ready(seconds=seconds)

    def pods(self, app: str = "") -> list[Object]:
        """The pods of NovaCron, or those of one workload, by name."""
        selector = ("-l", f"app={app}") if app else ()
        found = [
            pod for namespace in NAMESPACES for pod in self.kubectl.items("pods", "-n", namespace, *selector)
        ]
        return sorted(found, key=lambda pod: str(pod["metadata"]["name"]))

    def kill_container(self, name: str) -> None:
        """End the processes of a pod's container at once, as a crash does. The kubelet starts it again."""
        (pod,) = (pod for pod in self.pods() if pod["metadata"]["name"] == name)
        (node,) = (node for node in self.site.nodes if node.name == pod["spec"]["nodeName"])
        (container,) = pod["status"]["containerStatuses"]
        node.kill(container["containerID"].removeprefix("containerd://"))

    def until_region(self, *, reason: str, seconds: float) -> str:
        """Wait until the region's status gives this reason, and return its message."""

        def told() -> dict[str, str]:
            region = self.kubectl.find("novacronregion", REGION, "-n", names.NAMESPACE)
            return condition(region or {}, "Ready")

        def message() -> str | None:
            ready = told()
            return ready["message"] if ready.get("reason") == reason else None

        return until(f"reason {reason}", message, seconds=seconds, seen=lambda: str(told()), interval=1)

    def lose_volume(self, member: str) -> None:
        """As when its disk is gone for good: the claim stays, and its pod can't start."""
        claim = self.kubectl.get("pvc", names.consensus_claim(member), "-n", names.NAMESPACE)
        volume = claim["spec"]["volumeName"]
        self.kubectl("delete", "pv", volume, "--wait=false")
        self.kubectl("patch", "pv", volume, "--type=merge", "-p", '{"metadata": {"finalizers": null}}')
        self.kubectl("delete", "pod", member, "-n", names.NAMESPACE)

    def play_balancer(self) -> None:
        """Give the gateway an address, as a cloud's controller would."""
        gateway = ("service", names.DWCP_GATEWAY, "-n", names.NAMESPACE)

        def is_balanced() -> bool:
            found = self.kubectl.find(*gateway)
            return bool(found and found["spec"]["type"] == "LoadBalancer")

        until(f"{names.DWCP_GATEWAY} asks for a load balancer", is_balanced, seconds=SYNC_SECONDS)
        status = '{"status": {"loadBalancer": {"ingress": [{"ip": "10.77.0.100"}]}}}'
        self.kubectl("patch", *gateway, "--subresource=status", "--type=merge", "-p", status)

    def until_pods_ready(self, *, seconds: float = SYNC_SECONDS) -> None:
        """Wait until there are pods in both namespaces, each Running and Ready and none on its way out."""

        def ready() -> bool:
            pods = self.pods()
            spaces = {pod["metadata"]["namespace"] for pod in pods}
            return spaces == set(NAMESPACES) and not any(map(what_is_wrong, pods))

        def seen() -> str:
            return "\n".join(filter(None, map(what_is_wrong, self.pods()))) or "no pods in one of them"

        until("every pod Running and Ready", ready, seconds=seconds, seen=seen, interval=1)


PUSHED = "fleet/example.yaml is Synced and Healthy, and all pods are Ready under the restricted policy"


def run_delivery(
    site: Site, definitions: Definitions, report: Report, folder: Path | None = None, host: str = ""
) -> Delivery | None:
    """Start Argo CD beside the cluster and deliver the example; None if it did not arrive.

    folder: where the fleet's repository is made, if not among what the run removes.
    host: who may bring copies of its machines, if anybody.
    """

    def start() -> Delivery:
        running = start_argo(site.supervisor, site.kubectl, definitions.of_groups({"argoproj.io"}))
        fleet = ExampleFleet.make(folder or site.supervisor.folder / "fleet")
        if host:
            fleet.let_in(host)
        return Delivery(site=site, fleet=fleet, argo=running, say=report.say)

    run = report.make("Argo CD is running and tracks a bare Git repository", start)
    if run is None:
        return None
    deployed = report.step(
        PUSHED, lambda: deploy(run, run.fleet.publish("Describe our region"), balanced=bool(host))
    )
    return run if deployed else None


def deploy(run: Delivery, revision: str, *, balanced: bool) -> None:
    """Apply the root Applications, and wait until the cluster runs `revision`."""
    run.kubectl("apply", "--server-side", "--field-manager=novacron", "-f", run.fleet.settings)
    for root in run.fleet.roots:
        run.kubectl("apply", "-f", root)
    if balanced:
        run.play_balancer()
    run.arrived(revision, seconds=2 * SYNC_SECONDS)
    for namespace in NAMESPACES:
        labels = run.kubectl.get("namespace", namespace)["metadata"]["labels"]
        check_same(f"{namespace} enforces", "restricted", labels.get("pod-security.kubernetes.io/enforce"))


def what_is_wrong(pod: Object) -> str:
    """Why a pod is not Running and Ready; empty if it is."""
    name, status = pod["metadata"]["name"], pod.get("status", {})
    if "deletionTimestamp" in pod["metadata"]:
        return f"{name}: is being deleted"
    if is_ready(pod) and status.get("phase") == "Running":
        return ""
    return f"{name}: {status.get('phase')} {'; '.join(_reasons(status))}"


def _reasons(status: Object) -> Iterator[str]:
    for each in status.get("conditions", []):
        if each["status"] != "True" and each.get("message"):
            yield each["message"]
    for container in status.get("containerStatuses", []):
        for state in (container.get("state", {}), container.get("lastState", {})):
            for now in (state.get("waiting"), state.get("terminated")):
                if now:
                    yield f"{now.get('reason')} {now.get('message', '')}".strip()
