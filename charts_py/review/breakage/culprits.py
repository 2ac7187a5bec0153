"""Trace a new fault to the changed object that causes it."""

from __future__ import annotations

from collections.abc import Hashable
from functools import cache
from typing import Final

from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId, object_id
from charts_py.review.breakage.findings import RULES, Fault, RevisionView, ValidatedChange, crds_by_kind
from charts_py.review.breakage.triggers import needs_validation
from charts_py.validation.checks.secret_producers import secret_producers

_MAX_REVALIDATED_OBJECTS: Final = 100_000
"""About two seconds of work. Later faults are still reported, but at the nearest changed object."""


class CulpritFinder:
    """Undoes one changed object at a time, until the fault disappears."""

    def __init__(self, change: ValidatedChange) -> None:
        self._change = change
        self._objects_by_namespace = group_by(change.after.objects, lambda entry: entry[0].namespace)
        self._faults_fixed_by = cache(self._undo)
        self._suspects = {identity for identity, review in change.changed.items() if needs_validation(review)}
        self._revalidated_objects = 0
        self.old_producers: Final = {
            object_id("Secret", *producer.secret): producer
            for producer in secret_producers(change.before.objects)
        }

    def old_provider(self, target: ObjectId) -> ObjectId | None:
        """Return the object that defined or created `target` before the change."""
        if target in self._change.before.by_id:
            return target
        producer = self.old_producers.get(target)
        return producer.creator if producer else None

    def culprit(self, fault: Fault) -> ObjectId:
        changed = self._change.changed
        owner = fault.finding.object
        if fault.target is not None:
            provider = self.old_provider(fault.target) or owner
            if provider in changed:
                return provider

        rule = RULES.get(fault.finding.rule)
        if rule is None or rule.per_object:
            if owner in changed:
                return owner
            return self._change.after.derived(crds_by_kind)[owner.group, owner.kind]

        namespaces = owner.namespace, (fault.finding.target or owner).namespace
        suspects = self._suspects | ({owner} & changed.keys())
        nearest_first = sorted(suspects, key=lambda other: (_distance(owner, other), other))
        for candidate in nearest_first:
            if self._revalidated_objects > _MAX_REVALIDATED_OBJECTS:
                break
            if fault.key in self._faults_fixed_by(candidate, rule.id, namespaces):
                return candidate
        return nearest_first[0]

    def _undo(self, candidate: ObjectId, rule_id: str, namespaces: tuple[str, ...]) -> set[Hashable]:
        objects: dict[ObjectId, Manifest] = {}
        for name in dict.fromkeys(("", *namespaces, candidate.namespace)):
            objects.update(self._objects_by_namespace.get(name, ()))
        with_change = self._fault_keys(objects, rule_id)

        old = self._change.changed[candidate].old
        if old is None:
            objects.pop(candidate, None)
        else:
            objects[candidate] = old
        return with_change - self._fault_keys(objects, rule_id)

    def _fault_keys(self, objects: dict[ObjectId, Manifest], rule_id: str) -> set[Hashable]:
        external = self._change.context.external
        self._revalidated_objects += len(objects) + len(external)
        view = RevisionView(objects, external, self._change.after.memo)
        return {fault.key for fault in view.faults([RULES[rule_id]])}


def _distance(owner: ObjectId, other: ObjectId) -> int:
    if other == owner:
        return 0
    if other.namespace == owner.namespace:
        return 1
    return 3 if other.namespace else 2
