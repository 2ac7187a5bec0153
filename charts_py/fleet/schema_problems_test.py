import re
from collections.abc import Iterator
from typing import Any

import pytest

from charts_py.contract.schema.setting import matches
from charts_py.fleet.fleet_schema import written_shape
from charts_py.fleet.schema_problems import shape_problems, spelling
from charts_py.fleet.yaml_reader import read_yaml

SOUND = b"environment: lab\nversion: 3.0.0\nregions: [{name: a}]\n"


def messages(text: bytes) -> list[str]:
    document = read_yaml(text, "lab.yaml")
    assert document.root is not None
    return [problem.headline() for problem in shape_problems(document.root, document.source)]


def test_a_foreign_mapping_gets_no_guesses() -> None:
    keys = ", ".join(f"minReplica{number}: 1" for number in range(26))
    lines = messages(SOUND + f"defaults: {{api: {{{keys}}}}}\n".encode())
    assert len(lines) == 26
    assert [line for line in lines if "did you mean" in line] == []


def test_a_top_that_is_no_mapping_is_told_as_such() -> None:
    assert messages(b"- a\n") == ["lab.yaml:1:1: must be a mapping; found a list"]


def patterns(schema: Any) -> Iterator[str]:
    if isinstance(schema, dict):
        if isinstance(schema.get("pattern"), str):
            yield schema["pattern"]
        for entry in schema.values():
            yield from patterns(entry)


ALL = sorted(set(patterns(written_shape())))


@pytest.mark.parametrize("pattern", ALL)
def test_every_pattern_of_the_settings_is_explained_in_words(pattern: str) -> None:
    assert not spelling(pattern).startswith("text that matches")


@pytest.mark.parametrize("pattern", [p for p in ALL if ", as in " in spelling(p)])
def test_the_example_given_is_one_that_would_be_accepted(pattern: str) -> None:
    example = re.split(r"[ ,]", spelling(pattern).rsplit(", as in ", 1)[1])[0]
    assert matches(pattern, example)
