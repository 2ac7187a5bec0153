"""Parse the manifests in a file of `generated/` or `argocd/`, which someone may have edited."""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import cache
from typing import Any, Final

from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.inputs.yaml_loader import load_documents

_SUFFIXES: Final = (".yaml", ".yml", ".json")
"""Argo CD applies all of these, whether or not NovaCron generated them."""


def is_manifest_file(path: str) -> bool:
    return path.endswith(_SUFFIXES)


@cache
def parse_objects(content: bytes | None) -> Mapping[ObjectId, Manifest] | None:
    """Return the objects in a file, or None if it contains anything else or contains an object twice."""
    if content is None:
        return {}
    documents = load_documents(content)
    if any(document.error for document in documents):
        return None
    manifests = [document.value for document in documents if document.value]
    try:
        by_identity = {_identity(manifest): manifest for manifest in manifests}
    except AttributeError, KeyError, TypeError:
        return None
    return by_identity if len(by_identity) == len(manifests) else None


def _identity(manifest: Manifest) -> ObjectId:
    identity = ObjectId.of(manifest)
    if not all(isinstance(each, str) for each in (identity.kind, identity.namespace, identity.name)):
        raise TypeError("kind, namespace and name must be strings")
    return identity


def parse_json(content: str | bytes) -> Any:
    try:
        return json.loads(content)
    except ValueError, RecursionError:
        return None
