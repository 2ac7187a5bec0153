"""Find the inputs of a run that are outside `fleet/`: the state of Git, and what kustomizations refer to."""

from __future__ import annotations

import os
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from charts_py.contract.program.user_error import UserError
from charts_py.inputs.git import git_output, run_git
from charts_py.inputs.kustomizations import FILE_NAMES, find_references, read_regular_file
from charts_py.watch.snapshot import Watch


class GitFiles(NamedTuple):
    watches: frozenset[Watch] = frozenset()
    """The files that decide which commits a run reads, and how."""
    lock: Path | None = None
    """The file that exists while Git changes the working tree."""


def git_files(root: Path) -> GitFiles:
    """Return the files of the Git repository around `root`. They change with the branch."""
    watches = {Watch("file", str(directory / ".git")) for directory in (root, *root.parents)}
    try:
        branch = os.fsdecode(run_git(root, "symbolic-ref", "--quiet", "HEAD").stdout).split()
        arguments = []
        for name in ("index.lock", "HEAD", "MERGE_HEAD", "packed-refs", "reftable/tables.list", *branch):
            arguments += ["--git-path", name]
        located = git_output(root, "rev-parse", *arguments)
    except UserError, OSError:
        return GitFiles(frozenset(watches))
    lock, *files = (root / line for line in located.splitlines())
    watches.update(Watch("file", os.path.normpath(file)) for file in files)
    return GitFiles(frozenset(watches), lock)


def kustomization_inputs(paths: Collection[str]) -> set[Watch]:
    """Return what the kustomizations among the watched `paths` refer to, and what is not yet watched."""
    watches: set[Watch] = set()
    for path in paths:
        directory, _, name = path.rpartition("/")
        if name not in FILE_NAMES:
            continue
        references = find_references(directory, read_regular_file, os.path.realpath)
        watches.update(Watch("file", file) for file in references.kustomizations)
        # A base without a kustomization is among the files, and it can get one later.
        watches.update(Watch("tree", each) for each in references.files | references.chart_directories)
    return {watch for watch in watches if watch.path not in paths}
