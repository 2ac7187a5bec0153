"""Rules that keep each public host name with its owner. `contract/exposure.py` explains claims and routes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import combinations
from typing import Any, Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.accessors import entries, mappings, number, string_map, text, texts
from charts_py.contract.exposure import (
    SHARED_PORTS,
    WHOLE_HOST,
    Exposure,
    exposed_host,
    exposure_of,
    fallback_of,
    gateway_pod_labels,
    may_select,
)
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.listeners import host_matches
from charts_py.validation.checks.route_backends import ISTIO_GATEWAY, VIRTUAL_SERVICE, istio_gateways
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

_SHARE: Final = "use another host, or share the host by calling app.core.mesh.expose with a path of your own"
_TLS_PORT: Final = 443


class _Server(NamedTuple):
    """One host of one server of a Gateway."""

    gateway: ObjectId
    selector: Mapping[str, str]
    field: str
    host: str
    port: int | None
    protocol: str
    address: str
    entry: str
    """The host with its namespace, in the form in which Istio looks for duplicates."""
    passes_tls_through: bool

    @property
    def has_tls(self) -> bool:
        return self.protocol in SHARED_PORTS[_TLS_PORT]

    def may_configure(self, owner: _Server) -> bool:
        """Return whether this server can be on the pods of one of NovaCron's servers."""
        return may_select(self.selector, gateway_pod_labels(owner.selector.get("istio", "")))

    def shares_pods_with(self, other: _Server) -> bool:
        own, others = self.selector.items(), other.selector.items()
        return own <= others or others <= own


def _servers(gateway: Manifest) -> Iterator[_Server]:
    identity, selector = ObjectId.of(gateway), string_map(gateway, "spec", "selector")
    for field, server in entries(gateway, "spec.servers[]"):
        port, protocol = number(server, "port", "number"), text(server, "port", "protocol").upper()
        address, passes_through = text(server, "bind"), text(server, "tls", "mode").endswith("PASSTHROUGH")
        for written in texts(server, "hosts"):
            host = written.rpartition("/")[2].lower()
            entry = written.removeprefix("*/").replace("./", f"{identity.namespace}/")
            yield _Server(identity, selector, field, host, port, protocol, address, entry, passes_through)


def gateway_hosts(gateway: Manifest) -> set[str]:
    return {server.host for server in _servers(gateway)}


def is_platform_gateway(gateway: Manifest) -> bool:
    """Return whether NovaCron generates a Gateway, for `expose` or for the API."""
    identity = ObjectId.of(gateway)
    is_api = identity.namespace == names.NAMESPACE and identity.name in (names.API, names.API_SHARED)
    return is_api or exposed_host(gateway) is not None


@rule("host-taken", RuleSeverity.ERROR)
def host_taken(view: ClusterView) -> Iterator[Finding]:
    """No other Gateway or VirtualService takes requests for the API's hosts or for a host of `expose`.

    None takes or breaks their ports. The paths that share a host do not overlap.
    """
    platform: list[_Server] = []
    others: list[_Server] = []
    for _, gateway in view.of_kinds(ISTIO_GATEWAY):
        (platform if is_platform_gateway(gateway) else others).extend(_servers(gateway))
    if not platform:
        return

    # The API owns a host even if `expose` names it too.
    platform.sort(key=lambda server: server.gateway.namespace == names.NAMESPACE)
    owners = {server.host: server for server in platform}
    findings = [
        *_capturing_gateways([*platform, *others], owners),
        *_capturing_routes(view, [*platform, *others], owners),
        *_repeated_server_names(view, [*platform, *others], owners),
        *_competing_claims(view),
    ]
    yield from {(finding.object, finding.problem): finding for finding in findings}.values()


