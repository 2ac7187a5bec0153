"""Find the settings that differ between two versions of a fleet file.

The files are compared as they were written, without validation or merging. That is enough to locate a
setting, and it is faster.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.repository import APP_VALUES
from charts_py.inputs.positions import KeyPath, Mark, Node

ABSENT: Final = object()
"""The value of a key that is not in the file. It differs from `null`, which removes a default."""

_REGIONS: Final = ("regions",)


@dataclass(frozen=True, kw_only=True)
class SettingChange:
    """A setting that was added, removed or changed."""

    path: KeyPath
    """The setting's path in the new file. A removed region is identified by its name."""
    mark: Mark
    """The setting's position in the new file. For a removed setting, this is the position of its parent."""
    old: Any = ABSENT
    new: Any = ABSENT
    region: str | None = None
    """The name of the region that contains the setting, or that was itself added or removed."""

    @property
    def is_app_value(self) -> bool:
        """Whether the setting is under `values`, which only the user's app reads."""
        if self.region is None:
            return self.path[:2] == ("defaults", APP_VALUES)
        return self.path[2:3] == (APP_VALUES,)

    @property
    def stable_path(self) -> KeyPath:
        """The setting's path in both versions of the file.

        It identifies the region by name instead of by index.
        """
        return self.path if self.region is None else (*_REGIONS, self.region, *self.path[2:])


def diff_settings(old: Any, new: Node) -> tuple[SettingChange, ...]:
    """Return the innermost settings that differ. `old` is the earlier version of the file as plain data."""
    return tuple(_diff(old, new, (), None))


def _diff(old: Any, new: Node, path: KeyPath, region: str | None) -> Iterator[SettingChange]:
    if old == new.value:
        return
    if path == _REGIONS and isinstance(old, list) and isinstance(new.value, list):
        yield from _diff_regions(old, new)
    elif (old is ABSENT or isinstance(old, Mapping)) and isinstance(new.value, Mapping) and new.value:
        before: Mapping[Any, Any] = old if isinstance(old, Mapping) else {}
        for key in new.value:
            yield from _diff(before.get(key, ABSENT), new.entries[key].node, (*path, key), region)
        for key in (key for key in before if key not in new.value):
            yield SettingChange(path=(*path, key), mark=new.mark, old=before[key], region=region)
    else:
        yield SettingChange(path=path, mark=new.mark, old=old, new=new.value, region=region)


def _diff_regions(old: list[Any], new: Node) -> Iterator[SettingChange]:
    """Compare regions by name.

    An added or removed region is one change. So is a new order of the regions, because it changes the rollout
    order.
    """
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
    """Return a copy of the file `target` with the value that the file `source` has at `keys`.

    `keys` is a `SettingChange.stable_path`.
    """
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
