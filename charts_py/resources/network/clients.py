"""Build the policies that let a user's pods connect to a NovaCron component."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import labels, names, selectors
from charts_py.contract.access import ports
from charts_py.contract.access.flows import Flow, Workload
from charts_py.contract.access.ports import Port
from charts_py.contract.accessors import mapping, text
from charts_py.contract.labels import INJECT
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.workload_kinds import WORKLOAD_KINDS
from charts_py.resources.mesh.mesh import TRUST_DOMAIN
from charts_py.resources.mesh.sidecar import in_mesh
from charts_py.resources.network import policies

_TEMPLATE_PATHS: Final = {name.partition(".")[0]: kind.template for name, kind in WORKLOAD_KINDS.items()}


class ClientError(ValueError):
    """A policy cannot allow a workload's connections."""


@dataclass(frozen=True, kw_only=True)
class Client:
    """The pods of one of the user's workloads."""

    workload: ObjectId
    labels: Mapping[str, str]
    selector: Mapping[str, str]
    service_account: str


@dataclass(frozen=True, kw_only=True)
class Server:
    """The pods of a component, and the port that clients use."""

    name: str
    namespace: str
    selector: Mapping[str, Any]
    port: Port
    has_sidecar: bool
    flows: tuple[Flow, ...]
    """The connections that a client opens."""


def template_path(workload: ObjectId) -> tuple[str, ...]:
    """Return the path of the pod template. A kind that NovaCron does not know may have the usual one."""
    return _TEMPLATE_PATHS.get(workload.kind, ("spec", "template"))


def client_of(manifest: Manifest, server: Server) -> Client:
    """Return the pods of a workload that connects to `server`. Raises ClientError."""
    identity = ObjectId.of(manifest)
    template = mapping(manifest, *template_path(identity))
    pod_labels = mapping(template, "metadata", "labels")
    for value, problem in (
        (template.get("spec"), "has no pod template. Pass a workload, such as a Deployment or a CronJob"),
        (identity.namespace, "has no namespace. Set one on the workload or on its chart"),
        (pod_labels, "has no pod labels, so a policy cannot select its pods. Add a label"),
    ):
        if not value:
            raise ClientError(f"{identity} {problem}")
    is_disabled = INJECT in pod_labels or text(template, "metadata", "annotations", INJECT) == "false"
    if server.has_sidecar and is_disabled and pod_labels.get(INJECT) != "true":
        raise ClientError(f"{identity} disables {INJECT}, but {server.name} requires mesh mutual TLS")
    other_labels = {key: value for key, value in pod_labels.items() if key != INJECT}
    return Client(
        workload=identity,
        labels=pod_labels,
        selector=mapping(manifest, "spec", "selector", "matchLabels") or other_labels or pod_labels,
        service_account=text(template, "spec", "serviceAccountName") or "default",
    )


def server_of(region: Region, workloads: Sequence[Workload], port: Port) -> Server:
    first, apps = workloads[0], [workload.app for workload in workloads]
    several = {"matchExpressions": [{"key": labels.APP, "operator": "In", "values": apps}]}
    return Server(
        name=first.app,
        namespace=first.namespace,
        selector=several if len(apps) > 1 else labels.match_labels(first.app),
        port=port,
        has_sidecar=in_mesh(region, first.app),
        flows=tuple(Flow("cluster", workload, (port,), "client requests") for workload in workloads),
    )


def jaeger(region: Region) -> Server:
    flow = Flow("cluster", "traces", (ports.OTLP_HTTP,), "spans")
    (rule,) = policies.egress_rules(region, [flow])
    return Server(
        name=names.TRACES,
        namespace=region.monitoring.namespace,
        selector=rule["to"][0]["podSelector"],
        port=ports.OTLP_HTTP,
        has_sidecar=False,
        flows=(flow,),
    )


def manifests(region: Region, server: Server, client: Client, *, egress: bool) -> list[Manifest]:
    """Return the policies for one connection.

    `egress` adds a policy on the client's side. If no egress policy selects the client's pods yet, this
    blocks all their other outgoing traffic.
    """
    workload = client.workload
    client_name = _client_name(workload)
    inbound = f"{server.name}-from-{client_name}.{workload.namespace}"
    pods = {"matchLabels": dict(client.selector)}
    source = policies.pod_peer(workload.namespace, dict(client.selector))
    rule = policies.traffic_rule([source], [server.port], "from")
    ingress = {"podSelector": dict(server.selector), "policyTypes": ["Ingress"], "ingress": [rule]}
    objects = [_object("networking.k8s.io/v1", "NetworkPolicy", server.namespace, inbound, ingress)]
    if egress:
        flows = [*server.flows, policies.CLIENT_DNS]
        if server.has_sidecar:
            flows.append(Flow("cluster", "istiod", (ports.ISTIOD_XDS,), "sidecar configuration"))
        spec = {
            "podSelector": pods,
            "policyTypes": ["Egress"],
            "egress": policies.egress_rules(region, flows),
        }
        outbound = f"{client_name}-to-{server.name}"
        objects.append(_object("networking.k8s.io/v1", "NetworkPolicy", workload.namespace, outbound, spec))
    if server.has_sidecar:
        principal = f"{TRUST_DOMAIN}/ns/{workload.namespace}/sa/{client.service_account}"
        allowed = {
            "from": [{"source": {"principals": [principal]}}],
            "to": [{"operation": {"ports": [str(server.port.number)]}}],
        }
        spec = {"selector": dict(server.selector), "action": "ALLOW", "rules": [allowed]}
        objects.append(
            _object("security.istio.io/v1", "AuthorizationPolicy", server.namespace, inbound, spec)
        )
    return objects


def _client_name(workload: ObjectId) -> str:
    """Kinds and namespaces contain no dots, so different workloads never share a policy name."""
    return f"{workload.name}.{workload.kind.lower()}"


def is_policy_of(policy: ObjectId, workload: ObjectId) -> bool:
    """Return whether an object is named like one of the workload's `manifests`."""
    name = _client_name(workload)
    is_outbound = policy.namespace == workload.namespace and policy.name.startswith(f"{name}-to-")
    return is_outbound or policy.name.endswith(f"-from-{name}.{workload.namespace}")


def needs_egress(
    requests: Sequence[tuple[Client, bool | None]], network_policies: Iterable[Manifest]
) -> list[bool]:
    """Return whether each connection gets an egress policy.

    Args:
        requests: The client of each connection, and the user's choice. With None, the connection gets a
            policy if another policy restricts the client's egress, including that of another connection.
        network_policies: The policies that do not belong to a connection.
    """
    restricted: selectors.Index[bool] = selectors.Index()
    for policy in network_policies:
        if selectors.restricts(policy, "Egress"):
            restricted.add(
                text(policy, "metadata", "namespace"), mapping(policy, "spec", "podSelector"), True
            )
    decisions = [False] * len(requests)
    has_changed = True
    while has_changed:
        has_changed = False
        for position, (client, choice) in enumerate(requests):
            namespace = client.workload.namespace
            if decisions[position] or choice is False:
                continue
            if choice or any(restricted.matching(namespace, client.labels)):
                restricted.add(namespace, selectors.from_labels(client.selector), True)
                decisions[position] = has_changed = True
    return decisions


def _object(api_version: str, kind: str, namespace: str, name: str, spec: Mapping[str, Any]) -> Manifest:
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}
