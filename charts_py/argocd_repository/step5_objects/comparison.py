"""Pair the objects of two revisions, and pass the changed ones to `charts_py.review`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import chain
from typing import NamedTuple

from charts_py.argocd_repository.breakage.handovers import handover_refusals, sharing_risks
from charts_py.argocd_repository.breakage.neighbors import Neighbors
from charts_py.argocd_repository.breakage.projects import project_risks
from charts_py.argocd_repository.breakage.validation_context import validation_context
from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step5_objects.causes import Causes
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.argocd_repository.step5_objects.removal import ORPHANED, RemovalPredictor
from charts_py.argocd_repository.step5_objects.selection import Selection
from charts_py.argocd_repository.step5_objects.synced_applications import SyncedApplications
from charts_py.argocd_repository.validation.levels import secret_level
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.inputs.positions import KeyPath
from charts_py.review.change import changes
from charts_py.review.model import APPLICATIONS, Effect, ObjectReview, Verdict
from charts_py.review.region_objects import RegionObjects
from charts_py.review.review import VersionPairs, judge_objects
from charts_py.review.rotations import ROTATION_RISK, rotated_fields, with_previous_values
from charts_py.review.rules.removal import is_wiped_by_sync

_Index = dict[tuple[str, ObjectId], list[PlacedManifest]]
"""The definitions of each object, by its cluster and identity. There is usually one."""


class ObjectPair(NamedTuple):
    """An object before and after the change."""

    old: PlacedManifest | None
    new: PlacedManifest | None

    @property
    def latest(self) -> PlacedManifest:
        placed = self.new or self.old
        assert placed is not None
        return placed


class _ChangedObject(NamedTuple):
    pair: ObjectPair
    review: ObjectReview
    fingerprint: str


class ObjectComparison:
    def __init__(self, placement: ClusterPlacement, selection: Selection) -> None:
        self._placement = placement
        self._selection = selection
        self._is_whole_change_known = False
        self.neighbors = Neighbors(placement, selection.targets[placement.revisions[-1]])
        self._removals = RemovalPredictor(placement)
        self._applications = SyncedApplications(placement)
        self._causes = Causes(placement.revisions, selection.changed_paths)
        self._old, self._new = (self._index(revision) for revision in placement.revisions)
        self._region_objects = cache(self._objects_of)
        self._by_cluster = group_by([placed for *_, placed in self._new.values()], lambda each: each.cluster)

    def changed_pairs(self) -> Iterator[ObjectPair]:
        for key in dict.fromkeys((*self._new, *self._old)):
            definitions = self._new.get(key, [])
            is_synced = any(placed.application or placed.generated for placed in definitions)

            for pair in _pair_definitions(self._old.get(key, []), definitions):
                if not self._is_comparable(pair):
                    continue
                if not is_synced and pair.old is not None and pair.old.application is not None:
                    # It is removed, or moves to a file that no Application syncs.
                    yield ObjectPair(pair.old, None)
                elif self._is_changed(pair):
                    yield pair

    def _is_comparable(self, pair: ObjectPair) -> bool:
        if pair.old is not None and pair.new is not None:
            return pair.old.in_scope or pair.new.in_scope
        # The object only seems to be added or removed if its other version was not read.
        return pair.latest.in_scope and not self._selection.may_be_unread(pair.latest)

    def _is_changed(self, pair: ObjectPair) -> bool:
        old, new = pair
        if old is None or new is None or handover_refusals(old, new):
            return True
        if _origin(old) != _origin(new) and sharing_risks(self._old[new.key], self._new[new.key]):
            return True
        return self._handover(old, new) is not None or _differs(old, new) or bool(self._rotated_fields(pair))

    def _rotated_fields(self, pair: ObjectPair) -> frozenset[KeyPath]:
        fields = self._random_fields(pair.new)
        if not (fields and pair.old and pair.old.target):
            return frozenset()
        old_fields = self._placement.revisions[0].reader.output(pair.old.target).random_fields
        return fields & rotated_fields(pair.old.manifest, old_fields, pair.latest.application)

    def _random_fields(self, new: PlacedManifest | None) -> frozenset[KeyPath]:
        # Argo CD does not sync a root chart, and Helm itself can look up the live values.
        if new is None or new.target is None or new.target.installation is not None:
            return frozenset()
        fields = self._placement.revisions[-1].reader.output(new.target).random_fields
        return rotated_fields(new.manifest, fields, new.application) if fields else frozenset()

    def wiped_objects(self, changed: Sequence[ObjectPair]) -> list[ObjectPair]:
        """Return the unchanged objects whose data the sync of these changes deletes."""
        keys = {pair.latest.key for pair in changed}
        synced = {self._placement.key(pair.latest.application) for pair in changed if pair.latest.application}
        wiped = []
        for key, (*_, placed) in self._new.items():
            if key in keys or placed.application is None or not is_wiped_by_sync(placed.manifest):
                continue
            if self._placement.key(placed.application) in synced:
                wiped.append(ObjectPair(placed, placed))
        return wiped

    def verdicts(self, pairs: Sequence[ObjectPair], *, is_whole_change_known: bool) -> list[Verdict]:
        self._is_whole_change_known = is_whole_change_known
        version_pairs = VersionPairs()
        changed = [self._changed_object(pair, version_pairs) for pair in pairs]
        reviews = self._with_surroundings([entry.review for entry in changed])

        distinct = {}
        for entry, review in zip(changed, reviews, strict=True):
            placed = entry.pair.latest
            distinct[placed.key, entry.fingerprint] = review, placed.path, entry.fingerprint

        by_key = group_by(changed, lambda entry: entry.pair.latest.key)
        verdicts = []
        for verdict in judge_objects(distinct.values()):
            entries = [entry for cluster in verdict.clusters for entry in by_key[cluster, verdict.object]]
            risks = tuple(risk for risk in verdict.risks if self._applies(risk, entries))
            verdicts.append(replace(verdict, risks=risks, causes=self._causes_of(entries)))
        return verdicts

    def _with_surroundings(self, reviews: Sequence[ObjectReview]) -> Iterator[ObjectReview]:
        """Add the other objects of each cluster, including untouched ones, and the risks that they show."""
        self.neighbors.load(reviews, self._placement.objects[self._placement.revisions[-1]])
        untouched = list(chain.from_iterable(self.neighbors.objects.values()))
        refusals = project_risks(self._placement, reviews, untouched)
        untouched_by_key = group_by(untouched, lambda placed: placed.key)

        for review in reviews:
            key = review.cluster, review.object
            others = untouched_by_key.get(key, [])
            shared = sharing_risks(self._old.get(key, []) + others, self._new.get(key, []) + others)
            risks = (*review.known_risks, *refusals.get(key, ()), *shared)
            yield replace(review, region_objects=self._region_objects(review.cluster), known_risks=risks)

    def _causes_of(self, entries: Sequence[_ChangedObject]) -> tuple[str, ...]:
        lines = []
        for entry in entries:
            lines += self._causes.of_change(entry.pair.old, entry.pair.new, entry.review.changes)
        return tuple(dict.fromkeys(lines))

    def _applies(self, risk: Finding, entries: Sequence[_ChangedObject]) -> bool:
        """Return False for a risk that the sources disprove. The rules see only the object itself."""
        objects = [entry.pair.latest for entry in entries]
        if risk.rule is RiskRule.SECRET_IN_GIT:
            return any(map(self._has_committed_secrets, objects))

        review = entries[0].review
        if risk.rule is RiskRule.DATA_DELETED and review.is_a(*APPLICATIONS) and review.new is None:
            return not all(map(self._removals.deploys_no_data, objects))
        return True

    def _has_committed_secrets(self, placed: PlacedManifest) -> bool:
        """Return whether an object can have secrets from Git. A chart can generate them instead."""
        if placed.identity.kind != "Secret" or placed.document.written is not None:
            return True
        sources = list(map(self._placement.revisions[-1].contents.content, placed.source_paths))
        return any(secret_level(field, placed, sources) != "ignore" for field in ("data", "stringData"))

    def _changed_object(self, pair: ObjectPair, version_pairs: VersionPairs) -> _ChangedObject:
        old, new = (None if side is None else side.manifest for side in pair)
        rotated = self._rotated_fields(pair)
        versions = version_pairs.compare(old and with_previous_values(old, rotated), new)

        placed = pair.latest
        removal = None
        risks: tuple[Finding, ...] = ()
        if pair.new is None and placed.generated is not None:
            removal = self._removals.application_outcome(placed.generated)
        elif pair.new is None and placed.application is not None:
            removal = self._removals.outcome(placed.application, placed.manifest)
            risks = self._removals.risks(placed.application, placed.manifest)
        elif placed.identity.kind == "Secret" and self._random_fields(pair.new):
            risks = (ROTATION_RISK,)  # Later syncs replace even a value that this change introduces.

        review = ObjectReview(
            cluster=placed.cluster,
            argocd_cluster=placed.cluster,
            object=placed.identity,
            old=versions.old,
            new=versions.new,
            changes=versions.changes,
            rotated_fields=rotated,
            application=placed.application.name if placed.application else "",
            client_side_apply=placed.is_applied_client_side,
            removal=None if removal is ORPHANED else removal,
            known_risks=(*risks, *handover_refusals(pair.old, pair.new)),
            no_longer_synced=removal is ORPHANED,
            layers=self._handover(pair.old, pair.new) if pair.old and pair.new else None,
        )
        return _ChangedObject(pair, review, versions.fingerprint)

    def _objects_of(self, cluster: str) -> RegionObjects:
        objects = [*self.neighbors.objects[cluster], *self._by_cluster.get(cluster, ())]
        by_kind = group_by([placed.manifest for placed in objects], lambda manifest: manifest["kind"])
        unread_namespaces = self.neighbors.unread_namespaces[cluster]
        context = partial(
            validation_context,
            self._placement,
            cluster,
            objects,
            unread_namespaces=unread_namespaces,
            is_whole_change_known=self._is_whole_change_known,
        )
        return RegionObjects(
            lambda kind: by_kind.get(kind, ()),
            by_kind.keys,
            partial(self._applications.find, cluster),
            validation_context=context,
            is_complete=self._is_whole_change_known and not unread_namespaces,
        )

    def _handover(self, old: PlacedManifest, new: PlacedManifest) -> tuple[str, str] | None:
        """Return both Applications if the object moves to another one, and the old one may delete it."""
        if old.application is None or new.application is None:
            return None
        owners = [each.application for each in self._new[new.key] if each.application]
        if self._placement.key(old.application) in map(self._placement.key, owners):
            return None
        if self._removals.outcome(old.application, old.manifest).effect is not Effect.PRUNED:
            return None
        return old.application.name, new.application.name

    def _index(self, revision: RepositoryRevision) -> _Index:
        generated = self._placement.generated_applications(revision)
        certain = [
            each for each in generated if each.generated and not self._selection.is_uncertain(each.generated)
        ]
        index = group_by([*self._placement.objects[revision], *certain], lambda placed: placed.key)
        return {key: _without_overridden(definitions) for key, definitions in index.items()}


def _differs(old: PlacedManifest, new: PlacedManifest) -> bool:
    if old.document is new.document and old.identity == new.identity and new.generated is None:
        return False  # Equal files share their documents.
    return bool(changes(old.manifest, new.manifest))


def _without_overridden(definitions: Sequence[PlacedManifest]) -> list[PlacedManifest]:
    """Keep the definitions of the last source that has the object in each Application, as Argo CD does."""
    last_targets = {placed.application: placed.target for placed in definitions}
    return [
        placed
        for placed in definitions
        if placed.application is None or placed.target is last_targets[placed.application]
    ]


def _pair_definitions(old: Sequence[PlacedManifest], new: Sequence[PlacedManifest]) -> Iterator[ObjectPair]:
    """Pair the definitions of one object, by file where possible.

    While any definition remains, the object is not removed. A surplus definition is compared with the last
    one of the other revision, which is the one that Argo CD applies.
    """
    unpaired_old, unpaired_new = list(old), []
    for placed in new:
        same_file = [candidate for candidate in unpaired_old if _origin(candidate) == _origin(placed)]
        if same_file:
            unpaired_old.remove(same_file[0])
            yield ObjectPair(same_file[0], placed)
        else:
            unpaired_new.append(placed)
    for placed in unpaired_new:
        previous = unpaired_old.pop(0) if unpaired_old else None
        yield ObjectPair(previous or (old[-1] if old else None), placed)
    for placed in unpaired_old:
        yield ObjectPair(placed, new[-1] if new else None)


def _origin(placed: PlacedManifest) -> tuple[str, object]:
    return placed.path, placed.target.owner if placed.target is not None else None
