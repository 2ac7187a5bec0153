"""Install NovaCron with the commands of the manual, outside the checkout and its development environment."""

from __future__ import annotations

import os
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from tests.docs.doc_examples import every_example
from tests.harness.kubectl import run
from tests.repository import ROOT, SYSTEM_PATH, clone, git

PAGE: Final = "docs/getting-started/installation.md"
WHEELS: Final = "wheels"
"""The directory beside the virtual environment that replaces PyPI inside the sandbox."""
_UPSTREAM: Final = "https://github.com/novacron/novacron.git"


@contextmanager
def installed_novacron() -> Iterator[Path]:
    """Install this checkout, including its uncommitted changes, and yield the virtual environment.

    pip needs a package index, so call this function outside the sandbox.
    """
    with tempfile.TemporaryDirectory(prefix="novacron-installation-") as directory:
        _install(Path(directory))
        _download_build_tools(Path(directory, WHEELS))
        yield Path(directory, ".venv")


def _download_build_tools(directory: Path) -> None:
    """Download the wheels that `novacron images` installs by itself."""
    tools = tomllib.loads((ROOT / "pyproject.toml").read_text())["dependency-groups"]["images"]
    names = [tool.partition("==")[0] for tool in tools]
    locked = run([sys.executable, "-m", "images.lock_file", *names], cwd=ROOT)
    pip = directory.with_name(".venv") / "bin/pip"
    run([pip, "download", "--no-deps", "--dest", directory, "-r", "/dev/stdin"], stdin=locked, seconds=600)


def _install(directory: Path) -> None:
    # The source is deleted afterwards, so that the installation cannot depend on it.
    with tempfile.TemporaryDirectory(dir=directory) as name:
        source = Path(name)
        clone(source)
        git(source, "init", "--quiet")
        git(source, "add", "--force", ".")
        git(source, "-c", "maintenance.auto=false", "commit", "--quiet", "--message", "NovaCron")

        environment = {
            "PATH": SYSTEM_PATH,
            "GIT_CONFIG_COUNT": "1",
            "GIT_CONFIG_KEY_0": f"url.{source.as_uri()}.insteadOf",
            "GIT_CONFIG_VALUE_0": _UPSTREAM,
        }
        unset = [f"--unset={variable}" for variable in os.environ if variable.startswith("PYTHON")]
        script = every_example(PAGE)[0].text
        run(["env", *unset, "bash", "-ec", script], environment=environment, cwd=directory, seconds=1200)
