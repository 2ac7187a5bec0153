"""Read the generated files of the commits that the clusters may still run.

Commits are read instead of the working tree, so that an object that is generated and removed again between
two commits leaves no trace. Outside a Git repository, the files on disk stand in for the last commit.
"""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, FORGOTTEN_FILE, GENERATED, is_moved_copy, path_in_region
from charts_py.generated_files.argocd_files import is_argocd_file, parse_deployed
from charts_py.inputs import git
from charts_py.inputs.documents import parse_objects
from charts_py.output.canonical import provenance_header
from charts_py.output.file_names import identity_of_file
from charts_py.resources.argocd.deployed import HUB, Deployed, combined
from charts_py.resources.argocd.projects import Grants

_FORGOTTEN_PATH: Final = f"{ARGOCD}/{FORGOTTEN_FILE}"
_COUNT: Final = re.compile(rb"^\d{1,9}(?=\s*$)", re.MULTILINE)

_Reader = Callable[[Sequence[str]], Sequence[bytes | None]]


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

    def objects(self, paths: Sequence[str]) -> Iterator[tuple[str, Manifest]]:
        """Yield the objects in these files, each with a description that names it and its file."""
        for path, content in zip(paths, self.read(paths) if paths else (), strict=True):
            manifests = parse_objects(content) if path.endswith(".yaml") else None
            for identity, manifest in (manifests or {}).items():
                yield f"{identity} ({path})", manifest


@dataclass(frozen=True, kw_only=True)
class Committed:
    """What the clusters may run when the next commit reaches them."""

    deployed: Deployed = field(default_factory=Deployed)
    paths: Collection[str] = ()
    """The files in `generated/` of any version."""
    forgotten: int = 0
    """The count in the next commit's `FORGOTTEN_FILE`."""
    replaced: Sequence[Version] = ()
    """The versions that the next commit replaces: its parents, and its merge bases."""
    last_removed: Version | None = None
    """The parent of the last commit, with only the files that the last commit removed."""


def read_committed(root: Path, branches: Collection[str], *, forget_removed: bool = False) -> Committed:
    """Read the last commit, its parent, and its merge base with the `branches` that Argo CD syncs.

    The earlier commits matter, because reverts and merge conflicts restore an `argocd/` that lacks their
    records. With `forget_removed`, omit the records of what those branches have already removed.
    """
    root = root.absolute()
    commits = _parent_commits(root)
    if commits == []:
        return Committed()
    latest = [_read_commit(root, commit) for commit in reversed(commits)] if commits else [_read_disk(root)]
    base_commits = sorted(set(_merge_bases(root, branches)).difference(commits)) if commits else []
    bases = [_read_commit(root, commit) for commit in base_commits]
    counts = [version.forgotten for version in latest if version.forgotten is not None]
    count = max(counts, default=0)
    # Until `--forget-removed` is committed or discarded, its count is in the working tree.
    is_pending = bool(counts) and _count(_read_files(root, [_FORGOTTEN_PATH])[0]) == count + 1
    earlier, last_removed = list(bases), None
    forgets = forget_removed or is_pending
    if forgets:
        count += 1
        latest = [without_removed(version) for version in latest]
    # What version 3.1.0 has removed is not added, so that the upgrade deletes nothing.
    if any(map(_is_from_old_version, latest)):
        earlier = []
    elif commits and not forgets:
        for commit in git.existing_commits(root, ["HEAD^"]):
            parent = _read_commit(root, commit)
            earlier.append(parent)
            last_removed = replace(parent, paths=set(parent.paths).difference(latest[-1].paths))
    records = [
        version if version.forgotten == count else without_removed(version)
        for version in earlier
        if not _is_from_old_version(version)
    ]
    return Committed(
        deployed=combined(version.deployed for version in (*records, *latest)),
        paths={path for version in (*records, *latest) for path in version.paths},
        forgotten=count,
        replaced=[*bases, *latest],
        last_removed=last_removed,
    )


def forgotten_text(committed: Committed) -> bytes:
    """Return the content of `FORGOTTEN_FILE`."""
    description = "How often `novacron synth --forget-removed` has run:"
    return f"# {provenance_header('fleet/')}\n# {description}\n{committed.forgotten}\n".encode()


