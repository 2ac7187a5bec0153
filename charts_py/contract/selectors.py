"""Evaluate label selectors as the API server does."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Literal

from charts_py.contract.accessors import mappings, string_map, text, texts, value_at

Selector = Mapping[str, Any]
"""A mapping with `matchLabels` and `matchExpressions`. Convert a plain label map with `from_labels`."""


def from_labels(labels: Mapping[str, Any]) -> Selector:
    """Convert a plain label map, as in `Service.spec.selector`, to a selector."""
    return {"matchLabels": dict(labels)}


def matches(selector: Selector, labels: Mapping[str, str]) -> bool:
    """Return whether `labels` satisfy every requirement. An empty selector matches everything."""
    match_labels = selector.get("matchLabels")
    if isinstance(match_labels, Mapping) and any(
        labels.get(key) != value for key, value in match_labels.items() if isinstance(value, str)
    ):
        return False
    for requirement in mappings(selector, "matchExpressions"):
        key = text(requirement, "key")
        values = set(texts(requirement, "values"))
        satisfied = {
            "In": labels.get(key) in values,
            "NotIn": labels.get(key) not in values,
            "Exists": key in labels,
            "DoesNotExist": key not in labels,
        }
        if not satisfied.get(text(requirement, "operator")):
            return False
    return True


class Index[Value]:
    """Finds the selectors that match a pod without trying all selectors of its namespace."""

    def __init__(self) -> None:
        self._keys: dict[str, dict[tuple[str, ...], None]] = {}
        """For each namespace, the distinct sets of keys in `matchLabels`. A namespace has few of them."""
        self._entries: dict[tuple[str, tuple[object, ...]], list[tuple[Selector, Value]]] = {}

    def add(self, namespace: str, selector: Selector, value: Value) -> None:
        required = sorted(string_map(selector, "matchLabels").items())
        self._keys.setdefault(namespace, {})[tuple(key for key, _ in required)] = None
        self._entries.setdefault((namespace, tuple(required)), []).append((selector, value))

    def matching(self, namespace: str, labels: Mapping[str, str]) -> Iterator[Value]:
        """Yield the value of each selector in the namespace that matches the labels."""
        for keys in self._keys.get(namespace, ()):
            pairs = tuple((key, text(labels, key)) for key in keys)
            for selector, value in self._entries.get((namespace, pairs), ()):
                if matches(selector, labels):
                    yield value


def restricts(network_policy: Mapping[str, Any], direction: Literal["Ingress", "Egress"]) -> bool:
    """Return whether a NetworkPolicy isolates the pods that it selects in one direction."""
    policy_types = texts(network_policy, "spec", "policyTypes")
    if policy_types:
        return direction in policy_types
    return direction == "Ingress" or bool(value_at(network_policy, "spec", "egress"))


def restrict_to_key(selector: Selector, key: str) -> Selector:
    """Return a selector with only the requirements on the label `key`."""
    return {
        "matchLabels": {
            name: value for name, value in string_map(selector, "matchLabels").items() if name == key
        },
        "matchExpressions": [
            each for each in mappings(selector, "matchExpressions") if text(each, "key") == key
        ],
    }


def is_empty(selector: Selector) -> bool:
    """Return whether `selector` has no requirements, and therefore selects everything in its scope."""
    return not selector.get("matchLabels") and not selector.get("matchExpressions")


def render(selector: Selector) -> str:
    """Format the selector for a message, in the style of `kubectl get -l`."""
    parts = [f"{key}={value}" for key, value in string_map(selector, "matchLabels").items()]
    for requirement in mappings(selector, "matchExpressions"):
        values = ",".join(texts(requirement, "values"))
        parts.append(f"{text(requirement, 'key')} {requirement.get('operator')} ({values})")
    return ", ".join(parts) or "everything"
