"""Makes an environment of one document, or lists everything that is wrong with it.

A wrong value does not hide other mistakes: it is left out, and the rules are checked on the remaining values.
Only the rules about the mapping that the value was in are not checked.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from typing import Any, Final

from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import FleetSettings
from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.schema.load import load
from charts_py.contract.schema.validator import is_valid
from charts_py.contract.schema.yaml_scalar import resolve_scalar
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.file_rules import cross_region_findings, file_findings
from charts_py.fleet.fleet_schema import fleet_file_schema
from charts_py.fleet.merge import build_environment, merged_settings
from charts_py.fleet.positions import KeyPath, Node
from charts_py.fleet.problem import Problem, SourceFile
from charts_py.fleet.schema_problems import describe_node, find_schema_problems
from charts_py.fleet.settings_rules import Finding, settings_findings
from charts_py.fleet.yaml_reader import YamlDocument


@dataclass(frozen=True, kw_only=True)
class FleetSource:
    """A fleet file without mistakes, and the environment that it describes."""

    source: SourceFile
    root: Node
    environment: Environment
    origins: Mapping[str, Mapping[ObjectId, tuple[str, int]]] = field(default_factory=dict)
    """The file and line of each of the user's objects, by the name of the region."""


def check_document(document: YamlDocument, stem: str) -> FleetSource | tuple[Problem, ...]:
    """The environment of a document, or its problems. stem: the file's name without `.yaml`."""
    root, source = document.root, document.source
    if root is None:
        return document.problems
    reported_positions = {(problem.line, problem.column) for problem in document.problems}
    problems = list(document.problems)
    invalid_paths = {problem.path for problem in problems}
    if not is_valid(fleet_file_schema(), root.value):
        root = coerce_types(root, fleet_file_schema())
        schema_errors = find_schema_problems(root, source)
        # A merge key brings what is wrong below another path, too.
        invalid_paths |= {problem.path for problem in schema_errors}
        problems += (p for p in schema_errors if (p.line, p.column) not in reported_positions)
    if not isinstance(root.value, dict):
        return tuple(problems)
    file = _CheckedFile(root=root, invalid_paths=frozenset(invalid_paths))
    for finding in file_findings(file.valid_data, file.regions, file.waivers, stem):
        if not file.may_be_follow_on_error(finding, ((),)):
            problems.append(file.problem(finding, source))
    settings, region_problems = file.region_settings(source)
    problems += (p for p in region_problems if (p.line, p.column) not in reported_positions)
    if not problems:
        settings_by_region = dict(
            zip((region["name"] for region in file.regions.values()), settings, strict=True)
        )
        cross_region = cross_region_findings(settings_by_region, file.valid_data.get("argocd", {}))
        problems += [file.problem(finding, source) for finding in cross_region]
    if problems:
        return tuple(_deduplicate(problems))
    return FleetSource(source=source, root=root, environment=build_environment(root.value, settings))


def _deduplicate(problems: Iterable[Problem]) -> Iterable[Problem]:
    """Without what is the same mistake at the same place: regions share values by anchors."""
    unique: dict[tuple[Any, ...], Problem] = {}
    for problem in problems:
        unique.setdefault(
            (problem.line, problem.column, problem.path[-1:], problem.message, problem.found), problem
        )
    return unique.values()


