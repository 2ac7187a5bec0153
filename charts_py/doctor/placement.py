"""Report the pods that do not fit on the cluster's nodes, and the region's total requests. No I/O."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from charts_py.contract import labels, names, node_filters
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.node_filters import Node, NodeRejection, capacity_obstacle
from charts_py.contract.program.wording import join_truncated, pluralize
from charts_py.contract.region import Region
from charts_py.contract.scheduling import Object, amounts
from charts_py.contract.schema.quantity import parse
from charts_py.doctor import autoscalers, results
from charts_py.doctor.autoscalers import Autoscalers
from charts_py.doctor.platforms import check_platforms
from charts_py.doctor.results import fleet_line
from charts_py.doctor.scheduler import Placement, Schedule
from charts_py.doctor.workloads import Workload, of_kind
from charts_py.resources.backup import team_namespaces
from charts_py.resources.prerequisites.cluster_traits import NODES_PATH
from charts_py.resources.prerequisites.prerequisites import AccessDenied, Prerequisite

PODS_PATH: Final = "/api/v1/pods?fieldSelector=status.phase!%3DSucceeded,status.phase!%3DFailed"
PATHS: Final = (NODES_PATH, PODS_PATH, *autoscalers.PATHS)

NAME: Final = "pod placement"

_COMPUTE: Final = ("cpu", "memory")
_DISK: Final = "ephemeral-storage"

_SECTIONS: Final = {
    names.API: "api",
    names.CONSENSUS: "consensus",
    names.DWCP: "agent",
    names.DWCP_STORE: "store",
    names.POSTGRESQL: "postgresql",
    names.REDIS: "redis",
}


def fleet_section(owner: ObjectId) -> str:
    """Return the section of the fleet file that sizes one of NovaCron's workloads, or ""."""
    return _SECTIONS.get(owner.name, "") if owner.namespace == names.NAMESPACE else ""


def check_placement(
    region: Region,
    manifests: Sequence[Manifest],
    workloads: Sequence[Workload],
    responses: Mapping[str, object],
) -> Iterator[Prerequisite]:
    if any(isinstance(responses[path], AccessDenied) for path in (NODES_PATH, PODS_PATH)):
        yield results.denied(NAME, "nodes and pods")
        return
    schedule = Schedule(
        workloads, mappings(responses[NODES_PATH], "items"), mappings(responses[PODS_PATH], "items")
    )
    scalers = Autoscalers(region, manifests, responses)
    yield results.passed("total requests", _totals(schedule, manifests))

    problems: list[Prerequisite] = []
    for placement in schedule.placements:
        problems += _problems(placement, schedule, scalers)
    yield from problems or [results.passed(NAME, f"all pods fit on {pluralize(len(schedule.nodes), 'node')}")]
    yield from check_platforms(region, schedule, scalers)
    if region.backup.enabled:
        yield from _check_velero_agents(manifests, mappings(responses[PODS_PATH], "items"))


def _check_velero_agents(manifests: Sequence[Manifest], pods: Sequence[Object]) -> Iterator[Prerequisite]:
    """A snapshot can be uploaded from any node, so successful backups do not prove that a restore works."""
    with_agent, with_volume = set(), set()
    backed_up = team_namespaces.scheduled(manifests)
    for pod in pods:
        namespace, node = text(pod, "metadata", "namespace"), text(pod, "spec", "nodeName")
        owners = [each.get("name") for each in mappings(pod, "metadata", "ownerReferences")]
        has_claim = any("persistentVolumeClaim" in each for each in mappings(pod, "spec", "volumes"))
        is_excluded = text(pod, "metadata", "labels", labels.NO_BACKUP) == "true"
        if namespace == names.VELERO_NAMESPACE and names.VELERO_NODE_AGENT in owners:
            with_agent.add(node)
        elif node and has_claim and namespace in backed_up and not is_excluded:
            with_volume.add(node)

    # Another check reports a cluster without any agent.
    if with_agent and (lacking := sorted(with_volume - with_agent)):
        found = f"missing on {join_truncated(lacking, 3)}, so volumes cannot be restored there"
        advice = "add the taints to nodeAgent.tolerations; see docs/reference/add-ons.md#tainted-nodes"
        yield results.warning("Velero's node agent", found, advice)


def _totals(schedule: Schedule, manifests: Sequence[Manifest]) -> str:
    total = Counter[str]()
    claims = [mapping(each, "spec") for each in of_kind(manifests, "PersistentVolumeClaim")]
    for placement in schedule.placements:
        for _ in range(0 if placement.workload.is_temporary else placement.desired):
            total += placement.workload.pod.requests
            claims += placement.workload.claims
    for claim in claims:
        total += amounts(mapping(claim, "resources", "requests"))

    cores, gibibyte = total["cpu"] / parse("1").nano, parse("1Gi").nano
    return (
        f"{cores:.2f} CPUs, {total['memory'] / gibibyte:.1f}Gi of memory, "
        f"{total['storage'] / gibibyte:.0f}Gi of volumes and "
        f"{total[_DISK] / gibibyte:.0f}Gi of node disk, without add-ons"
    )


