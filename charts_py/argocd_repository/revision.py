"""Everything that is known about one version of a repository. `discovery.py` fills it in."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any, Final

from charts_py.application_sets.errors import UnsupportedApplicationSetError
from charts_py.argocd_repository.settings import RootChart
from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step1_git_tree.snapshot import is_below
from charts_py.argocd_repository.step3_applications.applications import (
    Definition,
    DiscoveredApplication,
    source_path,
)
from charts_py.argocd_repository.step3_applications.expansion import ExpandedDefinitions
from charts_py.argocd_repository.step3_applications.repository_urls import LocalRepository
from charts_py.argocd_repository.step4_sources.reader import TargetReader
from charts_py.argocd_repository.step4_sources.targets import Run, Target
from charts_py.contract.accessors import text
from charts_py.renderers.repository import Repository


class RepositoryRevision:
    """The contents of a repository as Argo CD sees them."""

    def __init__(self, contents: Contents, cleanup: ExitStack, run: Run) -> None:
        self.run: Final = run

        # Step 1: the Git tree.
        self.contents: Final = contents
        self.paths: Final = contents.snapshot.paths
        self.remote_urls: Final = contents.snapshot.remote_urls()

        # Step 2: the roots.
        self.roots: set[str] = set()
        """The files, kustomizations and charts that nothing reads, which are assumed to be deployed."""
        self.retired: set[str] = set()
        """The files that are not assumed to be deployed, although nothing reads them."""
        self.shared_roots: set[str] = set()
        """The kustomizations that are roots because they are roots in the other revision."""
        self.has_all_applications = False
        """Whether the repository shows that no Application is defined elsewhere."""

        # Step 3: the Applications.
        self.definitions: list[Definition] = []
        self.local_repository = LocalRepository()
        self.expanded = ExpandedDefinitions()

        # Step 4: the sources.
        repository = Repository(
            contents.snapshot.root,
            contents.snapshot.tree,
            cache=run.cache,
            is_local=self._names_this_repository,
            masks_random_values=run.masks_random_values,
            plugins=contents.settings.plugins,
        )
        cleanup.enter_context(repository)
        self.reader: Final = TargetReader(contents, repository, self._names_this_repository, run)
        self.targets: list[Target] = []
        self.claimed: set[str] = set()
        """The files that a target reads."""

    @property
    def applications(self) -> list[DiscoveredApplication]:
        return self.expanded.applications

    @property
    def unreadable_sets(self) -> Mapping[Definition, UnsupportedApplicationSetError]:
        return self.expanded.unreadable_sets

    @property
    def syncs_itself(self) -> bool:
        """Whether any Application of the repository reads one of its files."""
        return any(target.application and target.inputs for target in self.targets)

    def has_url(self, url: str) -> bool:
        return self.local_repository.has_url(url)

    def is_local(self, source: Mapping[str, Any]) -> bool:
        """Return whether a source is a directory of this repository."""
        return bool(source_path(source)) and self.has_url(text(source, "repoURL"))

    def local_paths(self, application: DiscoveredApplication) -> list[str]:
        return [source_path(source) for source in application.sources if self.is_local(source)]

    def missing_directories(self, application: DiscoveredApplication) -> list[str]:
        """Return the paths of an Application's sources that this repository is known to lack."""
        return [path for path in self.local_paths(application) if not self._may_exist(path)]

    def loose_paths(self) -> set[str]:
        """Return the YAML and JSON files that no target reads."""
        return set(self.contents.manifest_paths) - self.claimed - self.retired

    def has_manifests(self) -> bool:
        """Return whether the directory has a source, or a file that is meant to hold objects."""
        if any(map(self.in_scope, self.targets)):
            return True
        files = map(self.contents.file, filter(self.contents.in_scope, self.contents.manifest_paths))
        return any(file.documents or file.errors for file in files)

    def in_scope(self, target: Target) -> bool:
        """Return whether all objects of a target count. Otherwise, only its files in the directory do."""
        if target.application is None:
            return self.contents.in_scope(target.directory)
        if target.application.definition.in_scope:
            return True
        return target.plain_files is None and any(map(self.contents.in_scope, target.inputs))

    def touches_directory(self, target: Target) -> bool:
        """Return whether at least some objects of a target count."""
        if self.in_scope(target):
            return True
        return target.application is not None and any(map(self.contents.in_scope, target.inputs))

    def may_configure_argocd(self, target: Target) -> bool:
        """Return whether a target can hold Applications, so that it must be read even if it is unchanged."""
        if target.installation is not None or not target.inputs.isdisjoint(self.contents.argocd_files):
            return True
        return "repoURL" in str(target.request.settings.get("helm"))

    def file_of(self, target: Target) -> str:
        """Return the file that stands for a target."""
        if target.application is not None:
            return target.application.file
        return self.contents.buildable[target.directory]

    def guessed_installation(self, target: Target) -> RootChart | None:
        """Return the root chart installation on which a target's Helm values depend, if it is a guess."""
        installation = target.installation
        if target.lineage and target.depends_on_installation:
            root = target.lineage[-1].definition.source
            installation = next((each.installation for each in self.targets if each.owner == root), None)
        return None if installation in self.contents.settings.root_charts else installation

    def _may_exist(self, path: str) -> bool:
        snapshot = self.contents.snapshot
        real_path = snapshot.tree.resolve(path)
        if real_path == "." or real_path in snapshot.directories or path in self.paths:
            return True
        return any(is_below(real_path, submodule) for submodule in snapshot.tree.submodules)

    def _names_this_repository(self, source: Mapping[str, Any]) -> bool:
        return "repoURL" not in source or self.has_url(text(source, "repoURL"))
