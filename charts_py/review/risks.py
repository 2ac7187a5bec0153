"""The risks of a change to one object. `contract.risks` lists them, and `rules/` detects them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from charts_py.review import argo
from charts_py.review.model import Reviewed, Risk
from charts_py.review.rules import (
    access,
    availability,
    backups,
    data,
    network,
    pods,
    regions,
    removal,
    versions,
)

_Rule = Callable[[Reviewed], Iterator[Risk]]

_REMOVED: Final[tuple[_Rule, ...]] = (removal.removed, regions.consensus_removed, regions.vms)
_PRESENT: Final[tuple[_Rule, ...]] = (
    *(removal.recreated, removal.other_application),
    *(regions.arriving, regions.consensus, regions.vms),
    *(data.sizes, data.retention, data.volumes, data.definitions),
    *(backups.locations, backups.schedules, backups.restores),
    *(access.roles, access.bindings, access.projects, access.admission, access.databases, access.secrets),
    *(network.services, network.hosts, network.policies, network.authorization, network.tls, network.routes),
    *(pods.node_access, pods.root, pods.namespaces),
    *(availability.replicas, availability.capacity, availability.updates, availability.containers),
    versions.images,
)
"""The rules for an object that is created or updated."""


def risks(review: Reviewed) -> tuple[Risk, ...]:
    """The worst first."""
    rules: tuple[_Rule, ...]
    if review.new is not None:
        rules = _PRESENT
    elif review.undelivered:
        rules = (regions.left,)
    else:
        rules = () if review.by_hand or argo.is_never_pruned(review.old) else _REMOVED
    found = dict.fromkeys(risk for rule in rules for risk in rule(review))
    return tuple(sorted(found, key=lambda risk: -risk.severity))
