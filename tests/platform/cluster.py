"""Start three nodes in three zones, an S3 server, a Git repository and Argo CD."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from charts_py.contract import labels
from tests.harness.argo import Argo, start_argo
from tests.harness.crds import CrdSet
from tests.harness.kubectl import Kubectl, Object
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import is_listening
from tests.platform.fleet import Fleet
from tests.platform.platform import Platform
from tests.pods import local_cluster, network
from tests.pods.node import Node

S3_PORT: Final = 7070
S3_ACCESS_KEY, S3_SECRET_KEY = "test", "test-secret"
BUCKETS: Final = ("backups-us-east-1", "backups-eu-west-1")

_VOLUMES_PER_NODE: Final = 20
"""Includes spares, because each restore leaves its old volumes behind."""


def start(supervisor: Supervisor, run_name: str, stack: ExitStack, crds: CrdSet) -> Platform:
    cluster = local_cluster.start(supervisor, run_name, [], stack, enforce_policies=True)
    # The lab's hostPath volumes ignore fsGroup, and would follow a pod out of a lost zone.
    cluster.kubectl("delete", "persistentvolumes", "--all")
    add_zones_and_volumes(cluster.kubectl, cluster.nodes, supervisor.directory / "local-volumes")
    start_s3(supervisor)
    argo = start_polling_argo(supervisor, cluster.kubectl, crds)
    return Platform(
        kubectl=cluster.kubectl,
        nodes=cluster.nodes,
        argo=argo,
        fleet=Fleet.create(supervisor.directory / "fleet"),
        run_name=run_name,
        supervisor=supervisor,
        crds=crds,
    )


def start_polling_argo(supervisor: Supervisor, hub: Kubectl, crds: CrdSet) -> Argo:
    # More frequent polls would take too much CPU from the real pods.
    polling = {"ARGOCD_RECONCILIATION_TIMEOUT": "20s"}
    return start_argo(supervisor, hub, crds.in_groups({"argoproj.io"}), variables=polling)


def add_zones_and_volumes(kubectl: Kubectl, nodes: Sequence[Node], directory: Path) -> None:
    """Put each node in its own zone, and give it volumes of the default StorageClass."""
    default = {"storageclass.kubernetes.io/is-default-class": "true"}
    objects: list[Object] = [
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": "local", "annotations": default},
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer",
        }
    ]
    for node in nodes:
        kubectl("label", "node", node.name, f"{labels.ZONE}=zone-{node.number}")
        for number in range(_VOLUMES_PER_NODE):
            objects.append(local_volume(directory / f"{node.name}-{number}", node))
    kubectl.apply(objects)


def local_volume(path: Path, node: Node, *, storage_class: str = "local") -> Object:
    path.mkdir(parents=True)
    on_node = {"matchExpressions": [{"key": labels.HOSTNAME, "operator": "In", "values": [node.name]}]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": path.name},
        "spec": {
            "capacity": {"storage": "5Gi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": storage_class,
            "local": {"path": str(path)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [on_node]}},
        },
    }


def start_s3(supervisor: Supervisor) -> Path:
    """Start the S3 server, and return the directory of its buckets."""
    directory = supervisor.directory / "s3"
    for bucket in BUCKETS:
        (directory / bucket).mkdir(parents=True)
    server = supervisor.start(
        "s3",
        [BINARIES / "versitygw", "--port", f"{network.BRIDGE_ADDRESS}:{S3_PORT}", "posix", directory],
        environment={"ROOT_ACCESS_KEY": S3_ACCESS_KEY, "ROOT_SECRET_KEY": S3_SECRET_KEY},
    )
    supervisor.wait_ready(server, lambda: is_listening(S3_PORT, network.BRIDGE_ADDRESS))
    return directory
