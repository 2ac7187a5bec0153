"""A copy of this repository for a test that runs the real command in it."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).parent.parent
NOVACRON = (sys.executable, "-m", "charts_py.cli")

GIT_ENVIRONMENT = {
    **{f"GIT_{who}_NAME": "test" for who in ("AUTHOR", "COMMITTER")},
    **{f"GIT_{who}_EMAIL": "test@novacron.example" for who in ("AUTHOR", "COMMITTER")},
    "GIT_CONFIG_GLOBAL": os.devnull,
    "GIT_CONFIG_NOSYSTEM": "1",
}
"""Neither the user's nor the machine's settings (hooks, signing, another default branch) take part."""


def run_program(
    *command: str | Path, cwd: Path = ROOT, **environment: str
) -> subprocess.CompletedProcess[str]:
    """A program at its end, which finds the modules of this checkout."""
    variables = {**os.environ, "PYTHONPATH": str(ROOT), **environment}
    return subprocess.run(command, cwd=cwd, env=variables, capture_output=True, text=True, timeout=600)


def program_output(*command: str | Path, cwd: Path = ROOT, **environment: str) -> str:
    """What a program prints that has to end well."""
    result = run_program(*command, cwd=cwd, **environment)
    assert result.returncode == 0, f"{' '.join(map(str, command))}: {result.stdout}{result.stderr}"
    return result.stdout


def git(directory: Path, *argv: str | Path) -> str:
    return program_output("git", *argv, cwd=directory, **GIT_ENVIRONMENT)


def clone(directory: Path) -> None:
    """Copy what a clone has, and what is not committed yet. The times of files are kept, for make."""
    listed = git(ROOT, "ls-files", "--cached", "--others", "--exclude-standard", "-z")
    for name in filter(None, listed.split("\0")):
        if (ROOT / name).is_file():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, directory / name)


def write_program(path: Path, script: str) -> None:
    """A script of `sh`, in a folder that is made for it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


@dataclass(frozen=True, kw_only=True)
class Repository:
    """A folder with fleet/, schemas/, generated/ and argocd/ that `novacron` can be run in."""

    root: Path

    @classmethod
    def copy(
        cls, directory: Path, *, published: bool = True, only: str | None = None, source: Path = ROOT
    ) -> Repository:
        """A copy in `folder`; without the published tree if not `published`, or with only one fleet file."""
        for name in ("fleet", "schemas", *(("generated", "argocd") if published else ())):
            shutil.copytree(source / name, directory / name)
        for file in (directory / "fleet").glob("*.yaml"):
            if only and file.stem != only:
                file.unlink()
        return cls(root=directory)

    def novacron(self, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
        return run_program(*NOVACRON, *arguments, cwd=self.root, **environment)

    def start_novacron(self, *arguments: str, **environment: str) -> subprocess.Popen[str]:
        """A run whose lines can be read while it goes on."""
        return subprocess.Popen(
            [*NOVACRON, *arguments],
            cwd=self.root,
            env={**os.environ, "PYTHONPATH": str(ROOT), **environment},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def synth(self) -> None:
        """`novacron synth`. Raises RuntimeError with what it says if it fails."""
        result = self.novacron("synth")
        if result.returncode:
            raise RuntimeError(
                f"novacron synth exited with {result.returncode}\n{result.stdout}{result.stderr}"
            )

    def generated_files(self) -> dict[str, bytes]:
        """Every published file, indexes too, by its path in the repository."""
        return {
            file.relative_to(self.root).as_posix(): file.read_bytes()
            for directory in ("generated", "argocd")
            for file in sorted((self.root / directory).rglob("*"))
            if file.is_file()
        }

    def change(self, file: str, old: str, new: str) -> None:
        """Replace the first `old` in a file; it must be there."""
        path = self.root / file
        text = path.read_text()
        assert old in text, f"{file} has no {old!r}"
        path.write_text(text.replace(old, new, 1))


def changed_paths(before: dict[str, bytes], after: dict[str, bytes]) -> set[str]:
    """Paths that came, went or changed."""
    return {path for path in before.keys() | after.keys() if before.get(path) != after.get(path)}
