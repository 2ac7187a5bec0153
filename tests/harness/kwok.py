"""Simulate nodes and kubelets with KWOK, so that pods created by the real controllers become Ready.

The KWOK stages write only what a node, a storage provisioner or a third-party controller would write.
`SIMULATED_KINDS` lists the additional kinds that they handle, for the run's summary.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import yaml

from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object, as_list, is_ready
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until

STAGES = Path(__file__).with_name("stages")

SIMULATED_KINDS = {
    "PersistentVolume": "created for each PVC, as a CSI provisioner would; the real controller binds it",
    "Certificate": "Ready=True, as cert-manager would",
    "Issuer": "Ready=True, as cert-manager would",
    "Schedule": "Enabled, as Velero would",
    "NovaCronRegion": "Ready=True, as our operator would",
    "NovaCronCluster": "Ready=True, as our operator would",
    "Service": "type LoadBalancer gets an address, as from a cloud controller",
}


@dataclass(frozen=True, kw_only=True)
class LocalCommands:
    """Makes `kubectl exec` run commands locally, where a real kubelet would run them in the pod."""

    port: int
    """Port of the simulated kubelets."""
    programs: Path
    """Directory of the programs that are available in pods."""
    variables: Mapping[str, Mapping[str, str]]
    """Environment variables for the commands, by namespace. A last key of "" matches all others."""

    def objects(self) -> list[Object]:
        return [
            {
                "apiVersion": "kwok.x-k8s.io/v1alpha1",
                "kind": "ClusterExec",
                "metadata": {"name": namespace or "others"},
                "spec": {
                    "selector": {"matchNamespaces": [namespace]} if namespace else {},
                    "execs": [{"local": {"envs": [{"name": k, "value": v} for k, v in variables.items()]}}],
                },
            }
            for namespace, variables in self.variables.items()
        ]


def start_nodes(
    supervisor: Supervisor,
    cluster: ControlPlane,
    objects: Sequence[Object],
    *,
    network: str | None = None,
    commands: LocalCommands | None = None,
    omitted_stages: Sequence[str] = (),
    start_conditions: Sequence[Object] = (),
) -> Process:
    """Start KWOK for a cluster, create the given nodes and wait until they are Ready.

    Install CRDs first. KWOK exits if it has to watch a kind that the API server does not serve, so the stages
    for missing kinds are omitted.

    Args:
        network: First three octets of the pod IPs, for tests that listen on those addresses. The last octet
            is the ordinal for StatefulSet pods, and 250 for all other pods.
        start_conditions: KWOK match expressions. A pod stays Pending until it matches all of them.
    """
    served = set(cluster.kubectl("api-versions").split())
    stages = [stage for stage in _stages(network) if stage["spec"]["resourceRef"]["apiGroup"] in served]
    stages = [stage for stage in stages if stage["metadata"]["name"] not in omitted_stages]
    for stage in stages:
        if stage["metadata"]["name"] == "pod-ready":
            stage["spec"]["selector"]["matchExpressions"] += start_conditions
    groups = {stage["spec"]["resourceRef"]["apiGroup"] for stage in stages}

    def without_schemas() -> set[str]:
        paths = json.loads(cluster.kubectl("get", "--raw", "/openapi/v3"))["paths"]
        return groups - {path.partition("/")[2] for path in paths}

    # KWOK reads the OpenAPI schema of each kind, which the API server publishes later than the kind itself.
    wait_until(
        "the schema of each kind that KWOK simulates",
        lambda: not without_schemas(),
        seconds=60,
        details=lambda: str(without_schemas()),
    )
    config = supervisor.directory / cluster.name / "kwok.yaml"
    config.write_text(yaml.safe_dump_all([*stages, *(commands.objects() if commands else ())]))
    server_options, environment = [], {}
    if commands is not None:
        server_options = [f"--node-port={commands.port}", f"--server-address=127.0.0.1:{commands.port}"]
        server_options.append("--node-ip=127.0.0.1")
        environment["PATH"] = f"{commands.programs}{os.pathsep}{os.environ.get('PATH', '')}"
        endpoint = {"daemonEndpoints": {"kubeletEndpoint": {"Port": commands.port}}}
        objects = [{**node, "status": {**node["status"], **endpoint}} for node in objects]
    process = supervisor.start(
        f"{cluster.name}-kwok",
        [
            BINARIES / "kwok",
            f"--kubeconfig={cluster.kubeconfig}",
            f"--config={config}",
            "--manage-all-nodes=true",
            # Lease heartbeats would only add load, because nothing in these tests taints a silent node.
            "--node-lease-duration-seconds=0",
            "--cidr=10.0.0.1/16",
            *server_options,
        ],
        environment=environment,
    )
    # Use `create`: `kubectl apply` would drop the capacity, which is part of the status.
    cluster.kubectl("create", "-f", "-", stdin=as_list(objects))
    supervisor.wait_ready(process, lambda: all(map(is_ready, cluster.kubectl.items("nodes"))))
    return process


_POD_ADDRESSES = re.compile(r"PodIPsWith (?:\S+ )+?(?=}})")


def _pod_address_template(network: str) -> str:
    ordinal = 'index .metadata.labels "apps.kubernetes.io/pod-index"'
    return f'list ( printf "{network}.%s" ( or ( {ordinal} ) "250" ) ) '


def _stages(network: str | None) -> list[Object]:
    texts = [path.read_text() for path in sorted(STAGES.glob("*.yaml"))]
    if network is not None:
        texts = [_POD_ADDRESSES.sub(_pod_address_template(network), text) for text in texts]
    return [stage for text in texts for stage in yaml.safe_load_all(text)]


NODES_PER_ZONE = 4
"""Three zones of this size fit the maximum of eleven consensus members, each on its own node."""


def nodes(region: str, zones: Sequence[str]) -> list[Object]:
    """Return Node manifests for the zones. Each node is large enough for all pods of a region."""
    size = {"cpu": "4000", "memory": "16Ti", "ephemeral-storage": "64Ti", "pods": "5000"}
    return [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {
                "name": f"node-{zone}-{number}",
                "annotations": {"node.alpha.kubernetes.io/ttl": "0"},
                "labels": {
                    "kubernetes.io/arch": "amd64",
                    "kubernetes.io/os": "linux",
                    "kubernetes.io/hostname": f"node-{zone}-{number}",
                    "topology.kubernetes.io/region": region,
                    "topology.kubernetes.io/zone": zone,
                    "type": "kwok",
                },
            },
            "status": {"allocatable": size, "capacity": size},
        }
        for zone in zones
        for number in range(NODES_PER_ZONE)
    ]
