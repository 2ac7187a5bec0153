"""Put the etcd leader and other pods on the node that an event is about to lose."""

from __future__ import annotations

import asyncio
import base64
import ssl
import tempfile
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.consensus.etcd.client import EtcdClient
from tests.istio.proxies import network_namespace
from tests.platform.failover_scenario import cordoned
from tests.platform.platform import TIMEOUT_SECONDS, Platform, wait_for, wait_for_pods
from tests.production.api_clients import STATUS_ROUTE, ApiClients
from tests.production.pods import find_container, node_of, pod_on


def move_leader(platform: Platform, api: ApiClients, node: str) -> None:
    """Make the member on `node` the etcd leader."""
    target = pod_on(platform, names.CONSENSUS, node)["metadata"]["name"]

    def leader() -> str | None:
        return api.call(STATUS_ROUTE)["consensus"]["leader"] or None

    current = wait_for("etcd has a leader", leader)
    if current == target:
        return
    pod = platform.kubectl.get("pod", current, "-n", names.NAMESPACE)
    context = _member_context(platform)

    async def transfer() -> None:
        url = f"https://{pod['status']['podIP']}:{ports.ETCD_CLIENT.number}"
        async with EtcdClient(url, lambda: context) as etcd:
            (member,) = (each for each in await etcd.members() if each.name == target)
            await etcd.move_leader(member.id)

    # The NetworkPolicies admit only the members to this port.
    with network_namespace(find_container(platform, pod).process()):
        asyncio.run(transfer())
    wait_for(f"{target} is the leader", lambda: leader() == target)


def ensure_pod_on(platform: Platform, node: str, namespace: str, selector: str) -> None:
    """Leave exactly one of the selected pods on `node`, so that it gets all requests from that zone."""
    kubectl = platform.kubectl

    def pods(*, on_node: bool) -> list[str]:
        found = kubectl.items("pods", "-n", namespace, "-l", selector)
        return sorted(pod["metadata"]["name"] for pod in found if (node_of(pod) == node) is on_node)

    present = pods(on_node=True)
    if len(present) == 1:
        return
    if present:
        moved, closed = present[1:], [node]
    else:
        moved, closed = pods(on_node=False)[:1], [each.name for each in platform.nodes if each.name != node]
    with cordoned(kubectl, closed):
        kubectl("delete", "pods", *moved, "-n", namespace, seconds=TIMEOUT_SECONDS)
        wait_for(f"one pod with {selector} is on {node}", lambda: len(pods(on_node=True)) == 1)
        wait_for_pods(kubectl)


def _member_context(platform: Platform) -> ssl.SSLContext:
    secret = platform.kubectl.get("secret", names.tls_secret(names.CONSENSUS), "-n", names.NAMESPACE)
    files = {name: base64.b64decode(content).decode() for name, content in secret["data"].items()}
    context = ssl.create_default_context(cadata=files["ca.crt"])
    context.check_hostname = False
    with tempfile.TemporaryDirectory() as directory:
        key_pair = Path(directory, "member.pem")
        key_pair.write_text(files["tls.key"] + files["tls.crt"])
        context.load_cert_chain(key_pair)
    return context
