"""What a pod template carries so that Istio treats it as the contract says.

Pods ask for their sidecar themselves, by label, so that no namespace label decides it. In a namespace that
enforces Pod Security `restricted` the sidecar is only admitted where the Istio CNI plugin sets up the traffic
redirection and the pod (not just its containers) has seccompProfile RuntimeDefault.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.ports import Port
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import compute

INJECT: Final = "sidecar.istio.io/inject"
NATIVE_SIDECAR: Final = "sidecar.istio.io/nativeSidecar"
EXCLUDE_INBOUND: Final = "traffic.sidecar.istio.io/excludeInboundPorts"
EXCLUDE_OUTBOUND: Final = "traffic.sidecar.istio.io/excludeOutboundPorts"

RESOURCES: Final = compute("100m", "128Mi", memory_limit="1Gi")
"""Of each sidecar. Asked for by annotation, so that the namespace's quota counts what really runs."""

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
"""Workloads without a sidecar. DWCP agents have their own mutual TLS, and a proxy would copy all their data
once more. In host mode those of the nodes have no pod network that could be redirected to a proxy. The pod of
the backups only speaks to etcd, whose port has mutual TLS of its own. PostgreSQL and Redis encrypt by
themselves, too. Drills are no part of the mesh: their namespace has no sidecars."""


def in_mesh(region: Region, app: str) -> bool:
    return region.service_mesh.enabled and app not in _WITHOUT_SIDECAR


def bypass_ports(app: str) -> tuple[Port, ...]:
    """Ports of `app` that reach the container without its sidecar, by number.

    Those that bring their own mutual TLS, and the metrics port: Prometheus has no sidecar, so STRICT would
    refuse it. The network policies alone decide who reaches them.
    """
    by_number = {
        port.number: port for port in (*ports.NATIVE_MTLS_PORTS.get(app, ()), ports.METRICS_PORTS[app])
    }
    return tuple(by_number[number] for number in sorted(by_number))


def pod_labels(region: Region, app: str) -> dict[str, str]:
    if not region.service_mesh.enabled:
        return {}
    return {INJECT: "true" if in_mesh(region, app) else "false"}


def pod_annotations(region: Region, app: str) -> dict[str, str]:
    """Annotations of the pod template of `app`; none for pods outside the mesh.

    The sidecar is a native one: it is ready before the container's first call and outlives its last.
    """
    if not in_mesh(region, app):
        return {}
    annotations = {
        NATIVE_SIDECAR: "true",
        "sidecar.istio.io/proxyCPU": RESOURCES.requests.cpu,
        "sidecar.istio.io/proxyMemory": RESOURCES.requests.memory,
        "sidecar.istio.io/proxyMemoryLimit": RESOURCES.limits.memory or RESOURCES.requests.memory,
        EXCLUDE_INBOUND: _port_list(bypass_ports(app)),
    }
    if app in ports.NATIVE_MTLS_PORTS:
        # Members call each other, also at the metrics port, at which they measure their round trips: the own
        # sidecar would take the connection, and the time would be that to it.
        annotations[EXCLUDE_OUTBOUND] = _port_list(bypass_ports(app))
    return annotations


def _port_list(selected: Iterable[Port]) -> str:
    return ",".join(str(number) for number in sorted({port.number for port in selected}))
