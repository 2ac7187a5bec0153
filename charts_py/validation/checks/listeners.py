"""Decide which listeners of a Gateway accept a route, as the Gateway API specifies."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

from charts_py.contract.accessors import mapping, mappings, number, text, texts
from charts_py.contract.manifest import ObjectId
from charts_py.validation.checks.cluster_view import ClusterView

Listener = Mapping[str, Any]

_KINDS_BY_PROTOCOL: Final = {
    **dict.fromkeys(("HTTP", "HTTPS"), ("HTTPRoute", "GRPCRoute")),
    "TLS": ("TLSRoute", "TCPRoute"),
    "TCP": ("TCPRoute",),
    "UDP": ("UDPRoute",),
}
_HOST_PATTERN: Final = re.compile(r"\*|(\*\.)?[a-z0-9.-]+")


class Attachment(NamedTuple):
    listeners: list[Listener]
    """The listeners that accept the route."""
    unmet: str = ""
    """If there is none, the first requirement that no listener meets, such as `has the port 443`."""


def attach(view: ClusterView, route: ObjectId, parent: Mapping[str, Any], gateway: ObjectId) -> Attachment:
    """Evaluate one entry of a route's `parentRefs`. The view has the route and its Gateway or ListenerSet."""
    name, port = text(parent, "sectionName"), number(parent, "port")
    hosts = texts(view.by_id[route], "spec", "hostnames")
    requirements: dict[str, Callable[[Listener], bool]] = {
        f"has the name {name}": lambda each: name in ("", text(each, "name")),
        f"has the port {port}": lambda each: port in (None, number(each, "port")),
        f"allows the kind {route.kind}": lambda each: _allows_kind(each, route.kind),
        f"allows the namespace {route.namespace}": lambda each: _allows_namespace(view, each, gateway, route),
        f"serves {' or '.join(hosts)}": lambda each: not hosts or any(serves(each, host) for host in hosts),
    }

    listeners = mappings(view.by_id[gateway], "spec", "listeners")
    for description, is_met in requirements.items():
        remaining = list(filter(is_met, listeners))
        if listeners and not remaining:
            return Attachment([], description)
        listeners = remaining
    return Attachment(listeners)


def serves(listener: Listener, host: str) -> bool:
    return hosts_overlap(text(listener, "hostname") or "*", host)


def hosts_overlap(first: str, second: str) -> bool:
    """Return whether a request can match both host names, each of which may be a wildcard."""
    if not (_HOST_PATTERN.fullmatch(first) and _HOST_PATTERN.fullmatch(second)):
        return True  # A plugin still has to substitute a variable.
    return host_matches(first, second) or host_matches(second, first)


def host_matches(pattern: str, host: str) -> bool:
    """Return whether a pattern (`*`, `*.example.com` or a full name) covers `host`."""
    if pattern in ("*", host):
        return True
    return pattern.startswith("*.") and host.removeprefix("*").endswith(pattern[1:])


def _allows_kind(listener: Listener, kind: str) -> bool:
    listed = [text(each, "kind") for each in mappings(listener, "allowedRoutes", "kinds")]
    # An implementation can define protocols of its own.
    return kind in (listed or _KINDS_BY_PROTOCOL.get(text(listener, "protocol"), (kind,)))


def accepts_listener_set(view: ClusterView, gateway: ObjectId, listener_set: ObjectId) -> bool:
    allowed = mapping(view.by_id[gateway], "spec", "allowedListeners", "namespaces")
    return text(allowed, "from") not in ("", "None") and _includes(view, allowed, gateway, listener_set)


def _allows_namespace(view: ClusterView, listener: Listener, gateway: ObjectId, route: ObjectId) -> bool:
    return _includes(view, mapping(listener, "allowedRoutes", "namespaces"), gateway, route)


def _includes(view: ClusterView, allowed: Mapping[str, Any], parent: ObjectId, child: ObjectId) -> bool:
    """Return whether the namespaces that `parent` allows include that of `child`."""
    if not (parent.namespace and child.namespace):
        return True  # An object that no Application syncs can lack its namespace.
    if text(allowed, "from") == "Selector":
        return view.may_select_namespace(mapping(allowed, "selector"), child.namespace)
    return text(allowed, "from") == "All" or parent.namespace == child.namespace
