"""Build a kustomization with the user's kustomize or kubectl."""

from __future__ import annotations

import json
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


def build(kustomization: Path, options: str = "") -> bytes:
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
    if options:
        return _build_with_options(kustomization.parent.resolve(), options)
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
        if "--enable-helm" in reason:
            reason += "; add `kustomizeBuildOptions: --enable-helm` to a .novacron.yaml in this directory"
        raise BuildError(f"`{name}` failed: {reason or f'exit code {result.returncode}'}")
    return result.stdout


def _build_with_options(directory: Path, options: str) -> bytes:
    """Build with the renderer's restrictions, because `novacron diff` also builds a pull request's fleet."""
    # Imported here, because few fleets have build options.
    from charts_py.renderers.cache import Cache
    from charts_py.renderers.kustomize import unsupported_options
    from charts_py.renderers.repository import Repository
    from charts_py.renderers.source import NotRenderedError, Request
    from charts_py.renderers.tree import find_git_root

    if unsupported := unsupported_options(options):
        raise BuildError(f"the build option `{printable(unsupported)}` is not supported; remove it")
    root = find_git_root(directory) or Path.cwd()
    request = Request(settings={"path": os.path.relpath(directory, root)}, build_options=options)
    try:
        with Repository(root, cache=Cache(fetch=True)) as repository:
            objects = repository.render(request).objects
    except NotRenderedError as error:
        raise BuildError("; ".join(error.clauses())) from error
    return "\n---\n".join(json.dumps(each.manifest, ensure_ascii=False) for each in objects).encode()
