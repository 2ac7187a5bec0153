"""Rules that follow a route from its listener to the port of its Service. `mesh.py` has those for Istio."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from charts_py.contract.accessors import entries, mapping, mappings, text, texts
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId, object_id, qualified_kind
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.listeners import Listener, accepts_listener_set, attach, serves
from charts_py.validation.checks.route_backends import (
    GATEWAY_GROUP,
    GATEWAY_ROUTES,
    HTTP_PROXY,
    INGRESS,
    LISTENER_SETS,
    TRAEFIK_ROUTES,
    backends,
    parent_gateway,
)
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation
from charts_py.validation.checks.rules.network import check_service_port

_GRANT: Final = f"ReferenceGrant.{GATEWAY_GROUP}"
_INGRESS_CLASS: Final = "IngressClass.networking.k8s.io"


@rule("route-listener-missing", RuleSeverity.ADVICE)
def route_listener_missing(view: ClusterView) -> Iterator[Finding]:
    """Listeners accept every Gateway API route and serve its hosts.

    Gateways accept every ListenerSet, the class of every Ingress exists, and every HTTPProxy has a virtual
    host or is included by another one.
    """
    for route, manifest in view.of_kinds(" ".join(GATEWAY_ROUTES)):
        yield from _check_parents(view, route, manifest)
    for listener_set, manifest in view.of_kinds(" ".join(LISTENER_SETS)):
        yield from _check_listener_set(view, listener_set, manifest)
    for ingress, field, name in view.texts(INGRESS, "spec.ingressClassName"):
        if name:
            yield from _check_entry_point(view, ingress, field, object_id(_INGRESS_CLASS, "", name))
    yield from _orphaned_proxies(view)


def _check_parents(view: ClusterView, route: ObjectId, manifest: Manifest) -> Iterator[Finding]:
    parents = list(entries(manifest, "spec.parentRefs[]"))
    hosts = texts(manifest, "spec", "hostnames")
    gateways: list[ObjectId] = []
    listeners: list[Listener] = []
    for field, parent in parents:
        gateway = parent_gateway(route, parent)
        if gateway is None:
            continue
        if gateway not in view.by_id:
            yield from _check_entry_point(view, route, field, gateway)
            continue

        accepting, unmet = attach(view, route, parent, gateway)
        gateways.append(gateway)
        listeners += accepting
        if unmet:
            names = [text(each, "name") for each in mappings(view.by_id[gateway], "spec", "listeners")]
            section = text(parent, "sectionName")
            if section in names:
                problem = f"no listener of {gateway} with the name {section} {unmet}"
            else:
                problem = f"no listener of {gateway} {unmet}{suggest(section, names) if section else ''}"
            fix = f"correct the route or the {gateway.kind}'s listeners"
            finding = violation(route, field, problem, fix, target=gateway, candidates=names, rejected=hosts)
            yield replace(finding, missing=section or "listener")

    # A parent outside Git may serve the other hosts.
    if listeners and len(gateways) == len(parents):
        served = sorted({text(listener, "hostname") for listener in listeners})
        for index, host in enumerate(hosts):
            if not any(serves(listener, host) for listener in listeners):
                problem = f"the route's listeners serve {', '.join(served)}, not {host}"
                fix = "attach the route to a listener for that host"
                field, target = f"spec.hostnames[{index}]", min(gateways)
                yield violation(route, field, problem, fix, target=target, missing=host, candidates=served)


def _check_listener_set(view: ClusterView, listener_set: ObjectId, manifest: Manifest) -> Iterator[Finding]:
    field = "spec.parentRef"
    gateway = parent_gateway(listener_set, mapping(manifest, "spec", "parentRef"))
    if gateway is None:
        return
    if gateway not in view.by_id:
        yield from _check_entry_point(view, listener_set, field, gateway)
    elif not accepts_listener_set(view, gateway, listener_set):
        problem = f"{gateway} accepts no ListenerSet from the namespace {listener_set.namespace}"
        fix = "allow the namespace in the Gateway's spec.allowedListeners"
        yield violation(
            listener_set,
            field,
            problem,
            fix,
            target=gateway,
            missing="allowedListeners",
            candidates=[gateway],
        )


def _check_entry_point(view: ClusterView, route: ObjectId, field: str, target: ObjectId) -> Iterator[Finding]:
    if view.exists(target):
        return
    others = tuple(str(identity) for identity, _ in view.of_kinds(qualified_kind(target)))
    # A controller's chart usually creates the object. Only the diff can tell that Git had it before.
    if others or not view.in_fleet:
        yield replace(view.missing_object(route, field, target), candidates=others)


def _orphaned_proxies(view: ClusterView) -> Iterator[Finding]:
    """Contour ignores an HTTPProxy without a host, unless another one includes it."""
    included = {target for _, _, target in _inclusions(view)}
    has_host = {
        proxy: bool(text(each, "spec", "virtualhost", "fqdn")) for proxy, each in view.of_kinds(HTTP_PROXY)
    }
    roots = [proxy for proxy in has_host if has_host[proxy]]
    for proxy in has_host:
        if not has_host[proxy] and proxy not in included and (roots or not view.in_fleet):
            problem = "it has no virtual host, and no HTTPProxy includes it"
            fix = "set spec.virtualhost.fqdn, or list it in the includes of another HTTPProxy"
            yield violation(proxy, "spec", problem, fix, missing="virtualhost", candidates=roots)


def _inclusions(view: ClusterView) -> Iterator[tuple[ObjectId, str, ObjectId]]:
    for proxy, field, entry in view.fields(HTTP_PROXY, "spec.includes[] spec.tcpproxy.include"):
        if name := text(entry, "name"):
            yield proxy, field, object_id(HTTP_PROXY, text(entry, "namespace") or proxy.namespace, name)


@rule("route-backend-missing", RuleSeverity.ADVICE)
def route_backend_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Gateway API route, Traefik IngressRoute and HTTPProxy points to an existing Service port.

    A Gateway API route to another namespace has a ReferenceGrant, and every included HTTPProxy exists.
    """
    for route, manifest in view.of_kinds(" ".join((*GATEWAY_ROUTES, *TRAEFIK_ROUTES, HTTP_PROXY))):
        for field, (service, port) in backends(route, manifest):
            is_alias = text(view.by_id.get(service), "spec", "type") == "ExternalName"
            yield from check_service_port(
                view, route, field, (service.namespace, service.name), None if is_alias else port
            )
            if (
                _needs_grant(route, manifest, service)
                and service in view.by_id
                and not _is_granted(view, route, service)
            ):
                problem = f"no ReferenceGrant in {service.namespace} lets this route use {service}"
                fix = f"add a ReferenceGrant there for the kind {route.kind} from {route.namespace}"
                yield violation(route, field, problem, fix, target=service, missing="ReferenceGrant")
    for proxy, field, target in _inclusions(view):
        yield from view.check_reference(proxy, field, HTTP_PROXY, target.namespace, target.name)


def _needs_grant(route: ObjectId, manifest: Manifest, service: ObjectId) -> bool:
    """The routes of a mesh need none."""
    has_gateway = any(parent_gateway(route, parent) for parent in mappings(manifest, "spec", "parentRefs"))
    return route.group == GATEWAY_GROUP and has_gateway and route.namespace not in ("", service.namespace)


def _is_granted(view: ClusterView, route: ObjectId, service: ObjectId) -> bool:
    for identity in view.external:
        if (qualified_kind(identity), identity.namespace) == (_GRANT, service.namespace):
            return view.exists(identity)

    for _, grant in view.derived(_grants_by_namespace).get(service.namespace, ()):
        sources = [(text(each, "kind"), text(each, "namespace")) for each in mappings(grant, "spec", "from")]
        targets = [
            (text(each, "kind"), text(each, "name") or service.name) for each in mappings(grant, "spec", "to")
        ]
        if (route.kind, route.namespace) in sources and ("Service", service.name) in targets:
            return True
    return False


def _grants_by_namespace(view: ClusterView) -> dict[str, list[tuple[ObjectId, Manifest]]]:
    return group_by(view.of_kinds(_GRANT), lambda entry: entry[0].namespace)