def _problems(placement: Placement, schedule: Schedule, scalers: Autoscalers) -> Iterator[Prerequisite]:
    workload = placement.workload
    name = f"pods of {workload.owner.kind} {workload.owner.namespace}/{workload.owner.name}"
    if placement.pending:
        counts = Counter(placement.obstacles.values())
        reasons = ", ".join(f"{obstacle} ({count} of the nodes)" for obstacle, count in counts.most_common())
        found = f"{placement.pending} of {placement.desired} cannot be placed: {reasons or 'no nodes'}"
        advice = _advice(placement, placement.obstacles)
        if not workload.on_every_node and (source := scalers.source_of_node(workload.pod, schedule)):
            yield results.warning(name, found, f"{source} may add a node. If it does not, {advice}")
        else:
            yield results.failed(name, found, advice)
    elif placement.preempted:
        namespaces = ", ".join(sorted({pod.namespace for pod in placement.preempted}))
        found = f"fit only by preempting pods in {namespaces}"
        yield results.warning(name, found, "add nodes, or the preempted pods may stay Pending")

    # Karpenter counts DaemonSets, so one that is too large keeps a pool from adding a node for any pod.
    for node in scalers.pool_nodes(workload.pod) if workload.on_every_node and not placement.pending else ():
        obstacle = capacity_obstacle(workload.pod, node)
        if obstacle and obstacle.subject == _DISK:
            found = f"would keep {node.name} from adding any node: {obstacle}"
            yield results.failed(name, found, _advice(placement, {node: obstacle}))


def _advice(placement: Placement, obstacles: Mapping[Node, NodeRejection]) -> str:
    """Return the remedy for the most common obstacle, preferably among the nodes that the pod may use."""
    if not obstacles:
        return "add nodes"
    counts = Counter(obstacles.values())
    obstacle = max(
        counts,
        key=lambda each: (each.kind != node_filters.UNMATCHED, each.kind != node_filters.TAINT, counts[each]),
    )
    nodes = [node for node in obstacles if obstacles[node] == obstacle]

    if obstacle.kind == node_filters.INSUFFICIENT:
        return _size_advice(placement, obstacle.subject, nodes)
    if obstacle.kind == node_filters.TAINT:
        line = fleet_line("pods.tolerations", [{"key": obstacle.subject, "operator": "Exists"}])
        return f"add nodes without that taint, or set {line}"
    if obstacle.kind == node_filters.MISSING_LABEL:
        return f"label each node, as in `kubectl label node {nodes[0].name} {obstacle.subject}=VALUE`"
    if obstacle.kind == node_filters.UNMATCHED:
        return "compare the pods' nodeSelector and affinity with `kubectl get nodes --show-labels`"
    placed = len(placement.nodes)
    if placed and fleet_section(placement.workload.owner) == "consensus":
        members = placed if placed % 2 else placed - 1
        return f"provide a node for each etcd member, or set {fleet_line('dwcp.acp.nodes', members)}"
    return f"add nodes, or change the manifest of {placement.workload.owner} to avoid the {obstacle}"


def _size_advice(placement: Placement, resource: str, nodes: Sequence[Node]) -> str:
    if resource not in (*_COMPUTE, _DISK):
        return f"add nodes that offer more {resource}"
    requests = placement.workload.pod.requests
    resources = [each for each in _COMPUTE if requests[each]] if resource in _COMPUTE else [_DISK]
    needs = " and ".join(f"{_format(each, requests[each])} of free {each}" for each in resources)
    advice = f"provide nodes with {needs}"

    smaller = {}
    for each in resources:
        available = _available_per_pod(placement, each, nodes)
        if each == resource or available < requests[each]:
            # Sidecars and the region's other pods need a part of it.
            smaller[each] = _format(each, min(available, requests[each]) // 3)
    if not all(parse(each).nano for each in smaller.values()):
        return advice

    section = fleet_section(placement.workload.owner)
    if section and resource in _COMPUTE:
        return f"{advice}, or set {fleet_line(f'{section}.resources.requests', smaller)}"
    if section == "agent":
        return f"{advice}, or set {fleet_line('agent.volume.nodeDisk', smaller[_DISK])}"
    return f"{advice}, or put {fleet_line('requests', smaller)} in the object's manifest or in a patch"


def _available_per_pod(placement: Placement, resource: str, nodes: Sequence[Node]) -> int:
    """Return how much each pod could request if the workload were spread over the emptiest of the nodes."""
    requested = placement.workload.pod.requests[resource]
    free = sorted(max(node.free(resource), 0) + requested * placement.nodes.count(node) for node in nodes)
    if placement.workload.on_every_node:
        return free[0]
    return free[-placement.desired :][0] // math.ceil(placement.desired / len(nodes))


def _format(resource: str, amount: int) -> str:
    """Format an amount, rounded down to a readable unit."""
    unit = "m" if resource == "cpu" else "Gi" if amount >= parse("4Gi").nano else "Mi"
    return f"{amount // parse(f'1{unit}').nano}{unit}"
