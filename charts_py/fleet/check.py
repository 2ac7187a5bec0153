"""Validate a parsed fleet file, and return either its environment or every problem in it.

One invalid value does not hide other problems. It is dropped, and the rules are checked on the remaining
values. Only the rules about the mapping that contained the value are skipped.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any

from charts_py.contract.accessors import mapping, sequence, value_at
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import FleetSettings
from charts_py.contract.schema.json_schema import json_schema, key_schema
from charts_py.contract.schema.load import load
from charts_py.contract.schema.validator import is_valid
from charts_py.contract.settings.environment import Environment
from charts_py.contract.settings.waiver import Waiver
from charts_py.fleet.add_on_rules import add_on_findings
from charts_py.fleet.app_values import FleetValues, ValuesOrigin
from charts_py.fleet.coercion import coerce_types
from charts_py.fleet.file_rules import cross_region_findings, file_findings
from charts_py.fleet.fleet_schema import fleet_file_schema
from charts_py.fleet.freeze_rules import freeze_findings
from charts_py.fleet.layer_rules import layer_findings
from charts_py.fleet.merge import build_environment, merged_settings
from charts_py.fleet.problem import SourceFile
from charts_py.fleet.runtime_rules import runtime_findings
from charts_py.fleet.schema_problems import describe_node, find_schema_problems
from charts_py.fleet.settings_rules import BrokenRule, settings_findings
from charts_py.fleet.shared_file import inherit
from charts_py.fleet.yaml_reader import YamlDocument
from charts_py.inputs.positions import KeyPath, Mark, Node


@dataclass(frozen=True, kw_only=True)
class FleetSource:
    """A valid fleet file, and the environment that it describes."""

    source: SourceFile
    root: Node
    """The file's values on top of those of `shared`."""
    environment: Environment
    shared: Node | None = None
    """The content of `fleet/_all.yaml`."""
    origins: Mapping[str, Mapping[ObjectId, tuple[str, int]]] = field(default_factory=dict)
    """The file and line of each custom manifest, by region name."""
    override_documents: Mapping[str, YamlDocument] = field(default_factory=dict)
    """The environment's files in `fleet/overrides/`, by layer."""

    def problem(self, path: KeyPath, message: str, *, found: str | None = None) -> Finding:
        """Return a problem at the value at `path` or, if it is absent, at its closest ancestor."""
        return self.source.problem(self.root.mark_of(path), path, message, found=found)


def check_document(
    document: YamlDocument, stem: str, shared: YamlDocument | None = None
) -> FleetSource | tuple[Finding, ...]:
    """Return the validated file, or its problems.

    `stem` is the file's name without `.yaml`, and `shared` is the result of `shared_rules.check_shared`.
    """
    if shared is not None:
        document = _with_shared(document, shared)
    shared_root = shared.root if shared else None
    root = document.root
    source = document.source
    if root is None:
        return document.problems

    problems = list(document.problems)
    invalid_paths = {problem.keys for problem in problems}
    if not is_valid(fleet_file_schema(), root.value):
        root = coerce_types(root, fleet_file_schema())
        schema_problems = find_schema_problems(root, source)
        # A merge key can bring an invalid value in under another path as well.
        invalid_paths |= {problem.keys for problem in schema_problems}
        problems += _not_yet_reported(schema_problems, document)
    if not isinstance(root.value, dict):
        return tuple(problems)

    checks = (runtime_findings, layer_findings, add_on_findings, freeze_findings)
    for finding in [finding for check in checks for finding in check(root.value)]:
        mark = root.mark_of(finding.path)
        problems.append(source.problem(mark, finding.path, finding.message, nearest=finding.nearest))
        invalid_paths.add(finding.path)

    file = _CheckedFile(source=source, root=root, shared=shared_root, invalid_paths=frozenset(invalid_paths))
    problems += file.file_problems(stem)
    settings, region_problems = file.region_settings()
    problems += _not_yet_reported(region_problems, document)
    if not problems:  # The rules between regions assume that each region is valid.
        problems = file.cross_region_problems(settings)

    if problems:
        return tuple(_deduplicate(problems))

    environment = build_environment(root.value, settings)
    if shared_root and (entries := sequence(shared_root.value, "waivers")):
        inherited = tuple(load(Waiver, entry) for entry in entries)
        environment = replace(environment, waivers=environment.waivers + inherited, shared_waivers=inherited)
    return FleetSource(source=source, root=root, shared=shared_root, environment=environment)


