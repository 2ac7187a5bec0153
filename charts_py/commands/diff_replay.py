"""Find out which edits of a fleet file change an object, by generating it again with one edit undone.

This calls only the pure functions of `charts_py.resources`. It starts neither cdk8s nor the user's app.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import cached_property
from pathlib import Path as FilePath
from typing import Any, Final

from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import FleetSettings, Region
from charts_py.contract.repository import ARGOCD
from charts_py.contract.schema.load import load
from charts_py.contract.settings.environment import Environment
from charts_py.fleet import merge
from charts_py.fleet.changes import Changed, transplanted
from charts_py.fleet.check import FleetSource, with_wanted_types
from charts_py.fleet.custom_manifests import with_own_manifests
from charts_py.fleet.fleet_schema import written_shape
from charts_py.fleet.positions import Node, Path
from charts_py.fleet.problem import Source
from charts_py.resources import region_layers
from charts_py.resources.additions import left_out
from charts_py.resources.argocd import argocd

Objects = Mapping[ObjectId, Manifest]

_INVALID: Final = (
    ArithmeticError,
    AssertionError,
    AttributeError,
    LookupError,
    TypeError,
    ValueError,
    UserError,
)
"""What the generator can raise for a mix of two fleet files, which has not been validated."""


class Replay:
    """The versions of one environment between its old and its new fleet file."""

    def __init__(self, fleet: FilePath, old: Node, new: Node) -> None:
        self._fleet = fleet
        self._old, self._new = (with_wanted_types(side, written_shape()).value for side in (old, new))
        self._settings: dict[str, FleetSettings] = {}
        self._root = new
        self._environments: dict[tuple[Path, bool], Environment | None] = {}
        self._regions: dict[str, list[tuple[Region, dict[str, Objects]]]] = {}
        self._objects: dict[tuple[Path, bool, str], Objects | None] = {}

    def before(self, region: str) -> Objects | None:
        """What this version of NovaCron generates from the old file; None if the file is not valid."""
        return self._version((), True, region)

    def contributors(self, edits: list[Changed], region: str, identity: ObjectId) -> list[Changed] | None:
        """The edits that affect an object of a region, or of `argocd`. None if the new file is not valid."""
        if self._version((), False, region) is None:
            return None
        needed = [edit for edit in edits if self._matters(edit.keys, False, region, identity)]
        # If two edits have the same result, undoing one of them changes nothing. Then apply each alone.
        return needed or [edit for edit in edits if self._matters(edit.keys, True, region, identity)]

    def _matters(self, keys: Path, from_old: bool, region: str, identity: ObjectId) -> bool:
        base = self._version((), from_old, region)
        # A setting may be invalid without its siblings. Then the enclosing mapping stands in for it.
        for length in range(len(keys), 0, -1):
            if base is not None and (other := self._version(keys[:length], from_old, region)) is not None:
                return other.get(identity) != base.get(identity)
        return False

    def _version(self, keys: Path, from_old: bool, region: str) -> Objects | None:
        """The objects for the old or the new file, with the value at `keys` taken from the other file."""
        if (keys, from_old, region) not in self._objects:
            try:
                environment = self._environment(keys, from_old)
                found = None if environment is None else self._generate(environment, region)
            except _INVALID:
                found = None
            self._objects[keys, from_old, region] = found
        return self._objects[keys, from_old, region]

    def _environment(self, keys: Path, from_old: bool) -> Environment | None:
        if (keys, from_old) not in self._environments:
            self._environments[keys, from_old] = None  # stays if the data is not valid
            data, other = (self._old, self._new) if from_old else (self._new, self._old)
            environment = self._load(transplanted(data, other, keys) if keys else data)
            regions = tuple(
                replace(each, manifests=self._own.get(each.name, ())) for each in environment.regions
            )
            self._environments[keys, from_old] = replace(environment, regions=regions)
        return self._environments[keys, from_old]

    @cached_property
    def _own(self) -> dict[str, tuple[Mapping[str, Any], ...]]:
        """The user's manifests of each region, as they are now. Fleet defaults and patches apply to them."""
        source = FleetSource(source=Source(file=""), root=self._root, environment=self._load(self._new))
        (source,), _ = with_own_manifests(self._fleet, [source])
        return {region.name: region.manifests for region in source.environment.regions}

    def _load(self, data: Mapping[str, Any]) -> Environment:
        settings = []
        defaults = data.get("defaults") or {}
        for entry in data["regions"]:
            if (key := repr((defaults, entry))) not in self._settings:
                self._settings[key] = load(FleetSettings, merge.merged_settings(defaults, entry))
            settings.append(self._settings[key])
        return merge.environment(data, settings)

    def _generate(self, environment: Environment, name: str) -> Objects:
        if name != ARGOCD:
            layers = (self._layers(region) for region in environment.regions if region.name == name)
            return {key: each for found in layers for held in found.values() for key, each in held.items()}
        holds = {
            (environment.name, region.name, layer): list(held)
            for region in environment.regions
            for layer, held in self._layers(region).items()
        }
        return {
            ObjectId.of(each): each for held in argocd.files([environment], holds).values() for each in held
        }

    def _layers(self, region: Region) -> dict[str, Objects]:
        """Most edits leave most regions as they are, so each distinct region is generated once."""
        known = self._regions.setdefault(region.name, [])
        for other, layers in known:
            if other == region:
                return layers
        layers = {
            layer: {
                ObjectId.of(each): each
                for component, held in components.items()
                for each in held
                if not left_out(region, component, each)
            }
            for layer, components in region_layers.manifests(region).items()
        }
        known.append((region, layers))
        return layers