def added_conflicts(current: Iterable[Manifest], restored: Iterable[Manifest]) -> list[Finding]:
    """Return the findings of `host-taken` that objects of an earlier commit add to a cluster."""
    before = {ObjectId.of(each): each for each in current if each["kind"] in ("Gateway", "VirtualService")}
    after = before | {ObjectId.of(each): each for each in restored}
    known = list(host_taken.findings(ClusterView(list(before.items()))))
    return [each for each in host_taken.findings(ClusterView(list(after.items()))) if each not in known]


def _is_exempt(identity: ObjectId, owner: _Server) -> bool:
    """The platform's administrators may add Gateways and routes for the API in its namespace."""
    return identity == owner.gateway or identity.namespace == owner.gateway.namespace == names.NAMESPACE


def _described(owner: _Server) -> str:
    purpose = "NovaCron's API" if owner.gateway.namespace == names.NAMESPACE else "a call of expose"
    return f"{owner.host}, which belongs to {purpose}"


def _advice(owner: _Server) -> str:
    return "use another host" if owner.gateway.namespace == names.NAMESPACE else _SHARE


def _capturing_gateways(servers: list[_Server], owners: Mapping[str, _Server]) -> Iterator[Finding]:
    """A Gateway for other pods also counts, because external-dns adds their address to the host's record."""
    for server in servers:
        owner = owners.get(server.host)
        if owner is not None and not _is_exempt(server.gateway, owner):
            yield violation(server.gateway, server.field, f"it serves {_described(owner)}", _advice(owner))

        allowed = SHARED_PORTS.get(server.port or 0)
        if allowed is None or not any(map(server.may_configure, owners.values())):
            continue
        if server.address:
            problem = f"its bind address would take port {server.port} from the gateway's other hosts"
            yield violation(server.gateway, server.field, problem, "remove bind, or use another port")
        if server.protocol not in allowed:
            problem = (
                f"a {server.protocol} server would take port {server.port} from the gateway's other hosts"
            )
            yield violation(server.gateway, server.field, problem, f"use {allowed[0]}, or another port")


def _capturing_routes(
    view: ClusterView, servers: list[_Server], owners: Mapping[str, _Server]
) -> Iterator[Finding]:
    by_gateway = group_by(servers, lambda server: server.gateway)
    for identity, route in view.of_kinds(VIRTUAL_SERVICE):
        gateways = istio_gateways(identity, route).values()
        if not gateways or exposure_of(route) is not None:
            continue
        bound = [server for gateway in gateways for server in by_gateway.get(gateway, ())]
        for position, host in enumerate(map(str.lower, texts(route, "spec", "hosts"))):
            for owner in owners.values():
                if _is_exempt(identity, owner) or not host_matches(host, owner.host):
                    continue
                if host == owner.host or any(_receives(server, owner) for server in bound):
                    problem = f"it can receive requests for {_described(owner)}"
                    fix = _advice(owner) if host == owner.host else f"list its own hosts instead of {host}"
                    yield violation(identity, f"spec.hosts[{position}]", problem, fix)


def _receives(server: _Server, owner: _Server) -> bool:
    """A browser sends a request over its connection to another host if that certificate covers both hosts.

    Without TLS, the owner's redirect comes before any wildcard.
    """
    return server.has_tls and host_matches(server.host, owner.host) and server.may_configure(owner)


class _ServerName(NamedTuple):
    """A name by which Envoy chooses a filter chain. Istio drops a later one with the same `entry`."""

    host: str
    source: ObjectId
    field: str
    entry: tuple[str, str]