def _with_shared(document: YamlDocument, shared: YamlDocument) -> YamlDocument:
    """Merge two files. If one is unreadable, the other is not checked, because it may be incomplete."""
    is_readable = shared.root is not None and isinstance(shared.root.value, dict)
    return YamlDocument(
        source=replace(document.source, shared=shared.source),
        root=inherit(document.root, shared.root) if document.root and is_readable else None,
        problems=(*shared.problems, *document.problems),
    )


def _not_yet_reported(problems: Iterable[Finding], document: YamlDocument) -> list[Finding]:
    """Drop the problems at positions for which the YAML reader has already reported one."""
    reported = {problem.cause for problem in document.problems}
    return [problem for problem in problems if problem.cause not in reported]


def _deduplicate(problems: Iterable[Finding]) -> Iterable[Finding]:
    """Drop repeats of the same problem at the same position, which occur when regions share a YAML anchor."""
    unique: dict[tuple[Any, ...], Finding] = {}
    for problem in problems:
        unique.setdefault((problem.cause, problem.keys[-1:], problem.problem, problem.found), problem)
    return unique.values()


class _CheckedFile:
    """The valid values of a fleet file and their positions, used to check the rules."""

    def __init__(
        self, *, source: SourceFile, root: Node, shared: Node | None, invalid_paths: frozenset[KeyPath]
    ) -> None:
        self.source = source
        self.root = root
        self.shared = shared
        self.invalid_paths = invalid_paths
        self.invalid_ancestors = {path[:length] for path in invalid_paths for length in range(len(path) + 1)}
        self.valid_data: dict[str, Any] = _without_paths(root.value, invalid_paths)
        self.defaults: dict[str, Any] = self.valid_data.get("defaults", {})
        self.regions = self._entries("regions")
        self.waivers = self._entries("waivers")

    def _entries(self, key: str) -> dict[int, dict[str, Any]]:
        """Return the mappings in a top-level list by index, without their invalid values."""
        return {
            position: _without_paths(item, self.invalid_paths, (key, position))
            for position, item in enumerate(sequence(self.root.value, key))
            if isinstance(item, dict)
        }

    def problem(self, finding: BrokenRule, merged_data: Mapping[str, Any]) -> Finding:
        """Convert a finding, whose path starts at the top of the file, to a problem."""
        return self.source.problem(
            self._mark_of(finding),
            finding.path,
            finding.message,
            found=self.describe_value(finding.path, merged_data),
            nearest=finding.nearest,
        )

    def _mark_of(self, finding: BrokenRule) -> Mark:
        """Locate a finding. An absent key is located in the shared file if that alone breaks the rule."""
        if self.shared and finding.path[0] == "defaults" and self.root.find(finding.path) is None:
            defaults = mapping(_without_paths(self.shared.value, self.invalid_paths), "defaults")
            if finding._replace(path=finding.path[1:]) in check_settings(merged_settings(defaults))[1]:
                return self.shared.mark_of(finding.path)
        return self.root.mark_of(finding.path)

    def file_problems(self, stem: str) -> Iterator[Finding]:
        top_level: KeyPath = ()
        for finding in file_findings(self.valid_data, self.regions, self.waivers, stem):
            if not self.may_be_follow_on_error(finding, [top_level]):
                yield self.problem(finding, {})

    def cross_region_problems(self, settings: Iterable[FleetSettings]) -> list[Finding]:
        names = [region["name"] for region in self.regions.values()]
        by_region = dict(zip(names, settings, strict=True))
        findings = cross_region_findings(by_region, self.valid_data.get("argocd", {}))
        return [self.problem(finding, {}) for finding in findings]

    def region_settings(self) -> tuple[list[FleetSettings], list[Finding]]:
        defaults_findings: set[BrokenRule] | None = None
        all_settings: list[FleetSettings] = []
        problems: list[Finding] = []
        for position, region in self.regions.items():
            merged_data = merged_settings(self.defaults, region)
            settings, findings = check_settings(merged_data)
            values = FleetValues(settings.values)
            values.origin = ValuesOrigin(source=self.source, root=self.root, position=position)
            all_settings.append(replace(settings, values=values))
            for finding in findings:
                if defaults_findings is None:
                    defaults_findings = set(check_settings(merged_settings(self.defaults))[1])
                if self.may_be_follow_on_error(finding, (("regions", position), ("defaults",))):
                    continue
                path: KeyPath = ("regions", position, *finding.path)
                if finding in defaults_findings and self.root.find(path) is None:
                    path = ("defaults", *finding.path)
                if path in self.invalid_paths:
                    continue  # The value was dropped because of a problem that is already reported.
                problems.append(self.problem(finding._replace(path=path), merged_data))
        return all_settings, problems

    def describe_value(self, path: KeyPath, merged_data: Mapping[str, Any]) -> str | None:
        """Describe the scalar at `path`.

        If it is not written there, give the effective value and its origin.
        """
        entry = self.root.find(path)
        if entry is not None:
            return None if isinstance(entry.node.value, dict | list) else describe_node(entry.node)
        settings_path = path[2:] if path[0] == "regions" else path[1:]
        value = value_at(merged_data, *map(str, settings_path))
        if value is None or isinstance(value, Mapping | list):
            return None
        in_defaults = self.root.find(("defaults", *settings_path))
        return f"{value}, {'from defaults' if in_defaults is not None else 'the default'}"

    def may_be_follow_on_error(self, finding: BrokenRule, layers: Iterable[KeyPath]) -> bool:
        """Return whether the rule may have failed only because an invalid value was dropped.

        That is possible if the mapping that the rule inspects had an invalid value in any of the merged
        `layers`.
        """
        for layer in layers if finding.scope is not None else ():
            start: KeyPath = (*layer, *(finding.scope or ()))
            if start in self.invalid_ancestors or any(
                start[:n] in self.invalid_paths for n in range(len(layer) + 1, len(start))
            ):
                return True
        return False


