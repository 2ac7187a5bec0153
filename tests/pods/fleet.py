"""A copy of `fleet/example.yaml` in its own Git repository, as a new user of NovaCron would have it."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import yaml

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import CLUSTER_DOMAIN
from tests.harness.git_repository import GitRepository
from tests.harness.region_tree import RegionTree, read_regions
from tests.repository import ROOT, Repository

ENVIRONMENT, REGION = "example", "local"
FILE = f"fleet/{ENVIRONMENT}.yaml"
GATEWAY = f"{names.DWCP_GATEWAY}.{names.NAMESPACE}.svc.{CLUSTER_DOMAIN}:{ports.DWCP_TRANSPORT.number}"
"""The endpoint that hosts and other regions connect to. It is reachable from the run's whole network."""

ARGOCD = Path("argocd", ENVIRONMENT, REGION)


@dataclass(frozen=True, kw_only=True)
class ExampleFleet:
    """The fleet file and its generated manifests, in the working tree of a Git repository."""

    repository: Repository
    git: GitRepository

    @classmethod
    def create(cls, directory: Path, *, release: Path = ROOT) -> ExampleFleet:
        """Copy the example, and configure a per-cluster Argo CD that tracks a new repository.

        This enables `plainKeys`, because the test clients write keys without a certificate.
        """
        directory.mkdir()
        git = GitRepository(directory)
        repository = Repository.copy(git.work, with_generated=False, only=ENVIRONMENT, source=release)
        repository.change(
            FILE, "\nregions:\n", f"\nargocd: {{mode: per-cluster, repoURL: '{git.url}'}}\n\nregions:\n"
        )
        if release != ROOT:  # The example of an earlier release names a registry that the nodes lack.
            repository.change(FILE, "registry: ghcr.io/novacron", "registry: docker.io")
        repository.change(FILE, "    consensus:\n", "    consensus:\n      plainKeys: true\n")
        return cls(repository=repository, git=git)

    @property
    def tree(self) -> RegionTree:
        (tree,) = (tree for tree in read_regions(self.repository.root / "generated") if tree.region == REGION)
        return tree

    @property
    def applications(self) -> list[str]:
        """The names of the expected Applications: the manually applied roots and their children."""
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
        """The files to apply manually, once, after `argocd_settings`."""
        return sorted((self.repository.root / ARGOCD).glob("*.yaml"))

    def change(self, old: str, new: str) -> None:
        self.repository.change(FILE, old, new)

    def open_gateway(self) -> None:
        self.change("\n    security:", f"\n    network: {{dwcpEndpoint: '{GATEWAY}'}}\n    security:")

    def enroll_host(self, host: str) -> None:
        """Allow a hypervisor host to replicate its VMs to the region."""
        self.open_gateway()
        self.change("\n    store:\n", f"\n    store:\n      hosts: [{{name: {host}}}]\n")

    def append(self, text: str) -> None:
        path = self.repository.root / FILE
        path.write_text(path.read_text().rstrip("\n") + text)

    def synth_and_push(self, message: str) -> str:
        """Run `novacron synth`, commit and push. Return the commit hash."""
        self.repository.synth()
        return self.git.push(message)
