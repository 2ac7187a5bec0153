"""The page on the first week, as somebody follows it, who types its commands and writes its fleet file."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.settings.images import IMAGES
from charts_py.contract.version import VERSION
from tests.doc_examples import Example, with_novacron
from tests.repository import GIT, ROOT

FLEET_FILE: Final = "fleet/production.yaml"
ORIGIN: Final = "https://git.example.com/platform/fleet.git"
REGISTRY: Final = "registry.example.com/team"
VERSIONS: Final = (VERSION, "3.2.0")
"""The first one, and that of the upgrade."""

NEEDS: Final = {
    "novacron images --publish": "minutes",
    "argocd cluster add": "a cluster",
    "novacron-add-ons.yaml": "charts",
    "novacron doctor --cluster": "a cluster",
    "kubectl apply -f argocd/novacron-core.yaml": "a cluster",
    "create secret generic novacron-api-tokens": "a cluster",
    "read -rs TOKEN": "a cluster",
    "novacron-monitoring.yaml": "a cluster",
    "cronjob/novacron-drill": "a bucket",
    "novacron host": "a host with machines",
    "pip install --upgrade": "what is published",
    "{.spec.version}": "a cluster",
    "kubectl delete applicationset": "a cluster",
}
"""By the words of an example, what it can't be followed without. `tests/pods/` has a cluster, and minutes."""


@dataclass(frozen=True, kw_only=True)
class Block(Example):
    step: str
    """The heading that it stands under."""
    language: str

    @property
    def needs(self) -> str:
        """What the followers of the page must have for it; nothing if a machine is enough."""
        return next((what for words, what in NEEDS.items() if words in self.text), "")


def blocks() -> list[Block]:
    found: list[Block] = []
    for part in (ROOT / "docs/getting-started/first-deployment.md").read_text().split("\n## ")[1:]:
        for language, text in re.findall(r"^```(\w*)\n(.*?)^```$", part, re.MULTILINE | re.DOTALL):
            if language:
                found.append(Block(step=part.partition("\n")[0], language=language, text=text))
            else:
                last = found.pop()
                found.append(Block(step=last.step, language=last.language, text=last.text, shown=text))
    return found


@dataclass(kw_only=True)
class Follower:
    """Who follows it, in a shell of their own."""

    folder: Path
    """Where the shell is."""
    origin: str
    """The Git repository in the place of the page's."""
    environment: Mapping[str, str]

    def type(self, block: Block, answer: str = "") -> str:
        """What the commands print, and the page says so. Programs that they leave behind go on."""
        return self.sees(block, self.run(block.text, answer))

    def run(self, script: str, answer: str = "") -> str:
        said, place = self.folder.parent / "said", self.folder.parent / "place"
        with said.open("w") as out:
            done = subprocess.run(
                ["bash", "-euo", "pipefail", "-c", f"{script.replace(ORIGIN, self.origin)}\npwd > {place}"],
                cwd=self.folder,
                input=answer,
                stdout=out,
                stderr=subprocess.STDOUT,
                text=True,
                env={**with_novacron(), **GIT, **self.environment},
                check=False,
            )
        told = said.read_text()
        assert done.returncode == 0, f"{script}\n{told}"
        self.folder = Path(place.read_text().strip())
        return told

    @staticmethod
    def sees(block: Block, told: str) -> str:
        assert block.is_shown(told), f"{block.text}\nlacks of\n{block.shown}:\n{told}"
        return told

    def release(self, version: str, digest: Callable[[str], str]) -> str:
        """What `novacron images --publish` ends with, without the minutes before it."""
        digests = (f"--digest {image}={digest(image)}" for image in IMAGES)
        return self.run(f"novacron release {version} --registry {REGISTRY} {' '.join(digests)}")

    def write(self, block: Block, *, without: Collection[str] = ()) -> None:
        """Have the fleet file say what a block says, but for some settings."""
        file = self.folder / FLEET_FILE
        wanted = yaml.safe_load(block.text.replace(ORIGIN, self.origin))
        for layer in (wanted, wanted.get("defaults", {})):
            for key in without:
                layer.pop(key, None)
        file.write_text(yaml.safe_dump(_merged(yaml.safe_load(file.read_text()), wanted), sort_keys=False))

    def publish(self, message: str) -> None:
        """What the page asks for after every change."""
        self.run(f"novacron synth && git add . && git commit --quiet -m '{message}' && git push --quiet")


def _merged(there: Any, wanted: Any) -> Any:
    if isinstance(there, dict) and isinstance(wanted, dict):
        return there | {key: _merged(there.get(key), value) for key, value in wanted.items()}
    if isinstance(there, list) and isinstance(wanted, list):
        named = {each["name"]: each for each in there}
        return [*(named | {each["name"]: _merged(named.get(each["name"]), each) for each in wanted}).values()]
    return wanted
