"""Detect and render the sources of Applications at one revision of a repository."""

from __future__ import annotations

import posixpath
import re
import shutil
import tempfile
import zipfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, Self

from charts_py.contract.accessors import text
from charts_py.contract.program.user_error import UserError
from charts_py.inputs.git import run_git
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.renderers import chart, helm, kustomize
from charts_py.renderers.cache import Cache, Once
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError
from charts_py.renderers.kustomization import Staging, build_inputs, references_of
from charts_py.renderers.objects import Rendering, parse_output
from charts_py.renderers.process import find_tool, run_offline
from charts_py.renderers.random_values import mask_random
from charts_py.renderers.source import Request, Source, SourceType, detect, override_files
from charts_py.renderers.tree import Tree, write_files

NO_FILES: Final = Tree((), lambda _: None)


class Repository:
    """One revision of a repository. Use it as a context manager. Threads can share it.

    Args:
        root: The top directory of the working tree.
        tree: The files of the revision.
        cache: Provides the sources that are not in this revision.
        is_local: Returns whether a source that is not a chart refers to this revision.
        masks_random_values: Render a source twice if its output can vary, and mark what differs.
    """

    def __init__(
        self,
        root: Path,
        tree: Tree,
        *,
        cache: Cache,
        is_local: Callable[[Mapping[str, Any]], bool] = lambda _: True,
        masks_random_values: bool = False,
    ) -> None:
        _refuse_committed_cache(root, cache.directory)
        self.tree, self._cache, self._is_local = tree, cache, is_local
        self._masks_random_values = masks_random_values
        self._workspace = Path(tempfile.mkdtemp(prefix="novacron-render-")).resolve()
        self._chart_copies: Once[tuple[Path, bool]] = Once()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        shutil.rmtree(self._workspace, ignore_errors=True)

    def detect(self, request: Request) -> Source:
        """Return the type and the effective settings of a source.

        Raises:
            NotRenderedError: The settings are invalid, or the source is remote and unavailable.
        """
        with _file_errors():
            return detect(request, self._tree_of(request.settings), _path_of(request.settings))

    def inputs(self, request: Request) -> frozenset[str]:
        """Return the files of this revision that a source can read. Nothing is rendered or fetched.

        A file that a change adds or deletes is an input at only one revision, so check both.
        """
        inputs: set[str] = set()
        # If a source is invalid, the files that were read until then contain the cause.
        with suppress(NotRenderedError, OSError):
            for path in self._input_paths(request):
                inputs.update(self.tree.dependencies(path))
        return self.tree.paths & inputs

    def render(self, request: Request) -> Rendering:
        """Run helm or kustomize for a source.

        Raises:
            NotRenderedError: The source cannot be rendered. The error has the reason and the remedy.
        """
        source = self.detect(request)
        if source.type not in (SourceType.HELM, SourceType.KUSTOMIZE):
            raise NotRenderedError(
                f"The source has the type {source.type}, which NovaCron does not render.",
                "Review it manually, or commit its rendered manifests.",
            )
        if not source.tree.paths_below(source.tree.require_inside(source.path)):
            raise BrokenSourceError(f"The directory {source.path} does not exist.", "Fix the source's path.")
        first = self._render_once(source)
        is_repeated = self._masks_random_values and first.may_be_random
        return mask_random(first, self._render_once(source)) if is_repeated else first

    def _render_once(self, source: Source) -> Rendering:
        render = self._render_chart if source.type is SourceType.HELM else self._render_kustomization
        with _file_errors(), tempfile.TemporaryDirectory(dir=self._workspace) as directory:
            return render(source, Path(directory))

    def _input_paths(self, request: Request) -> Iterator[str]:
        is_local = self._is_in_tree(request.settings)
        tree, path = self.tree if is_local else NO_FILES, _path_of(request.settings)
        if is_local:
            yield from (path, *override_files(request, path))
        source = detect(request, tree, path)
        if source.type is SourceType.HELM:
            if is_local:
                for directory in chart.chart_directories(tree, path):
                    yield from (directory, *tree.walk(directory))
            tree_of_ref = partial(self._tree_of_ref, request, fetch=False)
            files = [
                *helm.file_parameters(source, tree_of_ref).values(),
                *helm.value_files(source, tree_of_ref),
            ]
            yield from (file.path for file in files if file.tree is self.tree)
        elif is_local and source.type is SourceType.KUSTOMIZE:
            yield from (posixpath.join(path, name) for name in FILE_NAMES)
            references, _ = references_of(source)
            yield from (*references.files, *references.kustomizations)
            for directory, _ in references.charts:
                yield from (directory, *tree.walk(directory))
        elif is_local:
            yield from tree.walk(path)

    def _is_in_tree(self, settings: Mapping[str, Any]) -> bool:
        is_chart = settings.get("chart") or text(settings, "repoURL").startswith("oci://")
        return not is_chart and self._is_local(settings)

    def _tree_of(self, settings: Mapping[str, Any]) -> Tree:
        if self._is_in_tree(settings):
            return self.tree
        url, name, version = (text(settings, key) for key in ("repoURL", "chart", "targetRevision"))
        if url.startswith("oci://") and not name:
            url, _, name = url.rstrip("/").rpartition("/")
        if not name:
            return self._cache.git(url, version)
        # Argo CD treats a chart repository without a scheme as an OCI registry.
        return self._cache.chart_tree(url if "://" in url else f"oci://{url}", name, version)

    def _tree_of_ref(self, request: Request, ref: str, *, fetch: bool = True) -> Tree | None:
        for settings in request.sources:
            if f"${settings.get('ref')}" == ref:
                return self._tree_of(settings) if fetch or self._is_in_tree(settings) else NO_FILES
        return None

    def _render_chart(self, source: Source, directory: Path) -> Rendering:
        tool = find_tool("helm")
        copy, is_random = self._chart_copies.get(
            (source.tree, source.path), partial(self._copy_chart, source)
        )
        flags = helm.template_flags(source)
        is_random = is_random or chart.may_be_random({"flags": " ".join(flags).encode()})
        files: dict[str, bytes] = {}
        tree_of_ref = partial(self._tree_of_ref, source.request)
        for flag, path, content in helm.file_flags(source, tree_of_ref, self._cache):
            # Helm names the file in its errors, and splits the flag at commas.
            basename = posixpath.basename(path.partition("?")[0])[-100:]
            name = f"{len(files)}-{re.sub(r'[^A-Za-z0-9.-]', '_', basename)}"
            files[name] = content
            flags.append(f"{flag}{directory}/{name}")
        is_random = is_random or chart.may_be_random(files)
        write_files(directory, files)
        inputs = helm.inputs(source, tree_of_ref, self._cache)
        output = run_offline([tool, "template", str(copy), *flags], self._workspace, self._workspace, inputs)

        def origin_of(template: str) -> str:
            path = posixpath.normpath(posixpath.join(source.path, template))
            return path if source.tree is self.tree and self.tree.is_file(path) else ""

        return Rendering(objects=parse_output(output, origin_of), may_be_random=is_random)

    def _copy_chart(self, source: Source) -> tuple[Path, bool]:
        """Return a copy of a chart that all its Applications share, and whether its output can vary."""
        files = chart.without_external_schemas(chart.chart_files(source.tree, source.path, self._cache))
        copy = Path(tempfile.mkdtemp(dir=self._workspace))
        write_files(copy, files)
        return copy, chart.may_be_random(files)

    def _render_kustomization(self, source: Source, directory: Path) -> Rendering:
        edits = kustomize.edits(source)
        tool = find_tool("kustomize") if edits else find_tool("kustomize", "kubectl")
        references, edited = references_of(source)
        staging, root = Staging(directory=directory, cache=self._cache), directory / "files"
        staging.add(source.tree, references, root, edited)
        flags = kustomize.build_flags(source)
        if staging.uses_helm and "--enable-helm" not in flags:
            raise NotRenderedError(
                "The kustomization uses helmCharts, but the build options lack --enable-helm.",
                "Add it to kustomize.buildOptions in argocd-cm, or to kustomizeBuildOptions in a fleet.",
            )
        if staging.uses_helm:
            flags.append(f"--helm-command={find_tool('helm')}")
        target = root / source.tree.resolve(source.path)
        for arguments in edits:
            run_offline([tool, "edit", *arguments], target, self._workspace, build_inputs(target))
        subcommand = "kustomize" if Path(tool).name == "kubectl" else "build"
        command = [tool, subcommand, str(target), *flags]
        output = run_offline(command, self._workspace, self._workspace, build_inputs(target))
        origin = next(iter(references.kustomizations), "") if source.tree is self.tree else ""
        return Rendering(objects=parse_output(output, lambda _: origin), may_be_random=staging.uses_helm)


def _path_of(settings: Mapping[str, Any]) -> str:
    return "." if settings.get("chart") else posixpath.normpath(text(settings, "path").lstrip("/"))


@contextmanager
def _file_errors() -> Iterator[None]:
    try:
        yield
    except (OSError, UnicodeError, zipfile.BadZipFile) as error:
        raise NotRenderedError(
            f"The files of the source cannot be copied: {error}.",
            "Check their permissions and the temporary directory, or delete the cache if it is damaged.",
        ) from error


def _refuse_committed_cache(root: Path, cache: Path) -> None:
    """Refuse a cache inside the checkout if a commit supplies its files or redirects it."""
    if not (root / ".git").exists():
        return
    for path in (cache, *filter(Path.is_symlink, cache.parents)):
        if not path.parent.is_dir() or not path.parent.resolve().is_relative_to(root.resolve()):
            continue
        if run_git(path.parent, "--literal-pathspecs", "ls-files", "--", path.name).stdout:
            raise UserError(
                f"{path}: Git tracks files in the cache directory, so its entries cannot be trusted; "
                "remove them from Git, or set NOVACRON_CACHE_DIR to a directory outside the repository"
            )
