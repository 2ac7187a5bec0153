"""Provide what the pages expect from a cloud: volumes, buckets, a load balancer and a second cluster."""

from __future__ import annotations

import json
import uuid
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract import names
from tests.harness import kwok
from tests.harness.apply import apply_crds
from tests.harness.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.harness.fake_metrics_api import FakeMetricsApi
from tests.harness.kubectl import Kubectl, Object, run
from tests.harness.processes import Supervisor
from tests.platform import monitoring_stack
from tests.platform.cluster import S3_ACCESS_KEY, S3_PORT, S3_SECRET_KEY, local_volume, start_s3
from tests.platform.platform import wait_for
from tests.pods import network
from tests.pods.local_cluster import Cluster, host_path_volume

SNAPSHOT_GROUP: Final = "snapshot.storage.k8s.io"
SIMULATED_GROUPS: Final = frozenset({"cert-manager.io", "velero.io"})
"""The add-ons whose status Argo CD waits for. KWOK simulates only the kinds that exist when it starts."""

_HOST_ADDRESS: Final = "192.0.2.10"
"""An address in the network that the page gives to the hypervisor host."""


def add_volumes(cluster: Cluster, count: int, size: str) -> None:
    directory = _volume_directory(cluster)
    cluster.kubectl.apply([host_path_volume(directory, number, size) for number in range(count)])


def add_prometheus_volumes(cluster: Cluster) -> None:
    class_name = "gp3"
    volumes = [
        local_volume(_volume_directory(cluster), node, storage_class=class_name)
        for node in cluster.nodes[-2:]
    ]
    for volume in volumes:
        volume["spec"]["capacity"]["storage"] = "100Gi"
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": class_name},
        "provisioner": "kubernetes.io/no-provisioner",
    }
    cluster.kubectl.apply([storage_class, *volumes])


def _volume_directory(cluster: Cluster) -> Path:
    return cluster.supervisor.directory / f"volume-{uuid.uuid4().hex[:8]}"


def delete_spare_volumes(cluster: Cluster) -> None:
    volumes = cluster.kubectl.items("persistentvolumes")
    spare = [each["metadata"]["name"] for each in volumes if each["status"]["phase"] == "Available"]
    cluster.kubectl("delete", "persistentvolumes", *spare)


def start_buckets(supervisor: Supervisor, backup: Object, key_file: Path) -> None:
    """Create the buckets of a region's `backup` settings, and save their key."""
    directory = start_s3(supervisor)
    for location in ("bucket", "crossRegion"):
        (directory / backup[location]["name"]).mkdir()
    key_file.write_text(
        f"[default]\naws_access_key_id={S3_ACCESS_KEY}\naws_secret_access_key={S3_SECRET_KEY}\n"
    )


def set_store_class(kubectl: Kubectl) -> None:
    """Set the field that a default StorageClass would set. Velero fails on a claim that lacks it."""
    claim = f"{names.DWCP_DATA}-{names.DWCP_STORE}-0"
    kubectl(
        "patch", "pvc", claim, "-n", names.NAMESPACE, "-p", json.dumps({"spec": {"storageClassName": ""}})
    )


def bucket_endpoints() -> Object:
    # The S3 server accepts signatures for only one region.
    server = {"endpoint": f"http://{network.BRIDGE_ADDRESS}:{S3_PORT}", "region": "us-east-1"}
    return {"bucket": server, "crossRegion": server}


def connect_host(cluster: Cluster, dns_name: str, stack: ExitStack) -> None:
    """Make `dns_name` resolve to the gateway's load balancer, and reach it from the host's network."""
    gateway = cluster.kubectl.get("service", names.DWCP_GATEWAY, "-n", names.NAMESPACE)
    address = gateway["status"]["loadBalancer"]["ingress"][0]["ip"]
    node = network.node_address(cluster.nodes[0].number)
    network.ip_batch(
        f"address replace {_HOST_ADDRESS}/32 dev site",
        f"route replace {address} via {node} src {_HOST_ADDRESS}",
    )
    hosts = cluster.supervisor.directory / "hosts-with-gateway"
    hosts.write_text(f"{Path('/etc/hosts').read_text()}\n{address} {dns_name}\n")
    # The run has its own mount namespace, so other processes still see the original file.
    run(["mount", "--bind", hosts, "/etc/hosts"])
    # The lab's own hosts file is now a mount point, which would prevent the removal of its directory.
    stack.callback(run, ["umount", "--lazy", "/etc/hosts"])


def start_simulated_cluster(name: str, crds: list[Object], stack: ExitStack) -> ControlPlane:
    """Start a cluster with KWOK nodes, which simulates the controllers of `crds`."""
    supervisor = stack.enter_context(Supervisor(keep=True))
    plane = start_control_plane(supervisor, start_etcd(supervisor), name)
    apply_crds(plane.kubectl, crds)
    kwok.start_nodes(supervisor, plane, kwok.nodes(name, ["a", "b", "c"])[:: kwok.NODES_PER_ZONE])
    stack.enter_context(FakeMetricsApi.serving(plane))
    return plane


def simulate_prometheus(kubectl: Kubectl) -> None:
    """Report the add-on's Prometheus as available, because its operator does not run on KWOK nodes."""
    available = {"type": "Available", "status": "True", "lastTransitionTime": datetime.now(UTC).isoformat()}
    status = json.dumps({"status": {"conditions": [available]}})
    prometheus = ("prometheus", f"{monitoring_stack.CHART}-prometheus", "-n", names.MONITORING_NAMESPACE)
    patch = partial(
        kubectl.error_output, "patch", *prometheus, "--subresource=status", "--type=merge", "-p", status
    )
    wait_for("Argo CD has created Prometheus", lambda: not patch(), patch)
