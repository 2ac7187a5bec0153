"""Compare the platform of NovaCron's images with the nodes, which the scheduler does not do. No I/O."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.node_filters import Node, Pod, eligibility_obstacle
from charts_py.contract.region import Region
from charts_py.contract.settings.images import ARCHITECTURES, IMAGES
from charts_py.doctor import results
from charts_py.doctor.autoscalers import Autoscalers
from charts_py.doctor.scheduler import Schedule
from charts_py.resources.prerequisites.prerequisites import Prerequisite

NAME: Final = "image architecture"


def check_platforms(region: Region, schedule: Schedule, scalers: Autoscalers) -> Iterator[Prerequisite]:
    images = {region.image(each) for each in IMAGES}
    nodes: list[Node] = []
    future_nodes: list[Node] = []
    selected: set[str] = set()
    for placement in schedule.placements:
        pod = placement.workload.pod
        if any(container.get("image") in images for container in mappings(pod.spec, "containers")):
            nodes += [node for node in schedule.nodes if not eligibility_obstacle(pod, node)]
            future_nodes += _pool_nodes(pod, scalers)
            if architecture := text(pod.spec, "nodeSelector", labels.ARCHITECTURE):
                selected.add(architecture)

    built = region.images.architecture
    line = results.fleet_line(
        "pods.nodeSelector", {labels.OS: "linux", labels.ARCHITECTURE: built or "amd64"}
    )
    select_nodes = f"`novacron images` builds for one platform, so select its nodes, as in {line}"
    platforms = {f"{node.labels.get(labels.OS)}/{node.labels.get(labels.ARCHITECTURE)}" for node in nodes}
    if len(platforms) > 1:
        yield results.warning("node platforms", ", ".join(sorted(platforms)), select_nodes)

    present = _architectures(nodes)
    in_cluster = _architectures(list(schedule.nodes))
    if built is not None and selected - {built}:
        other = min(selected - {built})
        advice = f"set {line}, or {_rebuild_advice(region, other)}"
        yield results.failed(NAME, f"{built}, but pods.nodeSelector selects {other} nodes", advice)
    elif selected and in_cluster and selected.isdisjoint(in_cluster) and not future_nodes:
        # The placement check decides whether this is a failure, because an autoscaler may add such nodes.
        yield _unmatched_selector(region, min(selected), min(in_cluster))
    elif built is None:
        # Unrecorded images have the architecture of the computer that built them, which is usually amd64.
        if present == {"arm64"}:
            advice = f"unless the images support arm64, {_rebuild_advice(region, 'arm64')}"
            yield results.warning(NAME, "not recorded, and the nodes are arm64", advice)
    elif present and built not in present:
        found = f"{built}, but the nodes are {', '.join(sorted(present))}"
        yield results.failed(NAME, found, _rebuild_advice(region, min(present)))
    elif others := _architectures(future_nodes) - {built}:
        yield results.warning(NAME, f"{built}, but Karpenter can add {min(others)} nodes", select_nodes)


def _unmatched_selector(region: Region, selected: str, available: str) -> Prerequisite:
    found = f"pods.nodeSelector selects {selected}, but the nodes are {available}"
    advice = f"add {selected} nodes"
    if available in ARCHITECTURES:
        advice += f", or change the selector to {available} and {_rebuild_advice(region, available)}"
    return results.warning(NAME, found, advice)


def _pool_nodes(pod: Pod, scalers: Autoscalers) -> Iterator[Node]:
    """Yield a node of each architecture that Karpenter could add for the pod."""
    for architecture in ARCHITECTURES:
        selector = {labels.ARCHITECTURE: architecture, **mapping(pod.spec, "nodeSelector")}
        yield from scalers.pool_nodes(replace(pod, spec={**pod.spec, "nodeSelector": selector}))


def _architectures(nodes: list[Node]) -> set[str]:
    return {node.labels[labels.ARCHITECTURE] for node in nodes if node.labels.get(labels.ARCHITECTURE)}


def _rebuild_advice(region: Region, architecture: str) -> str:
    if architecture not in ARCHITECTURES:
        return f"add {region.images.architecture} nodes, because NovaCron does not support {architecture}"
    return (
        f"run `novacron images --publish {region.images.registry or 'REGISTRY'} "
        f"--environment {region.environment} --arch {architecture}`"
    )
