"""Convert the values that a user wrote in a different type than the schema expects.

A value is converted only if the intent is unambiguous: `"3"` to 3, `cpu: 1` to `"1"`, and `{name: registry}`
to the name in a list of names.
"""

from __future__ import annotations

import re
from typing import Any, Final

from charts_py.contract.schema.json_schema import key_schema
from charts_py.contract.schema.validator import is_valid
from charts_py.contract.schema.yaml_scalar import resolve_scalar
from charts_py.inputs.positions import Node

_COERCIBLE_TYPES: Final[dict[str, type]] = {"integer": int, "boolean": bool}
_UNAMBIGUOUS_SCALAR: Final = re.compile(r"[0-9]+(\.[0-9]+)?|true|false")
"""Scalars that every parser reads the same way, both unquoted and quoted."""


def coerce_types(node: Node, schema: dict[str, Any]) -> Node:
    """Return `node` with unambiguous values converted to the types in `schema`.

    Invalid values are unchanged.
    """
    if isinstance(node.value, str):
        expected_type = _COERCIBLE_TYPES.get(schema.get("type", ""))
        value, rejection = resolve_scalar(node.value)
        return (
            Node(value, node.mark, node.value, {}) if expected_type is type(value) and not rejection else node
        )
    if node.raw is not None and schema.get("type") == "string" and _UNAMBIGUOUS_SCALAR.fullmatch(node.raw):
        return Node(node.raw, node.mark, None, {}) if is_valid(schema, node.raw) else node
    if not node.entries:
        return node
    entries = {
        key: entry._replace(
            node=coerce_types(_unwrap_name_reference(entry.node, key, schema), key_schema(schema, key))
        )
        for key, entry in node.entries.items()
    }
    if isinstance(node.value, list):
        return Node([entry.node.value for entry in entries.values()], node.mark, None, entries)
    return Node({key: entries[key].node.value for key in node.value}, node.mark, None, entries)


def _unwrap_name_reference(node: Node, key: str | int, schema: dict[str, Any]) -> Node:
    """In a list of strings, unwrap a Kubernetes-style reference such as `{name: registry}` to its name."""
    if (
        isinstance(key, int)
        and node.entries.keys() == {"name"}
        and key_schema(schema, key).get("type") == "string"
    ):
        return node.entries["name"].node
    return node
