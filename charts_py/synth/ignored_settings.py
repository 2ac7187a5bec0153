"""Warn about the settings in a fleet file that take effect in no region. No I/O.

A setting is ignored if one of its `only_if` conditions is false, or if every region overrides it.
"""

from __future__ import annotations

import dataclasses
import typing
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import takewhile
from typing import Any, Final, NamedTuple

from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.region import Region
from charts_py.contract.repository import APP
from charts_py.contract.schema.json_schema import field_types, strip_optional
from charts_py.contract.schema.setting import (
    OTHER_KEYS,
    Condition,
    is_required,
    setting_default,
    setting_info,
    setting_key,
    to_plain_data,
)
from charts_py.contract.settings.environment import FleetFile
from charts_py.contract.settings.images import IMAGES
from charts_py.fleet.check import FleetSource
from charts_py.inputs.positions import KeyPath, Mark, Node
from charts_py.resources.argocd.add_ons import installed_add_ons
from charts_py.synth.condition_checks import Use, is_met

_MAX_NAMED_REGIONS: Final = 3

_OVERRIDDEN: Final = "this setting has no effect, because every {} overrides it. Remove it here or in {}"


class _Dependency(NamedTuple):
    path: KeyPath
    """The setting that declares the condition. It also applies to all settings below that one."""
    condition: Condition


class _Value(NamedTuple):
    """A scalar, a list of scalars or an empty mapping that a fleet file contains."""

    path: KeyPath
    value: Any
    is_default: bool
    dependencies: tuple[_Dependency, ...]

    @property
    def setting(self) -> KeyPath:
        """The path without `defaults` or the region."""
        return self.path[{"defaults": 1, "regions": 2}.get(str(self.path[0]), 0) :]


class _Ignored(NamedTuple):
    path: KeyPath
    message: str


class _WrittenValue(NamedTuple):
    mark: Mark
    copies: Sequence[_Value]
    reason: _Ignored | None
    """None if a region of the environment uses the value."""


def ignored_setting_warnings(sources: Sequence[FleetSource], *, has_app: bool = False) -> Iterator[Finding]:
    uses = [list(_uses(file, has_app=has_app)) for file in sources]
    # One environment that uses a value of `_all.yaml` is enough.
    shared_in_use = {use.mark for each in uses for use in each if use.mark.file and not use.reason}
    for file, own_uses in zip(sources, uses, strict=True):
        for path, message in _messages(own_uses, shared_in_use).items():
            if entry := file.root.find(path):
                yield file.source.problem(entry.mark, path, message)
    yield from _overridden_shared_values(sources)


def _overridden_shared_values(sources: Sequence[FleetSource]) -> Iterator[Finding]:
    if not sources or (shared := sources[0].shared) is None:
        return
    message = _OVERRIDDEN.format("environment", "an environment")
    values = _values(FleetFile, shared.value, (), None, ())
    for path in dict.fromkeys(_outside_lists(value.path) for value in values):
        entry = shared.find(path)
        if (
            entry
            and path[0] != "waivers"
            and not any(_inherits(file.root, shared.value, path) for file in sources)
        ):
            yield sources[0].source.problem(entry.mark, path, message)


