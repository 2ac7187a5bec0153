"""Make releases in a fleet of two teams, and run the commands of the runbook "A release is bad" unchanged."""

from __future__ import annotations

import os
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

import yaml

from charts_py.fleet.edit import set_values
from tests.e2e.history.model import CLAIM, NAMESPACE, WEST, Item, Region
from tests.e2e.history.sources import ENVIRONMENT, manifest
from tests.e2e.history.team_fleets import THREE, team_fleet, team_item, web
from tests.harness.git_repository import GitRepository
from tests.harness.kubectl import run
from tests.harness.toolchain import BINARIES
from tests.in_process_cli import novacron_output
from tests.platform import guides
from tests.repository import GIT_ENVIRONMENT, NOVACRON, ROOT, Repository, git

FLEET: Final = team_fleet(["billing", "shop"], 0, THREE)
VOLUME: Final = team_item("shop", CLAIM, "uploads")


@dataclass(frozen=True, kw_only=True)
class Runbook:
    """The shell of the shop's engineer on call. `environment` gives it access to the hub."""

    git: GitRepository
    environment: Mapping[str, str]

    def run(self, substring: str, region: Region = WEST, **variables: str) -> str:
        """Run the code block that contains `substring`, and return its output and its warnings."""
        return self.shell(guides.command("../runbooks/bad-release", substring), region, **variables)

    def shell(self, command: str, region: Region = WEST, **variables: str) -> str:
        script = [
            "exec 2>&1",
            f'novacron() {{ {shlex.join(NOVACRON)} "$@"; }}',
            "HUB=$(kubectl config current-context)",
            command,
        ]
        variables = {"ENVIRONMENT": ENVIRONMENT, "LAYER": "app/shop", "REGION": region.name, **variables}
        variables |= {"PATH": f"{BINARIES}{os.pathsep}{os.environ['PATH']}", "PYTHONPATH": str(ROOT)}
        environment = {**self.environment, **GIT_ENVIRONMENT, **variables}
        return run(["bash", "-euc", "\n".join(script)], environment=environment, cwd=self.git.work)

    def deploy(self) -> str:
        """Follow the step "Deploy the change", and return the output, which includes the diff."""
        output = self.run("git commit")
        git(self.git.work, "push", "--quiet")
        return output

    def release(self, team: str, number: int, *others: Item) -> str:
        """Push an ordinary release of a team, and return its commit."""
        namespace = Item(kind=NAMESPACE, name=team, owner=f"manifests/{team}")
        file = self.git.work / f"fleet/manifests/{ENVIRONMENT}/{team}/objects.yaml"
        file.write_text(yaml.safe_dump_all(map(manifest, [web(team, number), namespace, *others])))
        return self.push(f"Release {team} {number}")

    def set_soak(self, soak: str) -> None:
        file = self.git.work / f"fleet/{ENVIRONMENT}.yaml"
        file.write_bytes(set_values(file.read_bytes(), file.name, {("argocd", "soak"): soak}))

    def push(self, message: str) -> str:
        novacron_output(Repository(root=self.git.work), "synth")
        return self.git.push(message)
