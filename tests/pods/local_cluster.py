"""Start a local Kubernetes cluster with real nodes that run pods."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.processes.commands import USER_ID
from tests.harness import argo, control_plane
from tests.harness.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.harness.fake_metrics_api import FakeMetricsApi
from tests.harness.kubectl import Kubectl, Object
from tests.harness.processes import Supervisor
from tests.pods import images, network
from tests.pods.node import DISK, Node, join, start_node, wait_until_joined
from tests.pods.policy_enforcer import start_enforcer

NODES = 3
"""One node for each of the three consensus members."""

SIMULATED = {
    **argo.SIMULATED,
    **control_plane.SIMULATED,
    "Names in documented commands": "placeholders and example names are replaced with those of the test",
    "Expiring certificates": "the test writes certificates that are due for renewal to their Secrets",
    "PersistentVolume": "local directories, created in advance instead of by a provisioner",
    "disk of the nodes": f"{DISK} each, patched into the node status",
    "metrics.k8s.io": "a fixed load per pod, for the autoscaler and kubectl top",
}
"""The components of a real cluster that this one simulates, with a description of each."""

VOLUMES = 20
"""Includes spares: the tests lose some volumes on purpose, and those of a deleted namespace are retained with
their data.
"""


@dataclass(frozen=True, kw_only=True)
class Cluster:
    """The cluster that the scenarios run against.

    `member_host` maps the ordinal of a consensus member to the host name or address of its HTTP port. `nodes`
    are the nodes that this run started, and is empty for an existing cluster.
    """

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
    plane, nodes = start_nodes(supervisor, run_name, archives, enforce_policies=enforce_policies)
    network.route_services(nodes[0].number)
    plane.kubectl.apply(
        [host_path_volume(supervisor.directory / "volumes", number) for number in range(VOLUMES)]
    )
    network.use_cluster_dns(supervisor.directory / "resolv.conf")
    stack.enter_context(FakeMetricsApi.serving(plane))
    return Cluster(
        kubectl=plane.kubectl,
        member_host=member_host,
        supervisor=supervisor,
        nodes=nodes,
    )


def member_host(member: int) -> str:
    return f"{names.CONSENSUS}-{member}.{names.CONSENSUS_HEADLESS}"


def start_nodes(
    supervisor: Supervisor,
    run_name: str,
    archives: Sequence[Path],
    *,
    enforce_policies: bool,
    numbers: Sequence[int] = range(1, NODES + 1),
    address: str = network.BRIDGE_ADDRESS,
    options: Sequence[str] = (),
) -> tuple[ControlPlane, list[Node]]:
    """Start a control plane and CoreDNS at an address of the bridge, and nodes that join it.

    `numbers` must be unique in the run, and `options` are additional API server flags.
    """
    pause = supervisor.directory / "pause.tar"
    images.write_pause_image(pause)
    etcd = start_etcd(supervisor)
    nodes = [start_node(supervisor, run_name, number) for number in numbers]
    with images.loading(nodes, [pause, *archives]):
        plane = start_control_plane(
            supervisor, etcd, "region", address=address, real_nodes=True, options=options
        )
        network.start_dns(supervisor, plane, address)
        kubelets = [join(supervisor, node, plane, run_name) for node in nodes]
        for node, kubelet in zip(nodes, kubelets, strict=True):
            wait_until_joined(supervisor, node, kubelet, plane)
            if enforce_policies:
                start_enforcer(supervisor, node, plane)
    return plane, nodes


def host_path_volume(directory: Path, number: int, size: str = "5Gi") -> Object:
    """Return a hostPath PersistentVolume that any PVC can bind, in place of a dynamically provisioned one."""
    path = directory / str(number)
    path.mkdir(parents=True)
    # The kubelet applies the pod's fsGroup to other volume types, but not to hostPath volumes.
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
