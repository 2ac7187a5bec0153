"""Tests for validation against the CRD files that users put in `schemas/`."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from charts_py.contract.program.user_error import UserError
from charts_py.validation.schemas.check import SchemaCheck

FIELDS = {
    "size": {"type": "integer"},
    "note": {"type": "string", "nullable": True},
    "values": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
    "ports": {"type": "array", "items": {"type": "object", "properties": {"name": {"type": "string"}}}},
}


def crd(fields: dict[str, Any]) -> str:
    version = {"name": "v1", "schema": {"openAPIV3Schema": {"type": "object", "properties": fields}}}
    spec = {"group": "example.com", "scope": "Namespaced", "names": {"kind": "Widget"}, "versions": [version]}
    head = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    return yaml.safe_dump({**head, "metadata": {"name": "widgets.example.com"}, "spec": spec})


def widget(**fields: Any) -> dict[str, Any]:
    return {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}, **fields}


def test_null_is_kept_only_where_the_api_server_stores_it(tmp_path: Path) -> None:
    written = widget(size=None, note=None, values={"a": [{"b": None}]}, ports=[{"name": None}])
    assert SchemaCheck(tmp_path).drop_unset_nulls("1.37", [written]) == (written,), (
        "the kind has no schema yet"
    )
    (tmp_path / "crd.yml").write_text(crd(FIELDS))
    expected = widget(note=None, values={"a": [{"b": None}]}, ports=[{}])
    assert SchemaCheck(tmp_path).drop_unset_nulls("1.37", [written]) == (expected,)


def test_object_of_a_namespaced_kind_needs_a_namespace(tmp_path: Path) -> None:
    (tmp_path / "crd.yaml").write_text(crd(FIELDS))
    (finding,) = SchemaCheck(tmp_path).run("lab/a", "1.37", [widget()])
    assert "missing field 'namespace'" in finding.message


def test_value_whose_pattern_cannot_be_compiled_is_reported_as_not_evaluated(tmp_path: Path) -> None:
    go_only = {"type": "string", "pattern": "^[[:alpha:]]+$"}
    fields = {
        "names": {"type": "array", "items": go_only},
        "byKey": {"type": "object", "additionalProperties": {"anyOf": [go_only]}},
        "unset": go_only,
        "mode": {"type": "string", "pattern": "(?i)^fast$"},
    }
    (tmp_path / "crd.yaml").write_text(crd(fields).replace("Namespaced", "Cluster"))
    findings = SchemaCheck(tmp_path).run(
        "lab/a", "1.37", [widget(names=["1"], byKey={"a": "b"}, mode="slow")]
    )
    assert [(each.rule, each.field) for each in findings] == [
        ("schema", "mode"),
        ("schema-not-evaluated", "names[0]"),
        ("schema-not-evaluated", "byKey.a"),
    ]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (crd({}), r"b\.yaml: .*a\.yaml has a different CRD for example.com/v1 Widget"),
        (
            crd({}).replace("k8s.io/v1", "k8s.io/v1beta1"),
            r"b\.yaml: .* is not an apiextensions.k8s.io/v1 CRD",
        ),
        (crd({}) + "a: [1", r"b\.yaml:\d+:\d+: a list in brackets"),
    ],
    ids=["conflict", "old version", "syntax"],
)
def test_unusable_crd_file_is_an_error_that_names_it(tmp_path: Path, text: str, message: str) -> None:
    (tmp_path / "a.yaml").write_text(crd(FIELDS))
    (tmp_path / "b.yaml").write_text(text)
    with pytest.raises(UserError, match=message):
        SchemaCheck(tmp_path)
