"""At every key of a fleet file, an empty value means that the key is not set, or it is refused."""

import copy
from itertools import pairwise
from pathlib import Path

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from charts_py.fleet.check import FleetSource, check
from charts_py.fleet.fleet_schema import written_shape
from charts_py.fleet.yaml_reader import read_yaml

FLEET = yaml.safe_load((Path(__file__).parents[2] / "fleet/production.yaml").read_text(encoding="utf-8"))
FLEET["regions"] = FLEET["regions"][:1]
# They go to another one.
del FLEET["regions"][0]["vms"]


def places(schema, path=()):
    """Every key, and one entry of every list and mapping. Not what is in patches and values of charts: there
    null has a meaning."""
    below = dict(schema.get("properties", {}))
    if schema.get("additionalProperties"):
        below["any"] = schema["additionalProperties"]
    if "items" in schema:
        below[0] = schema["items"]
    for key, entry in below.items():
        yield (*path, key)
        yield from places(entry, (*path, key))


def holder(fleet, path):
    """What holds the value at `path`; made where the file has none."""
    for step, below in pairwise(path):
        if isinstance(fleet, list) and len(fleet) <= step:
            fleet.append(None)
        if not (fleet.get(step) if isinstance(fleet, dict) else fleet[step]):
            fleet[step] = [] if isinstance(below, int) else {}
        fleet = fleet[step]
    return fleet


def with_nothing_at(path):
    fleet = copy.deepcopy(FLEET)
    last, within = path[-1], holder(fleet, path)
    if isinstance(within, list):
        within[last : last + 1] = [None]
    else:
        within[last] = None
    return fleet


def without(path):
    """The file without the key. What a region leaves empty is not taken from the defaults either."""
    fleet = copy.deepcopy(FLEET)
    layers = [path]
    if path[:2] == ("regions", 0) and path != ("regions", 0, "images"):
        layers.append(path[2:] if path[2] == "images" else ("defaults", *path[2:]))
    for layer in layers:
        within = holder(fleet, layer)
        if isinstance(within, list):
            del within[layer[-1] :]
        else:
            within.pop(layer[-1], None)
    return fleet


def checked(fleet):
    return check(read_yaml(yaml.safe_dump(fleet).encode(), "production.yaml"), "production")


LIMITS = ("regions", 0, "agent", "resources", "limits")
"""Agents have a limit by default, and an empty value takes that away."""


@pytest.mark.slow
@settings(max_examples=60, deadline=None)
@given(
    st.sampled_from(
        [path for path in places(written_shape()) if path != ("regions", 0) and path[: len(LIMITS)] != LIMITS]
    )
)
def test_an_empty_value_is_no_value_or_is_refused_where_it_stands(path):
    found = checked(with_nothing_at(path))
    if isinstance(found, FleetSource):
        reference = checked(without(path))
        assert isinstance(reference, FleetSource), reference
        assert found.environment == reference.environment
    else:
        assert [problem for problem in found if not problem.line] == []


def test_a_region_can_take_the_limit_of_its_agents_away():
    (region,) = checked(with_nothing_at(LIMITS)).environment.regions
    assert region.agent.resources.limits.memory is None


@pytest.mark.parametrize("layer", ["defaults", "regions"])
@pytest.mark.parametrize("key", ["requests", "memory"])
def test_a_request_that_is_left_empty_is_told_once(layer, key):
    resources = {"requests": None if key == "requests" else {"cpu": "8", "memory": None}}
    settings = {"api": {"resources": resources}}
    region = {"name": "lab-1", **(settings if layer == "regions" else {})}
    fleet = {"environment": "production", "version": "3.0.0", "regions": [region]}
    (problem,) = checked({**fleet, "defaults": settings if layer == "defaults" else {}})
    assert problem.path[-1] == key


def test_an_entry_of_a_list_with_a_wrong_name_is_told_once():
    fleet = copy.deepcopy(FLEET)
    fleet["defaults"]["nodes"]["groups"][1]["name"] = -5
    (problem,) = checked(fleet)
    assert problem.path == ("defaults", "nodes", "groups", 1, "name")
