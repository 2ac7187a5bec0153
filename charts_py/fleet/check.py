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
from charts_py.contract.schema.validator import accepts
from charts_py.contract.schema.yaml_scalar import resolve
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.file_rules import file_findings, findings_between
from charts_py.fleet.fleet_schema import written_shape
from charts_py.fleet.merge import environment, merged_settings
from charts_py.fleet.positions import Node, Path
from charts_py.fleet.problem import Problem, Source
from charts_py.fleet.schema_problems import describe, shape_problems
from charts_py.fleet.settings_rules import Finding, settings_findings
from charts_py.fleet.yaml_reader import Document


@dataclass(frozen=True, kw_only=True)
class FleetSource:
    """A fleet file without mistakes, and the environment that it describes."""

    source: Source
    root: Node
    environment: Environment
    origins: Mapping[str, Mapping[ObjectId, tuple[str, int]]] = field(default_factory=dict)
    """The file and line of each of the user's objects, by the name of the region."""


def check(document: Document, stem: str) -> FleetSource | tuple[Problem, ...]:
    """The environment of a document, or its problems. stem: the file's name without `.yaml`."""
    root, source = document.root, document.source
    if root is None:
        return document.problems
    places = {(problem.line, problem.column) for problem in document.problems}
    problems = list(document.problems)
    bad = {problem.path for problem in problems}
    if not accepts(written_shape(), root.value):
        root = with_wanted_types(root, written_shape())
        misshapen = shape_problems(root, source)
        # A merge key brings what is wrong below another path, too.
        bad |= {problem.path for problem in misshapen}
        problems += (p for p in misshapen if (p.line, p.column) not in places)
    if not isinstance(root.value, dict):
        return tuple(problems)
    file = _File(root=root, bad=frozenset(bad))
    for finding in file_findings(file.sound, file.regions, file.waivers, stem):
        if not file.doubtful(finding, ((),)):
            problems.append(file.problem(finding, source))
    settings, more = file.region_settings(source)
    problems += (p for p in more if (p.line, p.column) not in places)
    if not problems:
        of = dict(zip((region["name"] for region in file.regions.values()), settings, strict=True))
        between = findings_between(of, file.sound.get("argocd", {}))
        problems += [file.problem(finding, source) for finding in between]
    if problems:
        return tuple(_told_once(problems))
    return FleetSource(source=source, root=root, environment=environment(root.value, settings))


def _told_once(problems: Iterable[Problem]) -> Iterable[Problem]:
    """Without what is the same mistake at the same place: regions share values by anchors."""
    found: dict[tuple[Any, ...], Problem] = {}
    for each in problems:
        found.setdefault((each.line, each.column, each.path[-1:], each.message, each.found), each)
    return found.values()


class _File:
    """The values of a file that have no mistake, and their places."""

    def __init__(self, *, root: Node, bad: frozenset[Path]) -> None:
        self.root = root
        self.bad = bad
        self.above_bad = {path[:length] for path in bad for length in range(len(path) + 1)}
        self.sound: dict[str, Any] = _without(root.value, bad)
        self.defaults: dict[str, Any] = self.sound.get("defaults", {})
        self.regions = self._entries("regions")
        self.waivers = self._entries("waivers")

    def _entries(self, key: str) -> dict[int, dict[str, Any]]:
        """The mappings in a list, without their wrong values, by their position in the list."""
        entry = self.root.find((key,))
        if entry is None or not isinstance(entry.node.value, list):
            return {}
        return {
            position: _without(item, self.bad, (key, position))
            for position, item in enumerate(entry.node.value)
            if isinstance(item, dict)
        }

    def problem(self, finding: Finding, source: Source) -> Problem:
        """The problem of a finding whose path begins at the top of the file."""
        return source.problem(
            self.root.mark_of(finding.path),
            finding.path,
            finding.message,
            found=self.found(finding.path, {}),
            nearest=finding.nearest,
        )

    def region_settings(self, source: Source) -> tuple[list[FleetSettings], list[Problem]]:
        """The merged settings of every region, and what is wrong with them."""
        of_defaults: set[Finding] | None = None
        all_settings: list[FleetSettings] = []
        problems: list[Problem] = []
        for position, region in self.regions.items():
            whole = merged_settings(self.defaults, region)
            settings, findings = checked_settings(whole)
            all_settings.append(settings)
            for finding in findings:
                if of_defaults is None:
                    of_defaults = set(checked_settings(merged_settings(self.defaults))[1])
                if self.doubtful(finding, (("regions", position), ("defaults",))):
                    continue
                here: Path = ("regions", position, *finding.path)
                if finding in of_defaults and self.root.find(here) is None:
                    here = ("defaults", *finding.path)
                if here in self.bad:
                    continue  # left out because of what has been told of it
                problems.append(
                    source.problem(
                        self.root.mark_of(here),
                        here,
                        finding.message,
                        found=self.found(here, whole),
                        nearest=finding.nearest,
                    )
                )
        return all_settings, problems

    def found(self, path: Path, whole: Mapping[str, Any]) -> str | None:
        """The scalar at `path`; where it isn't written there, the one in effect and where it comes from."""
        entry = self.root.find(path)
        if entry is not None:
            return None if entry.node.entries else describe(entry.node)
        settings_path = path[2:] if path[0] == "regions" else path[1:]
        value: Any = whole
        for step in settings_path:
            value = value.get(step) if isinstance(value, Mapping) else None
        if value is None or isinstance(value, Mapping | list):
            return None
        written = self.root.find(("defaults", *settings_path))
        return f"{value}, {'from defaults' if written is not None else 'the default'}"

    def doubtful(self, finding: Finding, layers: Iterable[Path]) -> bool:
        """Whether the rule may only fail because a wrong value was left out: one in the mapping that the rule
        looks at, in any of the merged layers."""
        for layer in layers if finding.spans is not None else ():
            start: Path = (*layer, *(finding.spans or ()))
            if start in self.above_bad or any(
                start[:n] in self.bad for n in range(len(layer) + 1, len(start))
            ):
                return True
        return False


