"""Update etcd with the real operator, StatefulSet controller, disruption budget, agents and etcd.

The scenario plays the kubelet: each pod is a local process, and its readiness comes from the agent's probe.
"""

from __future__ import annotations

import json
import signal
import threading
import time
from contextlib import suppress
from copy import deepcopy
from functools import partial
from urllib.error import HTTPError
from urllib.request import urlopen

from charts_py.contract import names
from charts_py.contract.settings.dwcp import Acp, Dwcp
from charts_py.resources.consensus import consensus
from dwcp_runtime.operator.decisions.conditions import format_time
from dwcp_runtime.operator.kube.kind import PODS, REGIONS, STATEFUL_SETS
from tests import worker
from tests.e2e.region_scenario import Suite
from tests.harness import apply
from tests.harness.background import background
from tests.harness.control_plane import ControlPlane, start_control_plane
from tests.harness.kubectl import Object, condition, is_ready
from tests.harness.processes import Process, Supervisor
from tests.harness.region_tree import RegionTree
from tests.harness.report import Report, check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import responds_ok, wait_until
from tests.lab import lab

MEMBERS = [f"{names.CONSENSUS}-{ordinal}" for ordinal in range(3)]
CRASHING = "crashing"
"""The release whose container never runs."""


class Members:
    """A region's etcd cluster. The pod annotation `release` tells its templates apart."""

    def __init__(self, supervisor: Supervisor, cluster: ControlPlane, tree: RegionTree) -> None:
        self.cluster = cluster
        self.without_node: set[str] = set()
        """The members whose next pod stays Pending."""
        self.unsafe_restarts: list[str] = []
        self._has_served: set[str] = set()
        self._supervisor = supervisor
        self._network = worker.network()
        self._agents: dict[str, Process] = {}
        (self._file,) = (each for each in tree.of_kind("StatefulSet") if names.CONSENSUS in each.kubectl_args)

    def release(self, release: str, strategy: str = "") -> None:
        manifest = deepcopy(self._file.object)
        manifest["spec"]["template"]["metadata"].setdefault("annotations", {})["release"] = release
        if strategy:
            manifest["spec"]["updateStrategy"] = {"type": strategy}
        self.cluster.kubectl.apply([manifest])

    def delete(self, *members: str) -> None:
        self.cluster.kubectl("delete", "pod", *members, "-n", names.NAMESPACE, "--wait=false")

    def pods(self) -> list[Object]:
        return list(self.cluster.request(f"{PODS.path}?labelSelector=app%3D{names.CONSENSUS}")["items"])

    def releases(self) -> list[str]:
        return sorted(_release_of(pod) for pod in self.pods())

    def readiness(self) -> Object:
        return condition(self.cluster.request(REGIONS.object_path("local")), "Ready")

    def raft_term(self) -> int:
        with urlopen(f"http://{self._network}.1:9090/status", timeout=10) as response:
            return int(json.load(response)["term"])

    def wait_for_reason(self, reason: str, text: str) -> None:
        def is_reported() -> bool:
            ready = self.readiness()
            return ready.get("reason") == reason and text in ready["message"]

        wait_until(f"{reason}: {text}", is_reported, details=self.readiness, interval=1)

    def wait_for_release(self, release: str) -> None:
        def is_complete() -> bool:
            ready = [_release_of(pod) for pod in self.pods() if is_ready(pod)]
            status = self.cluster.request(STATEFUL_SETS.object_path(names.CONSENSUS))["status"]
            settled = status.get("availableReplicas") == 3 and "consensus:" not in self.readiness()["message"]
            return ready == [release] * 3 and settled

        wait_until(f"all members run {release}", is_complete, seconds=300, details=self.readiness, interval=1)

    def run_kubelet(self, stop: threading.Event) -> None:
        while not stop.wait(1):
            pods = {pod["metadata"]["uid"]: pod for pod in self.pods()}
            for uid in self._agents.keys() - pods.keys():
                agent = self._agents.pop(uid)
                if len(self._has_served & pods.keys()) < 2:
                    self.unsafe_restarts.append(agent.name)
                agent.kill(signal.SIGTERM)
            for uid, pod in pods.items():
                patch = {"metadata": {"uid": uid}, "status": self._run_pod(pod)}
                if is_ready(patch):
                    self._has_served.add(uid)
                # The pod may have been replaced meanwhile.
                with suppress(HTTPError):
                    self.cluster.request(PODS.object_path(pod["metadata"]["name"], "status"), patch)

    def _run_pod(self, pod: Object) -> Object:
        """Start the pod's agent if it can run, and return the pod's status."""
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        if name in self.without_node and uid not in self._agents:
            return {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}

        state: Object = {"running": {}}
        if _release_of(pod) == CRASHING:
            state = {"waiting": {"reason": "CrashLoopBackOff"}}
        elif uid not in self._agents:
            self._agents[uid] = self._start_agent(name, uid)

        address = f"{self._network}.{MEMBERS.index(name) + 1}"
        ready = str(responds_ok(f"http://{address}:9090/ready"))
        readiness = condition(pod, "Ready")
        if readiness.get("status") != ready:
            readiness = {"type": "Ready", "status": ready, "lastTransitionTime": format_time(time.time())}
        container = {"name": names.CONSENSUS_CONTAINER, "state": state}
        return {
            "phase": "Running",
            "podIP": address,
            "conditions": [{"type": "PodScheduled", "status": "True"}, readiness],
            "containerStatuses": [container],
        }

    def _start_agent(self, name: str, uid: str) -> Process:
        directory = self._supervisor.directory / self.cluster.name
        return self._supervisor.start_runtime(
            f"{name}-{uid}",
            *("consensus", "--name", name, "--insecure", "--unsafe-no-fsync"),
            *("--peers", f"{names.CONSENSUS}-{{i}}={self._network}.{{i+1}}:2380:2379:9090:18081"),
            *("--data", directory / name, "--tools", BINARIES, "--founding-grant", directory / "grant"),
        )


