"""Infer the connections that the workloads of one revision need, and decide which of them are blocked.

A workload needs DNS, the Services and URLs that its configuration names, and the API server if its
ServiceAccount has a role.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import product
from typing import Any, Final, NamedTuple

from charts_py.contract import labels, selectors
from charts_py.contract.accessors import mappings, number, string_map, text, value_at
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.review.connections.addresses import Address, addresses_in, own_addresses, uses_proxy
from charts_py.review.model import BINDINGS, NETWORK_POLICY
from charts_py.review.pod_index import POD_KINDS, PodIndex
from charts_py.review.pod_references import references_to
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.network_policies import Direction, Labels, Pods, Policies, Port

DNS: Final = "DNS (UDP port 53)"
API_SERVER: Final = "the API server"

_DNS_NAMESPACES: Final = ("kube-system", "openshift-dns")
_DNS_PORTS: Final = (Port(53, "dns", "UDP"), Port(5353, "dns", "UDP"))
_API_SERVER_PORTS: Final = (Port(443), Port(6443), Port(8443), Port(16443))
TUNNEL_PORTS: Final = (Port(15008), Port(4143))
"""Istio's ambient mode and Linkerd can carry a connection to any port through these."""


class Route(NamedTuple):
    """One way to reach a destination. `server` is None for an address outside the pod network."""

    server: Pods | None
    ports: Sequence[Port]


@dataclass(frozen=True, kw_only=True)
class Need:
    """A destination that a workload connects to. One open route is enough."""

    destination: str
    """Its name in the report, which also identifies it across revisions."""
    routes: Sequence[Route]
    is_proven: bool = False
    """Whether the workload's own configuration names a Service whose pods are in Git."""
    is_assumed: bool = False
    """Whether nothing in the manifests indicates the need, although most workloads have it."""
    sources: tuple[ObjectId, ...] = ()
    """The other objects from which the need follows."""


class Block(NamedTuple):
    """The end of a connection whose policies deny it."""

    pods: Pods
    direction: Direction
    other_end: Pods | None
    ports: Sequence[Port]
    is_total: bool = False
    """Whether the ports are closed to every peer."""


class ClosedPort(NamedTuple):
    """A port of a Service whose target port no client can reach."""

    service: ObjectId
    port: Port
    server: ObjectId