class _CheckedFile:
    """The values of a file that have no mistake, and their places."""

    def __init__(self, *, root: Node, invalid_paths: frozenset[KeyPath]) -> None:
        self.root = root
        self.invalid_paths = invalid_paths
        self.invalid_ancestors = {path[:length] for path in invalid_paths for length in range(len(path) + 1)}
        self.valid_data: dict[str, Any] = _without_paths(root.value, invalid_paths)
        self.defaults: dict[str, Any] = self.valid_data.get("defaults", {})
        self.regions = self._entries("regions")
        self.waivers = self._entries("waivers")

    def _entries(self, key: str) -> dict[int, dict[str, Any]]:
        """The mappings in a list, without their wrong values, by their position in the list."""
        entry = self.root.find((key,))
        if entry is None or not isinstance(entry.node.value, list):
            return {}
        return {
            position: _without_paths(item, self.invalid_paths, (key, position))
            for position, item in enumerate(entry.node.value)
            if isinstance(item, dict)
        }

    def problem(self, finding: Finding, source: SourceFile) -> Problem:
        """The problem of a finding whose path begins at the top of the file."""
        return source.problem(
            self.root.mark_of(finding.path),
            finding.path,
            finding.message,
            found=self.describe_value(finding.path, {}),
            nearest=finding.nearest,
        )

    def region_settings(self, source: SourceFile) -> tuple[list[FleetSettings], list[Problem]]:
        """The merged settings of every region, and what is wrong with them."""
        defaults_findings: set[Finding] | None = None
        all_settings: list[FleetSettings] = []
        problems: list[Problem] = []
        for position, region in self.regions.items():
            merged_data = merged_settings(self.defaults, region)
            settings, findings = check_settings(merged_data)
            all_settings.append(settings)
            for finding in findings:
                if defaults_findings is None:
                    defaults_findings = set(check_settings(merged_settings(self.defaults))[1])
                if self.may_be_follow_on_error(finding, (("regions", position), ("defaults",))):
                    continue
                path: KeyPath = ("regions", position, *finding.path)
                if finding in defaults_findings and self.root.find(path) is None:
                    path = ("defaults", *finding.path)
                if path in self.invalid_paths:
                    continue  # left out because of what has been told of it
                problems.append(
                    source.problem(
                        self.root.mark_of(path),
                        path,
                        finding.message,
                        found=self.describe_value(path, merged_data),
                        nearest=finding.nearest,
                    )
                )
        return all_settings, problems

    def describe_value(self, path: KeyPath, merged_data: Mapping[str, Any]) -> str | None:
        """The scalar at `path`; where it isn't written there, the one in effect and where it comes from."""
        entry = self.root.find(path)
        if entry is not None:
            return None if entry.node.entries else describe_node(entry.node)
        settings_path = path[2:] if path[0] == "regions" else path[1:]
        value: Any = merged_data
        for step in settings_path:
            value = value.get(step) if isinstance(value, Mapping) else None
        if value is None or isinstance(value, Mapping | list):
            return None
        in_defaults = self.root.find(("defaults", *settings_path))
        return f"{value}, {'from defaults' if in_defaults is not None else 'the default'}"

    def may_be_follow_on_error(self, finding: Finding, layers: Iterable[KeyPath]) -> bool:
        """Whether the rule may only fail because a wrong value was left out: one in the mapping that the rule
        looks at, in any of the merged layers."""
        for layer in layers if finding.scope is not None else ():
            start: KeyPath = (*layer, *(finding.scope or ()))
            if start in self.invalid_ancestors or any(
                start[:n] in self.invalid_paths for n in range(len(layer) + 1, len(start))
            ):
                return True
        return False


def check_settings(data: Mapping[str, Any]) -> tuple[FleetSettings, list[Finding]]:
    """Merged settings as an object, and the rules that do not hold.

    A mapping that lacks a required key is left out of the object, and the rules about what is around that
    mapping are not checked.
    """
    findings = list(_missing_key_findings(_region_schema(), data, ()))
    incomplete = {_innermost_optional_path(_region_schema(), finding.path[:-1]) for finding in findings}
    parents = {path[:-1] for path in incomplete}
    settings = load(FleetSettings, _without_paths(data, incomplete))
    findings += (f for f in settings_findings(settings) if not findings or f.path[:-1] not in parents)
    return settings, findings


@cache
def _region_schema() -> dict[str, Any]:
    return json_schema(FleetSettings, strict=True, defaults=False)


