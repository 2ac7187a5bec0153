"""Find the line and column of an object's field in its file."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache

from charts_py.inputs import yaml_loader
from charts_py.rendered.manifest_files import Document
from charts_py.validation.finding import Cause


def locate(path: str, content: bytes, document: Document, field: str) -> Cause:
    """Return the position of a field such as `spec.ports[0].name`, or of its closest ancestor in the file."""
    mark = _documents_by_line(content)[document.line][document.item].locate(field)
    return Cause(file=path, line=mark.line, column=mark.column, path=field)


@cache
def _documents_by_line(content: bytes) -> Mapping[int, list[yaml_loader.Document]]:
    documents: dict[int, list[yaml_loader.Document]] = {}
    for document in yaml_loader.load_manifests(content):
        documents.setdefault(document.line, []).append(document)
    return documents
