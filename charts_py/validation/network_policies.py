"""Evaluate all NetworkPolicies of a cluster together.

Git does not show everything, such as pod addresses or the labels of a namespace that was created elsewhere.
A rule that might match counts as a match, so traffic is blocked only if no such fact could allow it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Literal, NamedTuple

from charts_py.contract import selectors
from charts_py.contract.accessors import mapping, mappings, number, string_map, text, texts
from charts_py.contract.manifest import Manifest

Direction = Literal["Ingress", "Egress"]

_CONTROLLER_LABELS: Final = frozenset(
    {
        "apps.kubernetes.io/pod-index",
        "batch.kubernetes.io/job-name",
        "controller-revision-hash",
        "job-name",
        "pod-template-hash",
        "rollouts-pod-template-hash",
        "security.istio.io/tlsMode",
        "statefulset.kubernetes.io/pod-name",
    }
)
"""Controllers add these labels to pods, so a pod template does not show them."""
_PRIVATE_NETWORKS: Final = frozenset({"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"})


@dataclass(frozen=True)
class Labels:
    known: Mapping[str, str] = field(default_factory=dict)
    is_partial: bool = False
    """Whether the object is not in Git, and can therefore have any other label too."""

    def may_match(self, selector: selectors.Selector) -> bool:
        for key in filter(self._is_decided, _keys(selector)):
            if not selectors.matches(selectors.restrict_to_key(selector, key), self.known):
                return False
        return True

    def must_match(self, selector: selectors.Selector) -> bool:
        return all(map(self._is_decided, _keys(selector))) and selectors.matches(selector, self.known)

    def _is_decided(self, key: str) -> bool:
        return key in self.known or not (self.is_partial or key in _CONTROLLER_LABELS)


def _keys(selector: selectors.Selector) -> list[str]:
    expression_keys = [text(each, "key") for each in mappings(selector, "matchExpressions")]
    return [*string_map(selector, "matchLabels"), *expression_keys]


@dataclass(frozen=True, kw_only=True)
class Pods:
    """The pods at one end of a connection."""

    namespace: str
    namespace_labels: Labels
    labels: Labels


class Port(NamedTuple):
    """A port of the destination pod. A field is None if it is unknown."""

    number: int | None
    name: str | None = ""
    protocol: str = "TCP"


class Policies:
    """The NetworkPolicies of one revision."""

    def __init__(self, manifests: Iterable[Manifest]) -> None:
        self._by_namespace: dict[str, list[Manifest]] = {}
        self._by_labels: selectors.Index[Manifest] = selectors.Index()
        for policy in manifests:
            namespace = text(policy, "metadata", "namespace")
            required = string_map(_selector(policy), "matchLabels")
            in_templates = {key: required[key] for key in required.keys() - _CONTROLLER_LABELS}
            self._by_labels.add(namespace, selectors.from_labels(in_templates), policy)
            self._by_namespace.setdefault(namespace, []).append(policy)

    def selecting(self, pods: Pods, direction: Direction) -> list[Manifest]:
        """Return the policies that may apply to the pods in one direction."""
        candidates: Iterable[Manifest]
        if pods.labels.is_partial:
            candidates = self._by_namespace.get(pods.namespace, ())
        else:
            candidates = self._by_labels.matching(pods.namespace, dict(pods.labels.known))
        return [
            policy
            for policy in candidates
            if selectors.restricts(policy, direction) and pods.labels.may_match(_selector(policy))
        ]

    def block(self, pods: Pods, direction: Direction, other_end: Pods | None, ports: Sequence[Port]) -> bool:
        """Return whether the policies of `pods` deny all these ports. None stands for an IP address."""
        policies = self.selecting(pods, direction)
        if not any(pods.labels.must_match(_selector(policy)) for policy in policies):
            return False
        return not any(may_allow(policy, direction, other_end, ports) for policy in policies)

    def close(self, pods: Pods, ports: Sequence[Port]) -> bool:
        """Return whether the policies of `pods` deny all these ports to every client."""
        for policy in self.selecting(pods, "Ingress"):
            if any(_ports_may_match(rule, ports) for rule in mappings(policy, "spec", "ingress")):
                return False
        return self.block(pods, "Ingress", None, ports)


def _selector(policy: Manifest) -> selectors.Selector:
    return mapping(policy, "spec", "podSelector")


def may_allow(policy: Manifest, direction: Direction, other_end: Pods | None, ports: Sequence[Port]) -> bool:
    """Return whether a rule of the policy may match the other end of a connection and one of the ports."""
    namespace = text(policy, "metadata", "namespace")
    for rule in mappings(policy, "spec", direction.lower()):
        peers = mappings(rule, "from" if direction == "Ingress" else "to")
        if peers and not any(_peer_may_match(peer, namespace, other_end) for peer in peers):
            continue
        if _ports_may_match(rule, ports):
            return True
    return False


def _ports_may_match(rule: Mapping[str, Any], ports: Sequence[Port]) -> bool:
    entries = mappings(rule, "ports")
    return not entries or any(_port_may_match(entry, port) for entry in entries for port in ports)


def _peer_may_match(peer: Mapping[str, Any], policy_namespace: str, pods: Pods | None) -> bool:
    if peer.get("ipBlock"):
        # Some network plugins match pod addresses against IP blocks.
        return pods is None or not _PRIVATE_NETWORKS.issubset(texts(peer, "ipBlock", "except"))
    if pods is None:
        return False
    if peer.get("namespaceSelector") is None:
        is_in_namespace = pods.namespace == policy_namespace
    else:
        is_in_namespace = pods.namespace_labels.may_match(mapping(peer, "namespaceSelector"))
    return is_in_namespace and pods.labels.may_match(mapping(peer, "podSelector"))


def _port_may_match(entry: Mapping[str, Any], port: Port) -> bool:
    if (text(entry, "protocol") or "TCP") != port.protocol:
        return False
    if name := text(entry, "port"):
        return port.name in (None, name)
    first = number(entry, "port")
    if first is None or port.number is None:
        return True
    return first <= port.number <= (number(entry, "endPort") or first)
