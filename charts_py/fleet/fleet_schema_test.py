import json
from pathlib import Path
from typing import Any

import jsonschema
import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from charts_py.contract.schema.validator import is_valid
from charts_py.fleet.fleet_schema import fleet_file_schema, fleet_schema_text

VALID_FILE = """
environment: a
version: 3.0.0
argocd: {mode: hub, repoURL: "https://example.com/x.git"}
defaults: {kubernetes: "1.37", api: {minReplicas: 3, spot: true}, network: {dwcpCIDRs: [10.0.0.0/8]}}
regions: [{name: r, api: {resources: {limits: {memory: 1Gi}}}}]
waivers: [{rule: r, object: o, reason: why, expires: 2030-01-31}]
"""
SCALARS = (None, True, 0, -1, 3.0, 10**9, "", "x", "UPPER", "1Gi", "10.0.0.0/8", "x\n", "y" * 700)
CORRUPT_VALUES = st.sampled_from([*SCALARS, [], [None], ["x"], {}, {"x": 1}])


def valid_data() -> dict[str, Any]:
    # BaseLoader keeps dates as strings, as the fleet reader does.
    data: dict[str, Any] = yaml.load(VALID_FILE, yaml.BaseLoader)
    data["defaults"]["api"] = {"minReplicas": 3, "spot": True}
    return data


REFERENCE_VALIDATOR = jsonschema.Draft202012Validator(fleet_file_schema())


def reference_accepts(value: Any) -> bool:
    return bool(REFERENCE_VALIDATOR.is_valid(value))


def container_keys(value: Any) -> list[tuple[Any, Any]]:
    pairs = enumerate(value) if isinstance(value, list) else value.items() if isinstance(value, dict) else ()
    return [pair for key, child in pairs for pair in [(value, key), *container_keys(child)]]


def test_built_in_validator_accepts_valid_file() -> None:
    assert is_valid(fleet_file_schema(), valid_data())


@pytest.mark.slow
@settings(max_examples=100)
@given(st.data(), CORRUPT_VALUES)
def test_built_in_validator_agrees_with_jsonschema_on_corrupted_files(
    data: st.DataObject, spoilt: Any
) -> None:
    value = valid_data()
    container, key = data.draw(st.sampled_from(container_keys(value)))
    match data.draw(st.sampled_from(["replace", "drop", "add"])):
        case "replace":
            container[key] = spoilt
        case "drop":
            del container[key]
        case _ if isinstance(container, dict):
            container["unheardOf"] = spoilt
        case _:
            container.append(spoilt)
    if is_valid(fleet_file_schema(), value):
        assert reference_accepts(value)
    else:
        # Only jsonschema accepts 3.0 as an integer, and a trailing newline after a pattern's `$`.
        assert not reference_accepts(value) or spoilt in (3.0, "x\n")


@pytest.mark.parametrize(
    ("schema", "good", "bad"),
    [
        ({"type": "string", "enum": ["a"]}, "a", "b"),
        ({"type": "string", "pattern": "^a$"}, "a", "b"),
        ({"type": "string", "maxLength": 1}, "a", "aa"),
        ({"type": "integer", "minimum": 1}, 1, 0),
        ({"type": "integer", "maximum": 1}, 1, 2),
        ({"type": "integer"}, 1, True),
        ({"type": "boolean"}, True, 1),
        ({"type": "array", "items": {"type": "string"}}, ["a"], [1]),
        ({"type": "array", "items": {"type": "string"}, "minItems": 1}, ["a"], []),
        ({"type": "array", "items": {"type": "string"}, "maxItems": 1}, ["a"], ["a", "b"]),
        ({"type": "object", "properties": {}, "additionalProperties": False}, {}, {"a": 1}),
        ({"type": "object", "properties": {}, "required": ["a"], "additionalProperties": False}, None, {}),
    ],
)
def test_each_supported_keyword_is_validated_as_in_jsonschema(
    schema: dict[str, Any], good: Any, bad: Any
) -> None:
    validator = jsonschema.Draft202012Validator(schema)
    assert not is_valid(schema, bad)
    assert not validator.is_valid(bad)
    assert is_valid(schema, good) == validator.is_valid(good)


REPOSITORY = Path(__file__).parents[2]
FILE = "schemas/fleet.schema.json"


def test_committed_schema_is_up_to_date() -> None:
    assert (REPOSITORY / FILE).read_text() == fleet_schema_text(), "run: make synth"


def test_every_fleet_file_references_editor_schema() -> None:
    for file in (REPOSITORY / "fleet").glob("*.yaml"):
        assert file.read_text().startswith(f"# yaml-language-server: $schema=../{FILE}\n")


def test_editor_schema_accepts_number_for_quantity_but_not_for_version() -> None:
    validator = jsonschema.Draft202012Validator(json.loads(fleet_schema_text()))
    file = {"environment": "lab", "version": "3.0.0", "regions": [{"name": "a"}]}
    resources = {"requests": {"cpu": 1, "memory": "1Gi"}}
    assert validator.is_valid({**file, "defaults": {"api": {"resources": resources}}})
    assert not validator.is_valid({**file, "version": 3.0})
