"""Read the generated files of the last commit, which show what the clusters may still run.

The commit is read instead of the working tree, so that an object that is generated and removed again between
two commits leaves no trace. Outside a Git repository, the files on disk stand in for the commit.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Final

from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, GENERATED, STATE, is_moved_copy
from charts_py.generated_files import git_tree
from charts_py.generated_files.argocd_files import is_argocd_file, parse_deployed
from charts_py.inputs import git
from charts_py.output.file_names import identity_of_file
from charts_py.resources.argocd.deployed import Deployed, combined
from charts_py.resources.argocd.projects import Grants
from charts_py.synth.cache import write_cache_file

FORGOTTEN_FILE: Final = f"{STATE}/forget-removed"
"""Names the commit on top of which `--forget-removed` ran, so that later runs agree until it is committed."""


@dataclass(frozen=True, kw_only=True)
class Committed:
    """The generated files of the last commit, or of both parents during a merge."""

    deployed: Deployed = field(default_factory=Deployed)
    paths: Collection[str] = ()
    """The files in `generated/`, relative to the fleet's root."""
    read: Callable[[Sequence[str]], Sequence[bytes | None]] = lambda paths: [None] * len(paths)
    """Returns the content of each of these files, or None for a file that does not exist."""


def read_committed(root: Path, *, forget_removed: bool = False) -> Committed:
    """Return the committed files. With `forget_removed`, omit what earlier commits have already removed."""
    commits = _parent_commits(root)
    if commits is None:
        committed = _read_disk(root)
        return without_removed(committed) if forget_removed else committed
    root = root.absolute()
    if not commits:
        return Committed()
    committed = _combined([_read_commit(root, commit) for commit in reversed(commits)])
    if forget_removed or git.read_file(root / FORGOTTEN_FILE) == _commit_list(commits):
        return without_removed(committed)
    return _with_reverted(root, committed)


def record_forgotten(root: Path) -> None:
    """Make every run forget what was removed, until the next commit."""
    commits = _parent_commits(root)
    if commits:
        write_cache_file(root / FORGOTTEN_FILE, _commit_list(commits))


def _commit_list(commits: Sequence[str]) -> bytes:
    return "".join(f"{commit}\n" for commit in commits).encode()


def _parent_commits(root: Path) -> list[str] | None:
    """Return the parents of the next commit, or None if Git cannot read a repository at `root`."""
    with contextlib.suppress(UserError):
        return git.existing_commits(root, ["HEAD", "MERGE_HEAD"])
    return None


@lru_cache(maxsize=3)
def _read_commit(root: Path, commit: str) -> Committed:
    """Read a commit. `root` is absolute. The cache serves `--watch`, because a commit never changes."""
    listed = git_tree.list_at_commit(root, commit)
    read = partial(git.read_at_commit, root, commit)
    argocd_paths = list(filter(is_argocd_file, listed))
    return Committed(
        deployed=parse_deployed(_existing(argocd_paths, read(argocd_paths))),
        paths={path for path in listed if path.startswith(f"{GENERATED}/")},
        read=read,
    )


def _combined(versions: Sequence[Committed]) -> Committed:
    """Return what any of the versions has. The content of files is that of the last one."""
    paths: set[str] = set()
    for version in versions:
        paths.update(version.paths)
    return replace(versions[-1], deployed=combined(version.deployed for version in versions), paths=paths)


def _with_reverted(root: Path, committed: Committed) -> Committed:
    """Add what Argo CD needs to prune the objects that the last commit itself removed.

    That commit normally has it already, but `git revert` restores the narrower `argocd/` of an earlier one.
    What a commit of version 3.1.0 removed is not added, so that the upgrade deletes nothing.
    """
    parents = git.existing_commits(root, ["HEAD^"])
    parent = _read_commit(root, parents[0]) if parents else Committed()
    if _is_from_old_version(parent) or _is_from_old_version(committed):
        return committed
    removed = replace(parent, paths=set(parent.paths).difference(committed.paths))
    return _combined([without_removed(removed), committed])


def _is_from_old_version(committed: Committed) -> bool:
    return not all(application.prunes_removed for application in committed.deployed.applications.values())


def _read_disk(root: Path) -> Committed:
    def listed(directory: str) -> list[str]:
        paths = []
        for parent, directories, files in os.walk(root / directory):
            prefix = Path(parent).relative_to(root).as_posix()
            paths += [f"{prefix}/{name}" for name in (*directories, *files) if "." in name]
        return paths

    def read(paths: Sequence[str]) -> list[bytes | None]:
        try:
            return [git.read_file(root / path) for path in paths]
        except OSError as error:
            raise UserError(f"{error.filename}: cannot be read: {error.strerror}") from error

    argocd_paths = list(filter(is_argocd_file, listed(ARGOCD)))
    deployed = parse_deployed(_existing(argocd_paths, read(argocd_paths)))
    return Committed(deployed=deployed, paths=listed(GENERATED) if deployed.applications else (), read=read)


def _existing(paths: Sequence[str], contents: Sequence[bytes | None]) -> Mapping[str, bytes]:
    return {path: content for path, content in zip(paths, contents, strict=True) if content is not None}


def without_removed(committed: Committed) -> Committed:
    """Return only the Applications and grants that the committed objects need.

    An object that the next commit removes is among them, so Argo CD can still prune it.
    """
    deployed = committed.deployed
    objects: dict[str, list[ObjectId]] = {}
    paths = [path for path in committed.paths if not is_moved_copy(path)]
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
    needed_by_objects = Deployed(
        applications={directory: deployed.applications[directory] for directory in objects},
        add_ons={name: add_on for name, add_on in deployed.add_ons.items() if not add_on.is_emptied},
        projects=projects,
    )
    return replace(committed, deployed=needed_by_objects, paths=paths)
