"""Build a kustomization of the fleet with the renderer, which limits kustomize's time and memory."""

from __future__ import annotations

import json
import os
import shutil
from pathlib import Path

from charts_py.contract.program.user_error import MissingToolError
from charts_py.fleet.problem import printable
from charts_py.fleet.rendering import cache, failure_message, is_untrusted
from charts_py.inputs.git import find_git_root
from charts_py.inputs.kustomizations import find_references, read_regular_file
lazy from charts_py.renderers.errors import NotRenderedError
lazy from charts_py.renderers.kustomize import unsupported_options
lazy from charts_py.renderers.repository import Repository
lazy from charts_py.renderers.source import Request
lazy from charts_py.renderers.tree import referenced_tree, working_tree


class BuildError(Exception):
    """The kustomization cannot be built. The message is meant for the user."""


def build(kustomization: Path, options: str = "") -> bytes:
    """Return the manifests that the file `kustomization` produces, as a YAML stream.

    Raises:
        BuildError: The build failed or exceeded a limit.
        MissingToolError: Neither kustomize nor kubectl is installed.
    """
    if not (shutil.which("kustomize") or shutil.which("kubectl")):
        raise MissingToolError(
            f"{kustomization.as_posix()}: cannot build this kustomization, because neither kustomize nor "
            "kubectl is on PATH. Install one of them, or replace the directory with the built manifests."
        )

    if unsupported := unsupported_options(options):
        raise BuildError(f"the build option `{printable(unsupported)}` is not supported; remove it")
    directory = kustomization.parent.resolve()  # `../base` is relative to the target of a symlink.
    references = find_references(str(directory), read_regular_file, os.path.realpath)
    if references.charts or is_untrusted():
        root = find_git_root(directory) or Path.cwd()
        tree = working_tree(root)
    else:
        root, tree = referenced_tree(Path.cwd(), [*references.kustomizations, *references.files])
    request = Request(settings={"path": os.path.relpath(directory, root)}, build_options=options)
    try:
        with Repository(root, tree, cache=cache()) as repository:
            rendering = repository.render(request)
    except NotRenderedError as error:
        raise BuildError(failure_message(error)) from error

    if rendering.unread:  # The Secrets would be written, and synced, with empty values.
        raise BuildError("the kustomization needs KSOPS, and NovaCron runs no plugins; remove the generator")
    documents = [json.dumps(each.manifest, ensure_ascii=False) for each in rendering.objects]
    return "\n---\n".join(documents).encode()
