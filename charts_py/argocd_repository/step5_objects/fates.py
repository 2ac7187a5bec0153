"""Find the Applications after a change, and what it does to those that lose objects."""

from __future__ import annotations

from functools import partial
from typing import Final

from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.contract.accessors import text
from charts_py.contract.argocd import objects as argo
from charts_py.contract.deletion_protection import holds_data
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.review.breakage.controllers import is_run_by_operator
from charts_py.review.model import ORPHANED, Effect, Removal
from charts_py.review.region_objects import SyncedApplication
from charts_py.review.sync import Fate

_POLICIES_WITHOUT_DELETION: Final = ("create-only", "create-update")


class ApplicationFates:
    """Follows each Application from the first revision of a placement to the last one."""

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
        self._by_name = group_by(filter(None, self._targets), lambda application: application.name)

    def synced(self, cluster: str, name: str) -> SyncedApplication | None:
        """Return the Application that syncs to a cluster, or else the one that its Argo CD manages.

        Its objects are rendered only if a risk rule reads them.
        """
        namesakes = self._by_name.get(name, ())
        matches = [each for each in namesakes if self._placement.cluster_of(each) == cluster]
        matches = matches or [each for each in namesakes if self._placement.instance_of(each) == cluster]
        # Applications of one name that disagree about their options prove nothing.
        if not matches or any(each.sync_options != matches[0].sync_options for each in matches):
            return None
        place = partial(self._placement.place_untouched, self._targets[matches[0]])
        return SyncedApplication(matches[0], lambda: (placed.manifest for placed in place()))

    def fate_of(self, old: PlacedManifest, new: PlacedManifest | None) -> Fate:
        if old.generated is not None:
            return Fate(removal=self._removal_of(old.generated))
        return self._fate(old.application)

    def _fate(self, application: DiscoveredApplication | None) -> Fate:
        if application is None:
            return Fate()
        name = application.description
        successor = self._successors.get(self._placement.key(application))
        if successor is None:
            if self._removal_of(application).effect is Effect.PRUNED:
                return Fate(application=application, is_deleted=True)
            return Fate(
                removal=Removal(Effect.LEFT, f"{name} is removed from Git, but Argo CD does not delete it")
            )
        if self._placement.cluster_of(successor) != self._placement.cluster_of(application):
            return Fate(removal=ORPHANED)

        missing = self._after.missing_directories(successor)
        name = successor.description
        obstacle = f"{name} cannot sync, because its directory {missing[0]} does not exist" if missing else ""
        return Fate(application=successor, is_emptied=self._is_empty(successor), obstacle=obstacle)

    def deploys_no_data(self, placed: PlacedManifest) -> bool:
        """Return whether every object of an old Application or ApplicationSet is known to hold no data."""
        before = self._placement.revisions[0]
        targets = [each for each in before.targets if _is_deleted_with(each, placed.identity)]

        for output in map(before.reader.output, targets):
            if output.error or output.problems or output.unread:
                return False
            for source_object in output.objects:
                manifest = source_object.document.manifest
                if holds_data(manifest) or is_run_by_operator(ObjectId.of(manifest)):
                    return False
        return bool(targets)

    def _removal_of(self, application: DiscoveredApplication) -> Removal:
        """Return what happens to an Application that the repository no longer defines."""
        definition = application.definition
        instance = self._placement.instance_of_definition(definition)
        application_set = self._application_sets.get((instance, definition.identity))
        if application_set is not None:
            policy = text(application_set, "spec", "syncPolicy", "applicationsSync")
            if policy in _POLICIES_WITHOUT_DELETION:
                return Removal(
                    Effect.LEFT, f"its ApplicationSet has the policy {policy}, so it deletes no Application"
                )
            return Removal(
                Effect.PRUNED, f"the ApplicationSet {definition.identity.name} no longer generates it"
            )
        return self._fate(definition.parent).of(definition.manifest)

    def _is_empty(self, application: DiscoveredApplication) -> bool:
        """Return whether an Application is known to have no objects other than hooks."""
        for output in map(self._after.reader.output, self._targets.get(application, ())):
            if output.error or output.problems:
                return False
            if not all(argo.is_hook(each.document.manifest) for each in output.objects):
                return False
        return True


def _is_deleted_with(target: Target, identity: ObjectId) -> bool:
    """Return whether a target is deleted with an Application or ApplicationSet, at any depth."""
    for application in target.lineage:
        if identity in (application.owner, ObjectId.of(application.manifest)):
            return True
        if not application.cascades:
            break
    return False
