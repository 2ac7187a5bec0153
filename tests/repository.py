"""Run programs in tests, and run the real `novacron` command in a copy of this repository."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).parent.parent
SERVICE_EXAMPLE = ROOT / "examples" / "team_service"
NOVACRON = (sys.executable, "-m", "charts_py.cli")

SYSTEM_PATH = f"{Path(sys.base_prefix).resolve()}/bin:/usr/bin:/bin"
"""What a new computer has: Python and the distribution's programs, but no Go from an upstream archive."""

GIT_ENVIRONMENT = {
    **{f"GIT_{who}_NAME": "test" for who in ("AUTHOR", "COMMITTER")},
    **{f"GIT_{who}_EMAIL": "test@novacron.example" for who in ("AUTHOR", "COMMITTER")},
    "GIT_CONFIG_GLOBAL": os.devnull,
    "GIT_CONFIG_NOSYSTEM": "1",
}
"""Isolates Git from user and system settings, such as hooks, signing and the default branch."""


def run_program(
    *command: str | Path, cwd: Path = ROOT, **environment: str
) -> subprocess.CompletedProcess[str]:
    """Run a program to completion with this checkout on its PYTHONPATH, and capture its output."""
    variables = {**os.environ, "PYTHONPATH": str(ROOT), **environment}
    return subprocess.run(command, cwd=cwd, env=variables, capture_output=True, text=True, timeout=600)


def program_output(*command: str | Path, cwd: Path = ROOT, **environment: str) -> str:
    """Run a program, assert that it succeeds, and return its standard output."""
    result = run_program(*command, cwd=cwd, **environment)
    assert result.returncode == 0, f"{' '.join(map(str, command))}: {result.stdout}{result.stderr}"
    return result.stdout


def git(directory: Path, *argv: str | Path) -> str:
    return program_output("git", *argv, cwd=directory, **GIT_ENVIRONMENT)


def clone(directory: Path) -> None:
    """Copy the tracked and the unignored new files of this checkout, keeping their times for make."""
    listed = git(ROOT, "ls-files", "--cached", "--others", "--exclude-standard", "-z")
    for name in filter(None, listed.split("\0")):
        if (ROOT / name).is_file():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, directory / name)


def write_program(path: Path, script: str) -> None:
    """Write an executable `sh` script, creating its directory if necessary."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


@dataclass(frozen=True, kw_only=True)
class Repository:
    """A directory with `fleet/`, `schemas/`, `generated/` and `argocd/` in which `novacron` can run."""

    root: Path

    @classmethod
    def copy(
        cls, directory: Path, *, with_generated: bool = True, only: str | None = None, source: Path = ROOT
    ) -> Repository:
        """Copy this repository's fleet to `directory`.

        `generated/` and `argocd/` are copied only if `with_generated` is true. `only` names the one
        environment whose fleet file is kept.
        """
        for name in ("fleet", "schemas", *(("generated", "argocd") if with_generated else ())):
            shutil.copytree(source / name, directory / name)
        for file in (directory / "fleet").glob("*.yaml"):
            if only and file.stem != only:
                file.unlink()
            elif only:
                file.write_text(standalone_fleet_file(only, source))
        return cls(root=directory)

    def novacron(self, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
        return run_program(*NOVACRON, *arguments, cwd=self.root, **environment)

    def start_novacron(self, *arguments: str, **environment: str) -> subprocess.Popen[str]:
        """Start `novacron` without waiting, so that the test can read its output while it runs."""
        return subprocess.Popen(
            [*NOVACRON, *arguments],
            cwd=self.root,
            env={**os.environ, "PYTHONPATH": str(ROOT), **environment},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def synth(self, **environment: str) -> None:
        """Run `novacron synth`. If it fails, raise RuntimeError with its output."""
        result = self.novacron("synth", **environment)
        if result.returncode:
            raise RuntimeError(
                f"novacron synth exited with {result.returncode}\n{result.stdout}{result.stderr}"
            )

    def generated_files(self) -> dict[str, bytes]:
        """Return every generated file's content, including the indexes, by its path in the repository."""
        return {
            file.relative_to(self.root).as_posix(): file.read_bytes()
            for directory in ("generated", "argocd")
            for file in sorted((self.root / directory).rglob("*"))
            if file.is_file()
        }

    def change(self, file: str, old: str, new: str) -> None:
        """Replace the first occurrence of `old` in a file, which must contain it."""
        path = self.root / file
        text = path.read_text()
        assert old in text, f"{file} has no {old!r}"
        path.write_text(text.replace(old, new, 1))


def standalone_fleet_file(environment: str, source: Path = ROOT) -> str:
    """Return the text of an example fleet file that needs neither `_all.yaml` nor an earlier environment."""
    text = (source / f"fleet/{environment}.yaml").read_text().replace("  after: staging\n", "")
    shared = source / "fleet/_all.yaml"
    if not shared.exists():  # as in a checkout of an earlier release
        return text
    # The file shares only keys of `argocd`. Inserting its lines keeps the comments and the layout.
    section = "\nargocd:\n"
    return text.replace(section, section + shared.read_text().partition(section)[2])


def changed_paths(before: dict[str, bytes], after: dict[str, bytes]) -> set[str]:
    """Return the paths that were added, removed or modified."""
    return {path for path in before.keys() | after.keys() if before.get(path) != after.get(path)}
