"""Read the waivers that a change adds, and apply them to its report."""

from __future__ import annotations

from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.finding import Severity
from charts_py.contract.repository import WAIVERS
from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.schema.load import load
from charts_py.fleet.problem import FleetError, file_problem
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.git import find_git_root, git_paths
from charts_py.review.model import Report
from charts_py.review.waivers import ChangeWaiver, with_change_waivers
lazy from charts_py.fleet.schema_problems import find_schema_problems


def with_waivers(report: Report, directory: Path, threshold: Severity) -> Report:
    """A waiver that the base commit has is spent, and is not even read. `directory` is in the repository."""
    root = find_git_root(directory.resolve()) or directory
    spent = set(git_paths(root, "ls-tree", "-r", "--name-only", report.base, "--", WAIVERS))
    present = {f"{WAIVERS}/{file.name}" for file in path_checks.glob(root / WAIVERS, "*.y*ml")}
    added = {path: _read_waiver(root, path) for path in sorted(present - spent)}
    return with_change_waivers(report, added, taken=spent | present, threshold=threshold)


def _read_waiver(root: Path, path: str) -> ChangeWaiver:
    file = root / path
    # Errors quote the file, so a link could put another file of the CI runner into a comment.
    if path_checks.is_symlink(file) or path_checks.is_symlink(file.parent) or not path_checks.is_file(file):
        raise FleetError([file_problem(path, "a waiver must be a regular file, and not a link")])

    document = read_yaml(file.read_bytes(), path, may_be_empty=True)
    if document.problems:
        raise FleetError(document.problems)
    if document.root is None:
        raise FleetError(
            [file_problem(path, "the file is empty; paste the waiver that novacron diff prints")]
        )
    if problems := find_schema_problems(
        document.root, document.source, json_schema(ChangeWaiver, strict=True)
    ):
        raise FleetError(problems)
    return load(ChangeWaiver, document.root.value)
