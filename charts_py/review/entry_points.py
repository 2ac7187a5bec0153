"""Read who can reach a Service, an Ingress or a route, from its manifest or from Helm values."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from charts_py.contract import clouds, names
from charts_py.contract.accessors import mapping, mappings, string_set, text
from charts_py.contract.grouping import group_by
from charts_py.review.helm_values import VALUES_PATH
from charts_py.review.images import Configuration
from charts_py.review.model import ObjectReview

EXTERNAL_SERVICE_TYPES: Final = ("LoadBalancer", "NodePort")
_SERVICE_TYPES: Final = (*EXTERNAL_SERVICE_TYPES, "ClusterIP", "ExternalName")
_CHARTS_WITH_LOAD_BALANCER: Final = frozenset({"contour", "gateway", "ingress-nginx", "kong", "traefik"})
"""Widely used charts whose Service is a load balancer unless the values say otherwise."""

_BETA: Final = "service.beta.kubernetes.io"
_INTERNAL_VALUES: Final = {
    clouds.AWS_SCHEME: "internal",
    f"{_BETA}/aws-load-balancer-internal": r"true|0\.0\.0\.0/0",
    f"{_BETA}/azure-load-balancer-internal": "true",
    "networking.gke.io/load-balancer-type": "internal",
    "cloud.google.com/load-balancer-type": "internal",
    f"{_BETA}/alibaba-cloud-loadbalancer-address-type": "intranet",
    f"{_BETA}/do-loadbalancer-network": "internal",
    f"{_BETA}/oci-load-balancer-internal": "true",
    "oci-network-load-balancer.oraclecloud.com/internal": "true",
    f"{_BETA}/openstack-internal-load-balancer": "true",
    f"{_BETA}/scw-loadbalancer-private": "true",
    "service.kubernetes.io/ibm-load-balancer-cloud-provider-ip-type": "private",
    "service.kubernetes.io/qcloud-loadbalancer-internal-subnetid": ".+",
    "load-balancer.hetzner.cloud/disable-public-network": "true",
    "alb.ingress.kubernetes.io/scheme": "internal",
    "appgw.ingress.kubernetes.io/use-private-ip": "true",
}
"""The annotation values that keep a load balancer off the internet. The first annotation present decides."""
_PUBLIC_VALUE: Final = "internet-facing"
"""AWS creates an internal load balancer without this value. Other providers default to a public one."""
_CLASS_KEYS: Final = (
    *("ingressClassName", "className", "gatewayClassName", "loadBalancerClass"),
    "kubernetes.io/ingress.class",
)
_INTERNAL_CLASS: Final = re.compile(r"internal|private|rilb|^tailscale$")
_INTERNAL_GATEWAY: Final = re.compile(r"(^|[-.])(internal|private)($|[-.])")
FUNNEL: Final = "tailscale.com/funnel"
"""With this annotation, Tailscale also serves an Ingress to the internet."""
_SOURCE_RANGE_KEYS: Final = (
    "loadBalancerSourceRanges",
    f"{_BETA}/load-balancer-source-ranges",
    f"{_BETA}/azure-allowed-ip-ranges",
    "alb.ingress.kubernetes.io/inbound-cidrs",
    "nginx.ingress.kubernetes.io/allowlist-source-range",
    "nginx.ingress.kubernetes.io/whitelist-source-range",
)
_RELEVANT_KEYS: Final = frozenset(
    {
        "type",
        "serviceType",
        "enabled",
        "externalIPs",
        "parentRefs",
        FUNNEL,
        *_INTERNAL_VALUES,
        *_CLASS_KEYS,
        *_SOURCE_RANGE_KEYS,
    }
)
_ENTRY_POINT_PARTS: Final = re.compile(r"((^|\.)(metadata|spec|service|annotations|serviceAnnotations))+$")
"""Matches the end of a path below an entry point, so that `service.annotations` belongs with `service`."""

_Network = ipaddress.IPv4Network | ipaddress.IPv6Network


@dataclass(kw_only=True)
class EntryPoint:
    """What a Service or an Ingress, or the Helm values for one, says about who can reach it."""

    type: str = ""
    is_enabled: bool | None = None
    is_internal: bool | None = None
    """None if the provider's default applies."""
    has_internal_class: bool = False
    """Whether its ingress, gateway or load balancer class, or all of its Gateways, are internal."""
    has_funnel: bool = False
    load_balancer_class: str = ""
    needs_aws_class: bool = False
    """Whether its AWS scheme takes effect only if a class selects the controller."""
    source_ranges: set[str] = field(default_factory=set)
    external_ips: set[str] = field(default_factory=set)

    @property
    def is_external(self) -> bool:
        return self.type in EXTERNAL_SERVICE_TYPES

    @property
    def is_restricted(self) -> bool:
        return bool(self.source_ranges) and not covers_every_address(self.source_ranges)

    @property
    def is_private(self) -> bool:
        return (
            bool(self.is_internal) or (self.has_internal_class and not self.has_funnel) or self.is_restricted
        )

    def ranges_outside(self, other: EntryPoint) -> set[str]:
        """Return the source ranges that the other entry point does not admit completely."""
        return added_ranges(other.source_ranges, self.source_ranges - {clouds.NO_SOURCE})


