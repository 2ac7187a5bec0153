"""A cluster whose pods run, on this machine alone."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.processes.commands import USER_ID
from tests.e2e.control_plane import start_control_plane, start_etcd
from tests.e2e.fake_metrics_api import FakeMetricsApi
from tests.e2e.kubectl import Kubectl, Object
from tests.harness.processes import Supervisor
from tests.pods import images, network
from tests.pods.node import DISK, Node, join, start_node, wait_until_joined
from tests.pods.policy_enforcer import start_enforcer

NODES = 3
"""As many as three consensus members need, each on a node of its own."""

SIMULATED = {
    "PersistentVolume": "local directories, created in advance instead of by a provisioner",
    "disk of the nodes": f"{DISK} each, patched into the node status",
    "metrics.k8s.io": "a fixed load per pod, for the autoscaler and kubectl top",
}
"""What a real cluster has and this one imitates -> how."""

VOLUMES = 20
"""Some are lost on purpose, and those of a deleted namespace stay with what was in it."""


@dataclass(frozen=True, kw_only=True)
class Cluster:
    """The cluster that scenarios work on. `member` says where a consensus member's HTTP port is reached from
    here, by the member's number. `nodes` are those of the run's own; none in a cluster of the user's."""

    kubectl: Kubectl
    member_host: Callable[[int], str]
    supervisor: Supervisor
    nodes: Sequence[Node] = ()


def start(
    supervisor: Supervisor,
    run_name: str,
    archives: Sequence[Path],
    stack: ExitStack,
    *,
    enforce_policies: bool = False,
) -> Cluster:
    network.create_bridge()
    pause = supervisor.directory / "pause.tar"
    images.write_pause_image(pause)
    etcd = start_etcd(supervisor)
    nodes = [start_node(supervisor, run_name, number + 1) for number in range(NODES)]
    with images.loading(nodes, [pause, *archives]):
        plane = start_control_plane(
            supervisor, etcd, "region", address=network.BRIDGE_ADDRESS, real_nodes=True
        )
        network.route_services(nodes[0].number)
        network.start_dns(supervisor, plane)
        kubelets = [join(supervisor, node, plane, run_name) for node in nodes]
        for node, kubelet in zip(nodes, kubelets, strict=True):
            wait_until_joined(supervisor, node, kubelet, plane)
            if enforce_policies:
                start_enforcer(supervisor, node, plane)
    plane.kubectl.apply(
        [host_path_volume(supervisor.directory / "volumes", number) for number in range(VOLUMES)]
    )
    network.use_cluster_dns(supervisor.directory / "resolv.conf")
    stack.enter_context(FakeMetricsApi.serving(plane))
    return Cluster(
        kubectl=plane.kubectl,
        member_host=lambda member: f"{names.CONSENSUS}-{member}.{names.CONSENSUS_HEADLESS}",
        supervisor=supervisor,
        nodes=nodes,
    )


def host_path_volume(directory: Path, number: int, size: str = "5Gi") -> Object:
    """A volume that any claim may take, as a provisioner would make it for one."""
    path = directory / str(number)
    path.mkdir(parents=True)
    # The kubelet gives other volumes to the pod's group, but not folders of the node.
    path.chmod(0o770)
    os.chown(path, USER_ID, USER_ID)
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": f"{directory.name}-{number}"},
        "spec": {
            "capacity": {"storage": size},
            "accessModes": ["ReadWriteOnce"],
            "hostPath": {"path": str(path)},
        },
    }
