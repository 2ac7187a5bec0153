"""The two wheels of this repository, and environments that have no more than one of them asks for."""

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
RUNTIME_PROJECT = ROOT / "dwcp_runtime"

_COMMAND = """
import sys
from importlib.metadata import entry_points
(command,) = entry_points(group="console_scripts", name=sys.argv[1])
del sys.argv[0]
sys.exit(command.load()())
"""


def build(project: Path, directory: Path) -> Path:
    """The wheel of a project, made in `folder`."""
    # -P: the runtime's package `operator` would be taken for Python's own module.
    command = [sys.executable, "-P", "-m", "hatchling", "build", "-t", "wheel", "-d", str(directory)]
    program_output(*command, cwd=project)
    (wheel,) = directory.glob("*.whl")
    return wheel


@dataclass(frozen=True, kw_only=True)
class InstalledWheel:
    """A wheel unpacked in `folder`, beside links to what it asks for and nothing else."""

    directory: Path

    @classmethod
    def from_wheel(cls, wheel: Path, directory: Path) -> InstalledWheel:
        """Unpack `wheel`; what it needs is taken from the environment of the tests."""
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
        """What the wheel asks for."""
        (dist_info,) = self.directory.glob("novacron*.dist-info")
        return PathDistribution(dist_info).requires or []

    def modules(self) -> dict[str, Path]:
        """The wheel's modules by their names."""
        paths = {}
        for package in ("charts_py", "dwcp_runtime"):
            for path in sorted((self.directory / package).rglob("*.py")):
                parts = path.relative_to(self.directory).with_suffix("").parts
                paths[".".join(parts).removesuffix(".__init__")] = path
        return paths

    def python(self, program: str, *arguments: str) -> subprocess.Popen[str]:
        """Start a program that sees nothing but this folder and the standard library."""
        return subprocess.Popen(
            # -S leaves out the packages of the interpreter's own environment.
            [sys.executable, "-S", "-c", program, *arguments],
            cwd=self.directory,
            env={**os.environ, "PYTHONPATH": str(self.directory)},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def command(self, *argv: str) -> subprocess.Popen[str]:
        """Start a command that the wheel installs."""
        return self.python(_COMMAND, *argv)