def _repeated_server_names(
    view: ClusterView, servers: list[_Server], owners: Mapping[str, _Server]
) -> Iterator[Finding]:
    """Envoy rejects the listener of all hosts if two of its filter chains have the same server name."""
    shared = [
        server
        for server in servers
        if server.port == _TLS_PORT and server.has_tls and any(map(server.may_configure, owners.values()))
    ]
    server_names = [
        _ServerName(server.host, server.gateway, server.field, ("server", server.entry))
        for server in shared
        if not server.passes_tls_through
    ]
    passing = {server.gateway for server in shared if server.passes_tls_through}
    for identity, route in view.of_kinds(VIRTUAL_SERVICE):
        if not passing.isdisjoint(istio_gateways(identity, route).values()):
            for field, condition in entries(route, "spec.tls[].match[]"):
                hosts = texts(condition, "sniHosts")
                server_names += [
                    _ServerName(each.lower(), identity, field, ("route", each)) for each in hosts
                ]

    for same in group_by(server_names, lambda name: name.host).values():
        for first, second in combinations(same, 2):
            is_one_chain = (first.source, first.field) == (second.source, second.field)
            # `_capturing_gateways` reports a Gateway for an owner's host.
            is_reported = second.host in owners and second.source.kind == "Gateway"
            if first.entry != second.entry and not is_one_chain and not is_reported:
                problem = (
                    f"{first.source} also serves {first.host} with TLS, so the gateway would reject port "
                    f"{_TLS_PORT} for all of its hosts"
                )
                yield violation(second.source, second.field, problem, "use another host")


def _competing_claims(view: ClusterView) -> Iterator[Finding]:
    exposures = filter(None, (exposure_of(manifest) for _, manifest in view.of_kinds(VIRTUAL_SERVICE)))
    for on_host in group_by(exposures, lambda exposure: exposure.host).values():
        for first, second in combinations(on_host, 2):
            if first.competes_with(second):
                problem = f"{second} overlaps with {first}, which the namespace {first.namespace} exposes"
                fix = "use another host, or paths of which neither contains the other"
                yield violation(second.claim, "spec.http[0]", problem, fix)
            yield from _overreach(view, first, second)
            yield from _overreach(view, second, first)


def _overreach(view: ClusterView, exposure: Exposure, other: Exposure) -> Iterator[Finding]:
    """A route for the whole host comes last only while it has no conditions, which a patch can add."""
    if exposure.path != WHOLE_HOST or other.path == WHOLE_HOST:
        return
    problem = f"it can receive requests for {other}, which the namespace {other.namespace} exposes"
    fix = f"match an exact path or a prefix outside {other.path}"
    for delegate in filter(None, (exposure.route, fallback_of(view.by_id[exposure.claim]))):
        for field, route in entries(view.by_id.get(delegate), "spec.http[]"):
            if any(_may_match(condition, other.path) for condition in mappings(route, "match")):
                yield violation(delegate, f"{field}.match", problem, fix)
                return  # A generated fallback would repeat the finding of its route.


def _may_match(condition: Mapping[str, Any], path: str) -> bool:
    exact, prefix = text(condition, "uri", "exact"), text(condition, "uri", "prefix")
    if not condition or condition == {"uri": {"prefix": WHOLE_HOST}}:
        return False
    if condition.get("ignoreUriCase"):
        exact, prefix, path = exact.lower(), prefix.lower(), path.lower()
    return f"{exact or prefix}/".startswith(f"{path}/") or (not exact and path.startswith(prefix))


@rule("gateway-host-repeated", RuleSeverity.REFERENCE)
def gateway_host_repeated(view: ClusterView) -> Iterator[Finding]:
    """No two Istio Gateways for the same pods have a TLS server for the same host and port."""
    servers = []
    for _, gateway in view.of_kinds(ISTIO_GATEWAY):
        if not is_platform_gateway(gateway):  # `host-taken` protects those.
            servers += [server for server in _servers(gateway) if server.has_tls]

    for same in group_by(servers, lambda server: (server.host, server.address, server.port)).values():
        for first, second in combinations(same, 2):
            if first.gateway != second.gateway and first.shares_pods_with(second):
                problem = (
                    f"{first.gateway} also serves {first.host} on port {first.port}, so only one can work"
                )
                fix = "use another host, or bind the routes of both to one Gateway"
                yield violation(second.gateway, second.field, problem, fix, target=first.gateway)
