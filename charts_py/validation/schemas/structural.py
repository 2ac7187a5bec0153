"""Translate the OpenAPI schema of a CRD into a strict JSON Schema.

The result rejects fields that the API server would prune, and omits documentation and keywords that the API
server would ignore. CEL rules have no JSON Schema equivalent; the API server in `make e2e` evaluates them.
The result is draft 4, which has the same `exclusiveMinimum` semantics as OpenAPI 3.0.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from charts_py.contract.accessors import mapping
from charts_py.contract.program.user_error import MissingToolError
from charts_py.validation.schemas import list_keys

Schema = dict[str, Any]

CHECKED_FORMATS = frozenset({"date-time", "duration", "email", "hostname", "ipv4", "ipv6", "uri"})
"""The formats that are validated as Kubernetes validates them. Nothing would check any other format."""

_CONSTRAINTS = frozenset(
    {
        *("enum", "exclusiveMaximum", "exclusiveMinimum", "maximum", "maxItems", "maxLength"),
        *("maxProperties", "minimum", "minItems", "minLength", "minProperties", "multipleOf", "pattern"),
        *("uniqueItems", list_keys.KEYWORD),
    }
)
_COMBINATORS = frozenset({"allOf", "anyOf", "oneOf"})
_IGNORED_KEYWORDS = frozenset(
    {
        *("default", "description", "example", "externalDocs", "title"),
        *("x-kubernetes-map-type", "x-kubernetes-validations"),
    }
)
_SEPARATELY_HANDLED_KEYWORDS = frozenset(
    {
        *("additionalProperties", "nullable", "properties", "type", "x-kubernetes-embedded-resource"),
        *("x-kubernetes-int-or-string", "x-kubernetes-preserve-unknown-fields"),
    }
)
_EMBEDDED: Schema = {
    "apiVersion": {"type": "string"},
    "kind": {"type": "string"},
    "metadata": {"type": "object"},
}


class SchemaError(MissingToolError):
    """A schema cannot be translated or found. The message names the schema, the location and the remedy."""


def schemas_from_crd(crd: Mapping[str, Any]) -> dict[GroupVersionKind, Schema]:
    """Return a strict schema for each served version of an apiextensions.k8s.io/v1 CRD.

    Raises:
        SchemaError: The CRD has another API version, a version without a schema, or an unsupported keyword.
    """
    name = mapping(crd, "metadata").get("name", "?")
    if crd.get("apiVersion") != "apiextensions.k8s.io/v1" or crd.get("kind") != "CustomResourceDefinition":
        raise SchemaError(
            f"{name}: {crd.get('apiVersion')} {crd.get('kind')} is not an apiextensions.k8s.io/v1 CRD"
        )
    try:
        group, kind, versions = crd["spec"]["group"], crd["spec"]["names"]["kind"], crd["spec"]["versions"]
        schemas = {}
        for version in versions:
            if version.get("served", True):
                gvk = GroupVersionKind(group=group, version=version["name"], kind=kind)
                schemas[gvk] = _root_schema(version, gvk)
        return schemas
    except (KeyError, TypeError, AttributeError) as error:
        raise SchemaError(f"CustomResourceDefinition {name}: not a valid v1 CRD: {error!r}") from error


def _root_schema(version: Mapping[str, Any], gvk: GroupVersionKind) -> Schema:
    source = dict(version["schema"]["openAPIV3Schema"])
    properties = dict(source.get("properties") or {})
    metadata = properties.pop("metadata", {"type": "object"})
    if "status" in (version.get("subresources") or {}):
        # With a status subresource, the main endpoint drops status, so a status in Git would have no effect.
        properties.pop("status", None)
    source["properties"] = {
        name: node for name, node in properties.items() if name not in ("apiVersion", "kind")
    }
    schema = to_strict_schema(source, path=str(gvk))
    schema["type"] = "object"
    schema["properties"] = {
        "apiVersion": {"type": "string", "enum": [gvk.api_version]},
        "kind": {"type": "string", "enum": [gvk.kind]},
        "metadata": to_strict_schema(metadata, f"{gvk}.metadata", structural=False),
        **schema.get("properties", {}),
    }
    schema["required"] = sorted({"apiVersion", "kind", "metadata", *schema.get("required", ())} - {"status"})
    return schema


def to_strict_schema(node: Mapping[str, Any], path: str, *, structural: bool = True) -> Schema:
    """Translate one schema. `path` identifies it in error messages."""
    out: Schema = {}
    for key, value in node.items():
        if key in _CONSTRAINTS:
            out[key] = value
        elif key == "required":
            _set_if(out, key, _required_fields(node))
        elif key == "format":
            _set_if(out, key, value if value in CHECKED_FORMATS else None)
        elif key == "items":
            out[key] = to_strict_schema(value, f"{path}[]", structural=structural)
        elif key == "not":
            out[key] = to_strict_schema(value, f"{path}.not", structural=False)
        elif key in _COMBINATORS:
            # The branches of `anyOf` and similar keywords are not made strict, because each would reject the
            # fields that another branch or the node itself declares.
            branches = [
                to_strict_schema(item, f"{path}.{key}[{i}]", structural=False) for i, item in enumerate(value)
            ]
            _set_if(out, key, _without_int_or_string(key, branches) if _is_int_or_string(node) else branches)
        elif key == "x-kubernetes-list-type":
            _set_if(out, "uniqueItems", value == "set" or None)
        elif key not in _IGNORED_KEYWORDS and key not in _SEPARATELY_HANDLED_KEYWORDS:
            raise SchemaError(f"{path}: the schema keyword {key!r} is not supported by {__name__}")
    _add_fields(out, node, path, structural=structural)
    _add_type(out, node)
    return out


def _set_if(out: Schema, key: str, value: object) -> None:
    if value:
        out[key] = value


def _required_fields(node: Mapping[str, Any]) -> list[str]:
    """Return the required fields without a default. The API server applies defaults before it validates."""
    properties = node.get("properties") or {}
    return [name for name in node["required"] if "default" not in (properties.get(name) or {})]


def _is_int_or_string(node: Mapping[str, Any]) -> bool:
    return bool(node.get("x-kubernetes-int-or-string"))


def _without_int_or_string(key: str, branches: list[Schema]) -> list[Schema]:
    """Drop an int-or-string node's redundant `anyOf: [integer, string]`, as `type` gives a clearer error."""
    if key == "anyOf":
        return [] if sorted(str(b.get("type")) for b in branches) == ["integer", "string"] else branches
    simplified = [{**b, "anyOf": _without_int_or_string("anyOf", b.get("anyOf", []))} for b in branches]
    return [b for b in ({k: v for k, v in b.items() if k != "anyOf" or v} for b in simplified) if b]