def _count(content: bytes | None) -> int | None:
    """Parse `FORGOTTEN_FILE`. After a merge conflict, it has the counts of both branches."""
    return max(map(int, _COUNT.findall(content or b"")), default=None)


def _parent_commits(root: Path) -> list[str] | None:
    """Return the parents of the next commit, or None if Git cannot read a repository at `root`."""
    with contextlib.suppress(UserError):
        return git.existing_commits(root, ["HEAD", "MERGE_HEAD"])
    return None


def _merge_bases(root: Path, branches: Collection[str]) -> Iterator[str]:
    """Yield the merge base of HEAD with each branch that this clone has, preferring the remote branch."""
    for branch in sorted(branches):
        for ref in (f"{branch}@{{upstream}}", f"origin/{branch}", branch):
            result = git.run_git(root, "merge-base", "--", "HEAD", ref)
            if result.returncode == 0:
                yield result.stdout.decode().strip()
                break


@lru_cache(maxsize=4)
def _read_commit(root: Path, commit: str) -> Version:
    """Read a commit. `root` is absolute. The cache serves `--watch`, because a commit never changes."""
    listed = git.git_paths(root, "ls-tree", "-r", "--name-only", commit, "--", GENERATED, ARGOCD)
    read = partial(git.read_at_commit, root, commit)
    return _parsed(listed, {path for path in listed if path.startswith(f"{GENERATED}/")}, read)


def _parsed(listed: Iterable[str], generated: Collection[str], read: _Reader) -> Version:
    paths = list(filter(is_argocd_file, listed))
    forgotten, *contents = read([_FORGOTTEN_PATH, *paths])
    files = {path: content for path, content in zip(paths, contents, strict=True) if content is not None}
    return Version(deployed=parse_deployed(files), paths=generated, read=read, forgotten=_count(forgotten))


def _is_from_old_version(version: Version) -> bool:
    return not all(application.prunes_removed for application in version.deployed.applications.values())


def _read_disk(root: Path) -> Version:
    def listed(directory: str) -> list[str]:
        paths = []
        for parent, directories, files in os.walk(root / directory):
            prefix = Path(parent).relative_to(root).as_posix()
            paths += [f"{prefix}/{name}" for name in (*directories, *files) if "." in name]
        return paths

    version = _parsed(listed(ARGOCD), (), partial(_read_files, root))
    return replace(version, paths=listed(GENERATED)) if version.deployed.applications else version


def _read_files(root: Path, paths: Sequence[str]) -> list[bytes | None]:
    try:
        return [git.read_file(root / path) for path in paths]
    except OSError as error:
        raise UserError(f"{error.filename}: cannot be read: {error.strerror}") from error


def without_removed(version: Version) -> Version:
    """Return only the Applications and grants that the committed objects need.

    An object that the next commit removes is among them, so Argo CD can still prune it.
    """
    deployed = version.deployed
    objects: dict[str, list[ObjectId]] = {}
    paths = [path for path in version.paths if not is_moved_copy(path)]
    for path in paths:
        directory, identity = deployed.directory_of(path), identity_of_file(path)
        if directory is not None and identity is not None:
            objects.setdefault(directory, []).append(identity)
    projects: dict[tuple[str, str], Grants] = {}
    for directory, identities in objects.items():
        application = deployed.applications[directory]
        key = application.instance, application.project
        needed = Grants.of_objects(application.destination, identities) & deployed.grants(*key)
        projects[key] = projects.get(key, Grants()) | needed
    for directory, application in deployed.applications.items():
        layer = path_in_region(directory)
        if application.rollout_wave is not None or names.is_chart_layer(layer):
            projects[HUB, names.rollout_project(layer.partition("/")[0])] = Grants()
    needed_by_objects = Deployed(
        applications={
            directory: replace(deployed.applications[directory], handovers=frozenset())
            for directory in objects
        },
        add_ons={name: add_on for name, add_on in deployed.add_ons.items() if not add_on.is_emptied},
        projects=projects,
    )
    return replace(version, deployed=needed_by_objects, paths=paths)
