"""Run the risk rules on a changed object. `contract.risks` lists the risks, and `rules/` detects them.

Most regions get the same change, so each rule first runs without access to a cluster. If it finishes, its
result holds for every region. If it asks for another object, it runs again for each region.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final, NoReturn

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import REGION, Effect, ManifestLookup, ObjectReview
from charts_py.review.region_objects import RegionObjects
from charts_py.review.rotations import ROTATION_RISK
from charts_py.review.rule_registry import Event, Rule, rules_for
from charts_py.review.rules.promotion import DeployedImages

_Step = tuple[Finding, ...] | Rule
"""The risks that a rule finds in every region, or the rule itself if its result depends on the region."""


class _NeedsClusterError(Exception):
    """A rule asked for something that can differ between regions."""


def _needs_cluster(*_: object) -> NoReturn:
    raise _NeedsClusterError


class _NoCluster:
    """Stands in for a `ClusterChange` while a rule runs for all regions at once."""

    __getattr__ = _needs_cluster


_NO_CLUSTER: Final[Any] = _NoCluster()
_NO_OBJECTS: Final = RegionObjects(
    _needs_cluster, _needs_cluster, _needs_cluster, validation_context=_needs_cluster
)


def _applicable_rules(review: ObjectReview, effect: Effect) -> Sequence[Rule]:
    if review.new is not None:
        return rules_for(Event.APPLY)
    if effect is Effect.LEFT:
        return rules_for(Event.LEAVE)
    if effect is Effect.NOT_APPLIED:
        return ()
    return rules_for(Event.PRUNE)


def _plan(review: ObjectReview, effect: Effect) -> list[_Step]:
    """Run the rules for a change as far as possible without its cluster."""
    anywhere = replace(review, region_objects=_NO_OBJECTS, exists_in_other_region=_needs_cluster)
    steps: list[_Step] = []
    for rule in _applicable_rules(review, effect):
        try:
            steps.append(tuple(rule.run(anywhere, _NO_CLUSTER)))
        except _NeedsClusterError:
            steps.append(rule)
    return [step for step in steps if step]


class RiskFinder:
    """Finds the risks of a change. Add every changed object before you ask for the risks of any of them."""

    def __init__(self, lookup: ManifestLookup | None) -> None:
        """Only a fleet repository has a `lookup`. Without it, promotions are not checked."""
        self._in_fleet = lookup is not None
        self._clusters: dict[tuple[str, str], ClusterChange] = {}
        self._removed_regions: dict[str, list[Manifest]] = {}
        self._plans: dict[object, list[_Step]] = {}
        self._images = DeployedImages(lookup) if lookup is not None else None

    def add(self, review: ObjectReview, effect: Effect) -> None:
        removed_regions = self._removed_regions.setdefault(review.argocd_cluster, [])
        if review.old is not None and review.new is None and review.is_a(REGION):
            removed_regions.append(review.old)

        key = review.cluster_key
        if key not in self._clusters:
            self._clusters[key] = ClusterChange(review.region_objects, removed_regions)
        self._clusters[key].add(review, effect)
        if self._images is not None:
            self._images.add(review)

    def risks(self, review: ObjectReview, effect: Effect) -> tuple[Finding, ...]:
        """Return the distinct risks of the predicted effect on an object, the most severe first."""
        key = review.content_key, effect
        if key not in self._plans:
            self._plans[key] = _plan(review, effect)
        cluster = self._clusters[review.cluster_key]
        risks = list(review.known_risks)
        if review.rotated_fields:
            risks.append(ROTATION_RISK)
        for step in self._plans[key]:
            risks += step if isinstance(step, tuple) else step.run(review, cluster)
        if review.new is not None and self._images is not None:
            risks += self._images.risks(review)
        if self._in_fleet and risks:
            risks = [replace(risk, fix=risk.fix + risk.fleet_advice) for risk in risks]
        return tuple(sorted(dict.fromkeys(risks), key=lambda risk: risk.severity, reverse=True))
