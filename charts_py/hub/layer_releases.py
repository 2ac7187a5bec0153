"""Find the release behind the commit of each region, which is often another team's later commit."""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path

from charts_py.contract.grouping import group_by
from charts_py.contract.repository import application_directories, layer_directory
from charts_py.hub.commits import COMMIT
from charts_py.hub.progress import Rollout
from charts_py.inputs.git import find_git_root, shallow_advice, start_git


def with_releases(root: Path, rollouts: Sequence[Rollout]) -> list[Rollout]:
    """Return the rollouts with the releases that this clone has. Git runs once for each distinct commit."""
    if find_git_root(root) is None:
        return list(rollouts)

    directories, commits = {}, {}
    for rollout in rollouts:
        environment, layer = rollout.identity
        for region in rollout.regions:
            if COMMIT.fullmatch(region.applied) and not region.is_add_on:
                directories[region.name] = layer_directory(environment, region.region, layer)
                commits[directories[region.name]] = region.applied

    is_shallow = bool(shallow_advice(root))
    changes: dict[str, str] = {}
    for commit, group in group_by(commits, commits.__getitem__).items():
        changes |= _last_changes(root, commit, group, is_shallow=is_shallow)
    releases = {name: changes[directory] for name, directory in directories.items() if directory in changes}
    return [replace(rollout, releases=releases) for rollout in rollouts]


def _last_changes(root: Path, tip: str, directories: Collection[str], *, is_shallow: bool) -> dict[str, str]:
    # The oldest commit of a shallow clone appears to add every file.
    options = ["--first-parent", "-m", "--min-parents=1" if is_shallow else "--root", "--format=%H"]
    options += ["--name-only", "--no-renames", "--relative", "--no-show-signature"]
    changes: dict[str, str] = {}
    remaining = set(directories)
    commit = tip
    with start_git(root, "-c", "log.follow=false", "log", *options, tip, "--", *directories) as process:
        for line in process.stdout or ():
            entry = os.fsdecode(line).strip('"\n')
            if COMMIT.fullmatch(entry):
                commit = entry
            for directory in remaining.intersection(application_directories(entry)):
                changes[directory] = commit
                remaining.remove(directory)
            if not remaining:
                break
        process.kill()
    return changes
