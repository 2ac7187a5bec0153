"""Generates the tables of ports and clients in the security model."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby
from typing import Final

from charts_py.contract import names
from charts_py.contract.access.flows import FLOWS, ExternalPeer, Flow, Workload
from charts_py.contract.access.ports import PORT_GUARDS, Port, PortGuard
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import ServiceMesh
from charts_py.resources.mesh.sidecar import bypass_ports, in_mesh
from tools.docgen.clients import CLIENTS, Client
from tools.docgen.markdown import table

_CALLERS: Final[dict[ExternalPeer, str]] = {
    "cluster": "any pod and `network.apiCIDRs`",
    "ingress-gateway": "the Istio ingress gateway",
    "prometheus": "Prometheus",
    "peer-regions": "other regions",
    "cloudnative-pg": "CloudNativePG",
    "redis-operator": "the redis-operator",
}
_CONDITIONS: Final = {"always": "", "mesh": "with a mesh: ", "no-mesh": "without a mesh: "}
_REGION_WITH_MESH: Final = Region(
    environment="lab", name="lab-1", cluster="lab-1", version="3.7.0", service_mesh=ServiceMesh(enabled=True)
)


def ports() -> str:
    """List the callers, authentication and data of each port. Identical ports share a row."""
    ports_by_row: dict[tuple[str, ...], list[str]] = {}
    for app, guards in PORT_GUARDS.items():
        for port, guard in guards.items():
            callers = ", ".join(dict.fromkeys(_callers(app, port, guard))) or "none"
            ports_by_row.setdefault((callers, guard.authentication, guard.exposes), []).append(
                f"`{app}` {port.number}"
            )
    head = ("Port", "Allowed callers", "Authentication", "What it exposes")
    return table(head, ((", ".join(labels), *cells) for cells, labels in ports_by_row.items()))


def _callers(app: str, port: Port, guard: PortGuard) -> Iterator[str]:
    for flow in FLOWS:
        target = flow.target.app if isinstance(flow.target, Workload) else flow.target
        if port in flow.ports and target == ("traces" if app == names.TRACES else app):
            yield _caller(app, port, flow)
    if guard.label is not None:
        yield f"pods with the label `{guard.label}`"


def _caller(app: str, port: Port, flow: Flow) -> str:
    if not isinstance(flow.source, Workload):
        return _CONDITIONS[flow.when] + _CALLERS[flow.source]
    source = f"`{flow.source.app}`"
    if not flow.requests or not in_mesh(_REGION_WITH_MESH, app) or port in bypass_ports(app):
        return source
    requests = (f"`{method} {request.path}`" for request in flow.requests for method in request.methods)
    return f"{source} ({', '.join(requests)})"


def clients() -> str:
    """List the credential and permissions of each client. Adjacent identical clients share a row."""
    groups = groupby(CLIENTS.values(), lambda each: (each.credential, _permissions(each)))
    head = ("Client", "Credential", "Maximum permissions")
    return table(head, ((", ".join(each.description for each in group), *cells) for cells, group in groups))


def _permissions(client: Client) -> str:
    return "; ".join(_permissions_with_ports(client)) or "read metrics"


def _permissions_with_ports(client: Client) -> Iterator[str]:
    for permission in dict.fromkeys(client.permissions.values()):
        labels = (
            f"`{app}` {port.number}" for (app, port), each in client.permissions.items() if each == permission
        )
        yield f"{permission} ({', '.join(labels)})"
