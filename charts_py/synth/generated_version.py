"""Read one version of the generated files, from a commit or from the disk."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Final, NamedTuple

from charts_py.contract import path_checks
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, FORGOTTEN_FILE, GENERATED
from charts_py.generated_files.argocd_files import is_argocd_file, parse_deployed
from charts_py.inputs import git
from charts_py.inputs.documents import parse_objects
from charts_py.output.ownership import identifies_itself
from charts_py.resources.argocd.deployed import Deployed

_FORGOTTEN_PATH: Final = f"{ARGOCD}/{FORGOTTEN_FILE}"
_COUNT: Final = re.compile(rb"^\d{1,9}(?=\s*$)", re.MULTILINE)
_MAX_CACHED_COMMITS: Final = 256
"""Each override can have its own commit, and several steps read it. The limit bounds a `--watch` session."""
_ARGOCD_BLOBS: Final[dict[str, bytes | None]] = {}
"""The files of `argocd/` that Git has returned, by object ID."""

_Reader = Callable[[Sequence[str]], Sequence[bytes | None]]


class StoredObject(NamedTuple):
    path: str
    content: bytes
    manifest: Manifest


@dataclass(frozen=True, kw_only=True)
class Version:
    """The generated files of one commit."""

    deployed: Deployed
    paths: Collection[str]
    """The files in `generated/`, relative to the fleet's root."""
    read: _Reader
    """Returns the content of each of these files, or None for a file that does not exist."""
    forgotten: int | None
    """The count in `FORGOTTEN_FILE`, which 3.2.0 did not write."""

    @property
    def records_removals(self) -> bool:
        """Whether it keeps removed objects prunable, which 3.1.0 and earlier versions did not."""
        return all(application.prunes_removed for application in self.deployed.applications.values())

    def objects(self, paths: Sequence[str]) -> Iterator[tuple[str, Manifest]]:
        """Yield the objects in these files, each with a description that names it and its file."""
        for path, _, manifest in self._objects(paths):
            yield f"{ObjectId.of(manifest)} ({path})", manifest

    def generated_objects(self, paths: Iterable[str]) -> list[StoredObject]:
        """Return the objects in those of these files that NovaCron wrote, ordered by path."""
        return [each for each in self._objects(sorted(paths)) if identifies_itself(each.path, each.content)]

    def _objects(self, paths: Sequence[str]) -> Iterator[StoredObject]:
        paths = [path for path in paths if path.endswith(".yaml")]
        for path, content in zip(paths, self.read(paths) if paths else (), strict=True):
            for manifest in (parse_objects(content) or {}).values():
                yield StoredObject(path, content or b"", manifest)


@lru_cache(maxsize=_MAX_CACHED_COMMITS)
def read_commit(root: Path, commit: str) -> Version:
    """Read a commit. `root` is absolute. The result is cached, because a commit never changes."""
    ids = git.object_ids(root, commit, [GENERATED, ARGOCD])
    version = _read_argocd(ids, lambda paths: _read_shared(root, [ids.get(path) for path in paths]))
    paths = {sys.intern(path) for path in ids if path.startswith(f"{GENERATED}/")}
    return replace(version, paths=paths, read=partial(git.read_at_commit, root, commit))


def _read_shared(root: Path, ids: Sequence[str | None]) -> list[bytes | None]:
    """Return the content of these objects. Commits share most files, so Git reads only the new ones."""
    if unread := [each for each in dict.fromkeys(ids) if each and _ARGOCD_BLOBS.get(each) is None]:
        _ARGOCD_BLOBS.update(zip(unread, git.read_blobs(root, unread), strict=True))
    return [_ARGOCD_BLOBS[each] if each else None for each in ids]


def read_disk(root: Path) -> Version:
    version = _read_argocd(path_checks.paths_with_extension(root, ARGOCD), partial(_read_files, root))
    if not version.deployed.applications:
        return version  # No Application has deployed the files in `generated/`.
    return replace(version, paths=path_checks.paths_with_extension(root, GENERATED))


def read_regions_on_disk(root: Path, regions: Iterable[str]) -> Version:
    """Return the working tree's files of these regions, each given as `ENVIRONMENT/REGION`."""
    paths = [
        path for region in regions for path in path_checks.paths_with_extension(root, f"{GENERATED}/{region}")
    ]
    return Version(deployed=Deployed(), paths=paths, read=partial(_read_files, root), forgotten=None)


def forgotten_on_disk(root: Path) -> int | None:
    """Return the count in the working tree's `FORGOTTEN_FILE`, or None if there is none."""
    (content,) = _read_files(root, [_FORGOTTEN_PATH])
    return _parse_count(content)


def _read_argocd(paths: Iterable[str], read: _Reader) -> Version:
    """Return a version with the Argo CD files among `paths`, and without the files of `generated/`."""
    argocd_paths = list(filter(is_argocd_file, paths))
    forgotten, *contents = read([_FORGOTTEN_PATH, *argocd_paths])

    files = {}
    for path, content in zip(argocd_paths, contents, strict=True):
        if content is not None:
            files[path] = content
    return Version(deployed=parse_deployed(files), paths=(), read=read, forgotten=_parse_count(forgotten))


def _parse_count(content: bytes | None) -> int | None:
    """Parse `FORGOTTEN_FILE`. After a merge conflict, it has the counts of both branches."""
    return max(map(int, _COUNT.findall(content or b"")), default=None)


def _read_files(root: Path, paths: Sequence[str]) -> list[bytes | None]:
    try:
        return [git.read_file(root / path) for path in paths]
    except OSError as error:
        raise UserError(f"{error.filename}: cannot be read: {error.strerror}") from error
