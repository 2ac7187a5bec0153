"""Assign pods to nodes by taints, node selectors, required affinities and the zones of their volumes."""

from charts_py.contract import selectors
from charts_py.contract.accessors import mappings
from charts_py.contract.scheduling import REQUIRED
from charts_py.restore.decisions.inventory import is_terminating
from tests.restore.model.objects import (
    PV,
    PVC,
    SELECTED_NODE,
    annotations_of,
    claims_of,
    key_of,
    labels_of,
    phase,
)
from tests.restore.model.storage import available_volumes, bind_to, has_provisioner, waits_for_consumer


def schedule(world):
    for pod in world.all("pods"):
        if "nodeName" in pod["spec"] or is_terminating(pod):
            continue
        if problem := _assign(world, pod):
            condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
            condition["message"] = f"0/{len(world.objects['nodes'])} nodes are available: {problem}."
            world.set_status(pod, conditions=[condition])


def _assign(world, pod):
    claims = []
    for name in claims_of(pod):
        claim = world.objects[PVC].get(name)
        if claim is None or is_terminating(claim):
            return f'persistentvolumeclaim "{name.partition("/")[2]}" not found'
        claims.append(claim)

    problems = {key_of(node): node_problem(world, pod, claims, node) for node in world.all("nodes")}
    chosen = next((name for name in problems if not problems[name]), None)
    if chosen is None:
        return ", ".join(f"1 node(s) {problem}" for problem in problems.values())

    for claim in claims:
        if not waits_for_consumer(world, claim):
            continue
        if available := _available_on(world, claim, world.objects["nodes"][chosen]):
            bind_to(world, claim, available[0])
        elif has_provisioner(world, claim):
            world.patch(claim, metadata={"annotations": {SELECTED_NODE: chosen}})
    unbound = [world.find(claim) for claim in claims if phase(claim) != "Bound"]
    if any(SELECTED_NODE not in annotations_of(claim) for claim in unbound):
        return "pod has unbound immediate PersistentVolumeClaims"
    if not unbound:
        world.patch(pod, spec={"nodeName": chosen}, status={"conditions": None})
    return None


def node_problem(world, pod, claims, node):
    spec = pod["spec"]
    if node["spec"].get("unschedulable"):
        return "were unschedulable"
    for taint in node["spec"].get("taints", []):
        is_tolerated = any(_tolerates(each, taint) for each in spec.get("tolerations", []))
        if taint["effect"] != "PreferNoSchedule" and not is_tolerated:
            return f"had untolerated taint {{{taint['key']}: {taint.get('value', '')}}}"

    terms = mappings(spec, "affinity", "nodeAffinity", REQUIRED, "nodeSelectorTerms")
    if not _matches(node, terms) or not spec.get("nodeSelector", {}).items() <= labels_of(node).items():
        return "didn't match Pod's node affinity/selector"
    for claim in claims:
        volume = world.objects[PV].get(claim["spec"].get("volumeName"))
        if not _can_mount(node, volume):
            return "didn't match PersistentVolume's node affinity"
        needs_existing = waits_for_consumer(world, claim) and not has_provisioner(world, claim)
        if needs_existing and not _available_on(world, claim, node):
            return "didn't find available persistent volumes to bind"
    for rule in mappings(spec, "affinity", "podAntiAffinity", REQUIRED):
        if _has_neighbor(world, pod, node, rule):
            return "didn't match pod anti-affinity rules"
    return None


def _can_mount(node, volume):
    return _matches(node, mappings(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms"))


def _available_on(world, claim, node):
    return [volume for volume in available_volumes(world, claim) if _can_mount(node, volume)]


def _tolerates(toleration, taint):
    if any(toleration.get(field) not in (None, "", taint[field]) for field in ("key", "effect")):
        return False
    return toleration.get("operator") == "Exists" or toleration.get("value") == taint.get("value")


def _matches(node, terms):
    values = {**labels_of(node), "metadata.name": key_of(node)}
    for term in terms:
        expressions = [*term.get("matchExpressions", []), *term.get("matchFields", [])]
        if selectors.matches({"matchExpressions": expressions}, values):
            return True
    return not terms


def _has_neighbor(world, pod, node, rule):
    namespaces, domain = rule.get("namespaces", [pod["metadata"]["namespace"]]), rule["topologyKey"]
    for other in world.all("pods"):
        its_node = world.objects["nodes"].get(other["spec"].get("nodeName"))
        if its_node is None or labels_of(its_node).get(domain) != labels_of(node).get(domain):
            continue
        is_selected = selectors.matches(rule["labelSelector"], labels_of(other))
        if is_selected and other["metadata"]["namespace"] in namespaces:
            return True
    return False
