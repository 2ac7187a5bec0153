"""Find the risks that follow from how a fleet's objects are divided between Applications."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import path_in_region
from charts_py.generated_files.argocd_files import instance_of
from charts_py.generated_files.destinations import Destinations
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.documents import is_manifest_file, parse_objects
from charts_py.resources.argocd import add_ons
from charts_py.resources.argocd.deployed import ADOPTED
from charts_py.resources.argocd.projects import Grants
from charts_py.review.model import APPLICATION, PROJECT, ManifestLookup, ObjectReview, Risk
from charts_py.review.rules import applications


class KnownRisks:
    """Provides `ObjectReview.known_risks` for the objects of one change."""

    def __init__(
        self, files: Sequence[ChangedFile], lookup: ManifestLookup, destinations: Destinations
    ) -> None:
        self._files = files
        self._lookup = lookup
        self._before, self._after = destinations.before, destinations.after

    def of(self, review: ObjectReview, path: str) -> tuple[Risk, ...]:
        if review.no_longer_synced or review.applied_manually:
            return ()
        if review.built_in and review.is_a(APPLICATION):
            directory = self._old_directories.get((instance_of(path), review.object.name))
            if directory is not None and (review.new is None or self._is_replaced(directory)):
                return applications.delete_hook_risks(self._objects_in(directory))
            if review.new is None:
                return applications.delete_hook_risks(add_ons.delete_hooks(review.old))
        elif review.built_in and review.is_a(PROJECT):
            teams = self._team_projects.get(instance_of(path), {})
            if review.object.name in teams:
                return tuple(applications.entered_namespaces(review, teams))
        elif (
            review.new is None and self._after.deployed.directory_of(path) in self._after.emptied_applications
        ):
            return applications.emptied_risks(review)
        return ()

    def _is_replaced(self, directory: str) -> bool:
        """Return whether an Application enters or leaves a rollout without a handover, as it did in 3.2.0."""
        old, new = (
            self._before.deployed.applications[directory],
            self._after.deployed.applications.get(directory),
        )
        if new is None or ADOPTED in new.handovers:
            return False
        return (old.rollout_wave is None) != (new.rollout_wave is None)

    @cached_property
    def _team_projects(self) -> dict[str, dict[str, Grants]]:
        """What the project of each team that has objects allowed before the change, by Argo CD instance."""
        projects: dict[str, dict[str, Grants]] = {}
        for directory, application in self._after.deployed.applications.items():
            is_team = names.is_chart_layer(path_in_region(directory))
            is_gone = application.is_emptied and not any(self._lookup.in_directory(directory))
            if is_team and not is_gone:
                grants = self._before.deployed.grants(application.instance, application.project)
                projects.setdefault(application.instance, {})[application.project] = grants
        return projects

    @cached_property
    def _old_directories(self) -> dict[tuple[str, str], str]:
        deployed = self._before.deployed.applications
        return {(application.instance, application.name): path for path, application in deployed.items()}

    def _objects_in(self, directory: str) -> Iterator[Manifest]:
        """Yield the objects of both versions, because a rollout keeps its Applications at the old commit."""
        yield from self._lookup.in_directory(directory)
        for file in self._files:
            if file.path.startswith(f"{directory}/") and is_manifest_file(file.path):
                yield from (parse_objects(file.old) or {}).values()
