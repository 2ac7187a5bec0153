"""Run the risk rules on a changed object. `contract.risks` lists the risks, and `rules/` detects them.

Most regions get the same change, so each rule first runs without access to a cluster. If it finishes, its
result holds for every region. If it asks for another object, it runs again for each region.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cache
from typing import Any, Final, NoReturn

from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import Effect, ManifestLookup, ObjectReview, Risk
from charts_py.review.region_objects import RegionObjects
from charts_py.review.rules import (
    access,
    applications,
    availability,
    backups,
    crd_fields,
    data,
    exposure,
    hosts,
    left_behind,
    network,
    pods,
    policy_removal,
    regions,
    removal,
    secret_removal,
    stale_config,
    syncs,
    versions,
)
from charts_py.review.rules.promotion import DeployedImages

_Rule = Callable[[ObjectReview], Iterator[Risk]]
_ClusterRule = Callable[[ObjectReview, ClusterChange], Iterator[Risk]]
"""A rule that also looks at the other objects of the cluster."""

_LEFT_RULES: Final[Sequence[_Rule]] = (regions.data_left_behind, left_behind.running, left_behind.grants)
"""The rules for an object that is removed from Git but stays in the cluster."""

_DELETE_RULES: Final[Sequence[_Rule]] = (
    removal.removed,
    applications.deleted,
    regions.consensus_removed,
    regions.vms,
)
_DELETE_CLUSTER_RULES: Final[Sequence[_ClusterRule]] = (
    policy_removal.policies,
    secret_removal.secrets,
    removal.namespace_contents,
)
"""The rules for an object that Argo CD prunes."""

_APPLY_RULES: Final[Sequence[_Rule]] = (
    *(removal.emptied, removal.recreated, removal.application_changed),
    *(regions.moved_volumes, regions.consensus, regions.vms),
    *(data.sizes, data.retention, data.volumes, data.crds, data.first_prometheus_volume),
    *(backups.locations, backups.schedules, backups.restores),
    *(access.roles, access.bindings, access.projects, access.admission, access.databases, access.secrets),
    *(network.services, network.policies, network.authorization, network.tls, network.routes),
    *(pods.node_access, pods.root, pods.namespaces, pods.managed_namespaces),
    *(availability.replicas, availability.capacity, availability.updates, availability.containers),
    *(versions.images, syncs.ignored_kind, applications.dropped_handover, applications.narrowed_project),
)
_APPLY_CLUSTER_RULES: Final[Sequence[_ClusterRule]] = (
    exposure.entry_points,
    hosts.served,
    hosts.dns_owner,
    crd_fields.used_too_early,
    stale_config.consumers,
    data.replaced_api_tokens,
    data.new_claims,
    versions.lost_tags,
    syncs.not_started,
    syncs.hook_order,
    applications.widened_project,
)
"""The rules for an object that is created or updated."""


_Step = tuple[Risk, ...] | _ClusterRule
"""The risks that a rule finds in every region, or the rule itself if its result depends on the region."""


class _NeedsClusterError(Exception):
    """A rule asked for something that can differ between regions."""


def _needs_cluster(*_: object) -> NoReturn:
    raise _NeedsClusterError


class _NoCluster:
    """Stands in for a `ClusterChange` while a rule runs for all regions at once."""

    __getattr__ = _needs_cluster


_NO_CLUSTER: Final[Any] = _NoCluster()
_NO_OBJECTS: Final = RegionObjects(_needs_cluster, _needs_cluster)


def _plan(review: ObjectReview, effect: Effect) -> list[_Step]:
    """Run the rules for a change as far as possible without its cluster."""
    rules: Sequence[_Rule]
    cluster_rules: Sequence[_ClusterRule]
    if review.new is not None:
        rules, cluster_rules = _APPLY_RULES, _APPLY_CLUSTER_RULES
    elif effect is Effect.LEFT:
        rules, cluster_rules = _LEFT_RULES, ()
    elif effect is Effect.NOT_APPLIED:
        rules, cluster_rules = (), ()
    else:
        rules, cluster_rules = _DELETE_RULES, _DELETE_CLUSTER_RULES
    anywhere = replace(review, region_objects=_NO_OBJECTS, exists_in_other_region=_needs_cluster)
    steps: list[_Step] = []
    for rule in (*map(_ignoring_cluster, rules), *cluster_rules):
        try:
            steps.append(tuple(rule(anywhere, _NO_CLUSTER)))
        except _NeedsClusterError:
            steps.append(rule)
    return [step for step in steps if step]


@cache
def _ignoring_cluster(rule: _Rule) -> _ClusterRule:
    return lambda review, _: rule(review)


class RiskFinder:
    """Finds the risks of a change. Add every changed object before you ask for the risks of any of them."""

    def __init__(self, lookup: ManifestLookup | None) -> None:
        """Only a fleet repository has a `lookup`. Without it, promotions are not checked."""
        self._in_fleet = lookup is not None
        self._clusters: dict[tuple[str, str], ClusterChange] = {}
        self._plans: dict[object, list[_Step]] = {}
        self._images = DeployedImages(lookup) if lookup is not None else None

    def add(self, review: ObjectReview, effect: Effect) -> None:
        key = review.cluster, review.argocd_cluster
        if key not in self._clusters:
            self._clusters[key] = ClusterChange(review.region_objects)
        self._clusters[key].add(review, effect)
        if self._images is not None:
            self._images.add(review)

    def risks(self, review: ObjectReview, effect: Effect) -> tuple[Risk, ...]:
        """Return the distinct risks of the predicted effect on an object, the most severe first."""
        key = review.content_key, effect
        if key not in self._plans:
            self._plans[key] = _plan(review, effect)
        cluster = self._clusters[review.cluster, review.argocd_cluster]
        risks = list(review.known_risks)
        for step in self._plans[key]:
            risks += step if isinstance(step, tuple) else step(review, cluster)
        if review.new is not None and self._images is not None:
            risks += self._images.risks(review)
        if self._in_fleet and risks:
            risks = [replace(risk, fix=risk.fix + risk.fleet_advice) for risk in risks]
        return tuple(sorted(dict.fromkeys(risks), key=lambda risk: -risk.severity))
