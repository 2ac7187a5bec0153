"""A fleet in a Git repository, and three typical pull requests against it."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from charts_py.contract.version import VERSION
from tests.in_process_cli import novacron_output
from tests.repository import Repository, git, standalone_fleet_file
from tests.review.mutations import SHOP_DIR

FLEET: Final = "fleet/production.yaml"
MANIFESTS: Final = "fleet/manifests/production"


def production(directory: Path) -> Repository:
    """Create a repository with the three production regions and a user's application, committed on `main`."""
    repository = Repository(root=directory)
    shutil.copytree(SHOP_DIR, directory / MANIFESTS)
    (directory / FLEET).write_text(standalone_fleet_file("production"))
    # The application creates the namespace `shop`, but a namespace with replicated VMs must already exist.
    repository.change(FLEET, "select: {namespace: shop", "select: {namespace: vms")
    (directory / ".gitignore").write_text("/.novacron/\n")
    git(directory, "init", "-qb", "main")
    commit(repository)
    return repository


def commit(repository: Repository) -> None:
    novacron_output(repository, "synth")
    git(repository.root, "add", "--all")
    git(repository.root, "commit", "-qm", "Change the fleet")


def _version_bump(repository: Repository) -> None:
    repository.change(FLEET, f"version: {VERSION}", "version: 3.8.0")


def _new_region(repository: Repository) -> None:
    with (repository.root / FLEET).open("a") as file:
        file.write(
            "  - name: sa-east-1\n"
            "    api: {minReplicas: 5, host: api.sa-east-1.novacron.example}\n"
            "    federation: null\n"
            '    network: {dwcpEndpoint: "dwcp.sa-east-1.novacron.example:8888"}\n'
        )


def _dangerous_change(repository: Repository) -> None:
    repository.change(f"{MANIFESTS}/database.yaml", "name: orders,", "name: orders-db,")
    image = "registry.example.com/web"
    privileged = "\n        securityContext: {privileged: true}"
    repository.change(f"{MANIFESTS}/web.yaml", f"{image}:1.0.0", f"{image}:1.1.0{privileged}")


PULL_REQUESTS: Final[Mapping[str, Callable[[Repository], None]]] = {
    "version-bump": _version_bump,
    "new-region": _new_region,
    "dangerous-change": _dangerous_change,
}


def open_pull_request(repository: Repository, name: str) -> None:
    """Commit one of `PULL_REQUESTS` on a new branch from `main`."""
    git(repository.root, "checkout", "-qB", name, "main")
    PULL_REQUESTS[name](repository)
    commit(repository)
