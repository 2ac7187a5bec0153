"""Build the pod labels and annotations that control Istio sidecar injection and traffic capture.

Each pod requests its sidecar with a label, so that no namespace label decides it. In a namespace that
enforces Pod Security `restricted`, the sidecar is admitted only if the Istio CNI plugin sets up the traffic
redirection and the pod (not just its containers) has the RuntimeDefault seccomp profile.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.ports import Port
from charts_py.contract.labels import INJECT
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import compute

NATIVE_SIDECAR: Final = "sidecar.istio.io/nativeSidecar"
EXCLUDE_INBOUND: Final = "traffic.sidecar.istio.io/excludeInboundPorts"
EXCLUDE_OUTBOUND: Final = "traffic.sidecar.istio.io/excludeOutboundPorts"

RESOURCES: Final = compute("100m", "128Mi", memory_limit="1Gi")
"""The resources of each sidecar. Annotations set them, so that the namespace quota matches what runs."""

_WITHOUT_SIDECAR: Final = frozenset(
    {
        names.DWCP,
        names.DWCP_STORE,
        names.CONSENSUS_BACKUP,
        names.DRILL,
        names.POSTGRESQL,
        names.POSTGRESQL_POOLER,
        names.REDIS,
        names.VMS,
    }
)
"""Workloads that get no sidecar. DWCP agents use their own mutual TLS, and a proxy would copy all their data
once more. In host network mode, node agents have no pod network to redirect to a proxy. The snapshot pod
connects only to etcd, whose port has its own mutual TLS. PostgreSQL and Redis also encrypt their own traffic.
The drill namespace has no sidecars.
"""


def in_mesh(region: Region, app: str) -> bool:
    return region.service_mesh.enabled and app not in _WITHOUT_SIDECAR


def bypass_ports(app: str) -> set[Port]:
    """Return the ports of `app` that bypass the sidecar.

    These are the ports with their own mutual TLS, and the metrics port: Prometheus has no sidecar, so STRICT
    mode would reject it. Only NetworkPolicies restrict access to these ports.
    """
    return {*ports.NATIVE_MTLS_PORTS.get(app, ()), ports.METRICS_PORTS[app]}


def pod_labels(region: Region, app: str) -> dict[str, str]:
    if not region.service_mesh.enabled:
        return {}
    return {INJECT: "true" if in_mesh(region, app) else "false"}


def pod_annotations(region: Region, app: str) -> dict[str, str]:
    """Return the Istio annotations for the pod template of `app`, or none if it is outside the mesh.

    The proxy is a native sidecar, so it is ready before the container starts and stops after it exits.
    """
    if not in_mesh(region, app):
        return {}
    bypassed = ",".join(map(str, sorted(port.number for port in bypass_ports(app))))
    annotations = {
        NATIVE_SIDECAR: "true",
        "sidecar.istio.io/proxyCPU": RESOURCES.requests.cpu,
        "sidecar.istio.io/proxyMemory": RESOURCES.requests.memory,
        "sidecar.istio.io/proxyMemoryLimit": RESOURCES.limits.memory or RESOURCES.requests.memory,
        EXCLUDE_INBOUND: bypassed,
    }
    if app in ports.NATIVE_MTLS_PORTS:
        # Members call each other on these ports, and measure round-trip times on the metrics port. If the
        # local sidecar accepted the connection, they would measure only the time to that sidecar.
        annotations[EXCLUDE_OUTBOUND] = bypassed
    return annotations
