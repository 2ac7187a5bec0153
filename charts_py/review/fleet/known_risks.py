"""Find the risks that follow from how a fleet's objects are divided between Applications."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.generated_files.argocd_files import instance_of
from charts_py.generated_files.destinations import Destinations
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.documents import is_manifest_file, parse_objects
from charts_py.resources.argocd.deployed import ADOPTED
from charts_py.review.fleet.teams.boundaries import TeamBoundaries
from charts_py.review.fleet.teams.routes import ROUTE_KINDS
from charts_py.review.model import APPLICATION, PROJECT, ManifestLookup, ObjectReview
from charts_py.review.pairing import ClusterObject, Pair
from charts_py.review.rules import applications
from charts_py.review.sync import ChangedObject
lazy from charts_py.resources.argocd import add_ons


class KnownRisks:
    """Provides `ObjectReview.known_risks` for the objects of one change."""

    def __init__(
        self,
        files: Sequence[ChangedFile],
        lookup: ManifestLookup,
        destinations: Destinations,
        files_in_git: Sequence[ChangedFile] | None,
    ) -> None:
        self._files = files
        self._lookup = lookup
        self._before, self._after = destinations.before, destinations.after
        self._teams = TeamBoundaries(files if files_in_git is None else files_in_git, lookup, destinations)

    def added_to(self, changed: ChangedObject[ClusterObject]) -> ChangedObject[ClusterObject]:
        risks = self._of(changed.review, changed.pair)
        return changed.with_facts(*risks) if risks else changed

    def _of(self, review: ObjectReview, pair: Pair[ClusterObject]) -> tuple[Finding, ...]:
        path = pair.latest.path
        if review.no_longer_synced or review.applied_manually:
            return ()
        if review.built_in and review.is_a(APPLICATION):
            directory = self._old_directories.get((instance_of(path), review.object.name))
            if directory is not None and (review.new is None or self._is_replaced(directory)):
                return applications.delete_hook_risks(self._objects_in(directory))
            if review.new is None:
                return applications.delete_hook_risks(add_ons.delete_hooks(review.old))
        elif review.built_in and review.is_a(PROJECT):
            return self._teams.of_project(review, path)
        elif review.is_a(*ROUTE_KINDS):
            return self._teams.of_route(review, pair)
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
    def _old_directories(self) -> dict[tuple[str, str], str]:
        deployed = self._before.deployed.applications
        return {(application.instance, application.name): path for path, application in deployed.items()}

    def _objects_in(self, directory: str) -> Iterator[Manifest]:
        """Yield the objects of both versions, because a rollout keeps its Applications at the old commit."""
        yield from self._lookup.in_directory(directory)
        for file in self._files:
            if file.path.startswith(f"{directory}/") and is_manifest_file(file.path):
                yield from (parse_objects(file.old) or {}).values()
