"""Start three nodes in three zones, Vault, a Git repository and Argo CD."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import Final

import trustme

from charts_py.contract import names
from tests.harness.control_plane import ControlPlane
from tests.harness.crds import CrdSet
from tests.harness.processes import Supervisor
from tests.platform.cluster import add_zones_and_volumes, local_volume, start_polling_argo
from tests.platform.fleet import REGION, Fleet
from tests.platform.platform import Platform
from tests.pods import cgroups, local_cluster, network
from tests.pods.images import find_archives
from tests.pods.node import CNI_CONFIG, Node
from tests.production import vault
from tests.production.fleet import STORE_NODE

SIMULATED: Final = {
    **{name: text for name, text in local_cluster.SIMULATED.items() if name != "metrics.k8s.io"},
    "Istio's CNI plugin": "the real plugin, which the suite installs on the nodes instead of its DaemonSet",
}


def start(supervisor: Supervisor, run_name: str, crds: CrdSet) -> Platform:
    directory = supervisor.directory
    # By default, all pods together would get only as much CPU time as each process of the control plane.
    cgroups.multiply_cpu_weight(run_name, 8)
    network.create_bridge()
    plane, nodes = local_cluster.start_nodes(
        supervisor, run_name, find_archives(), enforce_policies=True, options=_aggregation_options(directory)
    )
    network.route_services(nodes[0].number)
    network.use_cluster_dns(directory / "resolv.conf")
    add_zones_and_volumes(plane.kubectl, nodes, directory / "volumes")
    plane.kubectl("label", "nodes", "--all", f"topology.kubernetes.io/region={REGION}")
    for node in nodes:
        _chain_istio_plugin(directory / node.name, plane)
        _add_cloud_volumes(directory / "volumes", node, plane)
    vault.start(supervisor, plane)
    return Platform(
        kubectl=plane.kubectl,
        nodes=nodes,
        argo=start_polling_argo(supervisor, plane.kubectl, crds),
        fleet=Fleet.create(directory / "fleet"),
        run_name=run_name,
        supervisor=supervisor,
        crds=crds,
        runs_external_secrets=True,
    )


def _aggregation_options(directory: Path) -> list[str]:
    """Return the flags with which the API server authenticates itself to metrics-server."""
    ca_file, client_file = directory / "front-proxy-ca.pem", directory / "front-proxy-client.pem"
    ca = trustme.CA()
    ca.cert_pem.write_to_path(ca_file)
    client = ca.issue_cert("front-proxy", common_name="front-proxy")
    client.private_key_and_cert_chain_pem.write_to_path(client_file)
    return [
        f"--requestheader-client-ca-file={ca_file}",
        "--requestheader-username-headers=X-Remote-User",
        "--requestheader-group-headers=X-Remote-Group",
        "--requestheader-extra-headers-prefix=X-Remote-Extra-",
        f"--proxy-client-cert-file={client_file}",
        f"--proxy-client-key-file={client_file}",
    ]


def _chain_istio_plugin(node_directory: Path, plane: ControlPlane) -> None:
    """Append Istio's plugin to a node's CNI configuration, which containerd reloads."""
    shutil.copy(plane.kubeconfig, node_directory / "istio-cni-kubeconfig")
    config = json.loads((node_directory / CNI_CONFIG).read_text())
    config["plugins"].append({"type": "istio-cni", "cni_agent_run_dir": str(node_directory)})
    (node_directory / CNI_CONFIG).write_text(json.dumps(config))


def _add_cloud_volumes(directory: Path, node: Node, plane: ControlPlane) -> None:
    """Create volumes of NovaCron's StorageClass for an etcd member and, on its node, the replica store."""
    volumes = [local_volume(directory / f"{node.name}-etcd", node, storage_class=names.CONSENSUS)]
    if node.name == STORE_NODE:
        store = local_volume(directory / f"{node.name}-store", node, storage_class=names.CONSENSUS)
        store["spec"]["claimRef"] = {"name": f"data-{names.DWCP_STORE}-0", "namespace": names.NAMESPACE}
        volumes.append(store)
    plane.kubectl.apply(volumes)
