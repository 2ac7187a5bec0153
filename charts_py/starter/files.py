"""Render the templates for a new fleet repository."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from string import Template
from typing import Final

from charts_py.contract.repository import APP, EDITOR_SCHEMA
from charts_py.inputs.requirements import REQUIREMENTS
from charts_py.starter.requirement import USE_LOCK
from charts_py.starter.target import Target, template_values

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
    requirement: str,
    runtime: bool = True,
    target: Target | None = None,
) -> dict[str, str]:
    """Return the content of each file of a new repository, by path.

    Args:
        environment: The name of the first environment.
        region: The name of the first region.
        version: The NovaCron version to deploy.
        requirement: The pip requirement for NovaCron.
        runtime: Whether the first environment runs NovaCron's own workloads.
        target: The first region's cluster and the Git repository, if they are known.
    """
    values = {
        "environment": environment,
        "region": region,
        "version": version,
        "editor_schema": EDITOR_SCHEMA,
        "guide": "first-deployment.md" if runtime else "own-apps.md",
        **template_values(target or Target(), runtime=runtime),
    }
    fleet_template = "fleet.yaml" if runtime else "fleet-without-runtime.yaml"
    templates = {f"fleet/{environment}.yaml": fleet_template, **_TEMPLATES}
    texts = {path: _render(template, values) for path, template in templates.items()}
    return {**texts, REQUIREMENTS: f"{requirement}\n{USE_LOCK}\n"}


def app_files(*, runtime: bool = True) -> dict[str, str]:
    """Return the example app and its test, by path."""
    directory = Path(__file__).with_name("app" if runtime else "app-without-runtime")
    templates = sorted(directory.glob("*.template"))
    return {str(PurePosixPath(APP).with_name(file.stem)): file.read_text("utf-8") for file in templates}


def _render(template: str, values: Mapping[str, str]) -> str:
    text = Path(__file__).with_name(template).read_text("utf-8")
    return Template(text).substitute(values)
