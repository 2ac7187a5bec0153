"""Find out which edits of a fleet file change an object, by generating it again with one edit undone.

This calls only the pure functions of `charts_py.resources`. It starts neither cdk8s nor the user's app.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, cached_property, partial
from itertools import chain
from pathlib import Path as FilePath
from typing import Any, Final, NamedTuple

from charts_py.causes.setting_changes import SettingChange, transplant_setting
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import FleetSettings, Region
from charts_py.contract.repository import ARGOCD
from charts_py.contract.schema.load import load
from charts_py.contract.settings.environment import Environment
from charts_py.fleet import merge
from charts_py.fleet.check import FleetSource
from charts_py.fleet.coercion import coerce_types
from charts_py.fleet.custom_manifests import attach_custom_manifests
from charts_py.fleet.fleet_schema import fleet_file_schema
from charts_py.fleet.problem import SourceFile
from charts_py.inputs.positions import KeyPath, Node
from charts_py.resources import region_layers
from charts_py.resources.additions import is_omitted, with_additions
from charts_py.resources.argocd import argocd

Objects = Mapping[ObjectId, Manifest]

_GENERATOR_ERRORS: Final = (
    ArithmeticError,
    AssertionError,
    AttributeError,
    LookupError,
    TypeError,
    ValueError,
    UserError,
)
"""The errors that the generator can raise for an unvalidated mix of two fleet files."""


def _without_removed_keys(value: Any, schema: Mapping[str, Any]) -> Any:
    """Drop the keys that only an earlier release knew, so that this one can generate from its fleet file."""
    if isinstance(value, list):
        return [_without_removed_keys(entry, schema.get("items", {})) for entry in value]
    if not isinstance(value, dict) or schema.get("additionalProperties") is not False:
        return value
    known = schema["properties"]
    return {key: _without_removed_keys(entry, known[key]) for key, entry in value.items() if key in known}


class _Scope(NamedTuple):
    """What to generate: `argocd`, a whole region, or one of its components."""

    region: str
    layer: str = ""
    component: str = ""

    @classmethod
    def of_file(cls, region: str, file: str) -> _Scope:
        """Return the component whose directory has the file, or the region if it is another directory."""
        layer, component, *_ = (*file.split("/")[3:], "", "")
        is_component = region != ARGOCD and component in region_layers.LAYERS.get(layer, ())
        return cls(region, layer, component) if is_component else cls(region)


class Replay:
    """Generates the objects of one environment from mixes of its old and new fleet file."""

    def __init__(self, fleet_dir: FilePath, old: Node, new: Node, edits: Sequence[SettingChange]) -> None:
        self._edits = edits
        self._fleet_dir = fleet_dir
        schema = fleet_file_schema()
        self._old = _without_removed_keys(coerce_types(old, schema).value, schema)
        self._new = coerce_types(new, schema).value
        self._settings: dict[tuple[str, str], FleetSettings] = {}
        self._root = new
        self._regions: dict[_Scope, list[tuple[Region, Objects]]] = {}
        self._identities: dict[str, list[tuple[Region, dict[str, list[ObjectId]]]]] = {}
        self._environment = cache(self._load_variant)
        self._variant_objects = cache(self._generate_variant)
        self._edits_by_object = cache(self._index_edits)

    def release_objects(self) -> None:
        """Free the generated objects. Call this after each region, so that memory does not grow with them."""
        self._regions.clear()
        self._variant_objects.cache_clear()
        self._edits_by_object.cache_clear()

    def old_object(self, region: str, file: str, identity: ObjectId) -> Manifest | None:
        """Return what this NovaCron version generates from the old fleet file, if anything."""
        scope = self._smallest_scope(region, file, identity, from_old=True)
        return (self._variant_objects((), True, scope) or {}).get(identity)

    def _smallest_scope(self, region: str, file: str, identity: ObjectId, *, from_old: bool) -> _Scope:
        """Return the component of the file if it generates the object, and otherwise the whole region."""
        scope = _Scope.of_file(region, file)
        return scope if identity in (self._variant_objects((), from_old, scope) or ()) else _Scope(region)

    def contributors(self, region: str, file: str, identity: ObjectId) -> list[SettingChange] | None:
        """Return the edits that affect an object of a region or of `argocd`, which is in `file`.

        The result is None if the new fleet file is invalid.
        """
        scope = self._smallest_scope(region, file, identity, from_old=False)
        if self._variant_objects((), False, scope) is None:
            return None
        # If two edits have the same result, undoing either one changes nothing. In that case, apply each one
        # alone.
        for from_old in (False, True):
            if edits := self._edits_by_object(from_old, scope).get(identity):
                return list(edits)
        return []

    def _index_edits(self, from_old: bool, scope: _Scope) -> dict[ObjectId, list[SettingChange]]:
        index: dict[ObjectId, list[SettingChange]] = {}
        for edit in self._edits:
            for identity in self._affected(edit.stable_path, from_old, scope):
                index.setdefault(identity, []).append(edit)
        return index

    def _affected(self, keys: KeyPath, from_old: bool, scope: _Scope) -> list[ObjectId]:
        """Return the objects that change if the value at `keys` is taken from the other file."""
        base = self._variant_objects((), from_old, scope)
        if base is None:
            return []
        # A setting may be invalid without its siblings. In that case, swap the enclosing mapping instead.
        for length in range(len(keys), 0, -1):
            other = self._variant_objects(keys[:length], from_old, scope)
            if other is base:
                return []
            if other is not None:
                return [key for key in {**base, **other} if other.get(key) != base.get(key)]
        return []

    def _generate_variant(self, keys: KeyPath, from_old: bool, scope: _Scope) -> Objects | None:
        """Return the objects for the old or new file, with the value at `keys` taken from the other file."""
        environment = self._environment(keys, from_old)
        try:
            return None if environment is None else self._generate(environment, scope)
        except _GENERATOR_ERRORS:
            return None

    def _load_variant(self, keys: KeyPath, from_old: bool) -> Environment | None:
        data, other = (self._old, self._new) if from_old else (self._new, self._old)
        try:
            environment = self._load(transplant_setting(data, other, keys) if keys else data)
            manifests = self._user_manifests
        except _GENERATOR_ERRORS:
            return None
        regions = tuple(replace(each, manifests=manifests.get(each.name, ())) for each in environment.regions)
        return replace(environment, regions=regions)

    @cached_property
    def _user_manifests(self) -> dict[str, tuple[Mapping[str, Any], ...]]:
        """The user's current manifests for each region. Fleet defaults and patches apply to them."""
        source = FleetSource(source=SourceFile(file=""), root=self._root, environment=self._load(self._new))
        (source,), _ = attach_custom_manifests(self._fleet_dir, [source])
        return {region.name: region.manifests for region in source.environment.regions}

    def _load(self, data: Mapping[str, Any]) -> Environment:
        settings = []
        defaults = data.get("defaults") or {}
        defaults_text = repr(defaults)
        for entry in data["regions"]:
            key = defaults_text, repr(entry)
            if key not in self._settings:
                self._settings[key] = load(FleetSettings, merge.merged_settings(defaults, entry))
            settings.append(self._settings[key])
        return merge.build_environment(data, settings)

    def _generate(self, environment: Environment, scope: _Scope) -> Objects:
        if scope.region != ARGOCD:
            regions = (region for region in environment.regions if region.name == scope.region)
            build = partial(_objects_in, scope)
            return next((_cached(self._regions.setdefault(scope, []), each, build) for each in regions), {})
        layer_objects = {}
        for region in environment.regions:
            earlier = self._identities.setdefault(region.name, [])
            for layer, identities in _cached(earlier, region, _identities_by_layer).items():
                layer_objects[environment.name, region.name, layer] = identities
        files = argocd.files([environment], layer_objects).values()
        return {ObjectId.of(manifest): manifest for manifest in chain.from_iterable(files)}


