"""Generate low-priority placeholder pods that reserve capacity for additional API pods.

When an API pod preempts a placeholder, the node autoscaler adds a node for the pending placeholder, before
the API needs that node.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources import pods
from charts_py.resources.nodes import lost_node
from charts_py.resources.priority_classes import priority_class

PRIORITY: Final = -10
"""The lowest priority for which autoscalers add a node. All other pods have a priority of at least 0."""


def pod_count(region: Region) -> int:
    """Return the number of placeholder pods, which is how many API pods can be scheduled immediately."""
    return 0 if region.nodes is None else region.nodes.spare_pods


def manifests(region: Region) -> list[Manifest]:
    if not pod_count(region):
        return []
    return [
        priority_class(
            names.SPARE_ROOM,
            app=names.SPARE_ROOM,
            component="nodes",
            value=PRIORITY,
            preemptionPolicy="Never",
            description="Placeholder pods that reserve spare capacity. Any other pod preempts them.",
        ),
        _deployment(region),
    ]


def _deployment(region: Region) -> Manifest:
    container = pods.container(
        "room",
        # Use the API image, so that it is already on the node when an API pod preempts the placeholder.
        region.image("api"),
        command=["sleep", "infinity"],
        resources=region.api.resources.manifest(),
    )
    return pods.deployment(
        names.SPARE_ROOM,
        {"labels": labels.selector(names.SPARE_ROOM), "annotations": pods.EVICTABLE},
        pods.spec(container, priority=names.SPARE_ROOM, grace_seconds=0, tolerations=lost_node.tolerations()),
        replicas=pod_count(region),
        component="nodes",
    )
