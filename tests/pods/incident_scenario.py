"""What goes wrong at three in the morning: each is done on purpose, and undone as the pages say."""

from __future__ import annotations

import re
import time

from charts_py.contract import names
from charts_py.contract.version import VERSION
from tests.doc_examples import examples
from tests.e2e.kubectl import is_ready
from tests.harness.report import CheckError, Report
from tests.harness.wait import until
from tests.pods import consensus, network
from tests.pods.consensus import grow, status, until_voters
from tests.pods.delivery import Delivery

NEVER_BUILT = "3.1.9"
SEEN_SECONDS = 120
REVERTED_SECONDS = 240
BACK_SECONDS = 300
LARGE = 900_000
FOUNDED_ANEW = "docs/runbooks/novacron-consensus-founded-anew.md"


def run_night(run: Delivery, report: Report) -> None:
    """Each step leaves a region that is well."""
    report.step("three members of consensus agree", lambda: grow(run))
    report.step("large values neither end a member nor keep it from a snapshot", lambda: _large_values(run))
    report.step("an API that was scaled to 0 is started as the status says", lambda: _stopped(run))
    report.step("without an operator the region's status claims nothing", lambda: _operator_away(run))
    report.step("a member's lost volume is replaced as the status says", lambda: _lost_volume(run))
    report.step("a version that was never built is pushed: `git revert` is enough", lambda: _image(run))
    report.step(
        "a deleted namespace comes back by itself, and its keys as the runbook says", lambda: _namespace(run)
    )
    report.step("a node is cut off: the API answers from another one", lambda: _node(run))


def _large_values(run: Delivery) -> None:
    before = _restarts(run)
    value = b"x" * LARGE
    for number in range(100):
        consensus.put(run, f"large/{number % 10}", value)
    member = run.pods(names.CONSENSUS)[0]["metadata"]["name"]
    run.say(run.kubectl("exec", "-n", names.NAMESPACE, member, "--", "dwcp-runtime", "consensus", "snapshot"))
    if _restarts(run) != before:
        raise CheckError("a member of consensus was restarted")


def _restarts(run: Delivery) -> list[int]:
    pods = run.pods(names.CONSENSUS)
    return [each["restartCount"] for pod in pods for each in pod["status"]["containerStatuses"]]


def _stopped(run: Delivery) -> None:
    run.kubectl("scale", f"deployment/{names.API}", "--replicas=0", "-n", names.NAMESPACE)
    _do_what_the_status_says(run, "ApiStopped")


def _operator_away(run: Delivery) -> None:
    # Argo CD would bring it back at once.
    with run.site.supervisor.paused("argocd-application-controller"):
        run.kubectl("scale", f"deployment/{names.OPERATOR}", "--replicas=0", "-n", names.SYSTEM_NAMESPACE)
        run.until_region(reason="OperatorAway", seconds=SEEN_SECONDS)
    run.until_region(reason="AllReady", seconds=BACK_SECONDS)


def _lost_volume(run: Delivery) -> None:
    leader = status(run)["leader"]
    members = [pod["metadata"]["name"] for pod in run.pods(names.CONSENSUS)]
    run.lose_volume(next(member for member in members if member != leader))
    _do_what_the_status_says(run, "VolumeLost")
    until_voters(run)


def _do_what_the_status_says(run: Delivery, reason: str) -> None:
    """Run the commands of the region's message, and wait until it is ready."""
    commands = re.findall("`(kubectl .+?)`", run.until_region(reason=reason, seconds=SEEN_SECONDS))
    run.say(f"{reason}: {' && '.join(commands)}")
    for command in commands:
        run.kubectl.shell(command)
    run.until_region(reason="AllReady", seconds=BACK_SECONDS)


def _image(run: Delivery) -> None:
    run.fleet.change(f"version: {VERSION}", f"version: {NEVER_BUILT}")
    revision = run.fleet.publish(f"Release {NEVER_BUILT}, which was never built")
    run.argo.refresh()

    def waits() -> bool:
        return any(NEVER_BUILT in c["image"] for pod in run.pods() for c in pod["spec"]["containers"])

    until("pods of the new version", waits, seconds=SEEN_SECONDS)
    started = time.monotonic()
    run.arrived(run.fleet.git.revert(revision), seconds=REVERTED_SECONDS)
    run.say(f"all pods were Ready {time.monotonic() - started:.0f} s after the revert")


def _namespace(run: Delivery) -> None:
    consensus.put(run, "before", b"kept")
    before = run.kubectl.get("namespace", names.NAMESPACE)["metadata"]["uid"]
    gateway = run.kubectl.find("service", names.DWCP_GATEWAY, "-n", names.NAMESPACE)
    started = time.monotonic()
    run.kubectl("delete", "namespace", names.NAMESPACE, "--wait=false")

    def anew() -> bool:
        found = run.kubectl.find("namespace", names.NAMESPACE)
        return found is not None and found["metadata"]["uid"] != before

    until(f"namespace {names.NAMESPACE} is made anew", anew, seconds=BACK_SECONDS)
    if gateway is not None and gateway["spec"]["type"] == "LoadBalancer":
        run.play_balancer()
    run.arrived(run.fleet.git.head, seconds=BACK_SECONDS)
    run.say(f"all pods were Ready {time.monotonic() - started:.0f} s after the deletion")
    run.until_region(reason="FoundedAnew", seconds=SEEN_SECONDS)
    for words in (" patch pv ", " delete pvc "):
        (command,) = examples(FOUNDED_ANEW, words)
        run.kubectl.shell(command)
    run.until_region(reason="AllReady", seconds=BACK_SECONDS)
    if consensus.get(run, "before") != b"kept":
        raise CheckError("the old volumes are back, and the old keys are not")


def _node(run: Delivery) -> None:
    (first, *_) = run.pods(names.API)
    (node,) = (each for each in run.site.nodes if each.name == first["spec"]["nodeName"])

    def elsewhere() -> bool:
        return any(is_ready(pod) and pod["spec"]["nodeName"] != node.name for pod in run.pods(names.API))

    started = time.monotonic()
    with network.unplugged(node.number):
        until("a pod of the API on another node", elsewhere, seconds=SEEN_SECONDS)
        run.say(f"it was Ready {time.monotonic() - started:.0f} s later")
    run.until_pods_ready(seconds=BACK_SECONDS)
