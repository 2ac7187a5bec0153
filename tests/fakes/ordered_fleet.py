"""A fleet without the runtime in which production follows staging, and each team has a manifest directory."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.manifest import Manifest
from tests.fakes.team_fleet import TeamFleet, config_map, fleet_file

_URL: Final = "https://git.example.com/fleet.git"


@dataclass(frozen=True, kw_only=True)
class OrderedFleet(TeamFleet):
    url: str = _URL

    @classmethod
    def create(cls, directory: Path, url: str = _URL, **_: Any) -> OrderedFleet:
        TeamFleet.create(directory)
        (directory / "fleet/lab.yaml").unlink()
        fleet = cls(root=directory, url=url)
        fleet.set_environment("staging", ["test"])
        fleet.set_environment("production", ["east", "west"], after="staging")
        return fleet

    def set_environment(
        self,
        name: str,
        regions: Sequence[str],
        *,
        applications: str = "separate",
        shares_clusters: bool = False,
        **argocd: Any,
    ) -> None:
        text = fleet_file(url=self.url, applications=applications, regions=regions, environment=name)
        data = yaml.safe_load(text)
        data["argocd"] |= argocd
        for region in data["regions"] if shares_clusters else ():
            region["cluster"] = region["name"]
        self.write(f"fleet/{name}.yaml", yaml.safe_dump(data))

    def release(self, team: str, value: str, *environments: str, extra: Sequence[Manifest] = ()) -> None:
        """Set the value in the team's ConfigMap, by default in staging and in production."""
        objects = [config_map("default", team, value), *extra]
        for environment in environments or ("staging", "production"):
            self.write(f"fleet/manifests/{environment}/{team}/objects.yaml", yaml.safe_dump_all(objects))

    def remove(self, team: str, *environments: str) -> None:
        for environment in environments:
            shutil.rmtree(self.root / "fleet/manifests" / environment / team)
