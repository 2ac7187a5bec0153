"""Write the JSON Schema with which editors complete fleet files, including the `values` of the user's app."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.repository import EDITOR_SCHEMA
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.app_values import FleetValues
from charts_py.fleet.fleet_schema import fleet_schema_text
from charts_py.synth.cache import write_cache_file


def create_editor_schema(root: Path) -> None:
    """Write the schema if it is missing, so that it can help to fix an invalid fleet file."""
    if not path_checks.exists(root / EDITOR_SCHEMA):
        update_editor_schema(root, ())


def update_editor_schema(root: Path, built: Iterable[Environment]) -> None:
    """Write the schema. The app must have run for the environments in `built`."""
    values_schema = None
    for environment in built:
        for region in environment.regions:
            if isinstance(region.values, FleetValues):
                values_schema = values_schema or region.values.schema
    write_cache_file(root / EDITOR_SCHEMA, fleet_schema_text(values_schema).encode())
