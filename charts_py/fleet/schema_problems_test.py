import re
from collections.abc import Iterator
from typing import Any

import pytest

from charts_py.contract.schema.setting import matches
from charts_py.fleet.fleet_schema import fleet_file_schema
from charts_py.fleet.problem import headline
from charts_py.fleet.schema_problems import describe_pattern, find_schema_problems
from charts_py.fleet.yaml_reader import read_yaml

VALID_FILE = b"environment: lab\nversion: 3.0.0\nregions: [{name: a}]\n"


def messages(text: bytes) -> list[str]:
    document = read_yaml(text, "lab.yaml")
    assert document.root is not None
    return [headline(problem) for problem in find_schema_problems(document.root, document.source)]


def test_mapping_with_many_unknown_keys_gets_no_suggestions() -> None:
    keys = ", ".join(f"minReplica{number}: 1" for number in range(26))
    lines = messages(VALID_FILE + f"defaults: {{api: {{{keys}}}}}\n".encode())
    assert len(lines) == 26
    assert [line for line in lines if "did you mean" in line] == []


@pytest.mark.parametrize("place", ["regions: [{name: a, %s}]", "regions: [{name: a}]\ndefaults: {%s}"])
@pytest.mark.parametrize(
    ("foreign", "ours"),
    [
        ("monitoring: {grafana: true}", "dashboards:"),
        ("monitoring: {jaeger: true}", "traces:"),
        ("jaeger: true", "traces:"),
        ("postgresql: {primary: {resources: {}}}", "postgresql: {configuration:"),
        ("postgresql: {configuration: work_mem = 16MB}", "postgresql: {configuration:"),
        ("redis: {master: {configuration: maxmemory 8gb}}", "redis: {configuration:"),
    ],
)
def test_spelling_of_another_tool_gets_a_hint_that_is_valid(place: str, foreign: str, ours: str) -> None:
    file = f"environment: lab\nversion: 3.0.0\n{place}\n"
    (line,) = messages((file % foreign).encode())
    hint = line.split("`")[1]
    assert hint.startswith(ours)
    assert messages((file % hint).encode()) == []


def test_top_level_list_is_reported_as_wrong_type() -> None:
    assert messages(b"- a\n") == ["lab.yaml:1:1: must be a mapping; found a list"]


def patterns(schema: Any) -> Iterator[str]:
    if isinstance(schema, dict):
        if isinstance(schema.get("pattern"), str):
            yield schema["pattern"]
        for entry in schema.values():
            yield from patterns(entry)


ALL_PATTERNS = sorted(set(patterns(fleet_file_schema())))


@pytest.mark.parametrize("pattern", ALL_PATTERNS)
def test_every_settings_pattern_has_description(pattern: str) -> None:
    assert not describe_pattern(pattern).startswith("text that matches")


@pytest.mark.parametrize("pattern", [p for p in ALL_PATTERNS if ", as in " in describe_pattern(p)])
def test_example_in_pattern_description_matches_pattern(pattern: str) -> None:
    examples = describe_pattern(pattern).rsplit(", as in ", 1)[1]
    example = examples.split("`")[1] if examples.startswith("`") else re.split(r"[ ,]", examples)[0]
    assert matches(pattern, example)
