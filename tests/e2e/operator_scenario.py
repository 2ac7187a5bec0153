"""The operator with exactly its own role, on a real API server, with real consensus agents.

What it decides is tested in `dwcp_runtime/operator/decisions/`, and how it works in `tests/operator/`, on a
played API server. Here is what only a real one shows.
"""

from __future__ import annotations

import re
import signal
import threading
import time
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from copy import deepcopy
from dataclasses import dataclass, replace

from charts_py.contract import names
from dwcp_runtime.operator.kube.kind import CLAIMS, LEASES, OWN_CONFIG_MAPS, SECRETS, Kind
from tests import worker
from tests.e2e import apply
from tests.e2e.control_plane import ControlPlane
from tests.e2e.kubectl import CommandError, Kubectl, Object, as_list
from tests.e2e.kwok import nodes, start_nodes
from tests.e2e.region_scenario import Site
from tests.e2e.region_tree import RegionTree
from tests.harness.background import background
from tests.harness.processes import Process, Supervisor
from tests.harness.report import CheckError, Report, check_same, check_says
from tests.harness.toolchain import BINARIES
from tests.harness.wait import until

REGION = "example-local"
NOVACRON = ("-n", names.NAMESPACE)
CONSENSUS = f"statefulset/{names.CONSENSUS}"

METRICS_PORT = 28081
"""Of replicas. Something else on this machine may listen on the contract's, on every address."""

NEIGHBOUR = "neighbour"
_SECRETS = (names.OPERATOR_AUTHORITY, names.tls_secret(names.CONSENSUS), names.DWCP_TOKEN)

CLASS: Object = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {
        "name": "standard",
        "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
    },
    "provisioner": "played.novacron.io",
    "allowVolumeExpansion": True,
}


@dataclass(kw_only=True)
class Stage:
    site: Site
    cluster: ControlPlane
    tree: RegionTree
    operators: dict[str, Process]
    network: str
    neighbour: dict[str, Object]
    """What somebody else has in the same cluster under our names, as it was in the beginning."""

    @property
    def kubectl(self) -> Kubectl:
        return self.cluster.kubectl

    def start(self, name: str) -> None:
        account = self.site.supervisor.folder / "account"
        self.operators[name] = self.site.supervisor.start_runtime(
            name,
            *("operator", "--server", self.cluster.server, "--account", account),
            *("--name", name, "--environment", "example", "--region", "local", "--log", "json"),
            *("--listen", self.address(name), "--health-port", "0", "--metrics-port", str(METRICS_PORT)),
        )

    def address(self, name: str) -> str:
        return f"{self.network}.{200 + int(name[-1])}"

    def metric(self, name: str, of: str, *, but: str = "nothing") -> float:
        """The sum of a metric's samples, without those that have the word `but`; 0 while the replica doesn't
        answer."""
        try:
            url = f"http://{self.address(of)}:{METRICS_PORT}/metrics"
            with urllib.request.urlopen(url, timeout=5) as answer:
                text = answer.read().decode()
        except OSError:
            return 0.0
        found = re.findall(rf"^{name}({{[^}}]*}})? (\S+)$", text, re.MULTILINE)
        return sum(float(value) for labels, value in found if but not in labels)

    def leader(self) -> str | None:
        leading = [name for name in self.operators if self.metric("novacron_operator_leads", name)]
        if len(leading) > 1:
            raise CheckError(f"two replicas lead: {leading}")
        return leading[0] if leading else None

    def wait_ready(self) -> None:
        self.kubectl("wait", "--for=condition=Ready", "novacronregion/local", *NOVACRON, "--timeout=120s")

    def wants(self, voters: int) -> None:
        """Ask for so many voters, and wait until they are there."""
        self.kubectl("scale", "novacronregion/local", f"--replicas={voters}", *NOVACRON)
        self.wait_ready()
        pods = self.kubectl.get(CONSENSUS, *NOVACRON)["spec"]["replicas"]
        check_same("voters and pods", (voters, voters), (self.voters(), pods))

    def voters(self) -> int:
        region = self.kubectl.get("novacronregion", "local", *NOVACRON)
        return int(region["status"]["consensus"]["members"])


