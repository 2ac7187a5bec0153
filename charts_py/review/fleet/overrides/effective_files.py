"""Replace the files of overridden and held Applications with those of the commits that they run.

The diff assumes that a region had synced the branch when its override or its hold began.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from charts_py.contract.grouping import group_by
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.git import git_paths, read_at_commit
from charts_py.review.fleet.overrides.commits import Transition
from charts_py.review.fleet.overrides.pins import directory_among


@dataclass(frozen=True, kw_only=True)
class EffectiveFiles:
    applied: list[ChangedFile] = field(default_factory=list)
    """The change as the clusters receive it."""
    pinned_contents: dict[str, bytes | None] = field(default_factory=dict)
    """What Argo CD syncs after the change, in place of these files of the working tree."""
    kept: dict[str, Transition] = field(default_factory=dict)
    """The paths of the files whose change in Git does not reach their region."""


def effective_files(
    root: Path, base: str, files: Sequence[ChangedFile], transitions: Mapping[str, Transition]
) -> EffectiveFiles:
    """`files` are the changed files, and the unchanged files of layers that move to another cluster."""
    old_commits = {directory: each.old_commit for directory, each in transitions.items()}
    new_commits = {directory: each.new_commit for directory, each in transitions.items() if each.new_commit}
    old_contents = _differences_from_base(root, base, old_commits)
    new_contents = _differences_from_base(root, base, new_commits)

    listed = {file.path for file in files}
    unlisted = sorted({*old_contents, *new_contents} - listed)
    candidates = list(files)
    for path, content in zip(unlisted, read_at_commit(root, base, unlisted), strict=True):
        candidates.append(ChangedFile(path=path, old=content, new=content))

    result = EffectiveFiles()
    for file in candidates:
        old, new = old_contents.get(file.path, file.old), file.new
        moves = file.path in listed and file.old == file.new

        if pinned := transitions.get(directory_among(file.path, new_commits)):
            new = new_contents.get(file.path, file.old)
            result.pinned_contents[file.path] = new
            # A rollout skips a held Application altogether, so it does not even move to another cluster.
            is_held = bool(pinned.new_pin.held_by)
            moves = moves and not is_held
            if file.path in listed and (is_held or new != file.new):
                result.kept[file.path] = pinned

        if old != new or moves:
            result.applied.append(ChangedFile(path=file.path, old=old, new=new))
    return result


def _differences_from_base(root: Path, base: str, commits: Mapping[str, str]) -> dict[str, bytes | None]:
    """Return the files of each directory at its commit, except those that are the same at the base."""
    contents: dict[str, bytes | None] = {}
    for commit, directories in group_by(commits, lambda directory: commits[directory]).items():
        if commit != base:
            options = ("--name-only", "--no-renames", "--relative")
            paths = git_paths(root, "diff", *options, base, commit, "--", *directories)
            contents.update(zip(paths, read_at_commit(root, commit, paths), strict=True))
    return contents
