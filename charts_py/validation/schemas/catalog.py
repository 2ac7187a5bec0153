"""Look up the schema of a kind.

The first source that defines the kind is used: the CRDs among the generated manifests, CRD files in the
repository's `schemas/`, JSON Schemas in that directory, the schemas bundled with the package, and the
built-in Kubernetes schemas.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import zstandard

from charts_py.contract import path_checks
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.third_party import known_kubernetes
from charts_py.contract.version_order import version_numbers
from charts_py.validation.schemas import bundled
from charts_py.validation.schemas.kubernetes_constraints import add_constraints
from charts_py.validation.schemas.structural import GroupVersionKind, Schema, SchemaError, schemas_from_crd


class Catalog:
    """The schemas for one minor version of Kubernetes."""

    def __init__(
        self, kubernetes: str, third_party: Path, supplied: Mapping[GroupVersionKind, Schema] | None = None
    ) -> None:
        """`supplied` has the schemas of the CRD files in the directory `third_party`."""
        self._supplied = supplied or {}
        self._core = CoreSchemas.load(kubernetes)
        self._directories = (third_party, bundled.SCHEMAS)

    def schema(self, gvk: GroupVersionKind, installed: Mapping[GroupVersionKind, Schema]) -> Schema | None:
        """Return the strict schema of `gvk`, or None if no source defines it.

        `installed` has the schemas of the CRDs among the generated manifests.

        Raises:
            SchemaError: A source cannot be read.
        """
        if gvk in installed:
            return self._with_object_meta(gvk, installed[gvk])
        if gvk in self._supplied:
            return self._with_object_meta(gvk, self._supplied[gvk])
        for directory in self._directories:
            if path_checks.is_file(file := directory / gvk.schema_path):
                return self._with_object_meta(gvk, _read_schema(file))
        return self._core.schema(gvk) if gvk in self._core else None

    def _with_object_meta(self, gvk: GroupVersionKind, schema: Schema) -> Schema:
        """Return `schema` with the API server's schema for `metadata`, which a CRD can only narrow."""
        properties = schema.get("properties", {})
        narrowed = properties.get("metadata", {"type": "object"})
        meta = reference(OBJECT_META)
        merged = meta if narrowed == {"type": "object"} else {"allOf": [meta, narrowed]}
        return {
            **schema,
            "properties": {**properties, "metadata": merged},
            "definitions": {
                **schema.get("definitions", {}),
                **self._core.reachable_definitions({"metadata": meta}, required_by=str(gvk)),
            },
        }


def supplied_schemas(crds: Iterable[tuple[Path, Manifest]]) -> dict[GroupVersionKind, Schema]:
    """Return the schemas of CRDs, given with their files. Raise UserError if one is invalid or conflicts."""
    schemas: dict[GroupVersionKind, Schema] = {}
    files: dict[GroupVersionKind, Path] = {}
    for file, crd in crds:
        try:
            versions = scoped_schemas(crd)
        except SchemaError as error:
            raise UserError(f"{file}: {error}") from error
        for gvk, schema in versions.items():
            if schemas.setdefault(gvk, schema) != schema:
                raise UserError(f"{file}: {files[gvk]} has a different CRD for {gvk}; remove one of the two")
            files.setdefault(gvk, file)
    return schemas


def scoped_schemas(crd: Manifest) -> Mapping[GroupVersionKind, Schema]:
    """Return the schemas of a CRD that is not among the manifests, so that no rule knows its scope."""
    versions = schemas_from_crd(crd)
    if crd["spec"].get("scope") == "Namespaced":
        for schema in versions.values():
            schema["properties"]["metadata"]["required"] = ["namespace"]
    return versions


def _read_schema(file: Path) -> Schema:
    try:
        schema = json.loads(file.read_bytes())
    except ValueError as error:
        raise SchemaError(f"{file}: not valid JSON ({error}); run: novacron schemas update") from error
    if not isinstance(schema, dict):
        raise SchemaError(f"{file}: not a JSON object; run: novacron schemas update")
    return schema


