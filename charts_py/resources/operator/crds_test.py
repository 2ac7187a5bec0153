from collections.abc import Iterator
from typing import Any

from charts_py.contract.settings.cluster_region import MAX_REGIONS
from charts_py.resources.operator import crds
from tests.fakes.crd_schemas import iter_schemas


def crds_by_short_name():
    return {manifest["spec"]["names"]["shortNames"][0]: manifest for manifest in crds.manifests()}


def spec_schema(short_name):
    (version,) = crds_by_short_name()[short_name]["spec"]["versions"]
    return version["schema"]["openAPIV3Schema"]["properties"]["spec"]


def test_schemas_are_structural():
    for short_name in crds_by_short_name():
        for schema in iter_schemas(spec_schema(short_name)):
            assert "type" in schema
            assert "$ref" not in schema
            assert not ("properties" in schema and "additionalProperties" in schema)


def test_every_list_with_cel_rules_has_max_items():
    for short_name in crds_by_short_name():
        for schema in iter_schemas(spec_schema(short_name)):
            if schema["type"] == "array" and any(
                "x-kubernetes-validations" in nested for nested in iter_schemas(schema["items"])
            ):
                assert schema["maxItems"] <= MAX_REGIONS


def undescribed(schema: dict[str, Any], path: str) -> Iterator[str]:
    for key, entry in schema.get("items", schema).get("properties", {}).items():
        description = entry.get("description", "")
        if len(description.split()) < 3 or not description.endswith("."):
            yield f"{path}.{key}"
        yield from undescribed(entry, f"{path}.{key}")


def test_every_crd_field_has_a_description_of_more_than_a_bare_name() -> None:
    for crd in crds.manifests():
        properties = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]
        assert [path for key in ("spec", "status") for path in undescribed(properties[key], key)] == []
