"""A fleet in Git in which the team `shop` has its own Application, and access to the platform."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from tests.fakes.team_fleet import TeamFleet, deployment, namespace, service_account
from tests.in_process_cli import novacron_output
from tests.repository import git

REDIS: Final = "redis.add_user"
POSTGRESQL: Final = "postgresql.add_database"
API: Final = "api.allow_from"

_FLEET: Final = """\
environment: lab
version: 3.7.0
images: {registry: registry.example.com/novacron}
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
applications: separate
defaults:
  security: {certificates: cert-manager, issuer: {name: company}}
  secrets: {vault: {server: "https://vault.example.com"}}
  serviceMesh: {enabled: true}
  redis: {users: true}
  postgresql: {}
regions: [{name: one}]
"""

_APP: Final = """\
import cdk8s

from charts_py import Manifests, RegionApp


def build(region):
    app = RegionApp(region)
    web = Manifests(cdk8s.Chart(app, "shop"), "objects", {objects!r}).object("Deployment")
{calls}    return app
"""


@dataclass(frozen=True, kw_only=True)
class GrantedFleet(TeamFleet):
    @classmethod
    def with_calls(cls, root: Path, *calls: str) -> GrantedFleet:
        TeamFleet.create(root)
        fleet = cls(root=root)
        fleet.write("fleet/lab.yaml", _FLEET)
        fleet.declare(*calls)
        fleet.commit()
        return fleet

    def declare(self, *calls: str, name: str = "web", account: str = "web") -> None:
        workload = deployment("shop")
        workload["metadata"]["name"] = name
        workload["spec"]["template"]["spec"]["serviceAccountName"] = account
        objects = [namespace("shop"), service_account("shop", account), workload]
        lines = "".join(f"    app.core.{call}(web)\n" for call in calls)
        self.write("fleet/app/main.py", _APP.format(objects=objects, calls=lines))

    @contextmanager
    def editing(self) -> Iterator[dict[str, Any]]:
        settings = yaml.safe_load((self.root / "fleet/lab.yaml").read_text())
        yield settings
        self.write("fleet/lab.yaml", yaml.safe_dump(settings))

    def revoke(self, *keys: str) -> None:
        with self.editing() as settings:
            settings["defaults"]["patches"] = {key: {"$patch": "delete"} for key in keys}

    def override(self, layer: str, revision: str) -> None:
        commit = git(self.root, "rev-parse", revision).strip()
        with self.editing() as settings:
            settings["argocd"]["layers"] = {layer: {"overrides": {"one": commit}}}

    def grants(self, region: str = "one") -> dict[str, bytes]:
        """Return the team's manifests in `core`, by file name."""
        files = self.root.glob(f"generated/lab/{region}/core/app/shop/*.yaml")
        return {file.name: file.read_bytes() for file in files}

    def report(self, *options: str, base: str = "HEAD^") -> dict[str, Any]:
        output = novacron_output(self, "diff", base, "--synth-check", "success", "--json", *options)
        report: dict[str, Any] = json.loads(output)
        return report


def remove_access(root: Path) -> GrantedFleet:
    fleet = GrantedFleet.with_calls(root, REDIS)
    fleet.declare()
    fleet.commit()
    return fleet


def forget_access(root: Path) -> GrantedFleet:
    fleet = remove_access(root)
    fleet.commit("--forget-removed")
    return fleet


def roll_back_without_access(root: Path) -> GrantedFleet:
    fleet = forget_access(root)
    fleet.override("app/shop", "HEAD~2")
    fleet.commit()
    return fleet
