import jsonschema
import pytest

from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.settings.crds import DWCPFederationSpec, NovaCronClusterSpec, NovaCronRegionSpec
from charts_py.contract.settings.environment import FleetFile

ROOT_CLASSES = [FleetFile, NovaCronClusterSpec, NovaCronRegionSpec, DWCPFederationSpec]


def iter_schemas(schema):
    yield schema
    for child in schema.get("properties", {}).values():
        yield from iter_schemas(child)
    if "items" in schema:
        yield from iter_schemas(schema["items"])


@pytest.mark.parametrize("settings_class", ROOT_CLASSES)
def test_every_root_class_generates_valid_json_schema(settings_class):
    jsonschema.Draft202012Validator.check_schema(json_schema(settings_class, strict=True))


@pytest.mark.parametrize("settings_class", ROOT_CLASSES)
def test_every_setting_has_description(settings_class):
    settings = [
        setting
        for schema in iter_schemas(json_schema(settings_class, strict=False))
        for setting in schema.get("properties", {}).values()
    ]

    assert [setting for setting in settings if not setting["description"]] == []
