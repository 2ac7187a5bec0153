"""Build the three wheels, and unpack each into an environment that has only its declared dependencies."""

from __future__ import annotations

import os
import subprocess
import sys
import zipfile
from dataclasses import dataclass
from importlib.metadata import PathDistribution, distribution
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.repository import ROOT, program_output

FULL_PROJECT = ROOT
CLI_PROJECT = ROOT / "charts_py"
RUNTIME_PROJECT = ROOT / "dwcp_runtime"

_COMMAND = """
import sys
from importlib.metadata import entry_points
(command,) = entry_points(group="console_scripts", name=sys.argv[1])
del sys.argv[0]
sys.exit(command.load()())
"""


def build(project: Path, directory: Path) -> Path:
    """Build a project's wheel in `directory`, and return its path."""
    # Without -P, the runtime's `operator` package would shadow the standard library module.
    command = [sys.executable, "-P", "-m", "hatchling", "build", "-t", "wheel", "-d", str(directory)]
    program_output(*command, cwd=project)
    (wheel,) = directory.glob("*.whl")
    return wheel


@dataclass(frozen=True, kw_only=True)
class InstalledWheel:
    """A wheel unpacked in `directory`, next to symlinks to its dependencies and nothing else."""

    directory: Path

    @classmethod
    def from_wheel(cls, wheel: Path, directory: Path) -> InstalledWheel:
        """Unpack `wheel`, and link its transitive dependencies from the test environment."""
        zipfile.ZipFile(wheel).extractall(directory)
        installed = cls(directory=directory)
        pending, visited = installed.requirements(), set[str]()
        while pending:
            requirement = Requirement(pending.pop())
            name = canonicalize_name(requirement.name)
            if name in visited or not (
                requirement.marker is None or requirement.marker.evaluate({"extra": ""})
            ):
                continue
            visited.add(name)
            dependency = distribution(name)
            pending += dependency.requires or []
            for top in {file.parts[0] for file in dependency.files or () if file.parts[0] != ".."}:
                if not (directory / top).exists():
                    (directory / top).symlink_to(Path(str(dependency.locate_file(top))))
        return installed

    def requirements(self) -> list[str]:
        """Return the wheel's declared requirements."""
        (dist_info,) = self.directory.glob("novacron*.dist-info")
        return PathDistribution(dist_info).requires or []

    def modules(self) -> dict[str, Path]:
        """Return the paths of the wheel's modules, by module name."""
        paths = {}
        for package in ("charts_py", "dwcp_runtime"):
            for path in sorted((self.directory / package).rglob("*.py")):
                parts = path.relative_to(self.directory).with_suffix("").parts
                paths[".".join(parts).removesuffix(".__init__")] = path
        return paths

    def python(self, program: str, *arguments: str, cwd: Path | None = None) -> subprocess.Popen[str]:
        """Start a Python program that can import only from this directory and the standard library."""
        return subprocess.Popen(
            # -S disables the interpreter's own site-packages.
            [sys.executable, "-S", "-c", program, *arguments],
            cwd=cwd or self.directory,
            env={**os.environ, "PYTHONPATH": str(self.directory)},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def command(self, *argv: str, cwd: Path | None = None) -> subprocess.Popen[str]:
        """Start one of the wheel's console scripts."""
        return self.python(_COMMAND, *argv, cwd=cwd)
