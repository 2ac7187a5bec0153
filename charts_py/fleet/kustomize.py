"""Build a kustomization with the user's kustomize or kubectl."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import MissingToolError
from charts_py.fleet.problem import printable

TIMEOUT_SECONDS: Final = 120
"""Long enough to clone a remote base."""

_COMMANDS: Final = (("kustomize", "build"), ("kubectl", "kustomize"))


class BuildError(Exception):
    """The kustomization cannot be built. The message is meant for the user."""


def build(kustomization: Path) -> bytes:
    """Return the manifests that the file `kustomization` produces, as a YAML stream.

    Raises:
        BuildError: The build failed or timed out.
        MissingToolError: Neither kustomize nor kubectl is installed.
    """
    command = next((each for each in _COMMANDS if shutil.which(each[0])), None)
    if command is None:
        raise MissingToolError(
            f"{kustomization.as_posix()}: cannot build this kustomization, because neither kustomize nor "
            "kubectl is on PATH. Install one of them, or replace the directory with the built manifests."
        )
    name = " ".join(command)
    try:
        result = subprocess.run(
            # Resolved, so that `../base` is relative to the target of a symlink.
            [*command, str(kustomization.parent.resolve())],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env={**os.environ, "GIT_TERMINAL_PROMPT": "0"},
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
    except subprocess.TimeoutExpired as error:
        raise BuildError(f"`{name}` did not finish within {TIMEOUT_SECONDS} seconds") from error
    except OSError as error:
        raise MissingToolError(
            f"{kustomization.as_posix()}: cannot run `{name}`: {error.strerror}"
        ) from error
    if result.returncode != 0:
        lines = result.stderr.decode(errors="replace").splitlines()
        reason = printable(" ".join(line for line in lines if not line.startswith("# Warning")))
        raise BuildError(f"`{name}` failed: {reason or f'exit code {result.returncode}'}")
    return result.stdout