def _missing_key_findings(schema: dict[str, Any], data: Any, path: KeyPath) -> Iterator[Finding]:
    if isinstance(data, list):
        for position, entry in enumerate(data):
            yield from _missing_key_findings(schema["items"], entry, (*path, position))
    if not isinstance(data, Mapping) or "properties" not in schema:
        return
    properties = schema["properties"]
    for key in schema.get("required", ()):
        if key not in data:
            yield Finding((*path, key), f"required key is missing: {properties[key]['description']}")
    for key, value in data.items():
        yield from _missing_key_findings(properties[key], value, (*path, key))


def _innermost_optional_path(schema: dict[str, Any], path: KeyPath) -> KeyPath:
    """The innermost value at or around `path` that can be left out, as an entry of a list can."""
    innermost = path
    for depth, step in enumerate(path, start=1):
        if isinstance(step, int) or step not in schema.get("required", ()):
            innermost = path[:depth]
        schema = schema["items"] if isinstance(step, int) else schema["properties"][step]
    return innermost


def _without_paths(value: Any, excluded: Collection[KeyPath], path: KeyPath = ()) -> Any:
    """The data without what stands at the paths."""
    if not excluded:
        return value
    if isinstance(value, Mapping):
        entries = value.items()
    elif isinstance(value, list):
        entries = dict(enumerate(value)).items()
    else:
        return value
    remaining = {
        key: _without_paths(entry, excluded, (*path, key))
        for key, entry in entries
        if (*path, key) not in excluded
    }
    return list(remaining.values()) if isinstance(value, list) else remaining


# People write values in another type than the one that is wanted. Where only one thing can be meant, that is
# taken: `"3"` for 3, `cpu: 1` for `"1"`, and `{name: registry}` for the name in a list of names.
_COERCIBLE_TYPES: Final[dict[str, type]] = {"integer": int, "boolean": bool}
_UNAMBIGUOUS_SCALAR: Final = re.compile(r"[0-9]+(\.[0-9]+)?|true|false")
"""Words that are the same to everybody, as a value and in quotes."""


def coerce_types(node: Node, schema: dict[str, Any]) -> Node:
    """`node` with such values as `schema` wants them. Everything else stays, mistakes too."""
    if isinstance(node.value, str):
        expected_type = _COERCIBLE_TYPES.get(schema.get("type", ""))
        value, rejection = resolve_scalar(node.value)
        return (
            Node(value, node.mark, node.value, {}) if expected_type is type(value) and not rejection else node
        )
    if node.raw is not None and schema.get("type") == "string" and _UNAMBIGUOUS_SCALAR.fullmatch(node.raw):
        return Node(node.raw, node.mark, None, {}) if is_valid(schema, node.raw) else node
    if not node.entries:
        return node
    entries = {
        key: entry._replace(
            node=coerce_types(_unwrap_name_reference(entry.node, key, schema), _child_schema(schema, key))
        )
        for key, entry in node.entries.items()
    }
    values = (entry.node.value for entry in entries.values())
    value = list(values) if isinstance(node.value, list) else dict(zip(entries, values, strict=True))
    return Node(value, node.mark, None, entries)


def _unwrap_name_reference(node: Node, key: str | int, schema: dict[str, Any]) -> Node:
    """In a list of texts the name that `{name: registry}` holds, as Kubernetes writes references."""
    if (
        isinstance(key, int)
        and node.entries.keys() == {"name"}
        and _child_schema(schema, key).get("type") == "string"
    ):
        return node.entries["name"].node
    return node


def _child_schema(schema: dict[str, Any], key: str | int) -> dict[str, Any]:
    """The schema of a value in a mapping or list; an empty one where the key is unknown."""
    additional = schema.get("additionalProperties")
    child = schema.get("items") if isinstance(key, int) else schema.get("properties", {}).get(key, additional)
    return child if isinstance(child, dict) else {}