def unread_values_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Warn about `values` in a repository without an app."""
    message = (
        f"this setting has no effect, because only an app reads it and {APP} does not exist. "
        "Run novacron init --app, or remove the setting"
    )
    for file in sources:
        paths: list[KeyPath] = [("defaults", "values")]
        paths += [("regions", region.position, "values") for region in file.environment.regions]
        for path in paths:
            if (entry := file.root.find(path)) and entry.node.value:
                yield file.source.problem(entry.mark, path, message)


def _uses(file: FleetSource, *, has_app: bool) -> Iterator[_WrittenValue]:
    values = _values(FleetFile, file.root.value, (), None, ())
    # A value that regions share through an anchor is like a default: one region that uses it is enough.
    for mark, copies in group_by(values, lambda value: file.root.mark_of(value.path)).items():
        first, *others = (_why_ignored(value, file, has_app=has_app) for value in copies)
        yield _WrittenValue(mark, copies, first if all(others) else None)


def _messages(written: Iterable[_WrittenValue], shared_in_use: Collection[Mark]) -> dict[KeyPath, str]:
    ignored: dict[KeyPath, _Ignored] = {}
    in_use: set[KeyPath] = set()
    for mark, copies, why in written:
        if why and mark not in shared_in_use:
            ignored[copies[0].path] = why
        else:
            in_use.update(each for value in copies if not value.is_default for each in _prefixes(value.path))

    messages: dict[KeyPath, str] = {}
    for path, reason in ignored.items():
        # The warning advises removing a key, so that key must not contain a value that is in use.
        key = next(each for each in _prefixes(path) if len(each) >= len(reason.path) and each not in in_use)
        messages.setdefault(key, reason.message)
    return messages


def _prefixes(path: KeyPath) -> Iterator[KeyPath]:
    return (path[:length] for length in range(1, len(path) + 1))


def _outside_lists(path: KeyPath) -> KeyPath:
    """Return the path of the outermost list that contains a value, because a list is replaced as a whole."""
    return tuple(takewhile(lambda step: isinstance(step, str), path))


def _why_ignored(value: _Value, file: FleetSource, *, has_app: bool) -> _Ignored | None:
    regions = _regions_of(value, file)
    if not regions:
        return _Ignored(_outside_lists(value.path), _OVERRIDDEN.format("region", "a region"))

    for path, condition in value.dependencies:
        if value.is_default and not condition.includes_default:
            continue
        uses = (
            Use(value.setting, value.value, each, file.environment, installed_add_ons, has_app)
            for each in regions
        )
        remaining = [use.region for use in uses if is_met(condition, use)]
        if not remaining:
            is_own_default = value.path[0] == "defaults" and not file.root.mark_of(value.path).file
            where = f" in {_names(regions)}" if is_own_default else ""
            reason = f"it applies only if {condition.text.replace('`', '')}"
            fix = f"{condition.fix}, or remove the setting" if condition.fix else "Remove the setting"
            message = f"this setting has no effect{where}, because {reason}. {fix}"
            return _Ignored(path, message)
        regions = remaining
    return None


def _names(regions: Sequence[Region]) -> str:
    names = ", ".join(region.name for region in regions[:_MAX_NAMED_REGIONS])
    others = len(regions) - _MAX_NAMED_REGIONS
    return f"{names} and {others} more" if others > 0 else names


def _regions_of(value: _Value, file: FleetSource) -> Sequence[Region]:
    """Return the regions in which a value is not overridden."""
    regions, path = file.environment.regions, value.path
    if path[0] == "regions":
        return [regions[int(path[1])]]
    # `novacron release` leaves the fleet's pins in place while a region runs another version.
    is_pin = path[0] == "images" and any(key in path for key in ("version", *IMAGES.values()))
    if path[0] not in ("defaults", "images") or is_pin:
        return regions

    inherited = file.root.value["defaults"] if path[0] == "defaults" else file.root.value
    entries = file.root.entries["regions"].node.entries
    return [each for each in regions if _inherits(entries[each.position].node, inherited, value.setting)]


def _inherits(own: Node, inherited: Any, setting: KeyPath) -> bool:
    """Return whether a region omits a setting, or repeats the inherited value."""
    if not (isinstance(own.value, Mapping) and isinstance(inherited, Mapping)):
        # A key without a value is a mistake that has its own warning.
        return own.raw == "" or bool(own.value == inherited)
    if not setting or setting[0] not in own.entries:
        return True
    return _inherits(own.entries[setting[0]].node, inherited[setting[0]], setting[1:])


class _Field(NamedTuple):
    settings_class: type | None
    """The class of the value, or of the items if it is a list."""
    default: Any
    conditions: tuple[Condition, ...]


_FREE_FORM: Final = _Field(None, None, ())


def _values(
    cls: type | None, data: Any, path: KeyPath, default: Any, dependencies: tuple[_Dependency, ...]
) -> Iterator[_Value]:
    if isinstance(data, Mapping) and data:
        for key, entry in data.items():
            field = _field(cls, key) if cls else _FREE_FORM
            inherited = default.get(key, field.default) if isinstance(default, Mapping) else field.default
            own = (_Dependency((*path, key), condition) for condition in field.conditions)
            yield from _values(field.settings_class, entry, (*path, key), inherited, (*dependencies, *own))
    elif isinstance(data, list) and data and cls:
        for position, item in enumerate(data):
            yield from _values(cls, item, (*path, position), None, dependencies)
    elif data is not None:
        is_default = data == default or (data == {} and isinstance(default, Mapping))
        yield _Value(path, data, is_default, dependencies)


@cache
def _field(cls: type, key: str) -> _Field:
    fields = {setting_key(each): each for each in dataclasses.fields(cls)}
    declared = fields.get(key) or fields[OTHER_KEYS]
    annotation, _ = strip_optional(field_types(cls)[declared.name])
    if typing.get_origin(annotation) is tuple:
        annotation = typing.get_args(annotation)[0]
    elif key not in fields:
        annotation = typing.get_args(annotation)[1]
    info = setting_info(declared)
    default = None if is_required(declared) else setting_default(declared)
    return _Field(
        annotation if isinstance(annotation, type) and dataclasses.is_dataclass(annotation) else None,
        to_plain_data(info.implied if default is None else default),
        info.only_if,
    )
