"""Decide from a chart's files which values it may read. No I/O.

Rendering alone cannot decide this, because a setting of a disabled feature changes nothing either.
"""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from charts_py.contract.accessors import mappings, text, texts, value_at
from charts_py.renderers.tree import unpack_chart
from charts_py.review.helm_values import parse_mapping

Key = tuple[str, ...]

_ACTION: Final = re.compile(r"\{\{-?+\s*+(?!/\*)(.*?)(?:\}\}|\Z)", re.DOTALL)
_REFERENCE: Final = re.compile(r"\.Values\b((?:\)*\.\w+)*)")
_FIELD_NAME: Final = re.compile(r'[."]([\w-]+)')
_CONDITION: Final = re.compile(r"(else )?if (?!.*\b(hasKey|index|get|dig|include)\b)")
_COPIES_ALL_KEYS: Final = re.compile(r"\b(toYaml|toJson|toToml|range)\b")
_SWITCHES: Final = ("enabled", "enable", "create")
_MAX_NESTING: Final = 8


@dataclass
class ChartKeys:
    """The keys of a chart and its subcharts, as the values of the top chart name them."""

    own_defaults: Mapping[str, Any]
    known: set[Key] = field(default_factory=set)
    """Named by a template, a dependency, or the defaults of a subchart."""
    passed_on: set[Key] = field(default_factory=set)
    """Used as a whole, so that a template can read their children under another name."""
    free_form: set[Key] = field(default_factory=set)
    """Copied or iterated, so that any child counts."""
    field_names: set[str] = field(default_factory=set)
    subchart_defaults: dict[Key, Any] = field(default_factory=dict)

    @classmethod
    def of(cls, files: Mapping[str, bytes]) -> ChartKeys:
        keys = cls(parse_mapping(files.get("values.yaml")))
        keys._add_chart(files, (), depth=0)
        return keys

    def unread(self, values: Mapping[str, Any], *, are_defaults: bool) -> set[Key]:
        """Return the keys that the chart does not seem to read, and all keys below them."""
        defined = self.known if are_defaults else self.known | set(all_keys(self.own_defaults))
        parents = {key[:-1] for key in defined}
        unread: set[Key] = set()
        for key in all_keys(values):
            parent = key[:-1]
            if parent in unread:
                unread.add(key)
            elif key not in defined and (not parent or parent in defined):
                has_fixed_keys = parent in parents
                if not self._may_read_indirectly(key, values, defined, has_fixed_keys=has_fixed_keys):
                    unread.add(key)
        return unread

    def effective(self, key: Key, layers: Sequence[Mapping[str, Any]]) -> Any:
        """Return the value of a key. The last layer that sets it wins."""
        for values in (*reversed(layers), self.own_defaults):
            if (value := value_at(values, *key)) is not None:
                return value
        return self.subchart_defaults.get(key)

    def is_turned_off(self, key: Key, layers: Sequence[Mapping[str, Any]]) -> bool:
        """Return whether a key belongs to a feature whose switch is off."""
        for length in range(len(key) + 1):
            if any(self.effective((*key[:length], switch), layers) is False for switch in _SWITCHES):
                return True
        return False

    def without_data(self, key: Key) -> Key:
        """Replace the last name with `*` if it is in a map for which the chart defines no keys."""
        parents = {each[:-1] for each in self.known.union(all_keys(self.own_defaults))}
        return key if len(key) == 1 or key[:-1] in parents else (*key[:-1], "*")

    def nearest(self, key: Key) -> Key | None:
        """Return a sibling with a similar name, or else the same name at another level."""
        candidates = sorted(self.known.union(all_keys(self.own_defaults)) - {key})
        siblings = {each[-1].lower(): each for each in candidates if each[:-1] == key[:-1]}
        namesakes = {".".join(each): each for each in candidates if each[-1] == key[-1]}
        for match in difflib.get_close_matches(key[-1].lower(), siblings, cutoff=0.85 if namesakes else 0.7):
            return siblings[match]
        for match in difflib.get_close_matches(".".join(key), namesakes, cutoff=0):
            return namesakes[match]
        return None

    def _may_read_indirectly(
        self, key: Key, values: Mapping[str, Any], defined: set[Key], *, has_fixed_keys: bool
    ) -> bool:
        ancestors = [key[:length] for length in range(len(key))]
        if self.passed_on.isdisjoint(ancestors):
            return False
        if not has_fixed_keys or not self.free_form.isdisjoint(ancestors[1:]):
            return True
        if self.is_turned_off(key, [values]):
            return True
        if key[-1] not in self.field_names:
            return False
        if not self.passed_on.isdisjoint(ancestors[1:]):
            return True
        # Most large charts pass all values to some helper. A name from another level is still suspect.
        return not any(each[-1] == key[-1] for each in defined)

    def _add_chart(self, files: Mapping[str, bytes], prefix: Key, depth: int) -> None:
        if depth:
            defaults = parse_mapping(files.get("values.yaml"))
            for key in all_keys(defaults):
                self.subchart_defaults.setdefault((*prefix, *key), value_at(defaults, *key))
                self._add_key(prefix, key)
        for path, content in files.items():
            # The function `tpl` can make a template of any file.
            if not path.startswith(("charts/", "crds/")) and not path.endswith(".md"):
                self._add_template(content.decode(errors="replace"), prefix)

        metadata = parse_mapping(files.get("requirements.yaml") or files.get("Chart.yaml"))
        dependencies = mappings(metadata, "dependencies")
        for dependency in dependencies:
            for condition in filter(None, text(dependency, "condition").split(",")):
                self._add_key(prefix, tuple(condition.strip().split(".")))
            for tag in texts(dependency, "tags"):
                self._add_key((), ("tags", tag))
        if depth < _MAX_NESTING:
            for subchart in _subcharts(files):
                for location in _locations(subchart, dependencies):
                    self._add_key(prefix, location)
                    self._add_chart(subchart, (*prefix, *location), depth + 1)

    def _add_template(self, template: str, prefix: Key) -> None:
        for action in _ACTION.findall(template):
            self.field_names.update(_FIELD_NAME.findall(action))
            for reference in _REFERENCE.findall(action):
                key = tuple(name for name in re.findall(r"\w+", reference) if name != "AsMap")
                spellings = self._add_key(prefix, key)
                if not _CONDITION.match(action):
                    self.passed_on.update(spellings)
                if key and _COPIES_ALL_KEYS.search(action):
                    self.free_form.update(spellings)

    def _add_key(self, prefix: Key, key: Key) -> list[Key]:
        """Record a key of a subchart, and return the keys that set it. Any parent can set a global."""
        spellings = [(*prefix, *key)]
        if key[:1] == ("global",):
            spellings += [(*prefix[:length], *key) for length in range(len(prefix))]
        for spelling in spellings:
            self.known.update(spelling[: length + 1] for length in range(len(spelling)))
        return spellings


def _locations(subchart: Mapping[str, bytes], dependencies: list[Mapping[str, Any]]) -> list[Key]:
    """Return where a subchart's values are among those of its parent."""
    metadata = parse_mapping(subchart.get("Chart.yaml"))
    name = text(metadata, "name")
    if metadata.get("type") == "library":  # Its templates run with the values of the caller.
        return [(), (name,)]
    return [(text(each, "alias") or name,) for each in dependencies if each.get("name") == name] or [(name,)]


def _subcharts(files: Mapping[str, bytes]) -> Iterator[Mapping[str, bytes]]:
    directories: dict[str, dict[str, bytes]] = {}
    for path, content in files.items():
        if not path.startswith("charts/"):
            continue
        name, _, inner_path = path.removeprefix("charts/").partition("/")
        if inner_path:
            directories.setdefault(name, {})[inner_path] = content
        elif name.endswith(".tgz"):
            yield unpack_chart(content, path)
    yield from directories.values()


def all_keys(values: Mapping[str, Any], parent: Key = ()) -> Iterator[Key]:
    """Yield every key before its children. A list counts as one value."""
    for name, value in values.items():
        key = (*parent, str(name))
        yield key
        if isinstance(value, dict):
            yield from all_keys(value, key)
