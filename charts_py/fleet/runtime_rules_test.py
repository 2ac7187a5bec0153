import pytest

from charts_py.contract.region import Region
from charts_py.contract.settings.databases import Postgresql
from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.problem import headline
from charts_py.fleet.python_region import RegionError, validate_region
from charts_py.fleet.yaml_reader import read_yaml

HEAD = "environment: lab\nruntime: false\n"


def check(text):
    return check_document(read_yaml(text.encode(), "lab.yaml"), "lab")


def headlines(text):
    return [headline(problem) for problem in check(text)]


@pytest.mark.parametrize("extra", ["", "version: 3.0.0\nimages: {registry: example.com/team}\n"])
def test_version_and_images_are_optional(extra):
    source = check(HEAD + extra + "regions: [{name: a}]")
    assert isinstance(source, FleetSource)
    assert not source.environment.regions[0].runtime


@pytest.mark.parametrize("runtime", ["", "runtime: true\n"])
def test_fleet_with_the_runtime_still_needs_a_version(runtime):
    (headline,) = headlines(f"environment: lab\n{runtime}regions: [{{name: a}}]")
    assert "version: required key is missing" in headline


@pytest.mark.parametrize(
    ("text", "location"),
    [
        ("home: a\nregions: [{name: a}]", "lab.yaml:3:7: home"),
        ("defaults: {api: {minReplicas: 1}}\nregions: [{name: a}, {name: b}]", "lab.yaml:3:17: defaults.api"),
        ("regions: [{name: a, redis: {}}]", "lab.yaml:3:28: regions[0].redis"),
        ("regions: [{name: a, pods: {store: {}}}]", "lab.yaml:3:35: regions[0].pods.store"),
    ],
)
def test_setting_that_needs_the_runtime_is_one_error_at_its_line(text, location):
    (headline,) = headlines(HEAD + text)
    assert headline.startswith(f"{location}: this setting configures NovaCron's runtime")


@pytest.mark.parametrize(
    "text", ["regions: 3", "regions: [3]", "defaults: []\nregions: [{name: a, addOns: 3}]"]
)
def test_malformed_file_gets_schema_errors(text):
    assert all("runtime" not in headline for headline in headlines(HEAD + text))
    assert headlines(HEAD + text)


def test_region_built_in_python_follows_the_same_rule():
    identity = {"environment": "lab", "name": "a", "cluster": "a", "version": "3.1.0", "runtime": False}
    validate_region(Region(**identity))
    with pytest.raises(RegionError, match="postgresql: this setting configures NovaCron's runtime"):
        validate_region(Region(**identity, postgresql=Postgresql()))
