"""Validation rules for the names under `addOns`, which the schema leaves open."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from charts_py.contract import names
from charts_py.contract.accessors import mapping, sequence
from charts_py.contract.schema.patterns import HELM_RELEASE
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.add_ons import BUILT_IN_FIELDS
from charts_py.fleet.schema_problems import describe_pattern
from charts_py.fleet.settings_rules import BrokenRule
from charts_py.fleet.suggestions import closest_match
from charts_py.inputs.positions import KeyPath


def add_on_findings(data: Mapping[str, Any]) -> Iterator[BrokenRule]:
    """Yield the findings of a fleet file, which does not have to conform to the schema."""
    sections: dict[KeyPath, Mapping[str, Any]] = {("defaults",): mapping(data, "defaults", "addOns")}
    for position, region in enumerate(sequence(data, "regions")):
        sections["regions", position] = mapping(region, "addOns")
    charts = {key for add_ons in sections.values() for key in add_ons if "chart" in mapping(add_ons, key)}

    for location, add_ons in sections.items():
        for key in add_ons:
            if key in BUILT_IN_FIELDS:
                continue
            path = (*location, "addOns", key)
            if key not in charts:
                message = "unknown add-on; use a built-in name, or set chart, repository and version"
                yield BrokenRule(
                    path, message, nearest=closest_match(key, [*BUILT_IN_FIELDS, *sorted(charts)])
                )
            elif not matches(HELM_RELEASE, key):
                yield BrokenRule(path, f"the name of an add-on must be {describe_pattern(HELM_RELEASE)}")
            elif key in names.ALL_PARTS or key.startswith(f"{names.APP_PART}-"):
                yield BrokenRule(path, "this name is reserved for the Application of a layer; choose another")
