"""Which settings of a fleet file differ from those of an earlier version of it.

The files are read as people wrote them: enough to say where something stands, and quicker than a check.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path as FilePath
from typing import Any, Final

from charts_py.fleet.positions import KeyPath, Mark, Node
from charts_py.fleet.yaml_reader import read_yaml

ABSENT: Final = object()
"""The value of a key that is not in the file. It differs from `null`, which removes a default."""

_REGIONS: Final = ("regions",)


@dataclass(frozen=True, kw_only=True)
class SettingChange:
    """A setting that was added, removed or given another value."""

    path: KeyPath
    """Its path in the new file. A removed region is identified by its name."""
    mark: Mark
    """Its position in the new file; for a removed setting, the position of its parent."""
    old: Any = ABSENT
    new: Any = ABSENT
    region: str | None = None
    """The name of the region whose entry contains it, or is it."""

    @property
    def stable_path(self) -> KeyPath:
        """Its path in either version of the file: the region is identified by its name."""
        return self.path if self.region is None else (*_REGIONS, self.region, *self.path[2:])


def diff_settings(old: Any, new: Node) -> tuple[SettingChange, ...]:
    """The innermost settings that differ. old: the earlier file as plain data."""
    return tuple(_diff(old, new, (), None))


def _diff(old: Any, new: Node, path: KeyPath, region: str | None) -> Iterator[SettingChange]:
    if old == new.value:
        return
    if path == _REGIONS and isinstance(old, list) and isinstance(new.value, list):
        yield from _diff_regions(old, new)
    elif (old is ABSENT or isinstance(old, Mapping)) and isinstance(new.value, Mapping) and new.entries:
        before: Mapping[Any, Any] = old if isinstance(old, Mapping) else {}
        for key, entry in new.entries.items():
            yield from _diff(before.get(key, ABSENT), entry.node, (*path, key), region)
        for key in (key for key in before if key not in new.entries):
            yield SettingChange(path=(*path, key), mark=new.mark, old=before[key], region=region)
    else:
        yield SettingChange(path=path, mark=new.mark, old=old, new=new.value, region=region)


def _diff_regions(old: list[Any], new: Node) -> Iterator[SettingChange]:
    """An added or removed region is one change. So is a new order, which is the order of the rollout."""
    before, after = ({_region_name(each): each for each in side} for side in (old, new.value))
    for position, entry in new.entries.items():
        name, path = _region_name(entry.node.value), (*_REGIONS, position)
        if name in before:
            yield from _diff(before[name], entry.node, path, name)
        else:
            yield SettingChange(path=path, mark=entry.node.mark, new=entry.node.value, region=name)
    for name in (name for name in before if name not in after):
        yield SettingChange(path=(*_REGIONS, name), mark=new.mark, old=before[name], region=name)
    if [name for name in before if name in after] != [name for name in after if name in before]:
        yield SettingChange(path=_REGIONS, mark=new.mark, old=list(before), new=list(after))


def transplant_setting(target: Mapping[str, Any], source: Mapping[str, Any], keys: KeyPath) -> dict[str, Any]:
    """A copy of the file `target` that has the value of the file `source` at `Changed.keys`."""
    keyed_target, keyed_source = (
        {**side, "regions": {_region_name(each): each for each in side["regions"]}}
        for side in (target, source)
    )
    if keys == _REGIONS:
        order = {name: position for position, name in enumerate(keyed_source["regions"])}
        return {
            **target,
            "regions": sorted(target["regions"], key=lambda each: order.get(_region_name(each), len(order))),
        }
    result = _transplant(keyed_target, keyed_source, keys)
    return {**result, "regions": list(result["regions"].values())}


def _transplant(target: Any, source: Any, keys: KeyPath) -> dict[Any, Any]:
    result = dict(target) if isinstance(target, Mapping) else {}
    value = source.get(keys[0], ABSENT) if isinstance(source, Mapping) else ABSENT
    if keys[1:]:
        inner = _transplant(result.get(keys[0]), value, keys[1:])
        value = ABSENT if value is ABSENT and not inner else inner
    if value is ABSENT:
        result.pop(keys[0], None)
    else:
        result[keys[0]] = value
    return result


def _region_name(region: Any) -> str:
    return str(region.get("name")) if isinstance(region, Mapping) else ""


@dataclass(frozen=True, kw_only=True)
class RawFleetFile:
    """A fleet file with regions. Nothing else of it has been looked at."""

    name: str
    """Of the file, for people."""
    root: Node
    regions: Mapping[str, int]
    """The position of each region in the list, by its name."""
    waivers: tuple[Mapping[str, Any], ...]
    """Those that are complete."""


def read_raw_fleet_file(file: FilePath) -> RawFleetFile | None:
    """None for a file that isn't there or isn't readable: `novacron synth` says why."""
    try:
        root = read_yaml(file.read_bytes(), file.as_posix()).root
    except OSError:
        return None
    value = root.value if root is not None else None
    if root is None or not isinstance(value, dict):
        return None
    regions = {each["name"]: position for position, each in _mappings(value, "regions") if "name" in each}
    waivers = [each for _, each in _mappings(value, "waivers") if each.keys() >= _WAIVER_KEYS]
    return RawFleetFile(name=file.as_posix(), root=root, regions=regions, waivers=tuple(waivers))


_WAIVER_KEYS = {"rule", "object", "reason", "expires"}


def _mappings(value: Mapping[str, Any], key: str) -> list[tuple[int, dict[str, Any]]]:
    entries = value.get(key)
    listed = entries if isinstance(entries, list) else []
    return [(position, each) for position, each in enumerate(listed) if isinstance(each, dict)]
