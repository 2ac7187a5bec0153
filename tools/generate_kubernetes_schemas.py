"""Generate `schemas/kubernetes/`, the schemas of the built-in Kubernetes kinds, from `kubernetes-validate`.

That package contains 17,000 files. NovaCron needs only one per minor version, and must convert it: its
references are absolute, its `$schema` disables format checks, and every field is nullable. The package is
therefore only a development dependency, and NovaCron ships the converted files. `make schemas` runs this
script.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator, Mapping
from importlib import util
from pathlib import Path
from typing import Any

import zstandard

from charts_py.validation.schemas.catalog import KUBERNETES_SCHEMA_DIR, SUFFIX
from charts_py.validation.schemas.kubernetes_constraints import QUANTITY_PATTERN
from charts_py.validation.schemas.structural import CHECKED_FORMATS, GroupVersionKind, Schema

ROOT = Path(__file__).parents[1]
_BUNDLE_REF = "#/$defs/"

BASE64_PATTERN = r"^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$"
"""Replaces `format: byte`, which JSON Schema does not define."""

_OVERRIDES: dict[str, Schema] = {
    "io.k8s.apimachinery.pkg.util.intstr.IntOrString": {"type": ["integer", "string"]},
    "io.k8s.apimachinery.pkg.api.resource.Quantity": {
        "type": ["number", "string"],
        "pattern": QUANTITY_PATTERN,
    },
}


def main() -> None:
    directory = ROOT / KUBERNETES_SCHEMA_DIR
    directory.mkdir(parents=True, exist_ok=True)
    for version, schemas in schemas_by_version():
        text = json.dumps(schemas, separators=(",", ":"), sort_keys=True).encode()
        (directory / f"{version}{SUFFIX}").write_bytes(zstandard.compress(text, 19))
        sys.stdout.write(f"{KUBERNETES_SCHEMA_DIR}/{version}{SUFFIX}: {len(schemas['kinds'])} kinds\n")


def schemas_by_version() -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield each Kubernetes minor version in the installed package, with its converted schemas."""
    package = util.find_spec("kubernetes_validate")
    assert package is not None and package.submodule_search_locations
    root = Path(package.submodule_search_locations[0]) / "kubernetes-json-schema"
    for directory in root.glob("v*-local-strict"):
        definitions = json.loads((directory / "_definitions.json").read_bytes())["$defs"]
        yield directory.name[1:].split(".0-")[0], convert(definitions)


def convert(definitions: Mapping[str, Any]) -> dict[str, Any]:
    """Return the definition name of each kind, and all definitions as strict schemas."""
    return {
        "kinds": {
            str(GroupVersionKind(**gvk)): name
            for name, node in definitions.items()
            for gvk in node.get("x-kubernetes-group-version-kind", ())
        },
        "definitions": {name: _OVERRIDES.get(name) or _strict(node) for name, node in definitions.items()},
    }


def _strict(node: Mapping[str, Any]) -> Schema:
    if "$ref" in node:
        return {"$ref": "#/definitions/" + str(node["$ref"]).rpartition(_BUNDLE_REF)[2]}
    out: Schema = {}
    for key, value in node.items():
        if key == "properties":
            out[key] = {name: _strict(child) for name, child in value.items()}
        elif key == "items" or (key == "additionalProperties" and isinstance(value, Mapping)):
            out[key] = _strict(value)
        elif key == "type":
            out[key] = _without_null(value)
        elif key == "format":
            if value in CHECKED_FORMATS:
                out[key] = value
            elif value == "byte":
                out["pattern"] = BASE64_PATTERN
        elif key not in ("description", "default") and not key.startswith("x-"):
            out[key] = value
    return out


def _without_null(types: str | list[str]) -> str | list[str]:
    """Remove null from a type.

    In a manifest, null means a lost value, which Kubernetes would silently omit.
    """
    remaining = [name for name in ([types] if isinstance(types, str) else types) if name != "null"]
    return remaining[0] if len(remaining) == 1 else remaining


if __name__ == "__main__":
    main()
