"""Detect and render the sources of Applications at one revision of a repository."""

from __future__ import annotations

import copy
import posixpath
import shutil
import tempfile
import zipfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Final, Self

from charts_py.contract import path_checks
from charts_py.contract.accessors import text
from charts_py.contract.program.user_error import UserError
from charts_py.inputs.git import run_git
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.renderers import chart, helm, helm_secrets, kustomize
from charts_py.renderers.allowlist import check_source
from charts_py.renderers.cache import Cache
from charts_py.renderers.errors import BrokenSourceError, MissingDirectoryError, NotRenderedError
from charts_py.renderers.kustomization import Staging, build_inputs, references_of
from charts_py.renderers.objects import Rendering, UnreadInput, find_repeated_keys, parse_output
from charts_py.renderers.parallel import Once
from charts_py.renderers.plugins import PluginSettings, apply_mapping, unmapped_error, unread_arguments
from charts_py.renderers.process import find_tool
from charts_py.renderers.random_values import mask_random
from charts_py.renderers.sandbox import Sandbox
from charts_py.renderers.source import Request, Source, SourceType, detect, override_files
from charts_py.renderers.staged_references import needs_plugin, require_staged, unknown_inputs
from charts_py.renderers.tree import Tree, write_files
from charts_py.renderers.value_files import ValueFile, file_parameters, value_files

NO_FILES: Final = Tree((), lambda _: None)


@dataclass(frozen=True, kw_only=True)
class Inputs:
    """The files of a revision that a source can read."""

    paths: frozenset[str]
    error: NotRenderedError | None = None
    """Why the source may read other files too."""


@dataclass(frozen=True, kw_only=True)
class _StagedChart:
    """The copy of a chart that all its Applications share."""

    directory: Path
    may_be_random: bool


