import dataclasses
import typing
from dataclasses import replace
from pathlib import Path

import pytest

from charts_py import load_region, load_regions, settings
from charts_py.contract.region import Region
from charts_py.contract.schema.json_schema import field_types
from charts_py.fleet.python_region import RegionError, validate_region

ROOT = Path(__file__).parents[2]
REGION = Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0")


def test_regions_from_fleet_files_are_valid_as_python_objects():
    for region in (REGION, *load_regions(ROOT)):
        validate_region(replace(region))


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"api": settings.Api(min_replicas=9, max_replicas=2)}, r"api\.m..Replicas: "),
        ({"api": settings.Api(min_replicas=0)}, r"api\.minReplicas: must be at least 1, but is 0"),
        ({"api": settings.Api(min_replicas="3")}, r"api\.minReplicas: must be of type integer, but is '3'"),
        ({"api": {"minReplicas": 3}}, r"api: must be a charts_py\.settings\.Api, not a dict"),
        ({"api": None}, "api: must not be None"),
        ({"name": "US East"}, "name: must be .*, but is 'US East'"),
        ({"provider": "moon"}, "provider: must be one of"),
        ({"redis": settings.Redis()}, "redis: .*cert-manager"),
    ],
)
def test_invalid_setting_is_reported_with_its_fleet_key(change, message):
    with pytest.raises(RegionError, match=message):
        validate_region(replace(REGION, **change))


def test_region_is_found_by_path_or_by_unambiguous_name():
    assert load_region("local", ROOT).path == "example/local"
    assert load_region("staging/us-east-1", str(ROOT)).environment == "staging"
    with pytest.raises(
        RegionError, match=r"several environments\. Use one of: production/us-east-1, staging/"
    ):
        load_region("us-east-1", ROOT)
    with pytest.raises(RegionError, match=r"'mars' is not in the fleet\. Use one of: example/local"):
        load_region("mars", ROOT)


def test_every_class_in_a_region_is_exported_from_settings():
    classes, pending = set(), [Region]
    while pending:
        annotation = pending.pop()
        pending += typing.get_args(annotation)
        if dataclasses.is_dataclass(annotation) and annotation not in classes:
            classes.add(annotation)
            pending += field_types(annotation).values()
    exported = {getattr(settings, name) for name in settings.__all__}
    assert classes - exported == {Region}, "add the missing classes to charts_py/settings.py"
