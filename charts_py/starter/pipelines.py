"""Render a fleet's CI pipeline. In a monorepo, each fleet has its own file and its own job names."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract.text_encoding import decode
from charts_py.inputs.yaml_loader import load_documents

WORKFLOW: Final = ".github/workflows/novacron.yaml"
GITLAB_PIPELINE: Final = ".gitlab-ci.yml"
GITLAB_JOBS: Final = ".gitlab/novacron.yml"

_ALL_GITLAB_JOBS: Final = ".gitlab/novacron*.yml"
_DIRECTORY: Final = re.compile(r"^ *(?:FLEET_DIRECTORY|working-directory): (.+)$", re.MULTILINE)


def pipeline_files(git_root: Path, folder: str, ci: str | None, branches: Sequence[str]) -> dict[Path, str]:
    """Return the files for the fleet in `folder`. Without `ci`, continue with the repository's CI system."""
    if ci == "gitlab" or (ci is None and any(git_root.glob(_ALL_GITLAB_JOBS))):
        # GitLab expands variables in the value of a variable.
        jobs = _render("gitlab-jobs.yml", git_root / GITLAB_JOBS, folder.replace("$", "$$"), branches)
        return {git_root / GITLAB_PIPELINE: _template("gitlab-ci.yml", branches), **jobs}
    return _render("workflow.yaml", git_root / WORKFLOW, folder, branches)


def pipeline_notes(git_root: Path, files: dict[Path, str]) -> list[str]:
    """Return what the user must do to use these files. Call it before they are written."""
    notes = []
    main_file = git_root / GITLAB_PIPELINE
    is_gitlab = main_file in files
    (path,) = files.keys() - {main_file}
    name = path.relative_to(git_root).as_posix()

    if path.exists():
        if _read(path) != files[path]:
            command = "novacron init --ci gitlab" if is_gitlab else "novacron init"
            notes.append(
                f"{name} differs from the current workflow. To update it, delete it and run: {command}"
            )
    elif is_gitlab:
        notes.append(f"Set the CI/CD variable NOVACRON_GITLAB_TOKEN as the top of {name} describes.")
    elif name != WORKFLOW:
        notes.append(f"{WORKFLOW} checks another fleet. Also require the checks of {name} before merging.")

    if (
        is_gitlab
        and main_file.exists()
        and not any(each in _read(main_file) for each in (name, _ALL_GITLAB_JOBS))
    ):
        notes.append(
            f"In {GITLAB_PIPELINE}, add `- local: {name}` to its `include`, and run its jobs in merge "
            "request pipelines."
        )
    return notes


def slug(folder: str) -> str:
    """Return a form of the fleet's directory that is valid in the name of a file, a job or a branch."""
    return "-".join(re.findall(r"[a-z0-9]+", folder.lower())) or "root"


def _render(template: str, default: Path, folder: str, branches: Sequence[str]) -> dict[Path, str]:
    path = _own_path(default, folder)
    text = _template(template, branches).replace("__SUFFIX__", path.stem.removeprefix(default.stem))
    return {path: text.replace("__DIRECTORY__", json.dumps(folder, ensure_ascii=False))}


def _own_path(default: Path, folder: str) -> Path:
    """Return the file that already checks this fleet, otherwise an unused one."""
    for path in sorted(default.parent.glob(f"{default.stem}*{default.suffix}")):
        # A pipeline that names no directory runs at the top of the repository.
        if (_fleet_directory(path) or ("." if path == default else None)) == folder:
            return path
    if not default.exists():
        return default

    stem = f"{default.stem}-{slug(folder)}"
    path, number = default.with_stem(stem), 1
    while path.exists():
        number += 1
        path = default.with_stem(f"{stem}-{number}")
    return path


def _fleet_directory(pipeline: Path) -> str | None:
    # Only the value is parsed, because a pipeline can have tags such as GitLab's `!reference`.
    setting = _DIRECTORY.search(_read(pipeline))
    if setting is None:
        return None
    (document, *_) = load_documents(f"directory: {setting[1]}")
    return None if document.error else str(document.value["directory"])


def _read(path: Path) -> str:
    return "\n".join(decode(path.read_bytes(), "replace").splitlines()) + "\n"


def _template(name: str, branches: Sequence[str]) -> str:
    """Return a template that runs after each push to one of the branches."""
    # These characters are valid in a branch, but special in GitHub's filters.
    patterns = [re.sub(r"[+!]", r"\\\g<0>", branch) for branch in branches]
    github = yaml.safe_dump(patterns, default_flow_style=True, allow_unicode=True, width=sys.maxsize).strip()

    conditions = []
    for branch in branches:
        quote = "'" if '"' in branch else '"'  # GitLab's expressions have no escape sequences.
        conditions.append(f"$CI_COMMIT_BRANCH == {quote}{branch}{quote}")

    text = _read(Path(__file__).with_name(name))
    return text.replace("__BRANCHES__", github).replace("__IS_SYNCED_BRANCH__", " || ".join(conditions))
