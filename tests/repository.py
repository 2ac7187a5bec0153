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

GIT = {
    **{f"GIT_{who}_NAME": "test" for who in ("AUTHOR", "COMMITTER")},
    **{f"GIT_{who}_EMAIL": "test@novacron.example" for who in ("AUTHOR", "COMMITTER")},
    "GIT_CONFIG_GLOBAL": os.devnull,
    "GIT_CONFIG_NOSYSTEM": "1",
}
"""Neither the user's nor the machine's settings (hooks, signing, another default branch) take part."""


def ran(*command: str | Path, cwd: Path = ROOT, **environment: str) -> subprocess.CompletedProcess[str]:
    """A program at its end, which finds the modules of this checkout."""
    variables = {**os.environ, "PYTHONPATH": str(ROOT), **environment}
    return subprocess.run(command, cwd=cwd, env=variables, capture_output=True, text=True, timeout=600)


def printed(*command: str | Path, cwd: Path = ROOT, **environment: str) -> str:
    """What a program prints that has to end well."""
    done = ran(*command, cwd=cwd, **environment)
    assert done.returncode == 0, f"{' '.join(map(str, command))}: {done.stdout}{done.stderr}"
    return done.stdout


def git(folder: Path, *words: str | Path) -> str:
    return printed("git", *words, cwd=folder, **GIT)


def clone(folder: Path) -> None:
    """Copy what a clone has, and what is not committed yet. The times of files are kept, for make."""
    listed = git(ROOT, "ls-files", "--cached", "--others", "--exclude-standard", "-z")
    for name in filter(None, listed.split("\0")):
        if (ROOT / name).is_file():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, folder / name)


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
        cls, folder: Path, *, published: bool = True, only: str | None = None, source: Path = ROOT
    ) -> Repository:
        """A copy in `folder`; without the published tree if not `published`, or with only one fleet file."""
        for name in ("fleet", "schemas", *(("generated", "argocd") if published else ())):
            shutil.copytree(source / name, folder / name)
        for file in (folder / "fleet").glob("*.yaml"):
            if only and file.stem != only:
                file.unlink()
        return cls(root=folder)

    def novacron(self, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
        return ran(*NOVACRON, *arguments, cwd=self.root, **environment)

    def started(self, *arguments: str, **environment: str) -> subprocess.Popen[str]:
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
        done = self.novacron("synth")
        if done.returncode:
            raise RuntimeError(f"novacron synth exited with {done.returncode}\n{done.stdout}{done.stderr}")

    def published(self) -> dict[str, bytes]:
        """Every published file, indexes too, by its path in the repository."""
        return {
            file.relative_to(self.root).as_posix(): file.read_bytes()
            for folder in ("generated", "argocd")
            for file in sorted((self.root / folder).rglob("*"))
            if file.is_file()
        }

    def change(self, file: str, old: str, new: str) -> None:
        """Replace the first `old` in a file; it must be there."""
        path = self.root / file
        text = path.read_text()
        assert old in text, f"{file} has no {old!r}"
        path.write_text(text.replace(old, new, 1))


def differing(before: dict[str, bytes], after: dict[str, bytes]) -> set[str]:
    """Paths that came, went or changed."""
    return {path for path in before.keys() | after.keys() if before.get(path) != after.get(path)}