class EntryPointChange(NamedTuple):
    path: str
    old: EntryPoint
    new: EntryPoint

    @property
    def where(self) -> str:
        """The path in parentheses for a message, or "" for a whole object or chart."""
        if not self.path or self.path.endswith(VALUES_PATH):
            return ""
        return f" ({self.path.rpartition(f'{VALUES_PATH}.')[2]})"

    @property
    def may_stay_external(self) -> bool:
        """Whether both versions can be external. An Ingress has no type, and Helm values may omit it."""
        if not self.old.type:
            return not self.new.type or self.new.is_external
        return self.old.is_external and self.new.is_external


def is_dwcp_gateway(review: ObjectReview) -> bool:
    return review.built_in and review.object.name == names.DWCP_GATEWAY


def entry_point_changes(review: ObjectReview) -> Iterator[EntryPointChange]:
    """Yield both versions of each entry point that is enabled after the change."""
    before, after = entry_points(review)
    _, new_configuration = review.configurations
    for path in sorted({*before, *after}):
        if path and _enclosing_part(path) not in new_configuration:
            continue  # The list entry or the chart that had this entry point is removed.
        if _is_disabled(path, after):
            continue

        old = before.get(path, EntryPoint())
        new = after.get(path, EntryPoint())
        if not new.type and _has_load_balancer_by_default(path, new_configuration):
            new.type = "LoadBalancer"
            old.type = old.type or new.type
        if _is_disabled(path, before):
            old = EntryPoint()
        yield EntryPointChange(path, old, new)


def entry_points(review: ObjectReview) -> list[dict[str, EntryPoint]]:
    """Return the entry points of the old and of the new object, by path."""
    sides = []
    for manifest, configuration in zip((review.old, review.new), review.configurations, strict=True):
        points: dict[str, EntryPoint] = {}
        if manifest is not None and review.is_a("Service"):
            points[""] = EntryPoint(type="ClusterIP")
        annotations = mapping(manifest, "metadata", "annotations")
        for path, fields in {"metadata.annotations": annotations, **configuration}.items():
            if not _RELEVANT_KEYS.isdisjoint(fields):
                _read_fields(fields, points.setdefault(_ENTRY_POINT_PARTS.sub("", path), EntryPoint()))
        sides.append(points)
    return sides


