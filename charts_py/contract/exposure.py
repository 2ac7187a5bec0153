"""Name and recognize the objects of `Mesh.expose`, which serves a team's Service under a public host name.

An exposure has two halves. The *claim* is a VirtualService beside the ingress gateway, which delegates one
host and path to a namespace. It is a grant, and so are the host's Gateway, Certificate and Secret. The
*route* is the VirtualService that the claim delegates to. It belongs to the team's release, and names the
Service.

With separate Applications, either half can be released first, and a new host or path renames both. The
release therefore also has a *fallback*: a copy of the route that is named after the Service. A claim
delegates to it second, so the claim finds one of the two if either its URL or its Service has changed. A
kept claim loses its fallback, because it would otherwise expose the releases that no longer declare it.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mappings, text, texts, walk
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.schema.patterns import DNS_LABEL
from charts_py.contract.schema.setting import matches

ISTIO_GROUP: Final = "networking.istio.io"
WHOLE_HOST: Final = "/"
SHARED_PORTS: Final = {80: ("HTTP", "HTTP2", "GRPC", "GRPC-WEB"), 443: ("HTTPS", "TLS")}
"""The protocols that Istio can merge with NovaCron's servers. Another one, or a `bind`, takes the port."""

_PATH: Final = re.compile(r"/|(/(?!\.\.?(/|$))[A-Za-z0-9._~-]+)+")
_MAX_HOST_LENGTH: Final = 253
_READABLE_LENGTH: Final = 36
_DIGEST_LENGTH: Final = 10
_SUFFIX: Final = rf"[a-z0-9-]+-[0-9a-f]{{{_DIGEST_LENGTH}}}"
_CLAIM_NAME: Final = re.compile(f"novacron-claim-{_SUFFIX}")
_HOST_NAME: Final = re.compile(f"novacron-host-{_SUFFIX}")
_ROUTE_NAME: Final = re.compile(f"expose-{_SUFFIX}")
_FALLBACK_NAME: Final = re.compile(f"exposed-{_SUFFIX}")


@dataclass(frozen=True, kw_only=True)
class Exposure:
    """A host and path that one namespace serves. Raises ValueError for an invalid host or path."""

    namespace: str
    host: str
    path: str

    def __post_init__(self) -> None:
        if "*" in self.host:
            raise ValueError(
                f"invalid host {self.host!r}: a wildcard would also claim the hosts of other teams. Call "
                "expose once for each host"
            )
        *subdomains, top_level = parts = self.host.split(".")
        is_name = subdomains and not top_level.isdecimal() and all(matches(DNS_LABEL, each) for each in parts)
        if not is_name or len(self.host) > _MAX_HOST_LENGTH:
            raise ValueError(
                f"invalid host {self.host!r}: use a lowercase DNS name without a scheme, port or path, such "
                "as shop.example.com"
            )
        if not _PATH.fullmatch(self.path):
            raise ValueError(
                f"invalid path {self.path!r}: use / or a prefix such as /api, without wildcards or a "
                "final slash"
            )

    def __str__(self) -> str:
        return f"https://{self.host}{self.path}"

    @property
    def claim(self) -> ObjectId:
        return _virtual_service(names.ISTIO_NAMESPACE, f"novacron-claim-{self._suffix}")

    @property
    def route(self) -> ObjectId:
        return _virtual_service(self.namespace, f"expose-{self._suffix}")

    @property
    def _suffix(self) -> str:
        return _suffix(self.host, f"{self.namespace} {self.host}{self.path}")

    def competes_with(self, other: Exposure) -> bool:
        """Return whether the age of two claims would decide which one gets a request.

        Istio tries the routes for the whole host last, and all others in the order of their creation.
        """
        if self.host != other.host:
            return False
        shorter, longer = sorted((self.path, other.path), key=len)
        return shorter == longer or longer.startswith(f"{shorter}/")


def _virtual_service(namespace: str, name: str) -> ObjectId:
    return ObjectId(group=ISTIO_GROUP, kind="VirtualService", namespace=namespace, name=name)


def _suffix(readable: str, identity: str) -> str:
    """Return the end of a name. Istio accepts only a DNS label as a Gateway's name in a VirtualService."""
    digest = hashlib.sha256(identity.encode()).hexdigest()[:_DIGEST_LENGTH]
    return f"{readable.replace('.', '-')[:_READABLE_LENGTH]}-{digest}"


def gateway_pod_labels(gateway: str) -> dict[str, str]:
    """Return the default labels that identify the pods of the gateway with this `istio` label."""
    name = f"istio-{gateway}"
    return {labels.APP: name, "app.kubernetes.io/name": name, "istio": gateway}


def may_select(selector: Mapping[str, str], pod_labels: Mapping[str, str]) -> bool:
    """Return whether no known label rules out a match. The pods also have labels that are not known."""
    return all(selector.get(key, value) == value for key, value in pod_labels.items())


def host_name(host: str) -> str:
    """Return the name of a host's Gateway, Certificate and Secret, which all of its claims share."""
    return f"novacron-host-{_suffix(host, host)}"


