"""Generate the PriorityClasses that decide which pods are scheduled or preempted when nodes are full."""

from __future__ import annotations

from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.objects import manifest

CRITICAL = 1_000_000
"""User priorities can go up to one billion, so users can rank their pods above or below these."""

SERVING = 500_000
"""Lower than critical pods, but higher than pods without a PriorityClass."""


priority_class: Final = partial(manifest, "scheduling.k8s.io/v1", "PriorityClass", component="scheduling")


def manifests(region: Region) -> list[Manifest]:
    """Return the two PriorityClasses. Their values are immutable, so they do not depend on any setting."""
    critical = "etcd members, DWCP agents and the operator. The region cannot function without them."
    serving = "Replicated serving workloads, such as the API, that tolerate the brief loss of a pod."
    classes = ((names.PRIORITY_CRITICAL, CRITICAL, critical), (names.PRIORITY_SERVING, SERVING, serving))
    return [
        priority_class(name, value=value, preemptionPolicy="PreemptLowerPriority", description=description)
        for name, value, description in classes
    ]