def checked_settings(data: Mapping[str, Any]) -> tuple[FleetSettings, list[Finding]]:
    """Merged settings as an object, and the rules that do not hold.

    A mapping that lacks a required key is left out of the object, and the rules about what is around that
    mapping are not checked.
    """
    findings = list(_missing(_region_shape(), data, ()))
    incomplete = {_optional(_region_shape(), finding.path[:-1]) for finding in findings}
    around = {path[:-1] for path in incomplete}
    settings = load(FleetSettings, _without(data, incomplete))
    findings += (f for f in settings_findings(settings) if not findings or f.path[:-1] not in around)
    return settings, findings


@cache
def _region_shape() -> dict[str, Any]:
    return json_schema(FleetSettings, strict=True, defaults=False)


def _missing(schema: dict[str, Any], data: Any, path: Path) -> Iterator[Finding]:
    if isinstance(data, list):
        for position, entry in enumerate(data):
            yield from _missing(schema["items"], entry, (*path, position))
    if not isinstance(data, Mapping) or "properties" not in schema:
        return
    properties = schema["properties"]
    for key in schema.get("required", ()):
        if key not in data:
            yield Finding((*path, key), f"required key is missing: {properties[key]['description']}")
    for key, value in data.items():
        yield from _missing(properties[key], value, (*path, key))


def _optional(schema: dict[str, Any], path: Path) -> Path:
    """The innermost value at or around `path` that can be left out, as an entry of a list can."""
    found = path
    for depth, step in enumerate(path, start=1):
        if isinstance(step, int) or step not in schema.get("required", ()):
            found = path[:depth]
        schema = schema["items"] if isinstance(step, int) else schema["properties"][step]
    return found


def _without(value: Any, left_out: Collection[Path], path: Path = ()) -> Any:
    """The data without what stands at the paths."""
    if not left_out:
        return value
    if isinstance(value, Mapping):
        entries = value.items()
    elif isinstance(value, list):
        entries = dict(enumerate(value)).items()
    else:
        return value
    kept = {
        key: _without(entry, left_out, (*path, key)) for key, entry in entries if (*path, key) not in left_out
    }
    return list(kept.values()) if isinstance(value, list) else kept


# People write values in another type than the one that is wanted. Where only one thing can be meant, that is
# taken: `"3"` for 3, `cpu: 1` for `"1"`, and `{name: registry}` for the name in a list of names.
_MEANT: Final[dict[str, type]] = {"integer": int, "boolean": bool}
_SAME_AS_TEXT: Final = re.compile(r"[0-9]+(\.[0-9]+)?|true|false")
"""Words that are the same to everybody, as a value and in quotes."""


def with_wanted_types(node: Node, schema: dict[str, Any]) -> Node:
    """`node` with such values as `schema` wants them. Everything else stays, mistakes too."""
    if isinstance(node.value, str):
        meant = _MEANT.get(schema.get("type", ""))
        value, refused = resolve(node.value)
        return Node(value, node.mark, node.value, {}) if meant is type(value) and not refused else node
    if node.raw is not None and schema.get("type") == "string" and _SAME_AS_TEXT.fullmatch(node.raw):
        return Node(node.raw, node.mark, None, {}) if accepts(schema, node.raw) else node
    if not node.entries:
        return node
    entries = {
        key: entry._replace(node=with_wanted_types(_name(entry.node, key, schema), _below(schema, key)))
        for key, entry in node.entries.items()
    }
    values = (entry.node.value for entry in entries.values())
    value = list(values) if isinstance(node.value, list) else dict(zip(entries, values, strict=True))
    return Node(value, node.mark, None, entries)


def _name(node: Node, key: str | int, schema: dict[str, Any]) -> Node:
    """In a list of texts the name that `{name: registry}` holds, as Kubernetes writes references."""
    if (
        isinstance(key, int)
        and node.entries.keys() == {"name"}
        and _below(schema, key).get("type") == "string"
    ):
        return node.entries["name"].node
    return node


def _below(schema: dict[str, Any], key: str | int) -> dict[str, Any]:
    """The schema of a value in a mapping or list; an empty one where the key is unknown."""
    others = schema.get("additionalProperties")
    found = schema.get("items") if isinstance(key, int) else schema.get("properties", {}).get(key, others)
    return found if isinstance(found, dict) else {}
