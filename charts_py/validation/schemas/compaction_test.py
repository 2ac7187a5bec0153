import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.validation.schemas.compaction import compact_json, deduplicate

VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=30,
)


@pytest.mark.slow
@given(VALUES, st.integers(min_value=1, max_value=120))
def test_compact_json_round_trips_at_any_width(value, width):
    assert json.loads(compact_json(value, width=width)) == value


def test_changing_one_leaf_changes_one_line_of_compact_json():
    before = compact_json({"a": {"x": 1, "y": 2}, "b": [3]}, width=16).splitlines()
    after = compact_json({"a": {"x": 1, "y": 2}, "b": [4]}, width=16).splitlines()
    assert [line for line, other in zip(before, after, strict=True) if line != other] == [' "b": [3]']


BIG = {"type": "object", "properties": {f"field{i}": {"type": "string", "pattern": "^a+$"} for i in range(8)}}
LEAVES = st.sampled_from(
    [BIG, {"type": "string"}, {"items": BIG}, {"type": "array", "items": {"anyOf": [BIG]}}]
)
NODES = st.recursive(
    LEAVES,
    lambda inner: (
        st.dictionaries(st.sampled_from(["a", "b", "c/d", "a-2", "$ref"]), inner, min_size=1).map(
            lambda fields: {"type": "object", "properties": fields}
        )
        | inner.map(lambda node: {"additionalProperties": node})
        | inner.map(lambda node: {"not": node})
        | st.lists(inner, min_size=1, max_size=3).map(lambda nodes: {"oneOf": nodes})
    ),
    max_leaves=12,
)


def inlined(node, definitions):
    if isinstance(node, dict):
        if isinstance(node.get("$ref"), str):
            return inlined(definitions[node["$ref"].removeprefix("#/definitions/")], definitions)
        return {key: inlined(child, definitions) for key, child in node.items() if key != "definitions"}
    return [inlined(child, definitions) for child in node] if isinstance(node, list) else node


@pytest.mark.slow
@given(NODES)
def test_inlining_shared_definitions_restores_the_schema(node):
    shared = deduplicate({"type": "object", "properties": {"root": node, "again": node}})
    assert inlined(shared, shared.get("definitions", {}))["properties"] == {"root": node, "again": node}


@pytest.mark.slow
@given(NODES)
def test_definition_names_need_no_escaping_in_a_reference(node):
    for name in deduplicate({"type": "object", "properties": {"x": node, "y": node}}).get("definitions", {}):
        assert not set(name) & set("/~%#$ ")


def test_repeated_subschema_is_shared_and_its_children_stay_inline():
    outer = {"type": "object", "properties": {"inner": BIG}}
    shared = deduplicate({"type": "object", "properties": {"a": outer, "b": outer}})
    assert list(shared["definitions"]) == ["a"]
    assert json.dumps(shared).count("field7") == 1