class Network:
    """The workloads, Services and policies of one revision. `read` yields the objects of the given kinds."""

    def __init__(self, read: Callable[..., Iterable[Manifest]]) -> None:
        self.read: Final = read
        self.policies: Final = Policies(read(NETWORK_POLICY))
        self._pod_index = PodIndex(read(*POD_KINDS))
        self._by_kind: dict[str, dict[tuple[str, str], Manifest]] = {}
        self._config_addresses: dict[tuple[ObjectId, str], list[Address]] = {}

    @cached_property
    def clients(self) -> dict[ObjectId, PodTemplate]:
        """The workloads to which policies apply."""
        clients = {}
        for pods in self._pod_index.by_namespace.values():
            clients.update({pod.owner: pod for pod in pods if not pod.spec.get("hostNetwork")})
        return clients

    def needs(self, pod: PodTemplate) -> dict[str, Need]:
        """Return the needs of a workload by destination."""
        needs: dict[str, Need] = {}
        for need in self._named_destinations(pod):
            if need.is_proven or need.destination not in needs:
                needs[need.destination] = need
        if pod.spec.get("dnsPolicy") != "None":
            needs[DNS] = self._dns(needs)
        binding = self._bindings.get((pod.namespace, pod.service_account))
        if binding is not None and self._has_token(pod):
            routes = [Route(None, _API_SERVER_PORTS)]
            needs[API_SERVER] = Need(destination=API_SERVER, routes=routes, sources=(binding,))
        return needs

    def blocks(self, pod: PodTemplate, need: Need) -> list[Block]:
        """Return the block on each route, or nothing if a route may be open."""
        return self.blocks_from(self.pods_of(pod), need.routes)

    def blocks_from(self, client: Pods | None, routes: Sequence[Route]) -> list[Block]:
        """Like `blocks`. None stands for an address outside the pod network."""
        blocks = []
        for server, ports in routes:
            if client is not None and self.policies.block(client, "Egress", server, ports):
                blocks.append(Block(client, "Egress", server, ports))
            elif server is not None and self.policies.block(server, "Ingress", client, ports):
                blocks.append(Block(server, "Ingress", client, ports))
            else:
                return []
        return blocks

    def closed_ports(self) -> dict[ClosedPort, Block]:
        closed = {}
        for service in self.read("Service"):
            for server, entry in product(self.servers(service), mappings(service, "spec", "ports")):
                pods, target = self.pods_of(server), target_port(entry, server)
                if server.owner in self.clients and self.policies.close(pods, [target, *TUNNEL_PORTS]):
                    port = Port(number(entry, "port"), protocol=target.protocol)
                    key = ClosedPort(ObjectId.of(service), port, server.owner)
                    closed[key] = Block(pods, "Ingress", None, [target], is_total=True)
        return closed

    def servers(self, service: Manifest) -> list[PodTemplate]:
        selector = string_map(service, "spec", "selector")
        namespace = text(service, "metadata", "namespace")
        return list(self._pod_index.matching(namespace, selectors.from_labels(selector))) if selector else []

    def pods_in_any_namespace(self, selector: selectors.Selector) -> list[PodTemplate]:
        index = self._pod_index
        return [pod for namespace in index.by_namespace for pod in index.matching(namespace, selector)]

    def _dns(self, named: Mapping[str, Need]) -> Need:
        routes = [Route(self.unknown_pods(namespace, {}), _DNS_PORTS) for namespace in _DNS_NAMESPACES]
        routes.append(Route(None, _DNS_PORTS))  # A cache on the node has an address of its own.
        is_proven = any(need.is_proven for need in named.values())
        return Need(destination=DNS, routes=routes, is_proven=is_proven, is_assumed=not named)

    def _named_destinations(self, pod: PodTemplate) -> Iterator[Need]:
        for address in own_addresses(pod):
            if need := self._service_need(pod, address) or self._external_need(pod, address):
                yield need
        for config_map, key, _, items in references_to("ConfigMap", pod):
            addresses: list[Address] = []
            for name in items or [key]:
                addresses += self._addresses_of(config_map, name)
            for address in addresses:
                need = self._service_need(pod, address)
                if need is None:
                    continue
                # Workloads that share a ConfigMap rarely all use each address in it.
                is_own = bool(key) or self._reader_counts[config_map] == 1
                yield replace(need, is_proven=need.is_proven and is_own, sources=(config_map, *need.sources))

    def _addresses_of(self, config_map: ObjectId, key: str) -> list[Address]:
        if (config_map, key) not in self._config_addresses:
            manifest = self.get("ConfigMap", config_map.namespace, config_map.name)
            addresses: list[Address] = []
            for name, value in string_map(manifest, "data").items():
                if key in ("", name):
                    addresses += addresses_in(name, value)
            self._config_addresses[config_map, key] = list(dict.fromkeys(addresses))
        return self._config_addresses[config_map, key]

    def _external_need(self, pod: PodTemplate, address: Address) -> Need | None:
        # With two labels, a host can also be a Service and its namespace.
        is_domain = address.host.count(".") > 1 or address.host.endswith((".com", ".io", ".net", ".org"))
        if not address.is_url or not is_domain or address.is_qualified or uses_proxy(pod):
            return None
        return Need(destination=address.host, routes=[Route(None, [Port(address.port)])])

    def _service_need(self, client: PodTemplate, address: Address) -> Need | None:
        target = address.service(client.namespace)
        namespace, name = target.namespace, target.name
        if (namespace, name) == ("default", "kubernetes"):
            return Need(destination=API_SERVER, routes=[Route(None, _API_SERVER_PORTS)])

        destination = f"the Service {namespace}/{name}" + (f":{address.port}" if address.port else "")
        service = self.get("Service", namespace, name)
        if service is None:
            any_port = [Port(None, None, "TCP"), Port(None, None, "UDP")]
            routes = [Route(self.unknown_pods(namespace, {}), any_port)]
            return Need(destination=destination, routes=routes) if address.is_qualified else None

        selector = string_map(service, "spec", "selector")
        if not selector:
            return None
        servers = self.servers(service)
        if any(server.owner == client.owner or server.spec.get("hostNetwork") for server in servers):
            return None
        routes = [Route(self.pods_of(each), _target_ports(service, address, each)) for each in servers]
        if not servers:
            routes = [Route(self.unknown_pods(namespace, selector), _target_ports(service, address, None))]
        sources = (ObjectId.of(service), *(server.owner for server in servers))
        return Need(destination=destination, routes=routes, is_proven=bool(servers), sources=sources)

    def pods_of(self, pod: PodTemplate) -> Pods:
        return replace(self.unknown_pods(pod.namespace, {}), labels=Labels(pod.labels))

    def unknown_pods(self, namespace: str, known_labels: Mapping[str, str]) -> Pods:
        manifest = self.get("Namespace", "", namespace)
        namespace_labels = string_map(manifest, "metadata", "labels")
        if namespace:  # An object that no Application syncs can lack its namespace.
            namespace_labels[labels.NAMESPACE_NAME] = namespace
        return Pods(
            namespace=namespace,
            namespace_labels=Labels(namespace_labels, is_partial=manifest is None),
            labels=Labels(known_labels, is_partial=True),
        )

    def _has_token(self, pod: PodTemplate) -> bool:
        setting = pod.spec.get("automountServiceAccountToken")
        if setting is None:
            account = self.get("ServiceAccount", pod.namespace, pod.service_account)
            setting = value_at(account, "automountServiceAccountToken")
        return setting is not False

    def get(self, kind: str, namespace: str, name: str) -> Manifest | None:
        if kind not in self._by_kind:
            self._by_kind[kind] = {
                (text(each, "metadata", "namespace"), text(each, "metadata", "name")): each
                for each in self.read(kind)
            }
        return self._by_kind[kind].get((namespace, name))

    @cached_property
    def _bindings(self) -> dict[tuple[str, str], ObjectId]:
        """One binding for each ServiceAccount that has a role, by the account's namespace and name."""
        bindings = {}
        for binding in self.read(*BINDINGS):
            identity = ObjectId.of(binding)
            for subject in mappings(binding, "subjects"):
                if subject.get("kind") == "ServiceAccount":
                    namespace = text(subject, "namespace") or identity.namespace
                    bindings[namespace, text(subject, "name")] = identity
        return bindings

    @cached_property
    def _reader_counts(self) -> Counter[ObjectId]:
        counts: Counter[ObjectId] = Counter()
        for pod in self.clients.values():
            counts.update({reference.target for reference in references_to("ConfigMap", pod)})
        return counts


def _target_ports(service: Manifest, address: Address, server: PodTemplate | None) -> list[Port]:
    """Return the pod ports behind an address. Policies see a connection after the Service has mapped it."""
    entries = mappings(service, "spec", "ports")
    entries = [entry for entry in entries if entry.get("port") == address.port] or entries
    if text(service, "spec", "clusterIP") == "None":  # The client connects directly to a pod.
        entries.append({"port": address.port})
    return [*(target_port(entry, server) for entry in entries), *TUNNEL_PORTS]


def target_port(entry: Mapping[str, Any], server: PodTemplate | None) -> Port:
    protocol = text(entry, "protocol") or "TCP"
    target = text(entry, "targetPort") or number(entry, "targetPort") or number(entry, "port")
    if server is not None:
        for name, port_number, port_protocol in server.ports:
            if target in (name, port_number) and protocol == port_protocol:
                return Port(port_number, name, protocol)
    if isinstance(target, str):
        return Port(None, target, protocol)
    return Port(target, None, protocol)
