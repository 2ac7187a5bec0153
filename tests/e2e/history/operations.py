"""Propose random changes to the objects and the regions of a fleet. A proposal can be invalid."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from tests.e2e.history.model import (
    CLAIM,
    CLUSTER_KINDS,
    CRD,
    CRD_NAME,
    CUSTOM_KIND,
    EAST,
    NAMES,
    NAMESPACE,
    NAMESPACED_KINDS,
    SHARED_NAMESPACE,
    WEST,
    WORKLOADS,
    Fleet,
    Item,
)

OWNERS: Final = ("manifests/blog", "manifests/wiki", "charts/shop", "charts/search")
HOOKS: Final = ("PreSync", "PostSync", "PreDelete", "PostDelete", "pre-upgrade", "pre-delete", "post-delete")
_FAVORED_KINDS: Final = (NAMESPACE, CRD, CLAIM, CLAIM, "Deployment", "StatefulSet", "StatefulSet")
"""The kinds that hold data and the workloads, which are added more often than other kinds."""

Proposal = tuple[str, Fleet]
"""The subject of an operation, and the fleet after it. An operation that is not possible changes nothing."""


def is_valid(items: Sequence[Item]) -> bool:
    """Return whether the objects are distinct, and have the namespace and the CRD that they need."""
    return len({item.key for item in items}) == len(items) and len(_without_orphans(items)) == len(items)


def _without_orphans(items: Sequence[Item]) -> list[Item]:
    namespaces = {"", SHARED_NAMESPACE, *(item.name for item in items if item.kind == NAMESPACE)}
    has_crd = any(item.kind == CRD for item in items)
    return [item for item in items if item.namespace in namespaces and (has_crd or item.kind != CUSTOM_KIND)]


def _with_options(item: Item) -> Item:
    """Derive the options from the identity, because a new option counts only after a sync."""
    is_kept = item.name == "delta" and item.kind in ("ClusterRole", "ConfigMap", CLAIM)
    return replace(
        item,
        sync_options="Prune=false" if is_kept else "",
        deletes_claims=item.kind == "StatefulSet" and item.name in ("amber", "birch"),
        awaited=item.kind in ("Job", "StatefulSet") and item.namespace == SHARED_NAMESPACE and not item.hook,
    )


def _having(fleet: Fleet, items: Sequence[Item]) -> Fleet:
    return replace(fleet, items=tuple(sorted(map(_with_options, items))))


def _describe(item: Item) -> str:
    return f"{item.kind} {item.path}"


def _add(fleet: Fleet, rng: random.Random) -> Proposal:
    kind = rng.choice((*NAMESPACED_KINDS, *CLUSTER_KINDS, *_FAVORED_KINDS))
    namespaces = [SHARED_NAMESPACE, *(item.name for item in fleet.items if item.kind == NAMESPACE)]
    item = Item(
        kind=kind,
        namespace=rng.choice(namespaces) if kind in NAMESPACED_KINDS else "",
        name=CRD_NAME if kind == CRD else rng.choice(NAMES),
        owner=rng.choice(OWNERS),
    )
    return f"{_describe(item)} to {item.owner}", _having(fleet, [*fleet.items, item])


def _add_hook(fleet: Fleet, rng: random.Random) -> Proposal:
    hook, owner = rng.choice(HOOKS), rng.choice(OWNERS)
    item = Item(kind="Job", namespace=SHARED_NAMESPACE, name=hook.lower(), owner=owner, hook=hook)
    return f"{hook} to {owner}", _having(fleet, [*fleet.items, item])


def _edit(fleet: Fleet, rng: random.Random) -> Proposal:
    item = rng.choice(fleet.items)
    return _describe(item), fleet.with_items(replace(item, version=item.version + 1))


def _scale(fleet: Fleet, rng: random.Random) -> Proposal:
    deployments = [item for item in fleet.items if item.kind == "Deployment"]
    if not deployments:
        return "", fleet
    item = rng.choice(deployments)
    # A workload alternates between a replica count and an autoscaler.
    autoscaled = item.has_fixed_replicas
    scaled = replace(item, replicas=rng.randint(2, 4), autoscaled=autoscaled, version=item.version + 1)
    size = f"at least {scaled.replicas}" if autoscaled else scaled.replicas
    return f"{_describe(item)} to {size}", fleet.with_items(scaled)


def _break(fleet: Fleet, rng: random.Random) -> Proposal:
    candidates = [item for item in fleet.items if item.kind in WORKLOADS]
    candidates += [item for item in fleet.items if item.hook == "PostSync"]
    if not candidates:
        return "", fleet
    item = rng.choice(candidates)
    return _describe(item), fleet.with_items(replace(item, broken=True))


def _fix(fleet: Fleet, rng: random.Random) -> Proposal:
    broken = [item for item in fleet.items if item.broken]
    fixed = [replace(item, broken=False, version=item.version + 1) for item in broken]
    return ", ".join(map(_describe, broken)), fleet.with_items(*fixed)


def _rename(fleet: Fleet, rng: random.Random) -> Proposal:
    item = rng.choice(fleet.items)
    name = item.name if item.kind == CRD or item.hook else rng.choice(NAMES)
    items = [replace(item, name=name), *fleet.without(item).items]
    if item.kind == NAMESPACE:
        items = [replace(other, namespace=name) if other.namespace == item.name else other for other in items]
    return f"{_describe(item)} to {name}", _having(fleet, items)


def _move(fleet: Fleet, rng: random.Random) -> Proposal:
    item, owner = rng.choice(fleet.items), rng.choice(OWNERS)
    return f"{_describe(item)} from {item.owner} to {owner}", fleet.with_items(replace(item, owner=owner))


def _remove(fleet: Fleet, rng: random.Random) -> Proposal:
    item = rng.choice(fleet.items)
    return _describe(item), _having(fleet, _without_orphans(fleet.without(item).items))


def _rename_chart(fleet: Fleet, rng: random.Random) -> Proposal:
    old, new = rng.sample(OWNERS, 2)
    moved = [replace(item, owner=new) for item in fleet.items if item.owner == old]
    return f"{old} to {new}", fleet.with_items(*moved)


def _remove_chart(fleet: Fleet, rng: random.Random) -> Proposal:
    owner = rng.choice(OWNERS)
    return owner, _having(fleet, _without_orphans([item for item in fleet.items if item.owner != owner]))


def _remove_app(fleet: Fleet, rng: random.Random) -> Proposal:
    manifests = [item for item in fleet.items if item.owner.startswith("manifests/")]
    return "with all charts", _having(fleet, _without_orphans(manifests))


def _add_region(fleet: Fleet, rng: random.Random) -> Proposal:
    unused = [region for region in (EAST, WEST) if region.cluster not in fleet.clusters]
    position = rng.choice((0, 1, 1, 1))
    regions = (*fleet.regions[:position], *unused, *fleet.regions[position:])
    return f"as number {position + 1}", replace(fleet, regions=regions)


def _rename_region(fleet: Fleet, rng: random.Random) -> Proposal:
    old = rng.choice(fleet.regions)
    new = replace(old, name=f"{old.cluster}-2" if old.name == old.cluster else old.cluster)
    regions = tuple(new if region == old else region for region in fleet.regions)
    return f"{old.name} to {new.name}", replace(fleet, regions=regions)


def _remove_region(fleet: Fleet, rng: random.Random) -> Proposal:
    removed = rng.choice(fleet.regions)
    regions = tuple(region for region in fleet.regions if region != removed)
    return removed.name, replace(fleet, regions=regions or fleet.regions)


OPERATIONS: Final[dict[str, Callable[[Fleet, random.Random], Proposal]]] = {
    "add": _add,
    "add hook": _add_hook,
    "edit": _edit,
    "scale": _scale,
    "break": _break,
    "fix": _fix,
    "rename": _rename,
    "move": _move,
    "remove": _remove,
    "rename chart": _rename_chart,
    "remove chart": _remove_chart,
    "remove app": _remove_app,
    "add region": _add_region,
    "rename region": _rename_region,
    "remove region": _remove_region,
}
