"""Cause real failures in the region, and receive Alertmanager's notifications about them."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from tests.harness.json_server import JsonServer
from tests.harness.kubectl import Kubectl, Object, as_list, run
from tests.pods.network import BRIDGE_ADDRESS
from tests.pods.node import Node

OUT_OF_MEMORY_POD: Final = "out-of-memory"


@dataclass(kw_only=True)
class Webhook:
    """Records the requests for `url` + `/slack`, `/pagerduty` and `/heartbeat`."""

    url: str = ""
    slack: list[Object] = field(default_factory=list)
    pagerduty: list[Object] = field(default_factory=list)
    heartbeats: list[Object] = field(default_factory=list)

    def record(self, path: str, body: bytes) -> Object:
        received = {"/slack": self.slack, "/pagerduty": self.pagerduty, "/heartbeat": self.heartbeats}
        received[path].append(json.loads(body))
        return {"ok": True}

    def slack_text(self, alert: str) -> str | None:
        """Return the text of the first Slack message that announces the alert."""
        for message in self.slack:
            (attachment,) = message["attachments"]
            if attachment["title"].startswith("[FIRING") and alert in attachment["title"].split():
                return str(attachment["text"])
        return None

    def incident(self, alert: str) -> Object | None:
        """Return the first event that opens a PagerDuty incident for the alert."""
        for event in self.pagerduty:
            if event["event_action"] == "trigger" and alert in event["payload"]["summary"].split():
                return event
        return None


@contextmanager
def serving_webhook(port: int = 0) -> Iterator[Webhook]:
    webhook = Webhook()
    with JsonServer(webhook.record, host=BRIDGE_ADDRESS, port=port) as server:
        webhook.url = f"http://{BRIDGE_ADDRESS}:{server.port}"
        yield webhook


@contextmanager
def etcd_partitioned(nodes: Sequence[Node]) -> Iterator[None]:
    """Drop all Raft traffic during the block. The members keep running and can still be scraped."""
    rule = ("PREROUTING", "-p", "tcp", "--dport", str(ports.ETCD_PEER.number), "-j", "DROP")
    with ExitStack() as stack:
        for node in nodes:
            iptables = (*node.enter, "iptables", "--wait", "-t", "raw")
            run([*iptables, "-A", *rule])
            stack.callback(run, [*iptables, "-D", *rule])
        yield


@contextmanager
def broken_pods(kubectl: Kubectl) -> Iterator[None]:
    """Run pods that exceed their memory limit, lack a Secret, and fit on no node, during the block."""
    api = kubectl.get("deployment", names.API, "-n", names.NAMESPACE)["spec"]["template"]["spec"]
    container = {
        "name": "main",
        "image": api["containers"][0]["image"],
        "command": ["python3", "-c", "b'x' * (1 << 28)"],
        "resources": {"requests": {"cpu": "10m"}, "limits": {"memory": "32Mi"}},
        "securityContext": api["containers"][0]["securityContext"],
    }
    without_secret = {**container, "name": "init", "envFrom": [{"secretRef": {"name": "missing"}}]}
    differences: dict[str, Object] = {
        OUT_OF_MEMORY_POD: {},
        "missing-secret": {"initContainers": [without_secret]},
        "unschedulable": {"nodeSelector": {"missing": "label"}},
    }
    pods = []
    for name, difference in differences.items():
        spec = {"containers": [container], "securityContext": api["securityContext"], **difference}
        metadata = {"name": name, "namespace": names.NAMESPACE}
        pods.append({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    kubectl.apply(pods)
    try:
        yield
    finally:
        kubectl("delete", "-f", "-", stdin=as_list(pods))