def _release_of(pod: Object) -> str:
    return str(pod["metadata"]["annotations"]["release"])


def run_member_updates(suite: Suite, report: Report) -> None:
    report.simulated["kubelet (member updates)"] = "consensus agents run as local processes"
    for enabled in ("false", "true"):
        with suite.supervisor.scope():
            _run_with_gate(suite, report, enabled)


def _run_with_gate(suite: Suite, report: Report, enabled: str) -> None:
    members = _start(suite, enabled)
    steps = {
        "three members start with the strategy of 3.5.0": lambda members: members.wait_for_release("old"),
        "an upgrade waits while a member is down, and then completes": _upgrade_with_a_member_down,
        "a routine update is never Degraded, and causes at most two elections": _update_routinely,
        "a bad template stops after one member, and a revert reaches it": _revert_bad_template,
        "a fix reaches all members without a quorum": _fix_without_quorum,
        "a rollback to the strategy of 3.5.0 completes": _roll_back,
    }
    with background(members.run_kubelet):
        previous = None
        for description, action in steps.items():
            name = f"MaxUnavailableStatefulSet={enabled}: {description}"
            report.step(name, partial(action, members), needs=previous)
            previous = name


def _start(suite: Suite, enabled: str) -> Members:
    (tree,) = (tree for tree in suite.trees if tree.name == "example-local")
    supervisor, gate = suite.supervisor, f"--feature-gates=MaxUnavailableStatefulSet={enabled}"
    cluster = start_control_plane(
        supervisor, suite.etcd, f"updates-{enabled}", controllers=False, options=[gate]
    )
    apply.apply_tree(cluster.kubectl, tree)
    # The example has one member, and therefore no disruption budget.
    three_members = consensus.manifests(lab(dwcp=Dwcp(acp=Acp(nodes=3))))
    cluster.kubectl.apply([each for each in three_members if each["kind"] == "PodDisruptionBudget"])
    cluster.request(REGIONS.object_path("local"), {"spec": {"dwcp": {"acp": {"nodes": 3}}}})
    members = Members(supervisor, cluster, tree)
    members.release("old", "RollingUpdate")

    manager = [BINARIES / "kube-controller-manager", f"--kubeconfig={cluster.kubeconfig}", gate]
    manager += ["--leader-elect=false", "--secure-port=0", "--controllers=statefulset,disruption"]
    supervisor.start(f"{cluster.name}-controllers", manager)
    account = supervisor.directory / cluster.name / "account"
    cluster.write_service_account(account, names.OPERATOR, names.SYSTEM_NAMESPACE)
    supervisor.start_runtime(
        f"{cluster.name}-operator",
        *("operator", "--server", cluster.server, "--account", account),
        *("--name", "operator-0", "--environment", "example", "--region", "local"),
        *("--listen", "127.0.0.1", "--health-port", "0", "--metrics-port", "0"),
    )
    return members


def _upgrade_with_a_member_down(members: Members) -> None:
    down = MEMBERS[0]
    members.without_node.add(down)
    members.delete(down)
    members.wait_for_reason("Unschedulable", down)
    members.release("new")
    members.wait_for_reason("UpdateWaits", f"because {down} must")
    wait_until("the pending pod is replaced", lambda: members.releases() == ["new", "old", "old"])
    members.without_node.clear()
    members.wait_for_release("new")
    check_equal("the members that restarted while another was down", [], members.unsafe_restarts)


def _update_routinely(members: Members) -> None:
    def degraded() -> tuple[str, str]:
        found = condition(members.cluster.request(REGIONS.object_path("local")), "Degraded")
        return found["status"], found["lastTransitionTime"]

    (_, since), term = degraded(), members.raft_term()
    members.release("routine")
    members.wait_for_release("routine")
    check_equal("the Degraded condition and its last change", ("False", since), degraded())
    elections = members.raft_term() - term
    check_equal(f"{elections} elections are at most two", True, elections <= 2)


def _revert_bad_template(members: Members) -> None:
    members.release(CRASHING)
    members.wait_for_reason("CrashLoopBackOff", "the update waits")
    check_equal("the releases", [CRASHING, "routine", "routine"], members.releases())
    members.release("routine")
    members.wait_for_release("routine")
    check_equal("the members that restarted while another was down", [], members.unsafe_restarts)


def _fix_without_quorum(members: Members) -> None:
    members.release(CRASHING)
    members.wait_for_reason("CrashLoopBackOff", "the update waits")
    members.delete("--all")
    wait_until("all members crash", lambda: members.releases() == [CRASHING] * 3)
    members.wait_for_reason("QuorumLost", "keeps crashing")
    members.release("fixed")
    members.wait_for_release("fixed")


def _roll_back(members: Members) -> None:
    members.release("old", "RollingUpdate")
    members.wait_for_release("old")
    check_equal("forbidden requests", set(), members.cluster.audited_requests(names.OPERATOR)[1])