def _cached[T](results: list[tuple[Region, T]], region: Region, build: Callable[[Region], T]) -> T:
    """Return `build(region)`, once for equal regions, because most edits leave most regions unchanged."""
    for other, result in results:
        if other == region:
            return result
    results.append((region, build(region)))
    return results[-1][1]


def _manifests(region: Region) -> Iterator[tuple[str, Manifest]]:
    """Yield each object of a region with its layer."""
    for layer, components in region_layers.manifests(region).items():
        for component, manifests in components.items():
            for manifest in manifests:
                if not is_omitted(region, component, manifest):
                    yield layer, manifest


def _objects_in(scope: _Scope, region: Region) -> Objects:
    if not scope.component:
        return {ObjectId.of(manifest): manifest for _, manifest in _manifests(region)}
    component = region_layers.LAYERS[scope.layer][scope.component]
    manifests = with_additions(region, component.manifests(region))
    return {ObjectId.of(each): each for each in manifests if not is_omitted(region, scope.component, each)}


def _identities_by_layer(region: Region) -> dict[str, list[ObjectId]]:
    """Return all that Argo CD's objects need from a region. It takes far less memory than the manifests."""
    layers: dict[str, list[ObjectId]] = {}
    for layer, manifest in _manifests(region):
        layers.setdefault(layer, []).append(ObjectId.of(manifest))
    return layers
