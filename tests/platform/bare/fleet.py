"""Generate the manifests of a small fleet from the snippets of a guide, and run the guide's commands."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import yaml

from tests.harness.kubectl import TIMEOUT_SECONDS, Kubectl, Object
from tests.harness.region_tree import read_regions
from tests.in_process_cli import novacron_output
from tests.repository import Repository

ENVIRONMENT: Final = "production"


def merged(*excerpts: Object) -> Object:
    """Merge fleet file excerpts. Later values win, and lists are replaced."""
    result: Object = {}
    for excerpt in excerpts:
        for key, value in excerpt.items():
            is_nested = isinstance(value, dict) and isinstance(result.get(key), dict)
            result[key] = merged(result[key], value) if is_nested else value
    return result


def run_in(directory: Path, kubectl: Kubectl, script: str, *, seconds: float = TIMEOUT_SECONDS) -> str:
    """Run a guide's commands in a directory, with kubectl and NovaCron's programs on PATH."""
    directory.mkdir(exist_ok=True)
    programs = shlex.quote(str(Path(sys.executable).parent))
    return kubectl.shell(
        f"cd {shlex.quote(str(directory))}\nPATH={programs}:$PATH\n{script}", seconds=seconds
    )


@dataclass(frozen=True, kw_only=True)
class Fleet:
    """A repository with one environment."""

    root: Path
    repository_url: str = "https://git.example/fleet.git"

    def synth(self, *excerpts: Object) -> None:
        """Replace the fleet file with these excerpts, and run `novacron synth`."""
        required = {
            "environment": ENVIRONMENT,
            "version": "3.7.0",
            "images": {"registry": "registry.example.com/team"},
            "argocd": {"mode": "hub", "repoURL": self.repository_url},
            "defaults": {"security": {"certificates": "self-signed"}, "dwcp": {"acp": {"nodes": 1}}},
        }
        (self.root / "fleet").mkdir(parents=True, exist_ok=True)
        (self.root / f"fleet/{ENVIRONMENT}.yaml").write_text(yaml.safe_dump(merged(required, *excerpts)))
        novacron_output(Repository(root=self.root), "synth")

    def objects(self, region: str, kinds: Collection[str]) -> list[Object]:
        """Return the region's manifests of these kinds, in the order in which Argo CD applies them."""
        (tree,) = (tree for tree in read_regions(self.root / "generated") if tree.region == region)
        objects = []
        for _, files in tree.waves():
            objects += [file.object for file in files if file.kind in kinds]
        return objects

    def add_on(self, region: str, chart: str) -> Object:
        """Return the Application that installs a chart in the region."""
        path = self.root / f"argocd/applicationsets/add-ons/{ENVIRONMENT}/{region}.yaml"
        manifests: list[Object] = list(yaml.safe_load_all(path.read_text()))
        (application,) = (app for app in manifests if app["spec"].get("source", {}).get("chart") == chart)
        return application
