"""Merge a fleet file's defaults and per-region overrides into the `Region` objects for the components."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any

from charts_py.contract.accessors import mapping
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.merge_patch import merge_patch
from charts_py.contract.region import FleetSettings, Region
from charts_py.contract.repository import APP_VALUES
from charts_py.contract.schema.load import load
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.add_ons import VALUES
from charts_py.contract.settings.additions import PATCHES
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.contract.settings.images import IMAGES, Images
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.version import VERSION
from charts_py.fleet.region_links import link_regions
from charts_py.inputs.positions import KeyPath, Node

REGION_ONLY_KEYS = ("name", "cluster", "context", "version", "images")
"""Keys of a region that `defaults` cannot set."""


def deep_merge(
    base: Mapping[str, Any], override: Mapping[str, Any], *, keep_nulls: bool = False
) -> dict[str, Any]:
    """Return `base` with `override` applied on top.

    Mappings are merged key by key, null removes a key, and every other value, including a list, is replaced.
    `keep_nulls` preserves nulls instead. They are always preserved inside a patch or a chart's Helm values,
    where they remove a field later. A null in place of a whole patch, or of all values of a chart, removes
    that entry.
    """
    result = dict(base)
    for key, value in override.items():
        current = result.get(key)
        if value is None and not keep_nulls:
            result.pop(key, None)
        elif isinstance(value, Mapping):
            current = current if isinstance(current, Mapping) else {}
            is_free_form = key in (PATCHES, VALUES)
            result[key] = deep_merge(current, value, keep_nulls=keep_nulls or is_free_form)
            if is_free_form and not keep_nulls:
                result[key] = {name: entry for name, entry in result[key].items() if entry is not None}
        else:
            result[key] = value
    return result


def merged_settings(*layers: Mapping[str, Any]) -> dict[str, Any]:
    """Return the built-in defaults with each layer merged on top. Later layers take precedence."""
    result = _built_in_defaults()
    for layer in layers:
        # Unlike in `deep_merge`, no key of the app's values has a special meaning.
        values = merge_patch(result[APP_VALUES], layer.get(APP_VALUES, {}))
        settings = {key: value for key, value in layer.items() if key not in REGION_ONLY_KEYS}
        result = deep_merge(result, settings) | {APP_VALUES: values or {}}
    return result


def setting_path(root: Node, region: int, setting: KeyPath) -> KeyPath:
    """Return the path of a setting of the region with this index: in `defaults` if only they set it."""
    region_path, defaults_path = ("regions", region, *setting), ("defaults", *setting)
    is_inherited = setting and root.find(region_path) is None and root.find(defaults_path) is not None
    return defaults_path if is_inherited else region_path


@cache
def _built_in_defaults() -> dict[str, Any]:
    defaults: dict[str, Any] = to_plain_data(FleetSettings())
    return defaults


def _region_images(data: Mapping[str, Any], region: Mapping[str, Any]) -> Images:
    """Return the image settings of a region.

    Tags and digests that are pinned for another version are dropped, and so is the fleet's digest if the
    region sets its own tag. Otherwise a different build would run under the region's version or tag.
    """
    version = region.get("version") or fleet_version(data)
    fleet_images, region_images = (
        layer if pinned in (None, version) else {key: layer[key] for key in layer.keys() - IMAGES.values()}
        for layer, pinned in (
            (data.get("images") or {}, pinned_version(data)),
            (region.get("images") or {}, pinned_version(region)),
        )
    )
    region_images = {
        key: {"digest": None, **value} if key in IMAGES.values() and value and value.get("tag") else value
        for key, value in region_images.items()
    }
    return load(Images, deep_merge(fleet_images, region_images))


def fleet_version(data: Mapping[str, Any]) -> str:
    """Return a file's `version`. A fleet without the runtime may omit it, because no object contains it."""
    version: str = data.get("version", VERSION)
    return version


def listed_add_ons(defaults: Mapping[str, Any], region: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the keys that are written under a region's `addOns`, including those from `defaults`."""
    merged = deep_merge(deep_merge({}, defaults), region)
    return tuple(sorted(mapping(merged, "addOns")))


def pinned_version(settings: Mapping[str, Any]) -> str | None:
    """Return the version that the tags and digests under `images` belong to, for a file or a region.

    Return None for a region that states no version. Its pins then belong to the version that it runs.
    """
    return (settings.get("images") or {}).get("version") or settings.get("version")


def build_environment(data: Mapping[str, Any], settings: Sequence[FleetSettings]) -> Environment:
    """Build the environment of a valid fleet file.

    `settings` holds its regions' merged settings in file order.
    """
    argocd = load(ArgoCd, data.get("argocd", {}))
    regions = [_own_region(data, position, each, argocd) for position, each in enumerate(settings)]
    home = data.get("home", regions[0].name)
    return Environment(
        name=data["environment"],
        version=fleet_version(data),
        argocd=argocd,
        regions=link_regions(regions, home),
        waivers=tuple(load(Waiver, waiver) for waiver in data.get("waivers", ())),
    )


def _own_region(data: Mapping[str, Any], position: int, settings: FleetSettings, argocd: ArgoCd) -> Region:
    """Return a region without the fields that depend on the other regions."""
    entry = data["regions"][position]
    runtime = data.get("runtime", True)
    synced_by_argocd = argocd.mode != "none"
    is_hub = argocd.mode == "hub" and entry.get("cluster") == IN_CLUSTER
    return Region(
        **{field.name: getattr(settings, field.name) for field in dataclasses.fields(FleetSettings)},
        environment=data["environment"],
        name=entry["name"],
        cluster=entry.get("cluster") or entry["name"],
        context=entry.get("context") or (argocd.context if is_hub else None),
        version=entry.get("version") or fleet_version(data),
        images=_region_images(data, entry),
        position=position,
        runtime=runtime,
        listed_add_ons=listed_add_ons(data.get("defaults", {}), entry),
        synced_by_argocd=synced_by_argocd,
        separate_applications=synced_by_argocd and data.get("applications") == "separate",
    )
