"""Decide where the helper pods run, and thereby in which zone or on which node each new volume is created."""

from __future__ import annotations

import copy
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from charts_py.contract.accessors import mapping, mappings, text, walk_mappings
from charts_py.contract.manifest import Manifest
from charts_py.contract.node_filters import Node, Pod, eligibility_obstacle, matches_terms
from charts_py.contract.scheduling import REQUIRED
from charts_py.restore.decisions.database_plan import has_condition
from charts_py.restore.decisions.inventory import Storage
from charts_py.restore.decisions.progress import Volume
from charts_py.restore.decisions.rescheduling import volume_terms, zone_terms
from charts_py.restore.decisions.workloads import Consumer, connected

_PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
_SPREAD: Final = "topologySpreadConstraints"
_POD_RULES: Final = ("podAffinity", "podAntiAffinity")


@dataclass(frozen=True, kw_only=True)
class Placement:
    spec: Manifest = field(default_factory=dict)
    """The scheduling fields of a pod spec."""
    labels: Mapping[str, str] = field(default_factory=dict)


def helper_groups(volumes: Sequence[Volume], users: Iterable[Consumer]) -> list[list[Volume]]:
    """Give the volumes of one pod one helper. A volume that many nodes can mount ties no pods together."""
    by_claim = {each.claim: each for each in volumes}
    shared = {each.claim for each in volumes if "ReadWriteMany" in each.spec["accessModes"]}
    links = [set(consumer.claims) - shared for consumer in users]
    return [[by_claim[claim] for claim in group] for group in connected(by_claim, links)]


def usable_nodes(nodes: Iterable[Manifest]) -> set[str]:
    usable = set()
    for node in nodes:
        if has_condition(node, "Ready") and not mapping(node, "spec").get("unschedulable"):
            usable.add(node["metadata"]["name"])
    return usable


def with_existing_targets(live: Storage, volumes: Iterable[Volume]) -> Storage:
    """Show each claim that gets an existing volume as bound to it. Its pod's downloads must join it."""
    claims = dict(live.claims)
    for each in volumes:
        if each.method == "existing" and (target := live.volume_with_uid(each.checked)):
            claims[each.claim] = {"spec": {"volumeName": target["metadata"]["name"]}}
    return replace(live, claims=claims)


def nodes_with_kept_volumes(
    consumer: Consumer, restored: Collection[str], live: Storage, nodes: Sequence[Node]
) -> set[str]:
    """Return the nodes that can mount the consumer's volumes that are not downloaded."""
    for claim in set(consumer.claims).difference(restored):
        nodes = [node for node in nodes if matches_terms(volume_terms(live.volume_of(claim)), node)]
    return {node.name for node in nodes}


def place(
    consumer: Consumer, restored: Collection[str], live: Storage, nodes: Collection[str], staging: str
) -> Placement:
    """Return constraints under which a helper in the namespace `staging` runs where the consumer can."""
    source = copy.deepcopy(consumer.pod["spec"])
    spec = {key: source[key] for key in ("nodeSelector", "tolerations", "affinity", _SPREAD) if key in source}
    affinity = spec.setdefault("affinity", {})
    labels = _selected_labels(consumer.pod, spec)

    # The pod must also reach its volumes that are not restored.
    for claim in consumer.claims:
        if claim not in restored:
            _require_any(affinity, volume_terms(live.volume_of(claim)))

    node = text(source, "nodeName")
    if node not in nodes:
        _adapt_pod_rules(spec, [consumer.pod["metadata"]["namespace"], staging], consumer.is_idle)
        return Placement(spec=spec, labels=labels)

    # The pod's own node already satisfies its rules about other pods.
    on_node = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
    pod_rules = [spec.pop(_SPREAD, None), *(affinity.pop(key, None) for key in _POD_RULES)]
    if any(pod_rules):
        _require_any(affinity, [on_node])
    else:
        affinity.setdefault("nodeAffinity", {})[_PREFERRED] = [{"weight": 100, "preference": on_node}]
    return Placement(spec=spec, labels=labels)


