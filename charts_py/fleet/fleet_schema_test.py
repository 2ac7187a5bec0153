import json
from pathlib import Path
from typing import Any

import jsonschema
import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from charts_py.contract.schema.validator import accepts
from charts_py.fleet.fleet_schema import fleet_schema_text, written_shape

SOUND = """
environment: a
version: 3.0.0
argocd: {mode: hub, repoURL: "https://example.com/x.git"}
defaults: {kubernetes: "1.37", api: {minReplicas: 3, spot: true}, network: {dwcpCIDRs: [10.0.0.0/8]}}
regions: [{name: r, api: {resources: {limits: {memory: 1Gi}}}}]
waivers: [{rule: r, object: o, reason: why, expires: 2030-01-31}]
"""
WORDS = (None, True, 0, -1, 3.0, 10**9, "", "x", "UPPER", "1Gi", "10.0.0.0/8", "x\n", "y" * 700)
SPOILT = st.sampled_from([*WORDS, [], [None], ["x"], {}, {"x": 1}])


def sound() -> dict[str, Any]:
    # The same data as the reader gives: dates stay text.
    data: dict[str, Any] = yaml.load(SOUND, yaml.BaseLoader)
    data["defaults"]["api"] = {"minReplicas": 3, "spot": True}
    return data


JUDGE = jsonschema.Draft202012Validator(written_shape())


def judge(value: Any) -> bool:
    return bool(JUDGE.is_valid(value))


def places(value: Any) -> list[tuple[Any, Any]]:
    pairs = enumerate(value) if isinstance(value, list) else value.items() if isinstance(value, dict) else ()
    return [place for key, below in pairs for place in [(value, key), *places(below)]]


def test_a_sound_file_is_accepted_without_the_judge() -> None:
    assert accepts(written_shape(), sound())


@pytest.mark.slow
@settings(max_examples=100)
@given(st.data(), SPOILT)
def test_what_is_accepted_is_accepted_by_jsonschema_too(data: st.DataObject, spoilt: Any) -> None:
    value = sound()
    holder, key = data.draw(st.sampled_from(places(value)))
    match data.draw(st.sampled_from(["replace", "drop", "add"])):
        case "replace":
            holder[key] = spoilt
        case "drop":
            del holder[key]
        case _ if isinstance(holder, dict):
            holder["unheardOf"] = spoilt
        case _:
            holder.append(spoilt)
    if accepts(written_shape(), value):
        assert judge(value)
    else:
        # What jsonschema alone would let pass: 3.0 as a whole number, a line break after the end.
        assert not judge(value) or spoilt in (3.0, "x\n")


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
def test_each_keyword_it_knows_is_judged_as_jsonschema_does(
    schema: dict[str, Any], good: Any, bad: Any
) -> None:
    validator = jsonschema.Draft202012Validator(schema)
    assert not accepts(schema, bad)
    assert not validator.is_valid(bad)
    assert accepts(schema, good) == validator.is_valid(good)


REPOSITORY = Path(__file__).parents[2]
FILE = "schemas/fleet.schema.json"


def test_the_committed_schema_is_what_the_classes_give() -> None:
    assert (REPOSITORY / FILE).read_text() == fleet_schema_text(), "run: make synth"


def test_each_fleet_file_points_its_editor_at_the_schema() -> None:
    for file in (REPOSITORY / "fleet").glob("*.yaml"):
        assert file.read_text().startswith(f"# yaml-language-server: $schema=../{FILE}\n")


def test_an_editor_takes_a_number_for_a_quantity_but_not_for_a_version() -> None:
    judge = jsonschema.Draft202012Validator(json.loads(fleet_schema_text()))
    file = {"environment": "lab", "version": "3.0.0", "regions": [{"name": "a"}]}
    resources = {"requests": {"cpu": 1, "memory": "1Gi"}}
    assert judge.is_valid({**file, "defaults": {"api": {"resources": resources}}})
    assert not judge.is_valid({**file, "version": 3.0})
