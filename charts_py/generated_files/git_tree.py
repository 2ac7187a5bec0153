"""Read the generated files that differ between a Git commit and the working tree. Nothing is written."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, GENERATED
from charts_py.inputs.documents import is_manifest_file, parse_objects
from charts_py.inputs.git import read_at_commit, read_file, read_output, start_git

_OUTPUT_DIRS: Final = (GENERATED, ARGOCD)


@dataclass(frozen=True, kw_only=True)
class ChangedFile:
    """Both versions of a generated file.

    `old` or `new` is None if the file does not exist in that version.
    """

    path: str
    """Relative to the root of the fleet repository."""
    old: bytes | None
    new: bytes | None


class GitComparison:
    """Compares a commit with the working tree. Git runs in the background until the result is needed."""

    def __init__(self, root: Path, base: str) -> None:
        self._root = root
        self._base = base
        existing_dirs = [directory for directory in _OUTPUT_DIRS if path_checks.exists(root / directory)]
        list_changed = ("diff", "--name-only", "--no-renames", "--relative", "-z", base, "--", ".")
        list_untracked = ("ls-files", "--others", "--exclude-standard", "-z", "--", *existing_dirs, "fleet")
        self._processes = [start_git(root, *args) for args in (list_changed, list_untracked)]

    @cached_property
    def paths(self) -> list[str]:
        """Every file below the root that differs, including untracked sources and manifests."""
        return sorted(
            {path for process in self._processes for path in read_output(process).split("\0") if path}
        )

    def files(self) -> list[ChangedFile]:
        """Return the files in `generated/` and `argocd/` that differ."""
        paths = [path for path in self.paths if path.partition("/")[0] in _OUTPUT_DIRS]
        if not paths and not any(path_checks.is_dir(self._root / name) for name in ("fleet", *_OUTPUT_DIRS)):
            raise UserError(
                f"{self._root.absolute()} contains neither fleet/ nor {GENERATED}/; run novacron diff in the "
                "directory that contains them, or pass that directory with --root. To review manifests from "
                "another tool, pass their directory with --directory"
            )
        before = read_at_commit(self._root, self._base, paths)
        distinct: dict[bytes | None, bytes | None] = {}  # most files are equal in all regions
        files = []
        for path, old in zip(paths, before, strict=True):
            new = read_file(f"{self._root}/{path}")
            files.append(ChangedFile(path=path, old=old, new=distinct.setdefault(new, new)))
        return files


class WorkingTree:
    """Reads unchanged objects from `generated/` on demand."""

    def __init__(self, root: Path, planned: Mapping[str, bytes | None] | None = None) -> None:
        """The `planned` content of a file replaces the one on disk. None stands for a deletion."""
        self._root = root
        self._planned = {str(root / path): content for path, content in (planned or {}).items()}
        self._files_by_kind = cache(self._list_files)
        self._copies = cache(self._find_copies)

    def clusters(self) -> list[str]:
        directories = path_checks.glob(self._root / GENERATED, "*/*/")
        return sorted(f"{directory.parent.name}/{directory.name}" for directory in directories)

    def kinds(self, cluster: str) -> list[str]:
        return list(self._files_by_kind(cluster))

    def of_kind(self, cluster: str, kind: str) -> list[Manifest]:
        """Return the objects of a kind in a region. Files that cannot be parsed are skipped."""
        manifests: list[Manifest] = []
        for file in self._files_by_kind(cluster).get(kind, ()):
            manifests += (parse_objects(self._read("/".join(file))) or {}).values()
        return manifests

    def in_directory(self, directory: str) -> Iterator[Manifest]:
        """Yield the objects in and below a directory. Files that cannot be parsed are skipped."""
        for path in sorted(self._paths_below(self._root / directory)):
            if is_manifest_file(path):
                yield from (parse_objects(self._read(path)) or {}).values()

    def _read(self, path: str) -> bytes | None:
        return self._planned[path] if path in self._planned else read_file(path)

    def _paths_below(self, top: Path) -> set[str]:
        prefix = f"{top}/"
        paths = {path for path in self._planned if path.startswith(prefix)}
        for directory, _, names in path_checks.walk(top):
            paths.update(f"{directory}/{name}" for name in names)
        return paths

    def _list_files(self, cluster: str) -> dict[str, list[list[str]]]:
        """Return the path segments of a region's manifests, sorted, by the kind that starts the file name."""
        paths = self._paths_below(self._root / GENERATED / cluster)
        files = [path.split("/") for path in paths if path.endswith(".yaml")]
        return group_by(sorted(files), lambda file: file[-1].partition(".")[0].partition("_")[0])

    def copies(self, path: str) -> Iterator[str]:
        """Yield the files in other regions of the environment that have the same name and content."""
        top, *segments = path.split("/", 3)
        if top != GENERATED or len(segments) < 3:
            return
        environment, region, relative_path = segments
        for other in self._copies(environment, relative_path).get(region, ()):
            if other != region:
                yield f"{GENERATED}/{environment}/{other}/{relative_path}"

    def _find_copies(self, environment: str, relative_path: str) -> dict[str, list[str]]:
        """Return, for each region that has a file, all regions in which the file has the same content."""
        by_content: dict[bytes, list[str]] = {}
        by_region = {}
        for region in sorted(path_checks.glob(self._root / GENERATED / environment, "*/")):
            content = self._read(f"{region}/{relative_path}")
            if content is not None:
                by_region[region.name] = by_content.setdefault(content, [])
                by_region[region.name].append(region.name)
        return by_region