def eligible_nodes(placement: Placement, nodes: Iterable[Node]) -> list[Node]:
    pod = Pod(namespace="", labels={}, spec=placement.spec)
    return [node for node in nodes if not eligibility_obstacle(pod, node)]


def avoid_nodes(placement: Placement, nodes: Collection[str]) -> None:
    # A field requirement accepts only one value.
    fields = [{"key": "metadata.name", "operator": "NotIn", "values": [node]} for node in nodes]
    if fields:
        _require_any(placement.spec.setdefault("affinity", {}), [{"matchFields": fields}])


def follows_helper(volume: Volume, classes: Mapping[str, Manifest]) -> bool:
    """Return whether the helper's node decides where the volume is created."""
    mode = text(classes.get(text(volume.spec, "storageClassName")), "volumeBindingMode")
    return mode == "WaitForFirstConsumer" and volume.method != "disk-snapshot"


def keep_zone(placement: Placement, replaced: Manifest | None, nodes: Sequence[Node]) -> None:
    """Keep the zone of the replaced volume while it has one of the usable `nodes`.

    The scheduler does not know where the stopped members of a workload have their volumes.
    """
    affinity = placement.spec.setdefault("affinity", {})
    for term in volume_terms(replaced):
        preferences = affinity.setdefault("nodeAffinity", {}).setdefault(_PREFERRED, [])
        preferences.append({"weight": 100, "preference": term})

    # A pod that should run may be Pending precisely because another pod occupies its volume's zone.
    if any(mappings(affinity, key, REQUIRED) for key in _POD_RULES):
        return

    # An autoscaler may have removed all nodes of a stopped workload's pool.
    candidates = eligible_nodes(placement, nodes) or nodes
    zones = zone_terms(replaced)
    if zones and any(matches_terms(zones, node) for node in candidates):
        _require_any(affinity, zones)
        placement.spec.pop(_SPREAD, None)


def _require_any(affinity: Manifest, terms: Sequence[Mapping[str, Any]]) -> None:
    """Require one of `terms` in addition to one of the terms that the affinity already has."""
    if not terms:
        return
    combined = []
    for existing in mappings(affinity, "nodeAffinity", REQUIRED, "nodeSelectorTerms") or [{}]:
        for term in terms:
            combined.append({key: existing.get(key, []) + term.get(key, []) for key in {**existing, **term}})
    affinity.setdefault("nodeAffinity", {})[REQUIRED] = {"nodeSelectorTerms": combined}


def _adapt_pod_rules(spec: Manifest, namespaces: Sequence[str], is_idle: bool) -> None:
    """Apply the rules about other pods to both the live pods and the other helpers."""
    for _, rule in walk_mappings(spec):
        # The API server has merged these into a live pod's selectors, and rejects a second merge.
        rule.pop("matchLabelKeys", None)
        rule.pop("mismatchLabelKeys", None)
    for _, rule in walk_mappings(spec["affinity"]):
        if "topologyKey" in rule and "namespaceSelector" not in rule:
            rule.setdefault("namespaces", list(namespaces))
    if not is_idle:
        return

    # The cluster may have no node for a pod that is not meant to run.
    for constraint in spec.get(_SPREAD, []):
        constraint["whenUnsatisfiable"] = "ScheduleAnyway"
        constraint.pop("minDomains", None)
    for key in _POD_RULES:
        rules = spec["affinity"].get(key, {})
        for term in rules.pop(REQUIRED, []):
            rules.setdefault(_PREFERRED, []).append({"weight": 100, "podAffinityTerm": term})


def _selected_labels(pod: Manifest, spec: Manifest) -> dict[str, str]:
    """Return the labels that the scheduling rules select. Other labels could trigger webhooks."""
    keys: set[str] = set()
    for _, rule in walk_mappings(spec):
        keys.update(mapping(rule, "labelSelector", "matchLabels"))
        keys.update(each["key"] for each in mappings(rule, "labelSelector", "matchExpressions"))
    return {key: value for key, value in mapping(pod, "metadata", "labels").items() if key in keys}
