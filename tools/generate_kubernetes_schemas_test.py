from __future__ import annotations

import pytest

from charts_py.validation.schemas.catalog import CoreSchemas
from tools.generate_kubernetes_schemas import convert, schemas_by_version

GVK = {"group": "", "version": "v1", "kind": "Widget"}


def widget(**properties):
    node = {"type": ["object", "null"], "description": "prose", "properties": properties}
    return convert({"Widget": {**node, "x-kubernetes-group-version-kind": [GVK]}})


@pytest.mark.slow
def test_committed_schemas_match_the_pinned_package():
    for version, schemas in schemas_by_version():
        committed = CoreSchemas.load(version)
        assert schemas == {"kinds": committed.kinds, "definitions": committed.definitions}, (
            "run: make schemas"
        )


def test_conversion_removes_null_descriptions_and_absolute_references():
    schemas = widget(
        description={"type": ["string", "null"], "description": "prose"},
        spec={"$ref": "/api/_definitions.json#/$defs/Spec", "description": "prose"},
    )
    assert schemas["kinds"] == {"v1 Widget": "Widget"}
    assert schemas["definitions"]["Widget"] == {
        "type": "object",
        "properties": {"description": {"type": "string"}, "spec": {"$ref": "#/definitions/Spec"}},
    }
