"""Evaluate a pod spec's node requirements, tolerations and resources as Kubernetes does."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any, Final

from charts_py.contract import selectors
from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.contract.schema.quantity import parse_quantity

Object = Mapping[str, Any]

REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"


def node_terms(spec: Object) -> list[Object]:
    """Return the terms of the required node affinity, of which one must match."""
    return mappings(spec, "affinity", "nodeAffinity", REQUIRED, "nodeSelectorTerms")


def satisfies(requirement: Object, node_labels: Mapping[str, str]) -> bool:
    operator = requirement.get("operator")
    if operator not in ("Gt", "Lt"):
        return selectors.matches({"matchExpressions": [requirement]}, node_labels)
    try:
        value, bound = int(node_labels[text(requirement, "key")]), int(texts(requirement, "values")[0])
    except (LookupError, ValueError):
        return False
    return value > bound if operator == "Gt" else value < bound


def allows_label(requirements: Iterable[Object], key: str, value: str) -> bool:
    """Return whether a node may have this label. Requirements on other labels are ignored."""
    return all(satisfies(each, {key: value}) for each in requirements if each.get("key") == key)


def is_tolerated(taint: Object, tolerations: Iterable[Object]) -> bool:
    for toleration in tolerations:
        if any(text(toleration, key) not in ("", text(taint, key)) for key in ("key", "effect")):
            continue
        # Gt and Lt never match, as in a cluster without their feature gate.
        operator = text(toleration, "operator") or "Equal"
        if operator == "Exists" or (
            operator == "Equal" and text(toleration, "value") == text(taint, "value")
        ):
            return True
    return False


def untolerated_taint(spec: Object, taints: Iterable[Object]) -> str:
    """Return the key of the first taint that keeps the pod off a node, or an empty string."""
    for taint in taints:
        is_binding = taint.get("effect") in ("NoSchedule", "NoExecute")
        if is_binding and not is_tolerated(taint, mappings(spec, "tolerations")):
            return text(taint, "key")
    return ""


def amounts(quantities: Object) -> Counter[str]:
    """Omit a value that is not a quantity, so that it sets no limit and replaces no other value."""
    parsed = {resource: parse_quantity(value) for resource, value in quantities.items()}
    return Counter({resource: amount for resource, amount in parsed.items() if amount is not None})


def pod_resources(spec: Object, section: str) -> Counter[str]:
    """Return the pod's effective `requests` or `limits`, in billionths of each resource's unit."""
    running, peak = Counter[str](), Counter[str]()
    for container in mappings(spec, "initContainers"):
        if container.get("restartPolicy") == "Always":
            running += _container_resources(container, section)
        else:
            peak |= running + _container_resources(container, section)
    for container in mappings(spec, "containers"):
        running += _container_resources(container, section)

    # A pod-level value replaces the containers' total. Without either, a request defaults to the pod's limit.
    limits = amounts(mapping(spec, "resources", "limits"))
    total = Counter({**limits, **(running | peak), **amounts(mapping(spec, "resources", section))})
    return total + amounts(mapping(spec, "overhead"))


def _container_resources(container: Object, section: str) -> Counter[str]:
    """A request defaults to its limit."""
    resources = mapping(container, "resources")
    return amounts({**mapping(resources, "limits"), **mapping(resources, section)})