def _add_fields(out: Schema, node: Mapping[str, Any], path: str, *, structural: bool) -> None:
    properties = node.get("properties") or {}
    if properties:
        out["properties"] = {
            name: to_strict_schema(child, f"{path}.{name}", structural=structural)
            for name, child in properties.items()
        }
    embedded = bool(node.get("x-kubernetes-embedded-resource"))
    if embedded:
        out["properties"] = {**_EMBEDDED, **out.get("properties", {})}
        out["required"] = sorted({"apiVersion", "kind", *out.get("required", ())})
    additional = node.get("additionalProperties")
    if isinstance(additional, Mapping):
        out["additionalProperties"] = to_strict_schema(additional, f"{path}.*", structural=structural)
    elif additional is not None:
        out["additionalProperties"] = additional
    elif not structural or not (node.get("type") == "object" or properties or embedded):
        return
    elif node.get("x-kubernetes-preserve-unknown-fields"):
        out["additionalProperties"] = True
    else:
        out["additionalProperties"] = False
        # Set `properties` even if it is empty, so that consumers of an object schema can rely on both keys.
        out.setdefault("properties", {})


def _add_type(out: Schema, node: Mapping[str, Any]) -> None:
    types = ["integer", "string"] if _is_int_or_string(node) else [node["type"]] if "type" in node else []
    if not types:
        return
    if node.get("nullable"):
        types = [*types, "null"]
        if "enum" in out and None not in out["enum"]:
            out["enum"] = [*out["enum"], None]
    out["type"] = types if len(types) > 1 else types[0]


@dataclass(frozen=True, kw_only=True, order=True)
class GroupVersionKind:
    """An API group, version and kind. `group` is empty for the core group."""

    group: str
    version: str
    kind: str

    @classmethod
    def from_manifest(cls, manifest: Mapping[str, Any]) -> GroupVersionKind:
        """Return the kind of `manifest`. Raise KeyError if it has no apiVersion or kind."""
        group, _, version = str(manifest["apiVersion"]).rpartition("/")
        return cls(group=group, version=version, kind=str(manifest["kind"]))

    @classmethod
    def parse(cls, text: str) -> GroupVersionKind:
        """Parse text such as `apps/v1 Deployment` or `v1 Pod`. Raise ValueError for any other format."""
        parts = text.split()
        if len(parts) != 2 or parts[0].count("/") > 1 or not all(parts[0].split("/")):
            raise ValueError(f"{text!r} is not a valid kind; use the format `group/version Kind`")
        return cls.from_manifest({"apiVersion": parts[0], "kind": parts[1]})

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def schema_path(self) -> str:
        """The path of this kind's schema, relative to a schema directory."""
        return f"{self.group or self.version}/{self.kind.lower()}_{self.version}.json"

    def __str__(self) -> str:
        return f"{self.api_version} {self.kind}"