def _read_fields(fields: Mapping[str, Any], point: EntryPoint) -> None:
    """Add the settings in one mapping, such as a spec or its annotations, to their entry point."""
    # Operators and charts create Services from a `type` or `serviceType` at a path of their own.
    for key in ("type", "serviceType"):
        if fields.get(key) in _SERVICE_TYPES:
            point.type = fields[key]

    # If the mappings of an entry point disagree about one of these two settings, False wins.
    if isinstance(fields.get("enabled"), bool) and point.is_enabled is not False:
        point.is_enabled = fields["enabled"]
    is_internal = _is_internal_load_balancer(fields)
    if is_internal is not None and point.is_internal is not False:
        point.is_internal = is_internal

    point.load_balancer_class = text(fields, "loadBalancerClass") or point.load_balancer_class
    if clouds.AWS_SCHEME in fields and not clouds.bypasses_legacy_aws_controller(fields):
        point.needs_aws_class = clouds.is_public_under_legacy_aws_controller(fields)

    _read_class(fields, point)
    point.has_funnel |= str(fields.get(FUNNEL)).lower() == "true"
    point.source_ranges |= _source_ranges(fields)
    point.external_ips |= string_set(fields, "externalIPs")


def _is_internal_load_balancer(annotations: Mapping[str, Any]) -> bool | None:
    """Return None if no annotation overrides the provider's default."""
    for key, internal_pattern in _INTERNAL_VALUES.items():
        if annotations.get(key) is None:
            continue
        value = str(annotations[key]).lower()
        if value == _PUBLIC_VALUE:
            return False
        if re.fullmatch(internal_pattern, value):
            return True
    return None


def _read_class(fields: Mapping[str, Any], point: EntryPoint) -> None:
    if parents := mappings(fields, "parentRefs"):
        point.has_internal_class = all(_INTERNAL_GATEWAY.search(text(parent, "name")) for parent in parents)
    elif any(_INTERNAL_CLASS.search(str(fields.get(key))) for key in _CLASS_KEYS):
        point.has_internal_class = True


def _source_ranges(fields: Mapping[str, Any]) -> set[str]:
    ranges: set[str] = set()
    for key in _SOURCE_RANGE_KEYS:
        entries = fields.get(key) or []
        if not isinstance(entries, list):  # An annotation separates its ranges with commas.
            entries = str(entries).split(",")
        ranges.update(str(entry).strip() for entry in entries if entry)
    return ranges


def _is_disabled(path: str, points: Mapping[str, EntryPoint]) -> bool:
    """Return whether Helm values turn off an entry point, or the component that it belongs to."""
    while path:
        if path in points and points[path].is_enabled is False:
            return True
        path = path.rpartition(".")[0]
    return False


def _enclosing_part(path: str) -> str:
    """Return the path of the innermost list entry or chart values that contains `path`, or ""."""
    match = re.match(rf".*(\]|{re.escape(VALUES_PATH)})", path)
    return match[0] if match else ""


def _has_load_balancer_by_default(path: str, configuration: Configuration) -> bool:
    source, separator, component = path.partition(f".{VALUES_PATH}")
    chart = configuration.get(source, {}).get("chart") if separator else None
    return str(chart) in _CHARTS_WITH_LOAD_BALANCER and component in ("", ".controller", ".envoy", ".proxy")


def covers_every_address(ranges: Iterable[str]) -> bool:
    """Return whether the ranges add up to all of IPv4 or all of IPv6."""
    return any(network.prefixlen == 0 for network in _networks(ranges))


def added_ranges(old: set[str], new: set[str]) -> set[str]:
    """Return the new ranges that the old ones do not contain completely."""
    allowed = _networks(old)
    return {source for source in new - old if not _is_within(source, allowed)}


def _networks(sources: Iterable[str]) -> list[_Network]:
    """Return the valid networks, merged, so that two halves of the address space count as all of it."""
    networks: list[Any] = []
    for source in sources:
        with contextlib.suppress(ValueError):
            networks.append(ipaddress.ip_network(source, strict=False))
    by_version = group_by(networks, lambda network: network.version)
    return [merged for group in by_version.values() for merged in ipaddress.collapse_addresses(group)]


def _is_within(source: str, allowed: Iterable[_Network]) -> bool:
    for network in _networks([source]):
        return any(network[0] in other and network[-1] in other for other in allowed)
    return False
