"""The shape of a fleet file as it is written.

`defaults` and a region state only what they change, so nothing below them is required but a region's name;
what must be there after merging is checked on the merged region.
"""

from __future__ import annotations

import json
import re
from functools import cache
from typing import Any

from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.schema.validator import accepts
from charts_py.contract.settings.environment import FleetFile
from charts_py.fleet.yaml_reader import OWN

DIALECT = "https://json-schema.org/draft/2020-12/schema"


@cache
def written_shape() -> dict[str, Any]:
    """The JSON Schema of a fleet file. Made once; not to be changed."""
    schema = {"$schema": DIALECT, **json_schema(FleetFile, strict=True)}
    properties = schema["properties"]
    properties["defaults"] = _partial(properties["defaults"])
    region = properties["regions"]["items"]
    properties["regions"] = {
        **properties["regions"],
        "items": {**_partial(region), "required": region["required"]},
    }
    return schema


def _partial(schema: dict[str, Any]) -> dict[str, Any]:
    """`schema` with nothing required at any level."""
    partial = {key: value for key, value in schema.items() if key != "required"}
    if "properties" in partial:
        partial["properties"] = {key: _partial(entry) for key, entry in partial["properties"].items()}
    return partial


def fleet_schema_text() -> str:
    """The text of `schemas/fleet.schema.json`: what the reader validates against, and the keys
    that it leaves to users."""
    schema = {
        "$schema": DIALECT,
        "title": "NovaCron fleet file",
        **_as_people_write(written_shape()),
        "patternProperties": {
            f"^{re.escape(OWN)}": {"description": "Extension key for your YAML anchors. NovaCron ignores it."}
        },
    }
    return json.dumps(schema, indent=2, ensure_ascii=False) + "\n"


def _as_people_write(schema: dict[str, Any]) -> dict[str, Any]:
    """The schema, but for texts that may be numbers without quotes, as in `cpu: 1`: the reader takes them."""
    found = {
        key: _as_people_write(value) if isinstance(value, dict) else value for key, value in schema.items()
    }
    if found.get("type") == "string" and "enum" not in found and accepts(schema, "1"):
        found["type"] = ["string", "number"]
    return found
