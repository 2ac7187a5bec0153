"""Look up what belongs to each team, and rate the changes that go beyond it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import cache, cached_property
from itertools import chain

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import ARGOCD, path_in_region
from charts_py.generated_files.argocd_files import instance_of
from charts_py.generated_files.destinations import Destinations
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.resources.argocd import rollout
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.projects import Grants
from charts_py.review.fleet.overrides.pins import find_pins
from charts_py.review.fleet.teams.projects import Boundary, project_risks
from charts_py.review.fleet.teams.routes import cluster_routes, routes_of, shared_route_risks
from charts_py.review.model import ManifestLookup, ObjectReview
from charts_py.review.pairing import ClusterObject, Pair
from charts_py.review.rules.applications import entered_namespaces


class TeamBoundaries:
    def __init__(
        self, files_in_git: Sequence[ChangedFile], lookup: ManifestLookup, destinations: Destinations
    ) -> None:
        self._files_in_git = files_in_git
        self._lookup = lookup
        self._before, self._after = destinations.before.deployed, destinations.after.deployed
        self._add_on_namespaces = cache(self._read_add_on_namespaces)
        self._cluster_routes = cache(cluster_routes)
        self._objects_in = cache(self._read_identities)

    def of_project(self, review: ObjectReview, path: str) -> tuple[Finding, ...]:
        name = review.object.name
        teams = self._team_projects.get(instance_of(path), {})
        if name not in teams:
            return ()

        # With one Argo CD per cluster, a new region gets a new copy of the team's project.
        granted = Grants()
        for instance in self._old_instances:
            granted |= self._before.grants(instance, name)
        others = [grants.namespace_names for other, grants in teams.items() if other != name]
        boundary = Boundary(
            granted=granted,
            configured_namespaces={
                review.object.namespace,
                *self._monitoring_namespaces,
                *self._add_on_namespaces(instance_of(path)),
            },
            other_teams_namespaces=set().union(*others),
        )

        risks = (*entered_namespaces(review, teams), *project_risks(review, boundary))
        return _as_warnings(risks) if name in self._merely_overridden_projects else risks

    def of_route(self, review: ObjectReview, pair: Pair[ClusterObject]) -> tuple[Finding, ...]:
        directory = self._after.directory_of(pair.latest.path)
        if directory is None or not names.is_chart_layer(path_in_region(directory)):
            return ()

        added = routes_of(review.new)
        if pair.old is not None and pair.old.owner == pair.latest.owner:
            added -= routes_of(review.old)
        if not added:
            return ()

        own = self._objects_in(directory)
        served = self._cluster_routes(review.region_objects)
        others = {identity: routes for identity, routes in served.items() if identity not in own}
        risks = tuple(shared_route_risks(added, others))
        return risks if directory in self._edited_directories else _as_warnings(risks)

    def _read_add_on_namespaces(self, instance: str) -> set[str]:
        directories = {f"{ARGOCD}/{instance or 'applicationsets'}/{names.ADD_ONS}"}
        if instance == HUB:  # An environment with freezes has its own directory.
            environments = {path.split("/")[1] for path in self._after.applications}
            directories |= {f"{ARGOCD}/{rollout.directory(each, names.ADD_ONS)}" for each in environments}
        objects = chain.from_iterable(map(self._lookup.in_directory, directories))
        charts = [each for each in objects if text(each, "spec", "source", "chart")]
        return {text(each, "spec", "destination", "namespace") for each in charts}

    def _read_identities(self, directory: str) -> set[ObjectId]:
        return set(map(ObjectId.of, self._lookup.in_directory(directory)))

    @cached_property
    def _team_projects(self) -> dict[str, dict[str, Grants]]:
        """What the project of each team that has objects allowed before the change, by Argo CD instance."""
        projects: dict[str, dict[str, Grants]] = {}
        for directory, application in self._after.applications.items():
            is_team = names.is_chart_layer(path_in_region(directory))
            is_gone = application.is_emptied and not self._objects_in(directory)
            if is_team and not is_gone:
                grants = self._before.grants(application.instance, application.project)
                projects.setdefault(application.instance, {})[application.project] = grants
        return projects

    @cached_property
    def _old_instances(self) -> set[str]:
        return {instance for instance, _ in self._before.projects}

    @cached_property
    def _monitoring_namespaces(self) -> set[str]:
        namespaces = set()
        for cluster in self._lookup.clusters():
            for region in self._lookup.of_kind(cluster, "NovaCronRegion"):
                namespaces.add(text(region, "spec", "monitoring", "namespace"))
        return namespaces - {""}

    @cached_property
    def _edited_directories(self) -> set[str | None]:
        return {self._after.directory_of(file.path) for file in self._files_in_git}

    @cached_property
    def _merely_overridden_projects(self) -> set[str]:
        """The projects whose overrides change, while their manifests in Git do not."""
        old_pins, new_pins = find_pins(self._before), find_pins(self._after)
        overridden, edited = set(), set()
        for directory, application in self._after.applications.items():
            if directory in self._edited_directories:
                edited.add(application.project)
            elif old_pins.get(directory) != new_pins.get(directory):
                overridden.add(application.project)
        return overridden - edited


def _as_warnings(risks: Iterable[Finding]) -> tuple[Finding, ...]:
    """An override only selects a commit that was reviewed and merged, and it must not wait for a waiver."""
    return tuple(replace(risk, severity=Severity.WARNING) for risk in risks)