KUBERNETES_SCHEMA_DIR: Final = "schemas/kubernetes"
"""The directory with one file per Kubernetes minor version, which `make schemas` updates."""

SUFFIX: Final = ".json.zst"

OBJECT_META: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
_LOCAL_REF: Final = "#/definitions/"


def minor_version(kubernetes: str) -> str:
    """Return `1.37` for `1.37.0`, `v1.37` or `1.37`. Raise SchemaError for any other format."""
    parts = kubernetes.removeprefix("v").split(".")
    if len(parts) not in (2, 3) or not all(part.isdigit() for part in parts):
        raise SchemaError(
            f"{kubernetes!r} is not a valid Kubernetes version; use a form such as 1.37 or 1.37.2"
        )
    return ".".join(parts[:2])


class CoreSchemas:
    """The built-in schemas of one Kubernetes minor version. Reuse the instance: loading takes milliseconds.

    A kind's schema includes the definitions that it refers to. They cannot be inlined, because the schema of
    CustomResourceDefinition is recursive.
    """

    def __init__(self, kinds: Mapping[str, str], definitions: Mapping[str, Schema]) -> None:
        """`kinds` maps each kind, such as `apps/v1 Deployment`, to the name of its definition."""
        self.kinds = kinds
        self.definitions = definitions

    @classmethod
    def load(cls, kubernetes: str) -> CoreSchemas:
        """Load the schemas that apply to a Kubernetes version. Raise SchemaError if it is too old."""
        directory = bundled.SCHEMAS / "kubernetes"
        file = directory / f"{known_kubernetes(minor_version(kubernetes))}{SUFFIX}"
        if not path_checks.is_file(file):
            versions = [
                entry.name.removesuffix(SUFFIX) for entry in path_checks.glob(directory, f"*{SUFFIX}")
            ]
            available = sorted(versions, key=version_numbers)
            raise SchemaError(f"no schemas for Kubernetes {kubernetes}; NovaCron has {', '.join(available)}")
        return cls(**json.loads(zstandard.decompress(file.read_bytes())))

    def __contains__(self, gvk: object) -> bool:
        return str(gvk) in self.kinds

    def schema(self, gvk: GroupVersionKind) -> Schema:
        """Return a self-contained, strict schema for `gvk`.

        Raises:
            KeyError: Kubernetes does not serve this kind.
            SchemaError: The schema has a dangling reference.
        """
        name = self.kinds[str(gvk)]
        schema = add_constraints(name, self.definitions[name])
        properties = {
            **schema["properties"],
            "apiVersion": {"type": "string", "enum": [gvk.api_version]},
            "kind": {"type": "string", "enum": [gvk.kind]},
        }
        return {
            **schema,
            "properties": properties,
            "required": sorted({"apiVersion", "kind", "metadata", *schema.get("required", ())}),
            "definitions": self.reachable_definitions(schema, required_by=str(gvk)),
        }

    def reachable_definitions(self, schema: Schema, *, required_by: str) -> dict[str, Schema]:
        """Return the definitions that `schema` refers to, directly or transitively."""
        reachable: dict[str, Schema] = {}
        pending = sorted(_references(schema), reverse=True)
        while pending:
            name = pending.pop()
            if name in reachable:
                continue
            if name not in self.definitions:
                raise SchemaError(
                    f"{required_by}: the Kubernetes schemas refer to {name}, but do not define it"
                )
            reachable[name] = add_constraints(name, self.definitions[name])
            pending.extend(sorted(_references(reachable[name]), reverse=True))
        return reachable


def reference(name: str) -> Schema:
    return {"$ref": _LOCAL_REF + name}


def _references(schema: Schema) -> set[str]:
    """Return the names of the definitions that a schema refers to directly."""
    names = set()
    pending: list[Any] = [schema]
    while pending:
        node = pending.pop()
        if isinstance(node, dict):
            pending += node.values()
            if "$ref" in node:
                names.add(text(node, "$ref").removeprefix(_LOCAL_REF))
        elif isinstance(node, list):
            pending += node
    return names - {""}