def fallback_for(service: ObjectId, port: int) -> ObjectId:
    return _virtual_service(service.namespace, f"exposed-{_suffix(service.name, f'{service.name}:{port}')}")


def is_fallback(identity: ObjectId) -> bool:
    """Return whether an object is named like the fallback of a route."""
    return identity.kind == "VirtualService" and bool(_FALLBACK_NAME.fullmatch(identity.name))


def uri_matches(path: str) -> list[dict[str, dict[str, str]]]:
    """Return the `match` of a claim. A plain prefix `/api` would also match `/apiary`."""
    if path == WHOLE_HOST:
        return []
    return [{"uri": {"exact": path}}, {"uri": {"prefix": f"{path}/"}}]


def is_claim_part(identity: ObjectId) -> bool:
    """Return whether an object is named like a claim, as is the claim's NetworkPolicy."""
    return identity.namespace == names.ISTIO_NAMESPACE and bool(_CLAIM_NAME.fullmatch(identity.name))


def is_host_part(identity: ObjectId) -> bool:
    """Return whether an object is named like the Gateway, the Certificate or the Secret of a host."""
    return identity.namespace == names.ISTIO_NAMESPACE and bool(_HOST_NAME.fullmatch(identity.name))


def is_route_part(identity: ObjectId) -> bool:
    """Return whether an object is named like a route, as are the route's policies."""
    return bool(_ROUTE_NAME.match(identity.name))


def route_name(part: ObjectId) -> str:
    """Return the name of the route that a part of a claim or of a route belongs to."""
    match = _ROUTE_NAME.match(part.name.replace("novacron-claim-", "expose-", 1))
    return match[0] if match else ""


def exposure_of(manifest: Manifest | None) -> Exposure | None:
    """Return the exposure of a claim. This compares the content, because anyone can copy a name."""
    if manifest is None or manifest["kind"] != "VirtualService" or not is_claim_part(ObjectId.of(manifest)):
        return None
    hosts, routes = texts(manifest, "spec", "hosts"), mappings(manifest, "spec", "http")
    if len(hosts) != 1 or len(routes) not in (1, 2):
        return None

    conditions = mappings(routes[0], "match")
    path = text(conditions[0], "uri", "exact") if conditions else WHOLE_HOST
    try:
        exposure = Exposure(namespace=text(routes[0], "delegate", "namespace"), host=hosts[0], path=path)
    except ValueError:
        return None
    is_genuine = (
        ObjectId.of(manifest) == exposure.claim
        and text(routes[0], "delegate", "name") == exposure.route.name
        and list(conditions) == uri_matches(path)
        and (len(routes) == 1 or _is_fallback_rule(routes[1], exposure))
        # Any other Gateway or protocol would expose more than the route, and the diff would not report it.
        and list(texts(manifest, "spec", "gateways")) == [host_name(exposure.host)]
        and not (mappings(manifest, "spec", "tcp") or mappings(manifest, "spec", "tls"))
    )
    return exposure if is_genuine else None


def _is_fallback_rule(rule: Mapping[str, Any], exposure: Exposure) -> bool:
    target = _delegate(rule)
    is_confined = list(mappings(rule, "match")) == uri_matches(exposure.path)
    return is_confined and is_fallback(target) and target.namespace == exposure.namespace


def _delegate(rule: Mapping[str, Any]) -> ObjectId:
    return _virtual_service(text(rule, "delegate", "namespace"), text(rule, "delegate", "name"))


def fallback_of(manifest: Manifest | None) -> ObjectId | None:
    """Return the fallback to which a claim delegates, if it has one."""
    rules = mappings(manifest, "spec", "http")
    return _delegate(rules[1]) if len(rules) == 2 and exposure_of(manifest) else None


def without_fallback(claim: Manifest) -> Manifest:
    return {**claim, "spec": {**claim["spec"], "http": claim["spec"]["http"][:1]}}


def is_platform_half(manifest: Manifest) -> bool:
    """Return whether `core` syncs an object for `expose`. An imitation stays with the team that wrote it."""
    identity = ObjectId.of(manifest)
    if identity.kind == "NetworkPolicy":
        return is_claim_part(identity) and list(texts(manifest, "spec", "policyTypes")) == ["Egress"]
    if identity.kind == "Certificate" and is_host_part(identity):
        expected = {host_name(host) for host in texts(manifest, "spec", "dnsNames")}
        return expected == {identity.name} == {text(manifest, "spec", "secretName")}
    if identity.kind == "Secret":
        return is_host_part(identity) and manifest.keys() == {"apiVersion", "kind", "metadata"}
    return exposure_of(manifest) is not None or exposed_host(manifest) is not None


def exposed_host(manifest: Manifest | None) -> str | None:
    """Return the host of a Gateway of `expose`, or None for any other object."""
    identity = ObjectId.of(manifest) if manifest else None
    if identity is None or (identity.kind, identity.namespace) != ("Gateway", names.ISTIO_NAMESPACE):
        return None
    entries = {text(entry) for _, entry in walk(manifest, "spec.servers[].hosts[]")}
    host = min(entries, default="").removeprefix("./")
    return host if entries == {f"./{host}"} and identity.name == host_name(host) else None
