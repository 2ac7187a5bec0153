import jsonschema
import pytest

from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.settings.crds import DWCPFederationSpec, NovaCronClusterSpec, NovaCronRegionSpec
from charts_py.contract.settings.environment import FleetFile
from tests.fakes.crd_schemas import iter_schemas

ROOT_CLASSES = [FleetFile, NovaCronClusterSpec, NovaCronRegionSpec, DWCPFederationSpec]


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
