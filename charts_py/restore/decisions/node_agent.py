"""Decide on which nodes Velero can download a volume. A download needs the node agent on its own node."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from charts_py.contract.accessors import mapping, mappings
from charts_py.contract.manifest import Manifest
from charts_py.contract.node_filters import Node, Pod, eligibility_obstacle
from charts_py.contract.scheduling import Object
from charts_py.restore.decisions.controllers import owner_of
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import uid
from charts_py.restore.decisions.placement import Placement, avoid_nodes, eligible_nodes
from charts_py.restore.decisions.progress import Volume


def unserved_nodes(agent: Manifest | None, nodes: Iterable[Node]) -> dict[str, str]:
    """Return why the agent's DaemonSet avoids each node. An absent DaemonSet may not be synced yet."""
    if agent is None:
        return {}
    spec = mapping(agent, "spec", "template", "spec")
    reasons = {}
    for node in nodes:
        # DaemonSets tolerate the taints of node conditions.
        implicit = [each for each in node.taints if each["key"].startswith("node.kubernetes.io/")]
        pod = Pod(
            namespace="", labels={}, spec={**spec, "tolerations": mappings(spec, "tolerations") + implicit}
        )
        if obstacle := eligibility_obstacle(pod, node):
            reasons[node.name] = str(obstacle)
    return reasons


def restrict(
    placement: Placement, volumes: Sequence[Volume], nodes: Sequence[Node], unserved: Mapping[str, str]
) -> None:
    """Keep a helper off the nodes without an agent. Raise RestoreError if it can use no other node."""
    claims = [
        each.claim for each in volumes if each.method in ("file-system", "data-mover") and not each.checked
    ]
    eligible = [node.name for node in eligible_nodes(placement, nodes)]
    excluded = [name for name in eligible if name in unserved]
    if not claims or not excluded:
        return
    if excluded == eligible:
        raise RestoreError(
            f"PVC {claims[0]} must be downloaded on a node of its workload, such as {excluded[0]}, where "
            f"Velero's node agent cannot run ({unserved[excluded[0]]}). No data was changed. Adjust Velero's "
            "Helm value nodeAgent.tolerations or nodeAgent.nodeSelector as in "
            f"docs/reference/add-ons.md#tainted-nodes, or add --skip-volume {claims[0]}"
        )
    avoid_nodes(placement, excluded)


def missing_tolerations(pod: Manifest, request: Manifest, helper: Manifest) -> Sequence[Object]:
    """Return the tolerations that the pod of our download request needs in order to join the helper.

    Velero pins the pod to the helper's node, but passes on only two fixed tolerations of its node agent.
    """
    if owner_of(pod).get("uid") != uid(request) or "nodeName" in pod["spec"]:
        return []
    present = mappings(pod, "spec", "tolerations")
    return [each for each in mappings(helper, "spec", "tolerations") if each not in present]
