"""At every key of a fleet file, an empty value means that the key is not set, or it is refused."""

import copy
from itertools import pairwise
from pathlib import Path

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.fleet_schema import fleet_file_schema
from charts_py.fleet.yaml_reader import read_yaml

FLEET = yaml.safe_load((Path(__file__).parents[2] / "fleet/production.yaml").read_text(encoding="utf-8"))
FLEET["regions"] = FLEET["regions"][:1]
# They go to another one.
del FLEET["regions"][0]["vms"]


def schema_paths(schema, path=()):
    """Every key, and one entry of every list and mapping. Not what is in patches and values of charts: there
    null has a meaning."""
    children = dict(schema.get("properties", {}))
    if schema.get("additionalProperties"):
        children["any"] = schema["additionalProperties"]
    if "items" in schema:
        children[0] = schema["items"]
    for key, entry in children.items():
        yield (*path, key)
        yield from schema_paths(entry, (*path, key))


def parent_container(fleet, path):
    """What holds the value at `path`; made where the file has none."""
    for step, next_step in pairwise(path):
        if isinstance(fleet, list) and len(fleet) <= step:
            fleet.append(None)
        if not (fleet.get(step) if isinstance(fleet, dict) else fleet[step]):
            fleet[step] = [] if isinstance(next_step, int) else {}
        fleet = fleet[step]
    return fleet


def with_null_at(path):
    fleet = copy.deepcopy(FLEET)
    last, container = path[-1], parent_container(fleet, path)
    if isinstance(container, list):
        container[last : last + 1] = [None]
    else:
        container[last] = None
    return fleet


def without_key(path):
    """The file without the key. What a region leaves empty is not taken from the defaults either."""
    fleet = copy.deepcopy(FLEET)
    layers = [path]
    if path[:2] == ("regions", 0) and path != ("regions", 0, "images"):
        layers.append(path[2:] if path[2] == "images" else ("defaults", *path[2:]))
    for layer in layers:
        container = parent_container(fleet, layer)
        if isinstance(container, list):
            del container[layer[-1] :]
        else:
            container.pop(layer[-1], None)
    return fleet


def check_data(fleet):
    return check_document(read_yaml(yaml.safe_dump(fleet).encode(), "production.yaml"), "production")


LIMITS = ("regions", 0, "agent", "resources", "limits")
"""Agents have a limit by default, and an empty value takes that away."""


@pytest.mark.slow
@settings(max_examples=60, deadline=None)
@given(
    st.sampled_from(
        [
            path
            for path in schema_paths(fleet_file_schema())
            if path != ("regions", 0) and path[: len(LIMITS)] != LIMITS
        ]
    )
)
def test_empty_value_equals_unset_or_is_rejected_with_its_line(path):
    result = check_data(with_null_at(path))
    if isinstance(result, FleetSource):
        reference = check_data(without_key(path))
        assert isinstance(reference, FleetSource), reference
        assert result.environment == reference.environment
    else:
        assert [problem for problem in result if not problem.line] == []


def test_null_in_region_removes_default_agent_limit():
    (region,) = check_data(with_null_at(LIMITS)).environment.regions
    assert region.agent.resources.limits.memory is None


@pytest.mark.parametrize("layer", ["defaults", "regions"])
@pytest.mark.parametrize("key", ["requests", "memory"])
def test_empty_resource_request_is_reported_once(layer, key):
    resources = {"requests": None if key == "requests" else {"cpu": "8", "memory": None}}
    settings = {"api": {"resources": resources}}
    region = {"name": "lab-1", **(settings if layer == "regions" else {})}
    fleet = {"environment": "production", "version": "3.0.0", "regions": [region]}
    (problem,) = check_data({**fleet, "defaults": settings if layer == "defaults" else {}})
    assert problem.path[-1] == key


def test_invalid_name_in_list_item_is_reported_once():
    fleet = copy.deepcopy(FLEET)
    fleet["defaults"]["nodes"]["groups"][1]["name"] = -5
    (problem,) = check_data(fleet)
    assert problem.path == ("defaults", "nodes", "groups", 1, "name")