class Repository:
    """One revision of a repository. Use it as a context manager. Threads can share it.

    Args:
        root: The top directory of the working tree.
        tree: The files of the revision.
        cache: Provides the sources that are not in this revision.
        is_local: Returns whether a source that is not a chart refers to this revision.
        masks_random_values: Render a source twice if its output can vary, and mark what differs.
        plugins: The plugins whose sources are rendered with the tool that the plugin wraps.
    """

    def __init__(
        self,
        root: Path,
        tree: Tree,
        *,
        cache: Cache,
        is_local: Callable[[Mapping[str, Any]], bool] = lambda _: True,
        masks_random_values: bool = False,
        plugins: Sequence[PluginSettings] = (),
    ) -> None:
        _refuse_committed_cache(root, cache.directory)
        self.tree = tree
        self._cache = cache
        self._is_local = is_local
        self._plugins = plugins
        self._masks_random_values = masks_random_values
        self._workspace = Path(tempfile.mkdtemp(prefix="novacron-render-")).resolve()
        self._staged_charts: Once[_StagedChart] = Once()
        self._local_packages = chart.LocalPackages(self._workspace)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        shutil.rmtree(self._workspace, ignore_errors=True)

    def with_files(self, files: Mapping[str, bytes]) -> Repository:
        """Return this revision with some files altered. The result is usable until this one is closed."""
        altered = copy.copy(self)
        altered.tree = self.tree.with_files(files)
        return altered

    def detect(self, request: Request) -> Source:
        """Return the type and the effective settings of a source.

        Raises:
            NotRenderedError: The settings are invalid, or the source is remote and unavailable.
        """
        path = text(request.settings, "path")
        if path.startswith("/") and not _names_chart(request.settings):
            raise BrokenSourceError(
                f"The path {path} is absolute, which Argo CD refuses.", "Remove its leading slash."
            )

        with _file_errors():
            source = detect(request, self._tree_of(request.settings), _path_of(request.settings))
        check_source(source.settings)
        if source.tree is not self.tree:
            _check_remote_directory(source)
        return apply_mapping(source, self._plugins)

    def find_inputs(self, request: Request) -> Inputs:
        """Return the files of this revision that a source can read. Nothing is rendered or fetched.

        A file that a change adds or deletes is an input at only one revision, so check both.
        """
        paths: set[str] = set()
        try:
            with _file_errors():
                for path in self._input_paths(request):
                    paths.update(self.tree.dependencies(path))
        except NotRenderedError as error:
            # If a source is invalid, the files that were read until then contain the cause.
            return Inputs(paths=self.tree.paths & paths, error=error)
        return Inputs(paths=self.tree.paths & paths)

    def chart_files(self, source: Source) -> dict[str, bytes]:
        """Return the files of a chart, including its dependencies."""
        with _file_errors():
            return chart.chart_files(source.tree, source.path, self._cache, self._local_packages)

    def value_files(self, source: Source) -> list[ValueFile]:
        return value_files(source, partial(self._tree_of_ref, source.request))

    def render(self, request: Request) -> Rendering:
        """Run helm or kustomize for a source.

        Raises:
            NotRenderedError: The source cannot be rendered. The error has the reason and the remedy.
        """
        source = self.detect(request)
        if source.type is SourceType.PLUGIN:
            raise unmapped_error(source)
        if source.type is SourceType.DIRECTORY:
            raise NotRenderedError("The source is neither a chart nor a kustomization.", "Check its path.")
        if not source.tree.paths_below(source.tree.require_inside(source.path)):
            raise MissingDirectoryError(
                f"The directory {source.path} does not exist.", "Fix the source's path."
            )

        rendering = self._render_once(source)
        if self._masks_random_values and rendering.may_be_random:
            rendering = mask_random(rendering, self._render_once(source))

        unread = (*rendering.unread, *unread_arguments(source))
        return replace(rendering, unread=frozenset(map(self._without_remote_path, unread)))

    def _without_remote_path(self, unread: UnreadInput) -> UnreadInput:
        return unread if self.tree.is_file(unread.path) else replace(unread, path="")

    def _render_once(self, source: Source) -> Rendering:
        render = self._render_chart if source.type is SourceType.HELM else self._render_kustomization
        with (
            _file_errors(),
            _plugin_errors(replaces_plugin=source.settings.get("plugin") is not None),
            tempfile.TemporaryDirectory(dir=self._workspace) as directory,
        ):
            return render(source, Path(directory))

    def _input_paths(self, request: Request) -> Iterator[str]:
        """Yield the paths that a source refers to. Then raise an error if it may read other paths too."""
        is_local = self._is_in_tree(request.settings)
        path = _path_of(request.settings)
        if is_local:
            yield path
            yield from override_files(request, path)

        source = detect(request, self.tree if is_local else NO_FILES, path)
        source = apply_mapping(source, self._plugins)
        for argument in unread_arguments(source):
            yield argument.path

        if source.type is SourceType.HELM:
            yield from self._chart_inputs(source)
        elif is_local and source.type is SourceType.KUSTOMIZE:
            yield from _kustomization_inputs(source)
        elif is_local:
            yield from self.tree.walk(path)
            if source.type is SourceType.PLUGIN:
                raise unmapped_error(source)

        # A remote source can read this repository only through another source.
        if is_local or any(map(self._is_in_tree, request.sources)):
            check_source(source.settings)

    def _chart_inputs(self, source: Source) -> Iterator[str]:
        tree_of_ref = partial(self._tree_of_ref, source.request, fetch=False)
        files = [*file_parameters(source, tree_of_ref).values(), *value_files(source, tree_of_ref)]
        for file in files:
            if file.tree is self.tree:
                yield file.path

        if source.tree is self.tree:
            for directory in chart.chart_directories(self.tree, source.path):
                yield directory
                yield from self.tree.walk(directory)
            for file in files:
                file.check_scheme()

    def _is_in_tree(self, settings: Mapping[str, Any]) -> bool:
        is_chart = settings.get("chart") or text(settings, "repoURL").startswith("oci://")
        return not is_chart and self._is_local(settings)

    def _tree_of(self, settings: Mapping[str, Any]) -> Tree:
        if self._is_in_tree(settings):
            return self.tree
        url, name, version = (text(settings, key) for key in ("repoURL", "chart", "targetRevision"))
        if url.startswith("oci://"):  # The URL names the whole artifact, and Argo CD ignores `chart`.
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
        flags = helm.template_flags(source)
        file_flags = helm.file_flags(source, partial(self._tree_of_ref, source.request), self._cache)
        # This comes last, so that an unavailable dependency does not hide a missing values file.
        staged = self._staged_charts.get((source.tree, source.path), partial(self._stage_chart, source))

        files = {}
        for number, flag in enumerate(file_flags):
            name = f"{number}-{flag.safe_name}"
            files[name] = flag.content
            flags.append(f"{flag.prefix}{name}")
        write_files(directory, files)

        unread = frozenset(flag.unread for flag in file_flags if flag.unread)
        sandbox = Sandbox(directory=directory, tools=[tool], shared=[staged.directory])
        command = [tool, "template", str(staged.directory), *flags]
        with _plugin_errors(replaces_plugin=bool(unread)):
            output = sandbox.run(command, helm.inputs(source, file_flags))

        def origin_of(template: str) -> str:
            path = posixpath.normpath(posixpath.join(source.path, template))
            return path if source.tree is self.tree and self.tree.is_file(path) else ""

        objects = parse_output(output, origin_of)
        if unread:
            objects = tuple(map(helm_secrets.without_placeholders, objects))
        is_random = staged.may_be_random or chart.may_be_random({**files, "flags": " ".join(flags).encode()})
        return Rendering(
            objects=objects,
            may_be_random=is_random,
            unread=unread,
            repeated_keys=find_repeated_keys(output, origin_of),
        )

    def _stage_chart(self, source: Source) -> _StagedChart:
        files = self.chart_files(source)
        files = chart.without_external_schemas(files)
        directory = Path(tempfile.mkdtemp(dir=self._workspace))
        write_files(directory, files)
        return _StagedChart(directory=directory, may_be_random=chart.may_be_random(files))

    def _render_kustomization(self, source: Source, directory: Path) -> Rendering:
        edits = kustomize.edits(source)
        tool = find_tool("kustomize") if edits else find_tool("kustomize", "kubectl")

        references, edited = references_of(source)
        staging = Staging(directory=directory, cache=self._cache)
        root = directory / "files"
        staging.add(source.tree, references, root, edited)
        target = root / source.tree.resolve(source.path)
        require_staged(target, directory)

        tools = [tool]
        flags = kustomize.build_flags(source)
        if staging.uses_helm:
            if "--enable-helm" not in flags:
                raise NotRenderedError(
                    "The kustomization uses helmCharts, but the build options lack --enable-helm.",
                    "Add it to kustomize.buildOptions in argocd-cm, or to kustomizeBuildOptions in a fleet.",
                )
            tools.append(find_tool("helm"))
            flags.append(f"--helm-command={tools[-1]}")

        sandbox = Sandbox(directory=directory, tools=tools)
        for arguments in edits:
            sandbox.run([tool, "edit", *arguments], build_inputs(target), cwd=target)
        if edits:
            require_staged(target, directory)  # Kustomize has rewritten the file.

        subcommand = "kustomize" if Path(tool).name == "kubectl" else "build"
        with _plugin_errors(replaces_plugin=bool(staging.unread)):
            output = sandbox.run([tool, subcommand, str(target), *flags], build_inputs(target))

        origin = next(iter(references.kustomizations), "") if source.tree is self.tree else ""
        objects = parse_output(output, lambda _: origin)
        return Rendering(objects=objects, may_be_random=staging.uses_helm, unread=frozenset(staging.unread))


