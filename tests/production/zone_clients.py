"""Clients in every zone that keep running when a zone's node is lost.

Each zone has only one node. So the clients' pods run on `CLIENT_NODE`, with labels that make Istio place them
in their zone. They stand for a second node in that zone.
"""

from __future__ import annotations

import json
import time
import uuid
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Final

from charts_py.contract import labels, names
from tests.harness.background import background
from tests.harness.kubectl import Object, as_list
from tests.harness.wait import wait_until
from tests.istio.mesh import GATEWAY
from tests.platform.fleet import REGION, TEAM_NAMESPACE
from tests.platform.platform import TIMEOUT_SECONDS, Platform, wait_for_pods
from tests.production.api_clients import IMAGE, SCHEDULES_ROUTE, ApiClients
from tests.production.deployment import api_clients
from tests.production.fleet import CLIENT_NODE, SECOND_REGION
from tests.production.key_clients import KeyClients, LockHolder
from tests.production.pods import find_container
from tests.production.verdicts import Period

SIMULATED: Final = {
    "Clients in a lost node's zone": f"pods on {CLIENT_NODE} with that zone's locality labels",
    "Load balancer with health checks": "during silent failures, the clients use the surviving gateway pods",
}

_WRITE_ROUTE: Final = "POST /v1/replications"


@dataclass(frozen=True, kw_only=True)
class Zone:
    """The clients of one zone. `api` uses a gateway pod in the zone, and the others use a team's sidecar."""

    name: str
    api: ApiClients
    keys: KeyClients
    lock: LockHolder

    def waiting_clients(self, since: float) -> list[str]:
        """Return the clients that have no successful request which started after `since`."""
        succeeded = {
            SCHEDULES_ROUTE: self.api.succeeded_since(SCHEDULES_ROUTE, since),
            _WRITE_ROUTE: self.api.succeeded_since(_WRITE_ROUTE, since),
            "the key writers": self.keys.succeeded_since(since),
        }
        return [f"{self.name}: {client}" for client, done in succeeded.items() if not done]

    def read_pause(self, period: Period) -> float:
        return max(self.api.longest_pause(SCHEDULES_ROUTE, period), self.keys.longest_read_pause(period))

    def write_pause(self, period: Period) -> float:
        return max(self.api.longest_pause(_WRITE_ROUTE, period), self.keys.longest_pause(period))


@contextmanager
def clients_in_every_zone(platform: Platform) -> Iterator[dict[str, Zone]]:
    """Run the clients during the block, and yield them by the name of their zone's node."""
    kubectl = platform.kubectl
    zone_of = {
        node["metadata"]["name"]: node["metadata"]["labels"][labels.ZONE] for node in kubectl.items("nodes")
    }
    web = kubectl.get("deployment", "web", "-n", TEAM_NAMESPACE)
    gateway = kubectl.get("deployment", GATEWAY, "-n", names.ISTIO_NAMESPACE)
    pods = [_pod_in_zone(deployment, zone) for deployment in (web, gateway) for zone in zone_of.values()]
    with ExitStack() as stack:
        kubectl.apply(pods)
        stack.callback(kubectl, "delete", "-f", "-", stdin=as_list(pods), seconds=TIMEOUT_SECONDS)
        wait_for_pods(kubectl)
        zones = {node: _start_clients(platform, zone, stack) for node, zone in zone_of.items()}
        wait_until_all_succeed(list(zones.values()))
        wait_until("every zone has its lock", lambda: all(zone.lock.token for zone in zones.values()))
        yield zones


def wait_until_all_succeed(zones: Sequence[Zone], *, seconds: float = 180) -> None:
    since = time.monotonic()

    def waiting() -> list[str]:
        return [client for zone in zones for client in zone.waiting_clients(since)]

    wait_until("the clients in every zone succeed", lambda: not waiting(), seconds=seconds, details=waiting)


def _pod_in_zone(deployment: Object, zone: str) -> Object:
    template = deployment["spec"]["template"]
    locality = {"istio-locality": f"{REGION}.{zone}", labels.ZONE: zone}
    metadata = {
        "name": f"{deployment['metadata']['name']}-{zone}",
        "namespace": deployment["metadata"]["namespace"],
        "labels": template["metadata"]["labels"] | locality,
        "annotations": template["metadata"].get("annotations", {}) | {"sidecar.istio.io/proxyCPU": "20m"},
    }
    # Without CPU requests, the pods fit on the node whatever else runs there.
    containers = [{**each, "resources": {}} for each in template["spec"]["containers"]]
    on_client_node = {"nodeName": CLIENT_NODE, "affinity": {}, "terminationGracePeriodSeconds": 1}
    spec = {**template["spec"], "containers": containers, **on_client_node}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def _start_clients(platform: Platform, zone: str, stack: ExitStack) -> Zone:
    kubectl = platform.kubectl
    api = api_clients(platform)
    api.gateway = kubectl.get("pod", f"{GATEWAY}-{zone}", "-n", names.ISTIO_NAMESPACE)["status"]["podIP"]
    process = find_container(platform, kubectl.get("pod", f"web-{zone}", "-n", TEAM_NAMESPACE)).process()
    clients = Zone(name=zone, api=api, keys=KeyClients(process), lock=LockHolder(process))
    # The key makes every request return the same job, so that the jobs do not pile up.
    job = json.dumps({"image": IMAGE, "region": SECOND_REGION, "name": f"{zone}.img"}).encode()
    headers = {"Idempotency-Key": uuid.uuid4().hex}
    for task in (
        partial(api.poll, SCHEDULES_ROUTE, interval=0.5),
        partial(api.poll, _WRITE_ROUTE, interval=0.5, body=job, headers=headers),
        clients.keys.run,
        clients.lock.run,
    ):
        stack.enter_context(background(task))
    return clients
