"""Kubernetes objects as plain data (`Manifest`), and their identity in a cluster (`ObjectId`)."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

Manifest = dict[str, Any]
"""One Kubernetes object as JSON-compatible data. Keys are written in the dictionary's order."""

MAX_ANNOTATION_BYTES: Final = 256 * 1024
"""The API server's limit for the keys and values of all annotations of an object."""

MAX_DEPTH: Final = 200
"""The limit catches self-referential values. The deepest CRD schemas have about 60 levels."""

_OBJECT_ID_PATTERN: Final = re.compile(r"([^\s./]+)(?:\.(\S+))? (?:([^\s/]+)/)?(\S+)")


@dataclass(frozen=True, kw_only=True, order=True)
class ObjectId:
    """The identity of an object in a cluster. `str()` gives `Deployment.apps novacron/novacron-api`.

    The API version is not part of it: an object can be read in several versions.
    """

    group: str
    """Empty for core kinds."""
    kind: str
    """The kind, such as `Deployment`."""
    namespace: str
    """Empty for cluster-scoped objects."""
    name: str
    """The value of `metadata.name`."""

    @classmethod
    def of(cls, manifest: Mapping[str, Any]) -> ObjectId:
        """Return the identity of a manifest. Raises KeyError without apiVersion, kind or metadata.name."""
        api_version, metadata = manifest["apiVersion"], manifest["metadata"]
        kind, namespace, name = manifest["kind"], metadata.get("namespace", ""), metadata["name"]
        if type(api_version) is type(kind) is type(namespace) is type(name) is str:
            return identity_of(api_version, kind, namespace, name)
        # An invalid manifest can have values that the cache cannot hash.
        return identity_of.__wrapped__(api_version, kind, namespace, name)

    @classmethod
    def read(cls, text: str) -> ObjectId | None:
        """Parse the format that `str()` returns. Returns None for any other text."""
        match = _OBJECT_ID_PATTERN.fullmatch(text)
        if match is None:
            return None
        kind, group, namespace, name = match.groups()
        return cls(group=group or "", kind=kind, namespace=namespace or "", name=name)

    def __str__(self) -> str:
        """Format the identity in kubectl's notation: `Deployment.apps novacron/novacron-api`."""
        kind = qualified_kind(self)
        return f"{kind} {self.namespace}/{self.name}" if self.namespace else f"{kind} {self.name}"


def qualified_kind(identity: ObjectId) -> str:
    """Return the kind with its API group, such as `Deployment.apps` or `Service`."""
    return f"{identity.kind}.{identity.group}" if identity.group else identity.kind


@lru_cache(maxsize=1 << 14)
def object_id(kind: str, namespace: str, name: str) -> ObjectId:
    """Return the identity of an object whose kind is in the form of `qualified_kind`."""
    kind, _, group = kind.partition(".")
    return ObjectId(group=group, kind=kind, namespace=namespace, name=name)


@lru_cache(maxsize=1 << 14)
def identity_of(api_version: str, kind: str, namespace: str, name: str) -> ObjectId:
    """Return one shared instance for equal identities, because regions hold thousands of them."""
    group = api_version.rpartition("/")[0]
    return ObjectId(group=group, kind=kind, namespace=namespace, name=name)
