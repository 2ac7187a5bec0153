"""Render the untouched sources that a change can affect, and remember the ones that stay unknown."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from charts_py.argocd_repository.breakage import queries
from charts_py.argocd_repository.breakage.queries import SourceQuery
from charts_py.argocd_repository.breakage.source_search import SourceSearch
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import qualified_kind
from charts_py.contract.program.wording import join_truncated
from charts_py.review.breakage.findings import kinds_without_schema
from charts_py.review.breakage.triggers import needs_validation
from charts_py.review.connections.routes import gateway_namespaces
from charts_py.review.model import CRD, ObjectReview

MAX_RENDERED_SOURCES: Final = 60
"""Two cores render this many small charts in about five seconds."""
_MAX_LISTED: Final = 3


class Neighbors:
    """The objects of untouched sources. They are the same in both revisions."""

    def __init__(self, placement: ClusterPlacement, compared: Sequence[Target]) -> None:
        """`compared` are the sources of the new revision whose objects the comparison already has."""
        self._placement = placement
        self._revision = placement.revisions[-1]
        self._compared = compared
        self._searches: dict[str, SourceSearch] = {}
        self._visited: set[Target] = set()
        self._failed: set[str] = set()
        self._over_limit: set[str] = set()
        self._without_schema: set[str] = set()
        self.objects: Final[dict[str, list[PlacedManifest]]] = defaultdict(list)
        """By cluster."""
        self.unread_namespaces: Final[dict[str, set[str]]] = defaultdict(set)
        """By cluster, the namespaces of the needed sources that were not rendered."""
        self._failed_namespaces: dict[str, set[str]] = defaultdict(set)

    def over_limit_namespaces(self, cluster: str) -> set[str]:
        """Return the namespaces that are unread only because of `MAX_RENDERED_SOURCES`."""
        return self.unread_namespaces[cluster] - self._failed_namespaces[cluster]

    def load(self, reviews: Iterable[ObjectReview], known_objects: Sequence[PlacedManifest]) -> None:
        relevant = list(filter(needs_validation, reviews))
        if not relevant:
            return
        if any(review.new is None for review in relevant):
            # Their Applications may use a removed object.
            self._failed.update(
                f"ApplicationSet {each.identity.name}" for each in self._revision.unreadable_sets
            )

        self._searches = self._untouched_sources()
        if self._searches:
            self._render_related(relevant, known_objects)

        for cluster, changed in group_by(relevant, lambda review: review.cluster).items():
            placed = [each for each in (*known_objects, *self.objects[cluster]) if each.cluster == cluster]
            crds = [each.manifest for each in placed if qualified_kind(each.identity) == CRD]
            self._without_schema |= kinds_without_schema([each.new for each in changed if each.new], crds)

    def _render_related(
        self, relevant: Sequence[ObjectReview], known_objects: Sequence[PlacedManifest]
    ) -> None:
        direct: list[tuple[str, SourceQuery]] = []
        for review in relevant:
            direct += [(review.cluster, query) for query in queries.queries_for(review)]
        self._render(direct)

        policies = filter(queries.changes_policies, relevant)
        isolated = {(review.cluster, queries.namespace_of(review)) for review in policies}
        if isolated:
            self._render(self._connection_peers(isolated, known_objects))

    def notes(self) -> Iterator[str]:
        start = "The checks of references and connections omit these unchanged Applications"
        if self._over_limit:
            names = join_truncated(sorted(self._over_limit), _MAX_LISTED)
            yield (
                f"{start}, because they render at most {MAX_RENDERED_SOURCES} sources: {names}. "
                "novacron validate checks the references of all Applications."
            )
        if self._failed:
            names = join_truncated(sorted(self._failed), _MAX_LISTED)
            yield f"{start}, which could not be rendered: {names}."
        if self._without_schema:
            kinds = join_truncated(sorted(self._without_schema), _MAX_LISTED)
            yield f"Git has no CRD for these changed kinds, so their fields were not validated: {kinds}."

    def _untouched_sources(self) -> dict[str, SourceSearch]:
        # The comparison also has the sources of a changed Application that could not be rendered.
        compared = {target for target in self._compared if self._revision.reader.output(target).error is None}
        at_base = {target.request_key for target in self._placement.revisions[0].targets}
        untouched = []
        for target in self._revision.targets:
            if target.application is not None and target not in compared and target.request_key in at_base:
                untouched.append(target)

        by_cluster = group_by(untouched, self._cluster_of)
        return {cluster: SourceSearch(self._revision, targets) for cluster, targets in by_cluster.items()}

    def _cluster_of(self, target: Target) -> str:
        assert target.application is not None
        return self._placement.cluster_of(target.application)

    def _connection_peers(
        self, isolated: set[tuple[str, str]], known_objects: Sequence[PlacedManifest]
    ) -> Iterator[tuple[str, SourceQuery]]:
        """Find the other ends of the connections into and out of the namespaces whose policies change."""
        objects = list(known_objects)
        for in_cluster in self.objects.values():
            objects += in_cluster

        for placed in objects:
            client = placed.identity.namespace
            if not client:
                continue
            if (placed.cluster, client) in isolated:
                for namespace in sorted(gateway_namespaces(placed.manifest)):
                    yield placed.cluster, SourceQuery(namespace=namespace, words=("kind: Namespace",))
            for server in sorted(queries.namespaces_in_host_names(placed.manifest)):
                if (placed.cluster, client) in isolated:
                    yield placed.cluster, SourceQuery(namespace=server)
                elif (placed.cluster, server) in isolated:
                    yield placed.cluster, SourceQuery(namespace=client)

    def _select(self, cluster_queries: Iterable[tuple[str, SourceQuery]]) -> list[Target]:
        """Return the sources that were not selected before, with those of the narrowest queries first."""
        results = []
        for cluster, query in dict.fromkeys(cluster_queries):
            if query.project:  # The Applications of a project can deploy to any cluster.
                results += [search.find(query) for search in self._searches.values()]
            elif cluster in self._searches:
                results.append(self._searches[cluster].find(query))

        selected: dict[Target, None] = {}
        for targets in sorted(results, key=len):
            selected.update(dict.fromkeys(targets))
        return [target for target in selected if target not in self._visited]

    def _render(self, cluster_queries: Iterable[tuple[str, SourceQuery]]) -> None:
        selected = self._select(cluster_queries)
        room = max(0, MAX_RENDERED_SOURCES - len(self._visited))
        self._visited.update(selected)
        for target in selected[room:]:
            self._over_limit.add(target.request.application)
            self._mark_unread(target, has_failed=False)

        targets = selected[:room]
        self._revision.reader.load(targets)
        for target in targets:
            if self._revision.reader.output(target).error is not None:
                self._failed.add(target.request.application)
                self._mark_unread(target, has_failed=True)

        for placed in self._placement.place_untouched(targets):
            self.objects[placed.cluster].append(placed)

    def _mark_unread(self, target: Target, *, has_failed: bool) -> None:
        cluster = self._cluster_of(target)
        namespaces = self._searches[cluster].namespaces(target)
        self.unread_namespaces[cluster] |= namespaces
        if has_failed:
            self._failed_namespaces[cluster] |= namespaces
