"""Parse the output of a renderer. No I/O."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final, NamedTuple

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.inputs.positions import KeyPath
from charts_py.inputs.yaml_loader import Document, load_documents
from charts_py.renderers.errors import BrokenSourceError

_SEPARATOR: Final = re.compile(rb"\n---[ \t\r]*(?=\n)")
_TEMPLATE_COMMENT: Final = re.compile(rb"\n# Source: [^/\n]*/(.*)")


class RenderedObject(NamedTuple):
    manifest: Manifest
    """Read-only, because renderings share equal documents."""
    origin: str
    """The repository path of its template or kustomization. It is empty if that file is remote."""


class RandomField(NamedTuple):
    """A value that differs between two renderings of one commit."""

    kind: str
    name: str
    steps: KeyPath


class RepeatedKey(NamedTuple):
    """A key that occurs twice in one YAML mapping."""

    file: str
    """As `RenderedObject.origin`."""
    object: str
    key: str


@dataclass(frozen=True, kw_only=True)
class UnreadInput:
    """An input without which a source was rendered. A change to it is not evaluated."""

    path: str
    """The file in this repository. It is empty for a remote file and for a setting of the Application."""
    digest: str
    reason: str
    remedy: str = "review the change manually"

    @classmethod
    def of(cls, path: str, content: bytes, reason: str) -> UnreadInput:
        return cls(path=path, digest=hashlib.sha256(content).hexdigest(), reason=reason)


@dataclass(frozen=True, kw_only=True)
class Rendering:
    objects: tuple[RenderedObject, ...]
    may_be_random: bool = False
    """Whether a second rendering can differ."""
    random_fields: tuple[RandomField, ...] = ()
    unread: frozenset[UnreadInput] = frozenset()
    repeated_keys: tuple[RepeatedKey, ...] = ()


def parse_output(output: bytes, origin_of: Callable[[str], str]) -> tuple[RenderedObject, ...]:
    """Return the objects in a YAML stream, with lists flattened.

    `origin_of` receives the path inside the chart that Helm printed for a document, or an empty string.
    """
    objects: list[RenderedObject] = []
    for template, document in _split(output):
        name = template or "The rendered output"
        for value in read_documents(document, name):
            is_list = isinstance(value, dict) and isinstance(value.get("items", {}), list | None)
            for manifest in (value["items"] or []) if is_list else [value]:
                if not text(manifest, "kind"):
                    raise BrokenSourceError(f"{name} has a document without a kind.", "Fix the source.")
                objects.append(RenderedObject(manifest, origin_of(template)))
    return tuple(objects)


def find_repeated_keys(output: bytes, origin_of: Callable[[str], str]) -> tuple[RepeatedKey, ...]:
    repeated: list[RepeatedKey] = []
    for template, content in _split(output):
        for document in _load(content):
            if document.duplicate_keys:
                repeated += repeated_keys_of(document, origin_of(template))
    return tuple(repeated)


def repeated_keys_of(document: Document, file: str) -> Iterator[RepeatedKey]:
    name = f"{text(document.value, 'kind')} {text(document.value, 'metadata', 'name')}"
    for error in document.duplicate_keys:
        yield RepeatedKey(file, name.strip(), error.key)


def _split(output: bytes) -> Iterator[tuple[str, bytes]]:
    """Yield each document after the path of its template."""
    template = ""
    for document in _SEPARATOR.split(b"\n" + output):
        if comment := _TEMPLATE_COMMENT.match(document):
            template = comment[1].decode(errors="replace")
        yield template, document + b"\n"


def read_mapping(content: bytes, name: str) -> dict[str, Any]:
    """Return the first document of a configuration file. The caller must not modify it."""
    value: Any = next(iter(read_documents(content, name)), {})
    if not isinstance(value, dict):
        raise BrokenSourceError(f"{name} is not a YAML mapping.", "Fix the file.")
    return value


_load: Final = lru_cache(maxsize=4096)(load_documents)


def read_documents(content: bytes, name: str) -> list[Any]:
    documents = _load(content)
    for document in documents:
        if document.error is not None:
            raise BrokenSourceError(f"{name} is not valid YAML: {document.error.message}.", "Fix the file.")
    return [document.value for document in documents]
