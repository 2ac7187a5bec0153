"""The files that check and update a fleet: its pipeline, its lock and its Renovate configuration."""

from __future__ import annotations

import posixpath
from dataclasses import dataclass
from pathlib import Path

from charts_py.fleet.shared_file import environment_files
from charts_py.inputs.git import path_in_git_repository
from charts_py.inputs.requirements import CONSTRAINTS, REQUIREMENTS, read_lines
from charts_py.starter import lock, renovate
from charts_py.starter.branches import synced_branches
from charts_py.starter.pipelines import pipeline_files, pipeline_notes
from charts_py.starter.requirement import USE_LOCK, installed_generator


@dataclass(frozen=True, kw_only=True)
class Automation:
    files: dict[Path, str]
    notes: list[str]
    """What the user must still do."""


def plan_automation(root: Path, git_root: Path, ci: str | None) -> Automation:
    """Return the files for the fleet in `root`, which already has its fleet files and requirements."""
    folder = path_in_git_repository(root)
    files = pipeline_files(git_root, folder, ci, synced_branches(root))
    notes = pipeline_notes(git_root, files)

    requirements = read_lines(root / REQUIREMENTS)
    files[root / CONSTRAINTS] = lock.constraints([installed_generator(), *requirements])
    if not any(line.endswith(CONSTRAINTS) for line in requirements):
        notes.append(f"To install the locked versions, add this line to {REQUIREMENTS}: {USE_LOCK}")

    environment = renovate.first_environment([path.stem for path in environment_files(root / "fleet")])
    config = renovate.config_path(git_root, root, folder)
    files[config] = renovate.config(folder, environment)
    if config.name == renovate.PRESET and not config.exists():
        preset = posixpath.normpath(f"{folder}/{config.stem}")
        notes.append(f'Add "local>OWNER/REPOSITORY//{preset}" to `extends` in your Renovate configuration.')
    if not config.exists():
        notes.append("To let Renovate update add-ons and databases, run: novacron release --pin")
    return Automation(files=files, notes=notes)
