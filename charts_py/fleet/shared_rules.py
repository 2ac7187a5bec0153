"""Validate `fleet/_all.yaml`, and report each of its mistakes once for all environments. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from charts_py.contract.accessors import mapping, mappings
from charts_py.contract.finding import Cause, Finding
from charts_py.contract.settings.images import IMAGES
from charts_py.fleet.coercion import coerce_types
from charts_py.fleet.file_rules import waiver_date_findings
from charts_py.fleet.fleet_schema import fleet_file_schema
from charts_py.fleet.schema_problems import find_schema_problems
from charts_py.fleet.shared_file import ENVIRONMENT_KEYS
from charts_py.fleet.yaml_reader import YamlDocument
from charts_py.inputs.positions import KeyPath


def check_shared(document: YamlDocument) -> YamlDocument:
    """Return the shared file with the problems that it has whatever the environments override."""
    if document.root is None:
        return document

    schema = {**fleet_file_schema(), "required": []}
    root = coerce_types(document.root, schema)
    problems = list(document.problems)
    misplaced = [path for path in _environment_paths(document.mapping) if root.find(path)]
    for path in misplaced:
        entry = root.find(path)
        assert entry is not None
        message = "this setting belongs to one environment; move it to that environment's file"
        problems.append(document.source.problem(entry.mark, path, message))

    reported = {problem.cause for problem in problems}
    for problem in find_schema_problems(root, document.source, schema):
        if problem.cause not in reported and not any(problem.keys[: len(each)] == each for each in misplaced):
            problems.append(problem)

    if not problems:
        for path, message, *_ in waiver_date_findings(dict(enumerate(mappings(root.value, "waivers")))):
            problems.append(document.source.problem(root.mark_of(path), path, message))
    return replace(document, root=root, problems=tuple(problems))


def _environment_paths(data: Mapping[str, Any]) -> Iterator[KeyPath]:
    yield from ((key,) for key in ENVIRONMENT_KEYS)
    # A shared pin would run one build under the versions of all environments.
    yield ("images", "version")
    for image in IMAGES.values():
        yield from (("images", image, key) for key in ("tag", "digest"))
    for layer in mapping(data, "argocd", "layers"):
        yield ("argocd", "layers", layer, "overrides")


def reported_once(problems: Mapping[str, Sequence[Finding]], shared: YamlDocument | None) -> list[Finding]:
    """Combine the problems of all environments.

    A line of the shared file gets the problems of the first environment that has any there. They name the
    environments, unless all have them.
    """
    combined: list[Finding] = []
    reporter: dict[Cause, str] = {}
    for environment, own in problems.items():
        for problem in own:
            if shared is None or problem.location.file != shared.source.file:
                combined.append(problem)
            elif reporter.setdefault(problem.location, environment) == environment:
                affected = [name for name, others in problems.items() if problem in others]
                where = "" if len(affected) == len(problems) else f" (in {', '.join(affected)})"
                combined.append(replace(problem, problem=problem.problem + where))
    return combined
