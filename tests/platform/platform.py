"""The running cluster, fleet and Argo CD that every scenario receives."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from tests.harness.argo import Argo, describe, is_settled
from tests.harness.control_plane import SERVICE_CIDR
from tests.harness.crds import CrdSet
from tests.harness.kubectl import Kubectl
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.platform import external_secrets
from tests.platform.fleet import ENVIRONMENT, REGION, Fleet
from tests.pods import images, network
from tests.pods.delivery import pod_problem
from tests.pods.node import Node

TIMEOUT_SECONDS: Final = 900
"""The limit for every wait. It is several times what any step needs on idle cores."""

POLL_SECONDS: Final = 3
"""Each poll starts kubectl, which competes with the cluster for the CPU."""


@dataclass(frozen=True, kw_only=True)
class Platform:
    """The cluster of the region `us-east-1`, which is also the Argo CD hub.

    Attributes:
        run_name: The name of the cgroup that contains the nodes.
        supervisor: Owns the processes and temporary files of the scenarios.
        crds: The third-party CRDs of `CRD_GROUPS` in `__main__.py`.
        runs_external_secrets: Whether the real operator creates the Secrets, instead of the suite.
    """

    kubectl: Kubectl
    nodes: Sequence[Node]
    argo: Argo
    fleet: Fleet
    run_name: str
    supervisor: Supervisor
    crds: CrdSet
    runs_external_secrets: bool = False

    @property
    def ca_directory(self) -> Path:
        """The directory with the `ca.crt` and `ca.key` of cert-manager's issuer. It is outside Git."""
        return self.fleet.root.parent

    def load_images(self, archives: Sequence[Path]) -> None:
        """Import image archives into every node."""
        with images.loading(self.nodes, archives):
            pass

    def push(self, message: str) -> str:
        """Synthesize and push the fleet, wait until the region runs the commit, and return the commit."""
        revision = self.merge(message)
        self.wait_until_synced(revision)
        return revision

    def merge(self, message: str) -> str:
        """Synthesize and push the fleet, and return the commit."""
        return self.fleet.synth_and_push(message)

    def wait_until_synced(self, revision: str, region: str = REGION, kubectl: Kubectl | None = None) -> None:
        """Wait until the region's Applications are Synced and Healthy. `kubectl` points to its cluster."""
        kubectl = kubectl or self.kubectl
        names = [f"novacron-{ENVIRONMENT}-{region}-{layer}" for layer in self.fleet.layers(region)]

        def synced() -> bool:
            if not self.runs_external_secrets:
                external_secrets.reconcile(kubectl)
            applications = self.argo.applications()
            return all(is_settled(applications.get(name, {}), revision) for name in names)

        def details() -> str:
            applications = self.argo.applications()
            states = [describe(applications.get(name), name) for name in names]
            return "\n".join([*states, pod_problems(kubectl)])

        description = f"{region} is Synced and Healthy at {revision[:8]}"
        wait_until(description, synced, seconds=TIMEOUT_SECONDS, details=details, interval=2 * POLL_SECONDS)

    @contextmanager
    def zone_lost(self, node: Node) -> Iterator[None]:
        """Disconnect the only node of a zone during the block."""
        survivor = next(other for other in self.nodes if other != node)
        # The API server reaches the Services of webhooks through one node.
        network.ip_batch(f"route replace {SERVICE_CIDR} via {network.node_address(survivor.number)}")
        with network.disconnected(node.number):
            yield


def wait_for[Result](
    description: str, probe: Callable[[], Result | None], details: Callable[[], object] = lambda: ""
) -> Result:
    """Call `wait_until` with the suite's timeout and interval."""
    return wait_until(description, probe, seconds=TIMEOUT_SECONDS, details=details, interval=POLL_SECONDS)


def pod_problems(kubectl: Kubectl, scope: str = "--all-namespaces") -> str:
    """Return one line for each pod that is neither Ready nor finished."""
    pods = kubectl.items("pods", scope, "--field-selector=status.phase!=Succeeded")
    return "\n".join(filter(None, map(pod_problem, pods)))


def wait_for_pods(kubectl: Kubectl, scope: str = "--all-namespaces") -> None:
    problems = partial(pod_problems, kubectl, scope)
    wait_for("every pod is Ready", lambda: not problems(), problems)
