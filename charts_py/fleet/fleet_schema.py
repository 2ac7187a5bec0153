"""The JSON Schema of a fleet file before merging, for the reader and for editors.

`defaults` and each region state only what they override, so no key in them is required except a region's
name. Required keys are checked on the merged region instead.
"""

from __future__ import annotations

import json
import re
from functools import cache
from typing import Any

import msgspec

from charts_py.contract.repository import APP_VALUES
from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.schema.validator import is_valid
from charts_py.contract.settings.environment import FleetFile
from charts_py.fleet.yaml_reader import EXTENSION_PREFIX

DIALECT = "https://json-schema.org/draft/2020-12/schema"


@cache
def fleet_file_schema() -> dict[str, Any]:
    """Return the JSON Schema of a fleet file. The result is cached, so callers must not modify it."""
    schema = {"$schema": DIALECT, **json_schema(FleetFile, strict=True)}
    properties = schema["properties"]
    properties["defaults"] = _without_required(properties["defaults"])
    region = properties["regions"]["items"]
    properties["regions"] = {
        **properties["regions"],
        "items": {**_without_required(region), "required": region["required"]},
    }
    return schema


def _without_required(schema: dict[str, Any]) -> dict[str, Any]:
    """Return `schema` with no required keys at any level."""
    partial = {key: value for key, value in schema.items() if key != "required"}
    if "properties" in partial:
        partial["properties"] = {
            key: _without_required(entry) for key, entry in partial["properties"].items()
        }
        if other_keys := partial.get("additionalProperties"):
            partial["additionalProperties"] = _without_required(other_keys)
    return partial


def fleet_schema_text(values: dict[str, Any] | None = None) -> str:
    """Return the schema for editors: the reader's, plus the `x-` extension keys and the app's `values`."""
    schema: dict[str, Any] = {
        "$schema": DIALECT,
        "title": "NovaCron fleet file",
        **_allow_unquoted_numbers(fleet_file_schema()),
        # An editor sees one file. `_all.yaml` has neither of these keys, and can supply the others.
        "required": [],
        "dependentRequired": {"environment": ["regions"], "regions": ["environment"]},
        "patternProperties": {
            f"^{re.escape(EXTENSION_PREFIX)}": {
                "description": "Extension key for your YAML anchors. NovaCron ignores it."
            }
        },
    }
    if values is not None:
        schema["$defs"] = {name: _without_required(entry) for name, entry in values["$defs"].items()}
        for settings in (schema["properties"]["defaults"], schema["properties"]["regions"]["items"]):
            settings["properties"][APP_VALUES] = {"$ref": values["$ref"]}
    # With `indent`, `json.dumps` takes several times as long.
    return msgspec.json.format(json.dumps(schema, ensure_ascii=False, default=str), indent=2) + "\n"


def _allow_unquoted_numbers(schema: dict[str, Any]) -> dict[str, Any]:
    """Return `schema` with numbers allowed for strings that can be numeric.

    The reader accepts `cpu: 1`, for example.
    """
    result = {
        key: _allow_unquoted_numbers(value) if isinstance(value, dict) else value
        for key, value in schema.items()
    }
    if result.get("type") == "string" and "enum" not in result and is_valid(schema, "1"):
        result["type"] = ["string", "number"]
    return result
