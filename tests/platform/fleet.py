"""The suite's fleet, with a team's app, in its own Git repository."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.version import VERSION
from tests.harness.git_repository import BRANCH, GitRepository
from tests.platform import guides, images
from tests.repository import Repository, git

ENVIRONMENT, REGION = "production", "us-east-1"
STANDBY: Final = "eu-west-1"
TEAM_NAMESPACE: Final = "shop"

_APP: Final = f"""\
import cdk8s
import cdk8s_plus_35 as kplus
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="{TEAM_NAMESPACE}")
    kplus.Namespace(chart, "namespace", metadata={{"name": "{TEAM_NAMESPACE}"}})
    client = kplus.ContainerProps(
        image="{images.POSTGRESQL}",
        image_pull_policy=kplus.ImagePullPolicy.NEVER,
        command=["sleep", "infinity"],
        resources={{"cpu": {{"request": kplus.Cpu.millis(100)}}}},
    )
    web = kplus.Deployment(
        chart,
        "web",
        metadata={{"name": "web"}},
        containers=[client],
        spread=True,
        termination_grace_period=cdk8s.Duration.seconds(1),
    )
"""
"""A team's workload with `psql`. Its two pods are in different zones, so one survives a zone failure."""


@dataclass(frozen=True, kw_only=True)
class Fleet:
    """The working tree of the Git repository that Argo CD tracks."""

    root: Path

    @classmethod
    def create(cls, directory: Path) -> Fleet:
        directory.mkdir()
        return cls(root=GitRepository(directory).work)

    @property
    def file(self) -> Path:
        return self.root / "fleet" / f"{ENVIRONMENT}.yaml"

    def reset(self) -> None:
        """Write the suite's `fleet.yaml`, and the app with the guide's call of `add_database`."""
        (self.root / "fleet" / "app").mkdir(parents=True, exist_ok=True)
        self.file.write_text(Path(__file__).with_name("fleet.yaml").read_text())
        with self.edit() as settings:
            settings["version"] = VERSION
            settings["argocd"]["repoURL"] = git(self.root, "remote", "get-url", "origin").strip()
            settings["defaults"].update(guides.settings("certificates", "issuer: {name")["defaults"])
        self.write_app(with_database=True)

    def write_app(self, *, with_database: bool) -> None:
        call = guides.snippet("postgresql", "python", "add_database(web") if with_database else ""
        statements = f"{call}return app\n"
        (self.root / "fleet" / "app" / "main.py").write_text(_APP + textwrap.indent(statements, "    "))

    @contextmanager
    def edit(self) -> Iterator[dict[str, Any]]:
        """Yield the content of the fleet file, and write it back afterwards."""
        settings = yaml.safe_load(self.file.read_text())
        yield settings
        self.file.write_text(yaml.safe_dump(settings, sort_keys=False))

    @contextmanager
    def edit_region(self, name: str = REGION) -> Iterator[dict[str, Any]]:
        with self.edit() as settings:
            (region,) = (region for region in settings["regions"] if region["name"] == name)
            yield region

    def layers(self, region: str) -> list[str]:
        """Return the layers of a region. Argo CD has one Application for each."""
        return sorted(path.name for path in (self.root / "generated" / ENVIRONMENT / region).glob("*/"))

    def synth_and_push(self, message: str) -> str:
        """Run `novacron synth`, commit and push. Return the commit hash."""
        Repository(root=self.root).synth()
        return self.push(message)

    def push(self, message: str) -> str:
        git(self.root, "add", "--all")
        git(self.root, "commit", "--quiet", "--allow-empty", "-m", message)
        git(self.root, "push", "--quiet", "origin", BRANCH)
        return self.head()

    def revert(self, commit: str) -> str:
        """Revert a commit and push. Return the new commit's hash."""
        git(self.root, "revert", "--no-edit", commit)
        git(self.root, "push", "--quiet", "origin", BRANCH)
        return self.head()

    def head(self) -> str:
        return git(self.root, "rev-parse", "HEAD").strip()
