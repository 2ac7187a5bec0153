"""Build a kustomization of the fleet with the renderer, which limits kustomize's time and memory."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import MissingToolError
from charts_py.fleet.problem import printable
from charts_py.inputs.git import find_git_root
from charts_py.inputs.kustomizations import find_references, read_regular_file

_review_fetches: Final[ContextVar[bool | None]] = ContextVar("review_fetches", default=None)
"""Whether `novacron diff` has `--fetch`. It is None in all other commands."""


class BuildError(Exception):
    """The kustomization cannot be built. The message is meant for the user."""


class NotBuiltError(MissingToolError):
    """`novacron diff` lacks something that `novacron synth` may have, such as a remote base."""

    def __init__(self, reason: str, remedy: str) -> None:
        super().__init__(f"{reason}; {remedy}")
        self.reason = reason
        self.remedy = remedy


@contextmanager
def untrusted(*, fetch: bool) -> Iterator[None]:
    """Let builds read only the repository's files, because the fleet can be that of a pull request."""
    token = _review_fetches.set(fetch)
    try:
        yield
    finally:
        _review_fetches.reset(token)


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

    # Imported here, because most commands render nothing.
    from charts_py.renderers.cache import Cache
    from charts_py.renderers.errors import NotRenderedError
    from charts_py.renderers.kustomize import unsupported_options
    from charts_py.renderers.repository import Repository
    from charts_py.renderers.source import Request
    from charts_py.renderers.tree import referenced_tree, working_tree

    if unsupported := unsupported_options(options):
        raise BuildError(f"the build option `{printable(unsupported)}` is not supported; remove it")
    directory = kustomization.parent.resolve()  # `../base` is relative to the target of a symlink.
    references = find_references(str(directory), read_regular_file, os.path.realpath)
    if references.charts or _review_fetches.get() is not None:
        root = find_git_root(directory) or Path.cwd()
        tree = working_tree(root)
    else:
        root, tree = referenced_tree(Path.cwd(), [*references.kustomizations, *references.files])
    request = Request(settings={"path": os.path.relpath(directory, root)}, build_options=options)
    cache = Cache(fetch=_review_fetches.get() is not False, pinned_only=True)
    try:
        with Repository(root, tree, cache=cache) as repository:
            rendering = repository.render(request)
    except NotRenderedError as error:
        if error.is_broken or _review_fetches.get() is None:
            raise BuildError("; ".join(error.clauses())) from error
        raise NotBuiltError(*error.clauses()) from error

    if rendering.unread:  # The Secrets would be written, and synced, with empty values.
        raise BuildError("the kustomization needs KSOPS, and NovaCron runs no plugins; remove the generator")
    documents = [json.dumps(each.manifest, ensure_ascii=False) for each in rendering.objects]
    return "\n---\n".join(documents).encode()