def _kustomization_inputs(source: Source) -> Iterator[str]:
    for name in FILE_NAMES:
        yield posixpath.join(source.path, name)

    references, _ = references_of(source)
    yield from references.files
    yield from references.kustomizations
    for directory, _ in references.charts:
        yield directory
        yield from source.tree.walk(directory)

    if references.opaque:
        raise unknown_inputs(min(references.opaque))
    if references.external_plugins:
        raise needs_plugin(min(references.external_plugins))


def _check_remote_directory(source: Source) -> None:
    paths = source.tree.paths_below(source.tree.require_inside(source.path))
    if not paths:
        raise BrokenSourceError(
            f"The directory {source.path} does not exist in {text(source.settings, 'repoURL')}.",
            "Fix the source's path or revision.",
        )
    if source.type is SourceType.DIRECTORY and source.options.get("recurse"):
        for submodule in sorted(source.tree.submodules.intersection(paths)):
            source.tree.require_inside(submodule)


def _names_chart(settings: Mapping[str, Any]) -> bool:
    return bool(settings.get("chart")) and not text(settings, "repoURL").startswith("oci://")


def _path_of(settings: Mapping[str, Any]) -> str:
    return "." if _names_chart(settings) else posixpath.normpath(text(settings, "path").lstrip("/"))


@contextmanager
def _plugin_errors(*, replaces_plugin: bool) -> Iterator[None]:
    """Do not call a source broken if it fails without its plugin, because it may work in Argo CD."""
    try:
        yield
    except BrokenSourceError as error:
        if not replaces_plugin:
            raise
        remedy = "Fix the source, or review it manually if it works with its plugin."
        raise NotRenderedError(error.reason, remedy) from error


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
    if not path_checks.exists(root / ".git"):
        return
    for path in (cache, *filter(Path.is_symlink, cache.parents)):
        if not path_checks.is_dir(path.parent) or not path.parent.resolve().is_relative_to(root.resolve()):
            continue
        if run_git(path.parent, "--literal-pathspecs", "ls-files", "--", path.name).stdout:
            raise UserError(
                f"{path}: Git tracks files in the cache directory, so its entries cannot be trusted; "
                "remove them from Git, or set NOVACRON_CACHE_DIR to a directory outside the repository"
            )
