"""A reduced copy of this repository's fleet that can become healthy in a test, and its Argo CD Applications.

The test clusters have no controllers for PostgreSQL, Redis, secrets, traces, Karmada or Argo Rollouts.
Without those components, every region's pods start and its Applications become Healthy.
`all_manifests_scenario.py` checks that the API server also accepts the omitted objects.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract import names
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.read import read_fleet
from charts_py.fleet.shared_file import environment_files
from charts_py.resources.argocd.applications import rolls_out
from charts_py.resources.argocd.environment_order import EnvironmentOrder
from tests.harness.git_repository import GitRepository
from tests.repository import Repository, changed_paths

_THIRD_PARTY_KEYS: Final = ("federation", "postgresql", "redis", "secrets", "traces", "addOns")


def runnable_fleet(directory: Path) -> Repository:
    """Copy the fleet to `directory` without components that need third-party controllers, and synthesize it.

    Raises:
        RuntimeError: Synthesis failed.
    """
    repository = Repository.copy(directory)
    for file in environment_files(repository.root / "fleet"):
        fleet = yaml.safe_load(file.read_text())
        for settings in (fleet.get("defaults", {}), *fleet["regions"]):
            _remove_third_party_settings(settings)
        file.write_text(yaml.safe_dump(fleet, sort_keys=False, width=1000))
    repository.synth()
    return repository


def _remove_third_party_settings(settings: dict[str, Any]) -> None:
    for key in _THIRD_PARTY_KEYS:
        settings.pop(key, None)
    settings.get("api", {}).pop("strategy", None)


@dataclass(frozen=True, kw_only=True)
class ArgoFleet:
    """A copy of the fleet in the working tree of a Git repository."""

    repository: Repository
    git: GitRepository

    @classmethod
    def create(cls, directory: Path) -> ArgoFleet:
        """Create the Git repository in `directory`, and set the fleet's `repoURL` to it."""
        directory.mkdir()
        git = GitRepository(directory)
        repository = runnable_fleet(git.work)
        (url,) = {each.argocd.repo_url for each in _hub_environments(read_fleet(repository.root / "fleet"))}
        assert url
        repository.change("fleet/_all.yaml", url, git.url)
        fleet = cls(repository=repository, git=git)
        fleet.synth()
        return fleet

    @property
    def environments(self) -> list[Environment]:
        return _hub_environments(read_fleet(self.repository.root / "fleet"))

    def synth(self) -> set[str]:
        """Run `novacron synth` and return the paths that were added, removed or changed."""
        before = self.repository.generated_files()
        self.repository.synth()
        return changed_paths(before, self.repository.generated_files())


LAYERS: Final = tuple(layer for layer in names.PARTS if layer != names.FEDERATION)
"""The layers that these fleets have. None of them uses federation."""


def region_applications(environment: Environment, layer: str) -> list[str]:
    """Return the Application names of one layer for all regions, in fleet file order."""
    return [names.region_application(environment.name, region.name, layer) for region in environment.regions]


def all_applications(environments: Sequence[Environment]) -> list[str]:
    applications = [names.argocd_application(layer) for layer in LAYERS]
    order = EnvironmentOrder(environments, layers=())
    for environment in environments:
        for layer in LAYERS:
            applications += region_applications(environment, layer)
            if rolls_out(environment.argocd, environment.regions) or order.has_releases(
                environment.name, layer
            ):
                applications.append(names.rollout_application(environment.name, layer))
    return applications


def _hub_environments(environments: Sequence[Environment]) -> list[Environment]:
    return [environment for environment in environments if environment.argocd.mode == "hub"]
