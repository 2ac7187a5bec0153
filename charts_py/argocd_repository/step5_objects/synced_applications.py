"""Give the risk rules an Application with its objects, which are rendered only if a rule reads them."""

from __future__ import annotations

from functools import cached_property, partial

from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement
from charts_py.review.region_objects import SyncedApplication


class SyncedApplications:
    """The Applications after the change."""

    def __init__(self, placement: ClusterPlacement) -> None:
        self._placement = placement
        self._revision = placement.revisions[-1]

    def find(self, cluster: str, name: str) -> SyncedApplication | None:
        """Return the Application that syncs to a cluster, or else the one that its Argo CD manages."""
        targets = self._targets_by_name.get(name, {})
        matches = [each for each in targets if self._placement.cluster_of(each) == cluster]
        matches = matches or [each for each in targets if self._placement.instance_of(each) == cluster]
        # Applications of one name that disagree about their options prove nothing.
        if not matches or any(each.sync_options != matches[0].sync_options for each in matches):
            return None
        place = partial(self._placement.place_untouched, targets[matches[0]])
        return SyncedApplication(matches[0], lambda: (placed.manifest for placed in place()))

    @cached_property
    def _targets_by_name(self) -> dict[str, dict[DiscoveredApplication, list[Target]]]:
        index: dict[str, dict[DiscoveredApplication, list[Target]]] = {}
        for target in self._revision.targets:
            if application := target.application:
                index.setdefault(application.name, {}).setdefault(application, []).append(target)
        return index
