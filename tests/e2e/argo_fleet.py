"""This repository's fleet as far as the controllers of a run bring it to life, and what Argo CD makes of it.

Nobody here runs PostgreSQL, Redis, secrets, traces, Karmada and Argo Rollouts. Without what is theirs, each
region has pods that start and Applications that become Healthy. That the API server takes the rest as well is
shown by `everything_scenario`.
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
from charts_py.resources.argocd.applications import rolls_out
from tests.e2e.git_repository import GitRepository
from tests.repository import Repository, changed_paths

_THIRD_PARTY_KEYS: Final = ("federation", "postgresql", "redis", "secrets", "traces", "addOns")


def runnable_fleet(directory: Path) -> Repository:
    """A copy in `folder` whose fleet files and manifests lack the parts that nobody here runs.

    Raises RuntimeError if the rest can't be synthesised.
    """
    repository = Repository.copy(directory)
    for file in (repository.root / "fleet").glob("*.yaml"):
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
    """A copy of the fleet, which lies in the working copy of a repository."""

    repository: Repository
    git: GitRepository

    @classmethod
    def create(cls, directory: Path) -> ArgoFleet:
        """In `folder`. The fleet names that repository."""
        directory.mkdir()
        git = GitRepository(directory)
        repository = runnable_fleet(git.work)
        for environment in _hub_environments(read_fleet(repository.root / "fleet")):
            assert environment.argocd.repo_url
            repository.change(f"fleet/{environment.name}.yaml", environment.argocd.repo_url, git.url)
        fleet = cls(repository=repository, git=git)
        fleet.synth()
        return fleet

    @property
    def environments(self) -> list[Environment]:
        return _hub_environments(read_fleet(self.repository.root / "fleet"))

    def synth(self) -> set[str]:
        """`novacron synth`; returns the paths that came, went or changed."""
        before = self.repository.generated_files()
        self.repository.synth()
        return changed_paths(before, self.repository.generated_files())


LAYERS: Final = tuple(layer for layer in names.PARTS if layer != names.FEDERATION)
"""What these fleets hold: none is a federation."""


def region_applications(environment: Environment, layer: str) -> list[str]:
    """The Applications of a part's regions, in the order of the fleet file."""
    return [names.region_application(environment.name, region.name, layer) for region in environment.regions]


def all_applications(environments: Sequence[Environment]) -> list[str]:
    applications = [names.argocd_application(layer) for layer in LAYERS]
    for environment in environments:
        for layer in LAYERS:
            applications += region_applications(environment, layer)
            if rolls_out(environment.argocd, environment.regions):
                applications.append(names.rollout_application(environment.name, layer))
    return applications


def _hub_environments(environments: Sequence[Environment]) -> list[Environment]:
    return [environment for environment in environments if environment.argocd.mode == "hub"]
