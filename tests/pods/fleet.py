"""`fleet/example.yaml` in a Git repository of its own, as somebody has it who begins with NovaCron."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import yaml

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import CLUSTER_DOMAIN
from tests.e2e.git_repository import GitRepository
from tests.e2e.region_tree import RegionTree, read_regions
from tests.repository import ROOT, Repository

ENVIRONMENT, REGION = "example", "local"
FILE = f"fleet/{ENVIRONMENT}.yaml"
GATEWAY = f"{names.DWCP_GATEWAY}.{names.NAMESPACE}.svc.{CLUSTER_DOMAIN}:{ports.DWCP_TRANSPORT.number}"
"""Where hosts and other regions reach it, from anywhere in the run's own network."""

ARGOCD = Path("argocd", ENVIRONMENT, REGION)


@dataclass(frozen=True, kw_only=True)
class ExampleFleet:
    """A copy of the fleet file and what is made of it, in the working copy of a repository."""

    repository: Repository
    git: GitRepository

    @classmethod
    def create(cls, directory: Path, *, release: Path = ROOT) -> ExampleFleet:
        """Copy the example, and say that its cluster's own Argo CD follows a new repository.

        Clients of the run write keys without a certificate, as programs may that know no TLS.
        """
        directory.mkdir()
        git = GitRepository(directory)
        repository = Repository.copy(git.work, published=False, only=ENVIRONMENT, source=release)
        repository.change(
            FILE, "\nregions:\n", f"\nargocd: {{mode: per-cluster, repoURL: '{git.url}'}}\n\nregions:\n"
        )
        # As the images are called that the run brings to its nodes.
        repository.change(FILE, "registry: ghcr.io/novacron", "registry: docker.io")
        repository.change(FILE, "    consensus:\n", "    consensus:\n      plainKeys: true\n")
        return cls(repository=repository, git=git)

    @property
    def tree(self) -> RegionTree:
        (tree,) = (tree for tree in read_regions(self.repository.root / "generated") if tree.region == REGION)
        return tree

    @property
    def applications(self) -> list[str]:
        """What Argo CD should hold: the roots that are applied by hand, and what they deliver."""
        objects = [
            each
            for file in sorted((self.repository.root / ARGOCD).rglob("*.yaml"))
            for each in yaml.safe_load_all(file.read_text())
        ]
        return [each["metadata"]["name"] for each in objects if each["kind"] == "Application"]

    @property
    def argocd_settings(self) -> Path:
        return self.repository.root / "argocd" / "install"

    @property
    def root_applications(self) -> list[Path]:
        """What is applied by hand after them, once."""
        return sorted((self.repository.root / ARGOCD).glob("*.yaml"))

    def change(self, old: str, new: str) -> None:
        self.repository.change(FILE, old, new)

    def open_gateway(self) -> None:
        self.change("\n    security:", f"\n    network: {{dwcpEndpoint: '{GATEWAY}'}}\n    security:")

    def enroll_host(self, host: str) -> None:
        """Let a host bring copies of its machines."""
        self.open_gateway()
        self.change("\n    store:\n", f"\n    store:\n      hosts: [{{name: {host}}}]\n")

    def append(self, text: str) -> None:
        path = self.repository.root / FILE
        path.write_text(path.read_text().rstrip("\n") + text)

    def synth_and_push(self, message: str) -> str:
        """`novacron synth`, commit, push; returns the commit."""
        self.repository.synth()
        return self.git.push(message)
