"""Cause typical on-call incidents, and resolve them as the status messages and the runbooks instruct."""

from __future__ import annotations

import re
import time

from charts_py.contract import names
from charts_py.contract.version import VERSION
from tests.docs.doc_examples import examples
from tests.harness.kubectl import is_ready
from tests.harness.report import CheckError, Report
from tests.harness.wait import wait_until
from tests.pods import consensus, network
from tests.pods.consensus import ensure_three_members, status, wait_for_voters
from tests.pods.delivery import DeployedRegion, simulate_load_balancer
from tests.pods.images import UNBUILT_VERSION

DETECTION_TIMEOUT_SECONDS = 120
REVERT_TIMEOUT_SECONDS = 240
RECOVERY_TIMEOUT_SECONDS = 300
LARGE_VALUE_BYTES = 900_000
REINITIALIZED_RUNBOOK = "docs/runbooks/novacron-consensus-founded-anew.md"


def run_incidents(region: DeployedRegion, report: Report) -> None:
    """Run the incidents. Each step leaves the region healthy."""
    report.simulated["Outage of the operator"] = "Argo CD is paused, so that it does not restore the operator"
    report.step("consensus has three voters", lambda: ensure_three_members(region))
    report.step(
        "large values neither crash a member nor prevent a snapshot", lambda: _write_large_values(region)
    )
    report.step(
        "an API that was scaled to 0 is started as the status says", lambda: _scale_api_to_zero(region)
    )
    report.step("without an operator the region's status is marked stale", lambda: _stop_operator(region))
    report.step("a member's lost volume is replaced as the status says", lambda: _lose_volume(region))
    report.step(
        "a version that was never built is pushed: `git revert` is enough",
        lambda: _push_unbuilt_version(region),
    )
    report.step(
        "a deleted namespace is recreated, and the runbook restores its keys",
        lambda: _delete_namespace(region),
    )
    report.step("a node is disconnected: the API moves to another node", lambda: _disconnect_node(region))


def _write_large_values(region: DeployedRegion) -> None:
    before = _restart_counts(region)
    value = b"x" * LARGE_VALUE_BYTES
    for number in range(100):
        consensus.put(region, f"large/{number % 10}", value)
    member = region.pods(names.CONSENSUS)[0]["metadata"]["name"]
    region.log(
        region.kubectl("exec", "-n", names.NAMESPACE, member, "--", "dwcp-runtime", "consensus", "snapshot")
    )
    if _restart_counts(region) != before:
        raise CheckError("a consensus member was restarted")


def _restart_counts(region: DeployedRegion) -> list[int]:
    pods = region.pods(names.CONSENSUS)
    return [each["restartCount"] for pod in pods for each in pod["status"]["containerStatuses"]]


def _scale_api_to_zero(region: DeployedRegion) -> None:
    region.kubectl("scale", f"deployment/{names.API}", "--replicas=0", "-n", names.NAMESPACE)
    _follow_status_message(region, "ApiStopped")


def _stop_operator(region: DeployedRegion) -> None:
    # Pause Argo CD, which would otherwise scale the operator up again immediately.
    with region.cluster.supervisor.paused("argocd-application-controller"):
        region.kubectl("scale", f"deployment/{names.OPERATOR}", "--replicas=0", "-n", names.SYSTEM_NAMESPACE)
        region.wait_for_reason(reason="OperatorAway", seconds=DETECTION_TIMEOUT_SECONDS)
    region.wait_for_reason(reason="AllReady", seconds=RECOVERY_TIMEOUT_SECONDS)


def _lose_volume(region: DeployedRegion) -> None:
    leader = status(region)["leader"]
    members = [pod["metadata"]["name"] for pod in region.pods(names.CONSENSUS)]
    region.lose_volume(next(member for member in members if member != leader))
    _follow_status_message(region, "VolumeLost")
    wait_for_voters(region)


def _follow_status_message(region: DeployedRegion, reason: str) -> None:
    """Run the kubectl commands in the region's status message, and wait until the region is ready."""
    commands = re.findall(
        "`(kubectl .+?)`", region.wait_for_reason(reason=reason, seconds=DETECTION_TIMEOUT_SECONDS)
    )
    region.log(f"{reason}: {' && '.join(commands)}")
    for command in commands:
        region.kubectl.shell(command)
    region.wait_for_reason(reason="AllReady", seconds=RECOVERY_TIMEOUT_SECONDS)


def _push_unbuilt_version(region: DeployedRegion) -> None:
    region.fleet.change(f"version: {VERSION}", f"version: {UNBUILT_VERSION}")
    revision = region.fleet.synth_and_push(f"Release {UNBUILT_VERSION}, which was never built")

    def has_new_pods() -> bool:
        return any(UNBUILT_VERSION in c["image"] for pod in region.pods() for c in pod["spec"]["containers"])

    wait_until("pods of the new version", has_new_pods, seconds=DETECTION_TIMEOUT_SECONDS)
    started = time.monotonic()
    region.wait_for_revision(region.fleet.git.revert(revision), seconds=REVERT_TIMEOUT_SECONDS)
    region.log(f"all pods were Ready {time.monotonic() - started:.0f} s after the revert")


def _delete_namespace(region: DeployedRegion) -> None:
    consensus.put(region, "before", b"kept")
    before = region.kubectl.get("namespace", names.NAMESPACE)["metadata"]["uid"]
    gateway = region.kubectl.find("service", names.DWCP_GATEWAY, "-n", names.NAMESPACE)
    started = time.monotonic()
    region.kubectl("delete", "namespace", names.NAMESPACE, "--wait=false")

    def is_recreated() -> bool:
        namespace = region.kubectl.find("namespace", names.NAMESPACE)
        return namespace is not None and namespace["metadata"]["uid"] != before

    wait_until(f"namespace {names.NAMESPACE} is recreated", is_recreated, seconds=RECOVERY_TIMEOUT_SECONDS)
    if gateway is not None and gateway["spec"]["type"] == "LoadBalancer":
        simulate_load_balancer(region.kubectl)
    region.wait_for_revision(region.fleet.git.head, seconds=RECOVERY_TIMEOUT_SECONDS)
    region.log(f"all pods were Ready {time.monotonic() - started:.0f} s after the deletion")
    region.wait_for_reason(reason="FoundedAnew", seconds=DETECTION_TIMEOUT_SECONDS)
    for snippet in (" patch pv ", " delete pvc "):
        (command,) = examples(REINITIALIZED_RUNBOOK, snippet)
        region.kubectl.shell(command)
    region.wait_for_reason(reason="AllReady", seconds=RECOVERY_TIMEOUT_SECONDS)
    if consensus.get(region, "before") != b"kept":
        raise CheckError("the old volumes were reattached, but the old keys are missing")


def _disconnect_node(region: DeployedRegion) -> None:
    (first, *_) = region.pods(names.API)
    (node,) = (each for each in region.cluster.nodes if each.name == first["spec"]["nodeName"])

    def api_runs_on_other_node() -> bool:
        return any(is_ready(pod) and pod["spec"]["nodeName"] != node.name for pod in region.pods(names.API))

    started = time.monotonic()
    with network.disconnected(node.number):
        wait_until("an API pod on another node", api_runs_on_other_node, seconds=DETECTION_TIMEOUT_SECONDS)
        region.log(f"it was Ready {time.monotonic() - started:.0f} s later")
    region.wait_for_pods(seconds=RECOVERY_TIMEOUT_SECONDS)
