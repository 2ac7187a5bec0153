"""Follow the deployment tutorial: run its commands and edit its fleet file."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.settings.images import IMAGES
from charts_py.contract.version import VERSION
from tests.docs.doc_examples import Example, activated_environment
from tests.repository import GIT_ENVIRONMENT, ROOT

FLEET_FILE: Final = "fleet/production.yaml"
ORIGIN: Final = "https://git.example.com/platform/fleet.git"
REGISTRY: Final = "registry.example.com/team"
"""The manual tells readers to choose their own date."""
FIRST_PAGE: Final = "docs/getting-started/first-deployment.md"
CHECKLIST: Final = "docs/getting-started/production-checklist.md"
SECOND_PAGE: Final = "docs/getting-started/next-steps.md"


@dataclass(frozen=True, kw_only=True)
class Block(Example):
    """A code block of the tutorial."""

    step: str
    """The heading of the block's section."""
    language: str


def blocks(page: str) -> list[Block]:
    """Return a page's blocks. A block without a language is the expected output of the previous one."""
    result: list[Block] = []
    for section in (ROOT / page).read_text().split("\n## ")[1:]:
        for language, text in re.findall(r"^```(\w*)\n(.*?)^```$", section, re.MULTILINE | re.DOTALL):
            if language:
                result.append(Block(step=section.partition("\n")[0], language=language, text=text))
            else:
                last = result.pop()
                result.append(Block(step=last.step, language=last.language, text=last.text, shown=text))
    return result


def block_with(page: str, substring: str) -> Block:
    matches = [block for block in blocks(page) if substring in block.text]
    assert len(matches) == 1, f"{page} has {len(matches)} blocks with {substring!r}"
    return matches[0]


@dataclass(kw_only=True)
class TutorialUser:
    """A reader who follows the tutorial in a shell."""

    directory: Path
    """The shell's working directory."""
    origin: str
    """The Git URL that replaces the one in the tutorial."""
    environment: Mapping[str, str]
    inherited: Mapping[str, str] = field(default_factory=activated_environment)
    """The variables that `environment` is added to. The default is the development environment."""

    def type(self, block: Block) -> str:
        """Run a block, check its output against the page, and return it."""
        return self.check_output(block, self.run(block.text))

    def run(self, script: str) -> str:
        output_file, cwd_file = self.directory.parent / "said", self.directory.parent / "place"
        with output_file.open("w") as out:
            process = subprocess.run(
                [
                    "bash",
                    "-euo",
                    "pipefail",
                    "-c",
                    f"{script.replace(ORIGIN, self.origin)}\npwd > {cwd_file}",
                ],
                cwd=self.directory,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
                text=True,
                env={**self.inherited, **GIT_ENVIRONMENT, **self.environment},
                check=False,
            )
        output = output_file.read_text()
        assert process.returncode == 0, f"{script}\n{output}"
        self.directory = Path(cwd_file.read_text().strip())
        return output

    @staticmethod
    def check_output(block: Block, output: str) -> str:
        assert block.matches_output(output), f"{block.text}\nshould print\n{block.shown}but printed\n{output}"
        return output

    def release(self) -> str:
        """Run the last step of `novacron images --publish`, without the slow image builds before it."""
        digests = (f"--digest {image}=sha256:{'5e' * 32}" for image in IMAGES)
        return self.run(f"novacron release {VERSION} --registry {REGISTRY} {' '.join(digests)}")

    def write(self, block: Block) -> None:
        """Merge a YAML block into the fleet file."""
        file = self.directory / FLEET_FILE
        changes = yaml.safe_load(block.text.replace(ORIGIN, self.origin))
        fleet = yaml.safe_load(file.read_text())
        file.write_text(yaml.safe_dump(merged(fleet, changes), sort_keys=False))

    def synth_and_push(self, message: str) -> None:
        """Synthesize, commit and push, as the tutorial requires after every change."""
        self.run(f"novacron synth && git add . && git commit --quiet -m '{message}' && git push --quiet")


def merged(current: Any, changes: Any) -> Any:
    """Merge an excerpt into fleet settings, as a reader would. List entries are matched by name."""
    if isinstance(current, dict) and isinstance(changes, dict):
        return current | {key: merged(current.get(key), value) for key, value in changes.items()}
    if isinstance(current, list) and isinstance(changes, list) and all("name" in each for each in changes):
        named = {each["name"]: each for each in current}
        return [*(named | {each["name"]: merged(named.get(each["name"]), each) for each in changes}).values()]
    return changes