def run_operator(site: Site, report: Report) -> None:
    (tree,) = (tree for tree in site.trees if tree.name == REGION)
    with site.supervisor.scope(), ExitStack() as stack:
        up = "operator: a region becomes ready with a real consensus member"
        stage = report.make(up, lambda: _start(site, tree, stack))
        if stage is None:
            return
        report.played["containers, for the operator"] = (
            "consensus agents run as processes of this machine; the API's and DWCP's are played by KWOK"
        )
        steps = {
            "nothing is written while nothing changes": _nothing_is_written,
            "kubectl scale of the StatefulSet brings consensus from 1 to 3 voters": _pods_are_added_by_hand,
            "kubectl scale of the region takes over the number": lambda stage: stage.wants(3),
            "and brings it back to 1, the members before their pods": lambda stage: stage.wants(1),
            "a StatefulSet that asks for larger volumes is accepted": _larger_volumes_are_accepted,
            "when the leader is killed, the other replica goes on": _other_leads,
            "it goes on after an API server that was silent for 30 s": _endures_silence,
            "nothing of a neighbour with the same names has changed": _neighbour_is_whole,
            "its role allows all that it asked for": (
                lambda stage: check_same("refused", set(), stage.cluster.asked(names.OPERATOR)[1])
            ),
        }
        for name, act in steps.items():
            report.step(f"operator: {name}", lambda act=act: act(stage))


def _start(site: Site, tree: RegionTree, stack: ExitStack) -> Stage:
    cluster = site.start_cluster("operator")
    network = worker.network()
    start_nodes(site.supervisor, cluster, nodes("local", ["a", "b", "c"]), network=network)
    cluster.kubectl.apply([CLASS])
    apply.apply_tree(cluster.kubectl, tree)
    cluster.write_account(site.supervisor.folder / "account", names.OPERATOR, names.SYSTEM_NAMESPACE)
    stack.enter_context(_played_members(site.supervisor, cluster.kubectl, network))
    neighbour = _neighbour(cluster.kubectl)
    stage = Stage(site=site, cluster=cluster, tree=tree, operators={}, network=network, neighbour=neighbour)
    for name in ("operator-0", "operator-1"):
        stage.start(name)
    stage.wait_ready()
    return stage


def _neighbour(kubectl: Kubectl) -> dict[str, Object]:
    """Another program's objects, in a namespace of its own."""
    kubectl("create", "namespace", NEIGHBOUR)
    size = {"requests": {"storage": "1Gi"}}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": size, "storageClassName": "theirs"}
    made: list[tuple[Kind, str, Object]] = [
        *((SECRETS, each, {}) for each in _SECRETS),
        (OWN_CONFIG_MAPS, names.OPERATOR_KNOWN_GROUP, {}),
        (LEASES, names.OPERATOR, {}),
        (CLAIMS, names.consensus_claim(f"{names.CONSENSUS}-0"), {"spec": claim}),
    ]
    marks = {"app": names.CONSENSUS}
    kubectl.apply([replace(of, namespace=NEIGHBOUR).made(name, marks, **more) for of, name, more in made])
    return _belongings(kubectl)


def _belongings(kubectl: Kubectl) -> dict[str, Object]:
    kinds = "secrets,configmaps,leases,persistentvolumeclaims"
    found = kubectl.items(kinds, "-n", NEIGHBOUR, "-l", f"app={names.CONSENSUS}")
    return {f"{each['kind']} {each['metadata']['name']}": each["metadata"] for each in found}


def _neighbour_is_whole(stage: Stage) -> None:
    now = _belongings(stage.kubectl)
    check_same("versions of the neighbour's objects", _versions(stage.neighbour), _versions(now))


def _versions(found: dict[str, Object]) -> dict[str, str]:
    return {name: each["resourceVersion"] for name, each in found.items()}


