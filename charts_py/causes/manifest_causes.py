"""Trace a change to one of the user's objects back to `fleet/manifests/` and `fleet/images/`.

The readers of those files are imported on demand, because they take longer to load than a small review.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cache, cached_property
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.finding import Cause
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import MissingToolError
from charts_py.fleet.raw_file import RawFleetFile
from charts_py.fleet.shared_file import environment_files
from charts_py.inputs.documents import is_manifest_file
from charts_py.inputs.git import read_file
from charts_py.inputs.kustomizations import FILE_NAMES, find_references, read_regular_file
from charts_py.review.fleet.locations import is_user_manifest
from charts_py.review.model import Verdict
lazy from charts_py.causes.manifest_lines import documents_by_key, edited_images, edited_lines
lazy from charts_py.fleet.custom_manifests import origin_lookup


class ManifestCauses:
    """The changed custom manifests, kustomize inputs and image files of a fleet."""

    def __init__(
        self,
        root: Path,
        paths: Iterable[str],
        read_at_base: Callable[[str], bytes | None],
        fleet_file: Callable[[str], RawFleetFile | None],
    ) -> None:
        """Take the changed source files, a reader of their old content, and a reader of fleet files."""
        self._root, self._read_at_base, self._fleet_file = root, read_at_base, fleet_file
        self._paths = dict.fromkeys(paths)
        self._read = cache(lambda path: read_file(root / path))
        self._changed_kustomizations = [path for path in self._paths if Path(path).name in FILE_NAMES]
        self._edited_sources = cache(self._find_edited_sources)
        self._kustomize_inputs = cache(self._find_kustomize_inputs)
        self._all_kustomize_inputs = cache(self._find_all_kustomize_inputs)

    def lines(self, verdict: Verdict, file: str, environment: str, region: str) -> list[Cause | str]:
        """Return the edited lines or files behind a generated file that comes from a custom manifest."""
        if not is_user_manifest(file):
            return []
        origin = self._origin(environment, region, verdict.object) if verdict.new else None
        if origin is not None and Path(origin).name not in FILE_NAMES:
            if origin in self._paths:
                return list(self._edited_lines([origin], verdict))
            # A new symbolic link can add the objects of an unchanged file.
            return [] if verdict.old else list(self._changed_links)
        # The object is removed or comes from a kustomization, so any edited input may define it.
        inputs = self._kustomize_inputs(origin) if origin else self._edited_sources(environment, region)
        lines = self._edited_lines(filter(inputs.__contains__, self._files_with(verdict.object)), verdict)
        causes: list[Cause | str] = [line for line in lines if verdict.new or line.path == "removed"]
        # Kustomize does not say which input changed an object, unless the input names the object.
        if causes:
            unnamed = [path for path in self._changed_kustomizations if path in inputs]
        else:
            unnamed = list(inputs if origin else self._all_kustomize_inputs(environment, region))
        return [*causes, *map(self._name, unnamed)]

    def _files_with(self, identity: ObjectId) -> list[str]:
        """Return the changed files of which either version may define an object."""
        index = self._files_by_document
        return sorted({*index.get((identity.kind, identity.name), ()), *index.get((identity.kind, None), ())})

    @cached_property
    def _files_by_document(self) -> dict[tuple[str, str | None], list[str]]:
        index: dict[tuple[str, str | None], list[str]] = {}
        for path in filter(is_manifest_file, self._paths):
            for content in filter(None, (self._read_at_base(path), self._read(path))):
                for key in documents_by_key(content):
                    index.setdefault(key, []).append(path)
        return index

    def _find_edited_sources(self, environment: str, region: str) -> Collection[str]:
        """Return the changed files, except for the manifests of other environments and regions."""
        others = tuple(self._other_scopes(environment, region))
        return dict.fromkeys(path for path in self._paths if not path.startswith(others))

    def _find_kustomize_inputs(self, kustomization: str) -> Collection[str]:
        """Return the changed files that a kustomization reads."""
        root = self._root.resolve()
        references = find_references(str((root / kustomization).parent), read_regular_file, os.path.realpath)
        return dict.fromkeys(path for path in sorted(self._paths) if references.include(f"{root}/{path}"))

    def _find_all_kustomize_inputs(self, environment: str, region: str) -> list[str]:
        """Return the changed files that any kustomization of a region reads, or that were one."""
        others = tuple(self._other_scopes(environment, region))
        inputs = {path for path in self._edited_sources(environment, region) if Path(path).name in FILE_NAMES}
        for file in path_checks.rglob(self._root / "fleet/manifests", "[Kk]ustomization*"):
            path = file.relative_to(self._root).as_posix()
            if file.name in FILE_NAMES and not path.startswith(others):
                inputs.update(self._kustomize_inputs(path))
        return sorted(inputs)

    def _edited_lines(self, paths: Iterable[str], verdict: Verdict) -> Iterator[Cause]:
        for path in paths:
            old, new = self._read_at_base(path) if verdict.old else None, self._read(path)
            yield from edited_lines(self._name(path), old, new, verdict.object)

    def _origin(self, environment: str, region: str, identity: ObjectId) -> str | None:
        """Return the file that defines one of the user's objects.

        The path is relative to the root, with symlinks resolved.
        """
        try:
            location = self._manifest_locations(environment, region).get(identity)
        except MissingToolError:
            return None
        return os.path.relpath(Path(location[0]).resolve(), self._root.resolve()) if location else None

    def _other_scopes(self, environment: str, region: str) -> list[str]:
        file = self._fleet_file(environment)
        fleet_files = environment_files(self._root / "fleet")
        environments = {path.stem for path in fleet_files} - {environment}
        regions = {f"{environment}/{name}" for name in (file.regions if file else ()) if name != region}
        return [f"fleet/manifests/{name}/" for name in (*environments, *regions)]

    def image_entries(self, verdict: Verdict, environment: str) -> list[Cause | str]:
        """Return the edited entries in `fleet/images/` whose image the object gains or loses."""
        path = f"fleet/images/{verdict.object.namespace}/{environment}.yaml"
        if path not in self._paths or not verdict.changes:
            return []
        return list(edited_images(self._name(path), self._read_at_base(path), self._read(path), verdict))

    @cached_property
    def _changed_links(self) -> list[str]:
        in_manifests = (self._name(path) for path in self._paths if path.startswith("fleet/manifests/"))
        return [name for name in in_manifests if path_checks.is_symlink(Path(name))]

    @cached_property
    def _manifest_locations(self) -> Callable[[str, str], Mapping[ObjectId, tuple[str, int]]]:
        return cache(origin_lookup(self._root / "fleet"))

    def _name(self, path: str) -> str:
        return os.path.normpath(self._root / path)
