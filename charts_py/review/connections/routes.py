"""Follow each route from its proxy through the Service's port and the NetworkPolicies to the pods.

A route does not say where its proxy runs, except through an Istio Gateway's selector. The other routes get
every likely proxy, and count as open if one of them gets through.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from charts_py.contract import labels, selectors
from charts_py.contract.accessors import mapping, mappings, string_map, text
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.review.connections.needs import TUNNEL_PORTS, Block, Network, Route, target_port
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.route_backends import (
    GATEWAY_ROUTES,
    ISTIO_GATEWAY,
    LISTENER_SETS,
    ROUTE_KINDS,
    VIRTUAL_SERVICE,
    Backend,
    backends,
    delegates,
    istio_gateways,
    parent_gateway,
)
from charts_py.validation.network_policies import Labels, Pods

_CONTROLLER_NAMESPACES: Final = ("envoy-gateway-system", "traefik", "kong", "nginx-gateway", "kube-system")
"""The usual namespaces of the implementations whose proxies need not run beside the Gateway."""
_ANY_LABELS: Final = Labels(is_partial=True)
_ANOTHER_NAMESPACE: Final = Pods(namespace="*", namespace_labels=_ANY_LABELS, labels=_ANY_LABELS)


class RoutedPath(NamedTuple):
    """The way from a route's proxy to the pods of one backend."""

    blocks: list[Block]
    """Empty if the path may be open."""
    is_proven: bool
    """Whether the blocks hold without a guess about the proxy."""
    participants: tuple[ObjectId, ...]


def routed_paths(network: Network) -> dict[tuple[ObjectId, Backend], RoutedPath]:
    """Return the paths of the backends whose pods are in Git."""
    paths = {}
    roots = _roots_by_delegate(network)
    for manifest in network.read(*ROUTE_KINDS):
        route = ObjectId.of(manifest)
        # A delegate is served by the Gateways of the VirtualServices that delegate to it.
        served = {route: manifest} | roots.get(route, {})
        gateways = [gateway for each in served.items() for gateway in istio_gateways(*each).values()]
        known = _istio_proxies(network, gateways)
        proxies = list(map(network.pods_of, known)) or _likely_proxies(network, route, manifest, gateways)
        if not proxies or any(proxy.spec.get("hostNetwork") for proxy in known):
            continue
        for _, backend in backends(route, manifest):
            servers = dict(_servers(network, backend))
            if not servers:
                continue
            routes = list(servers.values())
            attempts = [network.blocks_from(proxy, routes) for proxy in proxies]
            blocks = [block for attempt in attempts for block in attempt] if all(attempts) else []
            is_closed = all(pods and network.policies.close(pods, ports) for pods, ports in routes)
            entry_points = (*gateways, *_parents(manifest), *(proxy.owner for proxy in known))
            participants = (*served, backend.service, *servers, *entry_points)
            paths[route, backend] = RoutedPath(blocks, bool(known) or is_closed, participants)
    return paths


def _roots_by_delegate(network: Network) -> dict[ObjectId, dict[ObjectId, Manifest]]:
    roots: dict[ObjectId, dict[ObjectId, Manifest]] = {}
    for manifest in network.read(VIRTUAL_SERVICE):
        root = ObjectId.of(manifest)
        for delegate in delegates(root, manifest).values():
            roots.setdefault(delegate, {})[root] = manifest
    return roots


def gateway_namespaces(manifest: Manifest) -> set[str]:
    """Return the namespaces of the Gateways and ListenerSets to which a Gateway API object attaches."""
    return {parent.namespace for parent in _parents(manifest)}


def _parents(manifest: Manifest) -> list[ObjectId]:
    child = ObjectId.of(manifest)
    references = []
    if qualified_kind(child) in GATEWAY_ROUTES:
        references += mappings(manifest, "spec", "parentRefs")
    elif qualified_kind(child) in LISTENER_SETS:
        references.append(mapping(manifest, "spec", "parentRef"))
    return [parent for reference in references if (parent := parent_gateway(child, reference))]


def _proxy_namespaces(network: Network, manifest: Manifest) -> set[str] | None:
    """Return the namespaces of a route's Gateways, or None if a ListenerSet outside Git hides one."""
    namespaces = set()
    for parent in _parents(manifest):
        if qualified_kind(parent) not in LISTENER_SETS:
            namespaces.add(parent.namespace)
        elif listener_set := network.get(qualified_kind(parent), parent.namespace, parent.name):
            namespaces |= gateway_namespaces(listener_set)
        else:
            return None
    return namespaces


def _servers(network: Network, backend: Backend) -> Iterator[tuple[ObjectId, Route]]:
    service = network.get("Service", backend.service.namespace, backend.service.name) or {}
    entries = mappings(service, "spec", "ports")
    entries = [entry for entry in entries if backend.port in (None, text(entry, "name"), entry.get("port"))]
    servers = network.servers(service)
    if entries and not any(server.spec.get("hostNetwork") for server in servers):
        for server in servers:
            ports = [target_port(entry, server) for entry in entries]
            yield server.owner, Route(network.pods_of(server), [*ports, *TUNNEL_PORTS])


def _istio_proxies(network: Network, gateways: Sequence[ObjectId]) -> list[PodTemplate]:
    """Return the pods of a VirtualService's Gateways, or nothing unless Git has those of every Gateway."""
    proxies = []
    for reference in gateways:
        gateway = network.get(ISTIO_GATEWAY, reference.namespace, reference.name)
        selector = string_map(gateway, "spec", "selector")
        pods = network.pods_in_any_namespace(selectors.from_labels(selector)) if selector else []
        if not pods:
            return []
        proxies += pods
    return proxies


def _likely_proxies(
    network: Network, route: ObjectId, manifest: Manifest, gateways: Sequence[ObjectId]
) -> list[Pods | None]:
    """None stands for a load balancer that connects directly to the pods. A mesh's route has no proxy."""
    if qualified_kind(route) == VIRTUAL_SERVICE and not gateways:
        return []
    namespaces = _proxy_namespaces(network, manifest) if qualified_kind(route) in GATEWAY_ROUTES else None
    if namespaces is None:
        return [_ANOTHER_NAMESPACE, None]

    proxies = [network.unknown_pods(namespace, {}) for namespace in sorted(namespaces)]
    if not proxies:
        return []
    for namespace in _CONTROLLER_NAMESPACES:
        if network.get("Namespace", "", namespace) is not None:
            proxies.append(network.unknown_pods(namespace, {}))
        else:
            # With unknown labels, a namespace that may not even exist would match every selector.
            name_label = Labels({labels.NAMESPACE_NAME: namespace})
            proxies.append(Pods(namespace=namespace, namespace_labels=name_label, labels=_ANY_LABELS))
    return [*proxies, None]