def _nothing_is_written(stage: Stage) -> None:
    leader = stage.leader()
    assert leader

    def writes() -> float:
        """All but those of the Lease."""
        return stage.metric("novacron_operator_writes_total", leader, but="leases")

    # The last status may still be on its way.
    time.sleep(3)
    before = writes()
    time.sleep(15)
    check_same("writes", before, writes())


def _pods_are_added_by_hand(stage: Stage) -> None:
    stage.kubectl("scale", CONSENSUS, "--replicas=3", *NOVACRON)
    until("3 voters", lambda: stage.voters() == 3, seconds=60, seen=stage.voters)
    stage.wait_ready()


def _larger_volumes_are_accepted(stage: Stage) -> None:
    (file,) = (each for each in stage.tree.of_kind("StatefulSet") if names.CONSENSUS in each.words)
    changed = deepcopy(file.object)
    claim = changed["spec"]["volumeClaimTemplates"][0]["spec"]
    before = claim["resources"]["requests"]["storage"]
    claim["resources"]["requests"]["storage"] = "20Gi"
    stage.kubectl.apply([changed])
    kept = stage.kubectl.get(*file.words)["spec"]["volumeClaimTemplates"][0]["spec"]
    check_same("the template's size", before, kept["resources"]["requests"]["storage"])
    claim["accessModes"] = ["ReadWriteMany"]
    said = stage.kubectl.refusal("apply", "--server-side", "-f", "-", stdin=as_list([changed]))
    check_says("spec.volumeClaimTemplates", said)


def _other_leads(stage: Stage) -> None:
    first = until("a leader", stage.leader, seconds=30)
    stage.operators.pop(first).kill()
    second = until("another leader", stage.leader, seconds=30)
    stage.start(first)
    if second == first:
        raise CheckError(f"{first} leads again")
    stage.wants(3)


def _endures_silence(stage: Stage) -> None:
    with stage.site.supervisor.paused(f"{stage.cluster.name}-apiserver"):
        time.sleep(30)
    stage.wants(1)


@contextmanager
def _played_members(supervisor: Supervisor, kubectl: Kubectl, network: str) -> Iterator[None]:
    """Consensus agents as processes of this machine, which start and end as their pods come and go.

    Each has its pod's address, and data of its own. They use no certificates: those of the Secret are for the
    names of pods, which nobody resolves here.
    """
    folder = supervisor.folder / "members"
    folder.mkdir()
    running: dict[int, Process] = {}

    def start(ordinal: int) -> Process:
        return supervisor.start_runtime(
            f"consensus-{ordinal}",
            *("consensus", "--name", f"{names.CONSENSUS}-{ordinal}", "--insecure"),
            *("--peers", f"{names.CONSENSUS}-{{i}}={network}.{{i}}"),
            *("--data", folder / f"data-{ordinal}", "--tools", BINARIES),
            *("--founding-grant", folder / "grant", "--unsafe-no-fsync", "--log", "json"),
        )

    def live(stop: threading.Event) -> None:
        while not stop.wait(1.0):
            with suppress(CommandError, OSError):
                placed = _placed(kubectl)
                for ordinal in placed - running.keys():
                    running[ordinal] = start(ordinal)
                for ordinal in running.keys() - placed:
                    running.pop(ordinal).kill(signal.SIGTERM)

    with background(live):
        yield


def _placed(kubectl: Kubectl) -> set[int]:
    """Ordinals of the pods that have an address."""
    if kubectl.find("secret", names.tls_secret(names.CONSENSUS), "-n", names.NAMESPACE) is None:
        # The kubelet starts no container before its Secret is there.
        return set()
    return {
        int(pod["metadata"]["name"].rpartition("-")[2])
        for pod in kubectl.items("pods", "-n", names.NAMESPACE, "-l", f"app={names.CONSENSUS}")
        if pod.get("status", {}).get("podIP") and "deletionTimestamp" not in pod["metadata"]
    }
