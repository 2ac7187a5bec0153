"""Decide whether the etcd members are spread evenly over the zones, and which one must move if they are not.

The scheduler balances only the pods that exist, and a volume then ties each member to its zone. A scale-down
keeps the lowest ordinals, which need not be balanced among themselves. The operator moves no member, because
that means deleting a volume.

With three or more zones, the quorum survives the loss of a zone if no zone has a majority of the members. In
a cloud, the member counts of any two zones must also differ by at most one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.node_filters import Node, Pod, eligibility_obstacle
from charts_py.contract.settings.dwcp import quorum

_RUNBOOK: Final = "docs/runbooks/etcd.md#novacronconsensuszonesunbalanced"

_MIN_ZONES: Final = 3
"""With fewer zones, one of them always has a majority of the members."""


@dataclass(frozen=True, kw_only=True)
class ZoneLayout:
    """Where the members run, and where they could run."""

    members: Mapping[str, str] = field(default_factory=dict)
    """The zone of each pod that has a node, by name. It is empty if the node has no zone."""
    usable_zones: frozenset[str] = frozenset()
    """The zones with a node that accepts members."""
    max_skew: int | None = None
    """The difference between two zones' pod counts that the scheduler enforces, if it does."""

    @property
    def zones(self) -> list[str]:
        return sorted({*self.usable_zones, *self.members.values()} - {""})


@dataclass(frozen=True, kw_only=True)
class Imbalance:
    """An uneven spread, and the next move that improves it."""

    counts: Mapping[str, int]
    has_majority: bool
    member: str
    source: str
    target: str

    def __str__(self) -> str:
        counts = ", ".join(f"{count} in {zone}" for zone, count in self.counts.items())
        consequence = (
            f"the loss of {self.source} would stop all writes"
            if self.has_majority
            else f"a member in {self.source} could not be scheduled after a restart"
        )
        return f"{counts}, so {consequence}. Move {self.member} to {self.target}, as {_RUNBOOK} describes"


def trim_node(node: Manifest) -> Manifest:
    """Return only the fields that decide whether a node accepts members. There may be thousands of nodes."""
    metadata, spec = node["metadata"], mapping(node, "spec")
    return {
        "metadata": {key: metadata[key] for key in ("name", "resourceVersion", "labels") if key in metadata},
        "spec": {key: spec[key] for key in ("taints", "unschedulable") if key in spec},
    }


def zone_layout(
    stateful_set: Manifest, pods: Iterable[Manifest], nodes: Mapping[str, Manifest]
) -> ZoneLayout:
    """Return the layout of the StatefulSet's pods. `nodes` has the nodes with a zone label, by name."""
    spec = mapping(stateful_set, "spec", "template", "spec")
    new_pod = Pod(namespace=names.NAMESPACE, labels={}, spec=spec)
    zones = {name: text(node, "metadata", "labels", labels.ZONE) for name, node in nodes.items()}
    usable = {zones[name] for name, node in nodes.items() if not eligibility_obstacle(new_pod, Node.of(node))}
    members = {}
    for pod in pods:
        if node := text(pod, "spec", "nodeName"):
            members[pod["metadata"]["name"]] = zones.get(node, "")
    max_skew = None
    for constraint in mappings(spec, "topologySpreadConstraints"):
        if (constraint["topologyKey"], constraint["whenUnsatisfiable"]) == (labels.ZONE, "DoNotSchedule"):
            max_skew = constraint["maxSkew"]
    return ZoneLayout(members=members, usable_zones=frozenset(usable), max_skew=max_skew)


def unplaced_members(layout: ZoneLayout, size: int) -> list[str]:
    """Return those of the first `size` members whose zone is unknown, unless there is no choice of zone."""
    if len(layout.zones) < 2:
        return []
    return [name for name in names.consensus_members(size) if name not in layout.members]


def find_imbalance(layout: ZoneLayout, size: int) -> Imbalance | None:
    """Return how the first `size` members are unbalanced, or None if they are not or some have no node."""
    if size == 1 or len(layout.zones) < 2 or unplaced_members(layout, size):
        return None
    kept = {name: layout.members[name] for name in names.consensus_members(size)}
    counts, all_counts = Counter(kept.values()), Counter(layout.members.values())
    source = max(layout.zones, key=counts.__getitem__)
    target = min(layout.zones, key=lambda zone: (counts[zone], all_counts[zone]))
    has_majority = len(layout.zones) >= _MIN_ZONES and counts[source] >= quorum(size)
    is_skewed = layout.max_skew is not None and counts[source] - counts[target] > layout.max_skew
    if not has_majority and not is_skewed:
        return None
    return Imbalance(
        counts={zone: counts[zone] for zone in layout.zones},
        has_majority=has_majority,
        member=[name for name, zone in kept.items() if zone == source][-1],
        source=source,
        target=target,
    )


def can_return(layout: ZoneLayout, member: str) -> bool:
    """Return whether the spread constraint would let a member's next pod run in the zone of its volume."""
    zone = layout.members.get(member)
    if layout.max_skew is None or zone not in layout.usable_zones:
        return True
    counts = Counter(layout.members.values())
    return counts[zone] - min(counts[each] for each in layout.usable_zones) <= layout.max_skew
