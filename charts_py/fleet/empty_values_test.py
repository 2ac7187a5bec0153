"""Test that an empty value at any key of a fleet file either means "not set" or is rejected."""

import copy
from itertools import pairwise

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.fleet_schema import fleet_file_schema
from charts_py.fleet.yaml_reader import read_yaml
from tests.repository import standalone_fleet_file

FLEET = yaml.safe_load(standalone_fleet_file("production"))
FLEET["regions"] = FLEET["regions"][:1]
# The VMs are replicated to a region that was dropped above.
del FLEET["regions"][0]["vms"]


def schema_paths(schema, path=()):
    """Yield the path of every key, and of one item in every list and mapping.

    The contents of patches and Helm values are skipped, because null has its own meaning there.
    """
    children = dict(schema.get("properties", {}))
    if schema.get("additionalProperties"):
        children["any"] = schema["additionalProperties"]
    if "items" in schema:
        children[0] = schema["items"]
    for key, entry in children.items():
        yield (*path, key)
        yield from schema_paths(entry, (*path, key))


def parent_container(fleet, path):
    """Return the list or mapping that holds the value at `path`, and create it if the file has none."""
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
    """Return the file without the key.

    For a region's key, the default is removed too, as null would remove it.
    """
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
"""Agents have a memory limit by default, and an empty value removes it."""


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
        assert [problem for problem in result if not problem.location.line] == []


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
    assert problem.keys[-1] == key


def test_invalid_name_in_list_item_is_reported_once():
    fleet = copy.deepcopy(FLEET)
    fleet["defaults"]["nodes"]["groups"][1]["name"] = -5
    (problem,) = check_data(fleet)
    assert problem.keys == ("defaults", "nodes", "groups", 1, "name")
