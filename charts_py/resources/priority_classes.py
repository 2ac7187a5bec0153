"""Generate the PriorityClasses that decide which pods are scheduled or preempted when nodes are full."""

from __future__ import annotations

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.objects import manifest

CRITICAL = 1_000_000
"""User priorities can go up to one billion, so users can rank their pods above or below these."""

SERVING = 500_000
"""Lower than critical pods, but higher than pods without a PriorityClass."""


def manifests(region: Region) -> list[Manifest]:
    """Return the two PriorityClasses. Their values are immutable, so they do not depend on any setting."""
    return [
        _priority_class(
            names.PRIORITY_CRITICAL,
            CRITICAL,
            "etcd members, DWCP agents and the operator. The region cannot function without them.",
        ),
        _priority_class(
            names.PRIORITY_SERVING,
            SERVING,
            "Replicated serving workloads, such as the API, that tolerate the brief loss of a pod.",
        ),
    ]


def _priority_class(name: str, value: int, description: str) -> Manifest:
    return manifest(
        "scheduling.k8s.io/v1",
        "PriorityClass",
        name,
        component="scheduling",
        value=value,
        preemptionPolicy="PreemptLowerPriority",
        description=description,
    )
