"""Render the templates for a new fleet repository."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from string import Template
from typing import Final

from charts_py.contract.repository import APP, EDITOR_SCHEMA

WORKFLOW: Final = ".github/workflows/novacron.yaml"
GITLAB_PIPELINE: Final = ".gitlab-ci.yml"
GITLAB_JOBS: Final = ".gitlab/novacron.yml"
CI_FILES: Final = (WORKFLOW, GITLAB_PIPELINE, GITLAB_JOBS)
"""The paths that are relative to the top of the Git repository, where the CI systems look for them."""
REQUIREMENTS: Final = "requirements.txt"

_TEMPLATES: Final = {
    "cdk8s.yaml": "cdk8s.yaml",
    ".gitignore": "gitignore",
    ".gitattributes": "gitattributes",
    ".prettierignore": "prettierignore",
    "README.md": "README.md",
}


def starter_files(
    *,
    environment: str,
    region: str,
    version: str,
    folder: str,
    requirement: str,
    runtime: bool = True,
    ci: str = "github",
) -> dict[str, str]:
    """Return the content of each file of a new repository, by path.

    Args:
        environment: The name of the first environment.
        region: The name of the first region.
        version: The NovaCron version to deploy.
        folder: The fleet's path within its Git repository. The workflow needs it, because it must be at the
            top of that repository.
        requirement: The pip requirement for NovaCron.
        runtime: Whether the first environment runs NovaCron's own workloads.
        ci: The CI system, `github` or `gitlab`.
    """
    values = {
        "environment": environment,
        "region": region,
        "version": version,
        "folder": json.dumps(folder, ensure_ascii=False),
        "editor_schema": EDITOR_SCHEMA,
        "guide": "first-deployment.md" if runtime else "own-apps.md",
    }
    fleet_template = "fleet.yaml" if runtime else "fleet-without-runtime.yaml"
    templates = {f"fleet/{environment}.yaml": fleet_template, **_TEMPLATES}
    texts = {path: _render(template, values) for path, template in templates.items()}
    texts |= (
        _gitlab_files(values["folder"]) if ci == "gitlab" else {WORKFLOW: _render("workflow.yaml", values)}
    )
    return {**texts, REQUIREMENTS: f"{requirement}\n"}


def _gitlab_files(quoted_folder: str) -> dict[str, str]:
    # GitLab expands variables in the value of a variable.
    setting = f"FLEET_DIRECTORY: {quoted_folder.replace('$', '$$')}"
    jobs = _read("gitlab-jobs.yml").replace('FLEET_DIRECTORY: "."', setting)
    return {GITLAB_PIPELINE: _read("gitlab-ci.yml"), GITLAB_JOBS: jobs}


def app_files(*, runtime: bool = True) -> dict[str, str]:
    """Return the example app and its test, by path."""
    directory = Path(__file__).with_name("app" if runtime else "app-without-runtime")
    templates = sorted(directory.glob("*.template"))
    return {str(PurePosixPath(APP).with_name(file.stem)): file.read_text("utf-8") for file in templates}


def _render(template: str, values: Mapping[str, str]) -> str:
    return Template(_read(template)).substitute(values)


def _read(template: str) -> str:
    return Path(__file__).with_name(template).read_text("utf-8")
