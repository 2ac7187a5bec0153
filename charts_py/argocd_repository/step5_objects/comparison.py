"""Pass the objects of two revisions to `charts_py.review`, with the facts that only their sources show."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import chain

from charts_py.argocd_repository.breakage.handovers import handover_refusals, sharing_groups, sharing_risks
from charts_py.argocd_repository.breakage.neighbors import Neighbors
from charts_py.argocd_repository.breakage.projects import project_risks
from charts_py.argocd_repository.breakage.validation_context import validation_context
from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step5_objects.causes import Causes
from charts_py.argocd_repository.step5_objects.fates import ApplicationFates
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.argocd_repository.step5_objects.selection import Selection
from charts_py.argocd_repository.validation.levels import secret_level
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.review.model import APPLICATIONS, Verdict
from charts_py.review.pairing import Pair, pair_objects
from charts_py.review.region_objects import RegionObjects
from charts_py.review.review import is_reported, judge_objects
from charts_py.review.rules.removal import is_wiped_by_sync
from charts_py.review.sync import ChangedObject, review_pairs

_Changed = ChangedObject[PlacedManifest]


class ObjectComparison:
    def __init__(self, placement: ClusterPlacement, selection: Selection) -> None:
        self._placement = placement
        self._selection = selection
        self.neighbors = Neighbors(placement, selection.targets[placement.revisions[-1]])
        self._fates = ApplicationFates(placement)
        self._causes = Causes(placement.revisions, selection.changed_paths)
        self._old, self._new = (self._index(revision) for revision in placement.revisions)
        self._sharing_risks = partial(sharing_risks, old_groups=sharing_groups(self._old.values()))
        self._by_cluster = group_by([placed for *_, placed in self._new.values()], lambda each: each.cluster)

    def changed_objects(self, omitted: Collection[tuple[str, ObjectId]]) -> list[_Changed]:
        pairs = pair_objects(chain(*self._old.values()), chain(*self._new.values()))
        known = [pair for pair in pairs if self._is_comparable(pair) and pair.latest.key not in omitted]

        changes = []
        for changed in review_pairs(known, self._fates.fate_of):
            pair = changed.pair
            if refusals := handover_refusals(pair.old, pair.new):
                changes.append(changed.with_facts(*refusals))
            elif is_reported(changed) or self._sharing_risks(
                self._old[pair.latest.key], self._new[pair.latest.key]
            ):
                changes.append(changed)
        return [*changes, *review_pairs(self._wiped_objects(changes), self._fates.fate_of)]

    def _is_comparable(self, pair: Pair[PlacedManifest]) -> bool:
        if pair.old is not None and pair.new is not None:
            return pair.old.in_scope or pair.new.in_scope
        # The object only seems to be added or removed if its other version was not read.
        return pair.latest.in_scope and not self._selection.may_be_unread(pair.latest)

    def _wiped_objects(self, changes: Sequence[_Changed]) -> Iterator[Pair[PlacedManifest]]:
        """Yield the unchanged objects whose data the sync of these changes deletes."""
        keys = {changed.pair.latest.key for changed in changes}
        synced = {changed.pair.latest.owner_key for changed in changes if changed.pair.latest.application}
        for key, (*_, placed) in self._new.items():
            if key not in keys and placed.owner_key in synced and is_wiped_by_sync(placed.manifest):
                yield Pair(placed, placed)

    def verdicts(self, changes: Sequence[_Changed], *, is_whole_change_known: bool) -> list[Verdict]:
        """Add the other objects of each cluster, including untouched ones, and judge the changes."""
        reviews = [changed.review for changed in changes]
        self.neighbors.load(reviews, self._placement.objects[self._placement.revisions[-1]])
        untouched = list(chain.from_iterable(self.neighbors.objects.values()))
        refusals = project_risks(self._placement, reviews, untouched)
        untouched_by_key = group_by(untouched, lambda placed: placed.key)
        objects_of = cache(partial(self._objects_of, is_whole_change_known=is_whole_change_known))

        complete = []
        for changed in changes:
            pair, key = changed.pair, changed.pair.latest.key
            others = untouched_by_key.get(key, [])
            shared = self._sharing_risks(self._old.get(key, []) + others, self._new.get(key, []) + others)
            in_cluster = changed.with_facts(
                *refusals.get(key, ()), *shared, region_objects=objects_of(pair.latest.cluster)
            )
            causes = tuple(self._causes.of_change(pair.old, pair.new, changed.review.changes))
            complete.append(replace(in_cluster, causes=causes, disproved=self._disproved_risk(changed)))
        return judge_objects(complete)

    def _disproved_risk(self, changed: _Changed) -> RiskRule | None:
        review, placed = changed.review, changed.pair.latest
        if review.new is None:
            deploys_no_data = review.is_a(*APPLICATIONS) and self._fates.deploys_no_data(placed)
            return RiskRule.DATA_DELETED if deploys_no_data else None
        if placed.identity.kind != "Secret" or placed.document.written is not None:
            return None

        # A chart can generate a Secret instead of reading it from Git.
        sources = list(map(self._placement.revisions[-1].contents.content, placed.source_paths))
        is_generated = all(
            secret_level(field, placed, sources) == "ignore" for field in ("data", "stringData")
        )
        return RiskRule.SECRET_IN_GIT if is_generated else None

    def _objects_of(self, cluster: str, *, is_whole_change_known: bool) -> RegionObjects:
        objects = [*self.neighbors.objects[cluster], *self._by_cluster.get(cluster, ())]
        unread_namespaces = self.neighbors.unread_namespaces[cluster]
        context = partial(
            validation_context,
            self._placement,
            cluster,
            objects,
            unread_namespaces=unread_namespaces,
            over_limit_namespaces=self.neighbors.over_limit_namespaces(cluster),
            is_whole_change_known=is_whole_change_known,
        )
        return RegionObjects.of(
            (placed.manifest for placed in objects),
            application=partial(self._fates.synced, cluster),
            validation_context=context,
            is_complete=is_whole_change_known and not unread_namespaces,
        )

    def _index(self, revision: RepositoryRevision) -> dict[tuple[str, ObjectId], list[PlacedManifest]]:
        """Return the definitions of each object. There is usually one."""
        generated = self._placement.generated_applications(revision)
        certain = [
            each for each in generated if each.generated and not self._selection.is_uncertain(each.generated)
        ]
        index = group_by([*self._placement.objects[revision], *certain], lambda placed: placed.key)
        return {key: _without_overridden(definitions) for key, definitions in index.items()}


def _without_overridden(definitions: Sequence[PlacedManifest]) -> list[PlacedManifest]:
    """Keep the definitions of the last source that has the object in each Application, as Argo CD does."""
    last_targets = {placed.application: placed.target for placed in definitions}
    return [
        placed
        for placed in definitions
        if placed.application is None or placed.target is last_targets[placed.application]
    ]
