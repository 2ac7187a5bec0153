"""Find the region's pods and their containers."""

from __future__ import annotations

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


def find_container(platform: Platform, pod: Object) -> Container:
    """Return the pod's main container."""
    (node,) = (node for node in platform.nodes if node.name == pod["spec"]["nodeName"])
    name = pod["spec"]["containers"][0]["name"]
    (status,) = (status for status in pod["status"]["containerStatuses"] if status["name"] == name)
    return Container(node=node, id=status["containerID"].removeprefix("containerd://"))


def pods_of(platform: Platform, app: str) -> list[Object]:
    return platform.kubectl.items("pods", "-n", names.NAMESPACE, "-l", f"app={app}")


def pod_uids(platform: Platform, app: str) -> set[str]:
    return {pod["metadata"]["uid"] for pod in pods_of(platform, app)}
