"""Find the region's pods and their containers."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from charts_py.contract import names
from tests.harness.kubectl import Object
from tests.platform.platform import Platform
from tests.pods.node import Node


@dataclass(frozen=True, kw_only=True)
class Container:
    node: Node
    id: str

    def process(self) -> int:
        tasks = self.node.ctr("tasks", "list").split()
        return int(tasks[tasks.index(self.id) + 1])

    def kill(self) -> None:
        self.node.kill(self.id)

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Stop every process of the container during the block. Its sidecar keeps running."""
        # `ctr tasks kill --all` would stop only the first process.
        processes = [int(line.split()[0]) for line in self.node.ctr("tasks", "ps", self.id).splitlines()[1:]]

        def send(number: signal.Signals) -> None:
            for process in processes:
                with suppress(ProcessLookupError):
                    os.kill(process, number)

        send(signal.SIGSTOP)
        try:
            yield
        finally:
            send(signal.SIGCONT)


def node_of(pod: Object) -> str:
    return str(pod["spec"].get("nodeName", ""))


def find_node(platform: Platform, name: str) -> Node:
    (node,) = (node for node in platform.nodes if node.name == name)
    return node


def find_container(platform: Platform, pod: Object) -> Container:
    """Return the pod's main container."""
    node = find_node(platform, node_of(pod))
    name = pod["spec"]["containers"][0]["name"]
    (status,) = (status for status in pod["status"]["containerStatuses"] if status["name"] == name)
    return Container(node=node, id=status["containerID"].removeprefix("containerd://"))


def pods_of(platform: Platform, app: str) -> list[Object]:
    return platform.kubectl.items("pods", "-n", names.NAMESPACE, "-l", f"app={app}")


def pod_on(platform: Platform, app: str, node: str) -> Object:
    return next(pod for pod in pods_of(platform, app) if node_of(pod) == node)


def pod_uids(platform: Platform, app: str) -> set[str]:
    return {pod["metadata"]["uid"] for pod in pods_of(platform, app)}
