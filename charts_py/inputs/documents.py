"""Parse the manifests in a file of `generated/` or `argocd/`, which someone may have edited."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from functools import cache
from typing import Any, Final

import yaml

from charts_py.contract.manifest import MAX_DEPTH, Manifest, ObjectId
from charts_py.inputs.yaml_blocks import parse_by_block

_Loader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_SUFFIXES: Final = (".yaml", ".yml", ".json")
"""Argo CD applies all of these, whether or not NovaCron generated them."""
_SEPARATOR: Final = re.compile(rb"---\n(?<=\n---\n)")
"""The line between two documents. It starts with a literal, which makes the search fast."""
_MAX_VALUES_PER_BYTE: Final = 10


def is_manifest_file(path: str) -> bool:
    return path.endswith(_SUFFIXES)


@cache
def parse_objects(content: bytes | None) -> Mapping[ObjectId, Manifest] | None:
    """Return the objects in a file, or None if it contains anything else or contains an object twice."""
    if content is None:
        return {}
    try:
        documents = _parse_documents(content)
        by_identity = {_identity(document): document for document in documents}
    except (yaml.YAMLError, AttributeError, KeyError, TypeError, ValueError, RecursionError):
        return None
    return by_identity if len(by_identity) == len(documents) else None


def _parse_documents(content: bytes) -> list[Any]:
    documents = [parse_by_block(text) for text in _SEPARATOR.split(content)]
    if None not in documents:
        return documents
    return [as_json(document, len(content)) for document in yaml.load_all(content, _Loader) if document]


def _identity(manifest: Manifest) -> ObjectId:
    identity = ObjectId.of(manifest)
    if not all(isinstance(each, str) for each in (identity.kind, identity.namespace, identity.name)):
        raise TypeError("kind, namespace and name must be strings")
    return identity


def as_json(document: Any, size: int) -> Any:
    """Convert keys and dates to strings, as the API server does.

    Raises:
        ValueError: The document is nested too deeply, or YAML aliases expand it far beyond the file's `size`
            in bytes.
    """
    remaining = _MAX_VALUES_PER_BYTE * size

    def convert(value: Any, depth: int) -> Any:
        nonlocal remaining
        remaining -= 1
        if remaining < 0 or depth > MAX_DEPTH:
            raise ValueError("the document is too large or too deeply nested")
        if isinstance(value, dict):
            return {_key(key): convert(entry, depth + 1) for key, entry in value.items()}
        if isinstance(value, list):
            return [convert(entry, depth + 1) for entry in value]
        return value if value is None or isinstance(value, str | int | float) else str(value)

    return convert(document, 0)


def _key(key: Any) -> str:
    return key if isinstance(key, str) else json.dumps(key, default=str).strip('"')
