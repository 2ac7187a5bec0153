"""Find the inputs of a run that are outside `fleet/`: the state of Git, and what kustomizations refer to."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import yaml

from charts_py.contract.program.user_error import UserError
from charts_py.fleet import kustomize
from charts_py.inputs.git import run_git
from charts_py.synth.committed import FORGOTTEN_FILE
from charts_py.watch.snapshot import Watch


class GitFiles(NamedTuple):
    watches: frozenset[Watch] = frozenset()
    """The files that decide which commits a run reads, and how."""
    lock: Path | None = None
    """The file that exists while Git changes the working tree."""


def git_files(root: Path) -> GitFiles:
    """Return the files of the Git repository around `root`. They change with the branch."""
    watches = {Watch("file", str(directory / ".git")) for directory in (root, *root.parents)}
    watches.add(Watch("file", str(root / FORGOTTEN_FILE)))
    try:
        branch = os.fsdecode(run_git(root, "symbolic-ref", "--quiet", "HEAD").stdout).split()
        arguments = []
        for name in ("index.lock", "HEAD", "MERGE_HEAD", "packed-refs", "reftable/tables.list", *branch):
            arguments += ["--git-path", name]
        located = run_git(root, "rev-parse", *arguments)
    except (UserError, OSError):
        return GitFiles(frozenset(watches))
    if located.returncode != 0:
        return GitFiles(frozenset(watches))
    lock, *files = (root / line for line in os.fsdecode(located.stdout).splitlines())
    watches.update(Watch("file", os.path.normpath(file)) for file in files)
    return GitFiles(frozenset(watches), lock)


def kustomization_inputs(paths: Iterable[str]) -> set[Watch]:
    """Return the bases and files that the kustomizations among `paths` refer to, directly or through others.

    Kustomize has many fields for paths. Any value that leaves the kustomization's directory counts as one.
    """
    pending = [Path(path) for path in paths if path.endswith(kustomize.FILE_NAMES)]
    visited: set[Path] = set()
    watches: set[Watch] = set()
    while pending:
        file = pending.pop()
        directory = Path(os.path.realpath(file.parent))
        if directory in visited or not os.path.isfile(file):  # noqa: PTH113 - never raises an error
            continue
        visited.add(directory)
        for value in _scalars(file):
            target = os.path.normpath(directory / value)
            if value.startswith("..") or "/../" in value:
                watches.add(Watch("tree", target))
            if not value.startswith("/"):
                pending += [Path(target, name) for name in kustomize.FILE_NAMES]
    return watches


def _scalars(file: Path) -> Iterator[str]:
    """Yield the scalars of a YAML file up to its first error, which the run reports."""
    try:
        for event in yaml.parse(file.read_bytes(), yaml.CSafeLoader):
            if isinstance(event, yaml.ScalarEvent) and "\0" not in event.value:
                yield event.value
    except (OSError, yaml.YAMLError):
        return
