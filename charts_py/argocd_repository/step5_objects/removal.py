"""Predict what an Application does with an object that it no longer syncs."""

from __future__ import annotations

from typing import Final

from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.contract.accessors import text
from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd import pruning
from charts_py.contract.deletion_protection import holds_data
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.review.breakage.controllers import is_run_by_operator
from charts_py.review.model import Effect, ObjectReview, Removal
from charts_py.review.rules.applications import delete_hook_risks, emptied_risks

ORPHANED: Final = Removal(Effect.LEFT)
"""The object stays in a cluster to which its Application no longer syncs."""

_POLICIES_WITHOUT_DELETION: Final = ("create-only", "create-update")


class RemovalPredictor:
    """The outcomes of removing objects between the two revisions of a placement."""

    def __init__(self, placement: ClusterPlacement) -> None:
        self._placement = placement
        self._after = placement.revisions[-1]
        self._successors = {placement.key(each): each for each in self._after.applications}
        self._application_sets = {
            (placement.instance_of_definition(each), each.identity): each.manifest
            for each in self._after.definitions
            if each.identity.kind == "ApplicationSet"
        }
        self._targets = group_by(self._after.targets, lambda target: target.application)

    def outcome(self, application: DiscoveredApplication, manifest: Manifest) -> Removal:
        """Return what happens to an object that `application` synced before the change."""
        successor = self._successors.get(self._placement.key(application))
        if successor is None:
            return self._after_deletion(application, manifest)
        if self._placement.cluster_of(successor) != self._placement.cluster_of(application):
            return ORPHANED
        return self._after_sync(successor, manifest)

    def risks(self, application: DiscoveredApplication, manifest: Manifest) -> tuple[Finding, ...]:
        """Return the risks of a removal that follow from what happens to the whole Application."""
        successor = self._successors.get(self._placement.key(application))
        if successor is None:
            is_deleted = self.application_outcome(application).effect is Effect.PRUNED
            return delete_hook_risks([manifest]) if is_deleted else ()
        is_emptied = self.outcome(application, manifest).effect is Effect.PRUNED and self._is_empty(successor)
        review = ObjectReview(cluster="", object=ObjectId.of(manifest), old=manifest, new=None)
        return emptied_risks(review) if is_emptied else ()

    def deploys_no_data(self, placed: PlacedManifest) -> bool:
        """Return whether every object of an old Application or ApplicationSet is known to hold no data."""
        before = self._placement.revisions[0]
        targets = []
        for target in before.targets:
            application = target.application
            if application and placed.identity in (application.owner, ObjectId.of(application.manifest)):
                targets.append(target)

        for output in map(before.reader.output, targets):
            if output.error or output.problems or output.unread:
                return False
            for source_object in output.objects:
                manifest = source_object.document.manifest
                if holds_data(manifest) or is_run_by_operator(ObjectId.of(manifest)):
                    return False
        return bool(targets)

    def application_outcome(self, application: DiscoveredApplication) -> Removal:
        """Return what happens to an Application that the repository no longer defines."""
        definition = application.definition
        instance = self._placement.instance_of_definition(definition)
        application_set = self._application_sets.get((instance, definition.identity))
        if application_set is not None:
            policy = text(application_set, "spec", "syncPolicy", "applicationsSync")
            if policy in _POLICIES_WITHOUT_DELETION:
                return _kept(f"its ApplicationSet has the policy {policy}, so it deletes no Application")
            return Removal(
                Effect.PRUNED, f"the ApplicationSet {definition.identity.name} no longer generates it"
            )
        if definition.parent is not None:
            return self.outcome(definition.parent, definition.manifest)
        return _removal(pruning.after_removal(definition.manifest))

    def _after_sync(self, application: DiscoveredApplication, manifest: Manifest) -> Removal:
        name = application.description
        outcome = pruning.after_removal(manifest, application)
        if not outcome.deleted:
            return _removal(outcome)
        missing = self._after.missing_directories(application)
        if missing:
            return _kept(f"{name} cannot sync, because its directory {missing[0]} does not exist")
        if not application.automates("allowEmpty") and self._is_empty(application):
            return _kept(f"{name} has no objects left, and it does not prune them all without allowEmpty")
        return _removal(outcome)

    def _is_empty(self, application: DiscoveredApplication) -> bool:
        """Return whether an Application is known to have no objects other than hooks."""
        for output in map(self._after.reader.output, self._targets.get(application, ())):
            if output.error or output.problems:
                return False
            if not all(argo.is_hook(each.document.manifest) for each in output.objects):
                return False
        return True

    def _after_deletion(self, application: DiscoveredApplication, manifest: Manifest) -> Removal:
        if self.application_outcome(application).effect is Effect.LEFT:
            return _kept(f"{application.description} is removed from Git, but Argo CD does not delete it")
        if not application.cascades:
            return ORPHANED
        return _removal(pruning.after_deletion(manifest, application))


def _kept(detail: str) -> Removal:
    return Removal(Effect.LEFT, detail)


def _removal(outcome: pruning.Outcome) -> Removal:
    confirmation = "Argo CD waits for you to confirm" if outcome.needs_confirmation else ""
    detail = "; ".join(filter(None, (outcome.reason, confirmation)))
    return Removal(Effect.PRUNED if outcome.deleted else Effect.LEFT, detail)