def check_settings(data: Mapping[str, Any]) -> tuple[FleetSettings, list[BrokenRule]]:
    """Load merged settings, and return them with the findings of all violated rules.

    A mapping that lacks a required key is omitted from the settings, and the rules about its parent mapping
    are skipped.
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


def _missing_key_findings(schema: dict[str, Any], data: Any, path: KeyPath) -> Iterator[BrokenRule]:
    if isinstance(data, list):
        for position, entry in enumerate(data):
            yield from _missing_key_findings(schema["items"], entry, (*path, position))
    if not isinstance(data, Mapping) or "properties" not in schema:
        return
    properties = schema["properties"]
    for key in schema.get("required", ()):
        if key not in data:
            yield BrokenRule((*path, key), f"required key is missing: {properties[key]['description']}")
    for key, value in data.items():
        yield from _missing_key_findings(key_schema(schema, key), value, (*path, key))


def _innermost_optional_path(schema: dict[str, Any], path: KeyPath) -> KeyPath:
    """Return the path of the innermost optional value or list item that is at `path` or contains it."""
    innermost = path
    for depth, step in enumerate(path, start=1):
        if isinstance(step, int) or step not in schema.get("required", ()):
            innermost = path[:depth]
        schema = key_schema(schema, step)
    return innermost


def _without_paths(value: Any, excluded: Collection[KeyPath], path: KeyPath = ()) -> Any:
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
