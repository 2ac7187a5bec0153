"""Decide whether a file holds rendered manifests, a template or something else, and parse it. No I/O."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cache
from typing import Any, Final

from charts_py.contract import kinds
from charts_py.contract.accessors import mapping, text, walk_mappings
from charts_py.contract.manifest import Manifest
from charts_py.fleet.manifest_file import read_documents
from charts_py.fleet.normalize import normalize_manifest
from charts_py.fleet.problem import Problem


class SkipReason(StrEnum):
    """Why the objects in a file are unknown. Each value is a plural noun phrase."""

    TEMPLATE = "unrendered templates"
    CHART = "unrendered Helm charts"
    PATCH = "kustomize patches and inputs"
    ENCRYPTED = "encrypted files"
    SUFFIX = "files whose suffix is not lowercase, which Argo CD and kubectl ignore"
    INVALID = "invalid files"


@dataclass(frozen=True, kw_only=True)
class Document:
    """One object in a file."""

    manifest: Manifest
    line: int
    """The first line of the YAML document."""
    item: int
    """The position among the items of a `List`, and otherwise 0."""


@dataclass(frozen=True, kw_only=True)
class ManifestFile:
    """The result of reading a file. An unrelated file has neither documents nor a reason to skip it."""

    content: bytes = b""
    documents: tuple[Document, ...] = ()
    skip_reason: SkipReason | None = None
    errors: tuple[Problem, ...] = ()
    """What makes the file invalid. The problems have no file name, because equal files share one result."""
    duplicate_keys: tuple[Problem, ...] = ()
    """Argo CD accepts these, and uses the last value."""

    @property
    def needs_rendering(self) -> bool:
        """Whether another tool turns the file into manifests."""
        return self.skip_reason not in (None, SkipReason.INVALID)


TEMPLATE_SUFFIXES: Final = (".gotmpl", ".j2", ".jinja", ".jsonnet", ".libsonnet", ".tmpl", ".tpl")

_TEMPLATE_SYNTAX: Final = re.compile(rb"\{\{|\{%|<%|\$\{")
_CONFLICT_MARKER: Final = re.compile(rb"^(<{7}|>{7}) ", re.MULTILINE)
_YTT_DIRECTIVE: Final = re.compile(rb"^#@ ?(load\(|overlay/|data/values)|: #@ ", re.MULTILINE)
_PLACEHOLDER: Final = re.compile(r"\{\{|\$\{|<%|^\$[A-Z_]+$")
_HELM_EXPRESSION: Final = re.compile(r"\{\{-? *(\$?\.(Values|Release|Chart)\.|include \")")
_MANIFEST_KEY: Final = re.compile(rb"""\b(apiVersion|kind|metadata)["']?\s*:""")
_OBJECT_KEYS: Final = frozenset({"apiVersion", "kind", "metadata"})
_TOOL_GROUPS: Final = ("kustomize.config.k8s.io", "skaffold", "backstage.io", "kpt.dev")
"""The API groups of configuration files that look like objects."""


@cache
def parse_file(content: bytes) -> ManifestFile:
    """Parse a YAML or JSON file. Invalid content never raises an exception."""
    searchable = content.replace(b"\0", b"")  # so that the searches also match UTF-16
    if not any(word in searchable for word in (b"apiVersion", b"kind", b"{{")):
        return ManifestFile(content=content)  # Unrelated files can be large.
    problems: list[Problem] = []
    values = read_documents(content, "", problems)
    duplicate_keys = tuple(problem for problem in problems if problem.message.startswith("duplicate key"))
    errors = [problem for problem in problems if problem not in duplicate_keys]
    if errors:
        return _unparsable_file(content, searchable, errors)
    documents = []
    items: Counter[int] = Counter()
    for line, value in values:
        items[line] += 1
        if not _is_meant_as_object(value):
            continue
        skip_reason = _skip_reason(value, content)
        if skip_reason is not None:
            return ManifestFile(content=content, skip_reason=skip_reason)
        try:
            documents.append(Document(manifest=_normalized(value), line=line, item=items[line] - 1))
        except ValueError as error:
            errors.append(Problem(file="", line=line, column=1, message=str(error)))
    if errors:
        return ManifestFile(content=content, skip_reason=SkipReason.INVALID, errors=tuple(errors))
    return ManifestFile(
        content=content, documents=tuple(documents), duplicate_keys=duplicate_keys if documents else ()
    )


def _unparsable_file(content: bytes, searchable: bytes, errors: list[Problem]) -> ManifestFile:
    if _is_template_error(searchable, errors[0]):
        return ManifestFile(content=content, skip_reason=SkipReason.TEMPLATE)
    if len(set(_MANIFEST_KEY.findall(searchable))) < 2:
        return ManifestFile(content=content)
    # The source line could contain a secret.
    without_source = tuple(replace(error, source=None) for error in errors)
    return ManifestFile(content=content, skip_reason=SkipReason.INVALID, errors=without_source)


def _is_template_error(content: bytes, error: Problem) -> bool:
    """Return whether template syntax breaks the file. Rendered files have it too, in alerts and scripts."""
    if _CONFLICT_MARKER.search(content) or error.line is None:
        return False
    # The parser can notice an expression one line later.
    nearby_lines = content.splitlines()[max(error.line - 2, 0) : error.line]
    if any(_TEMPLATE_SYNTAX.search(line) for line in nearby_lines):
        return True
    return content.lstrip().startswith((b"{{", b"{%")) or bool(
        _HELM_EXPRESSION.search(content.decode("latin-1"))
    )


def _is_meant_as_object(value: Any) -> bool:
    """Return whether a document is an object, or is so similar to one that a missing field is a mistake."""
    if not isinstance(value, dict) or len(_OBJECT_KEYS & value.keys()) < 2:
        return False
    api_version = text(value, "apiVersion")
    if api_version.startswith(_TOOL_GROUPS):
        return False
    if "metadata" in value:
        return "kind" in value or "/" in api_version or api_version == "v1"
    # Kubeconfigs and the configuration files of many tools have apiVersion and kind, but no metadata.
    return kinds.is_built_in(api_version.rpartition("/")[0]) and value["kind"] != "Config"


def _skip_reason(value: Manifest, content: bytes) -> SkipReason | None:
    if kinds.is_sops_ciphertext(value.get("kind")):
        return SkipReason.ENCRYPTED
    if b"#@" in content and _YTT_DIRECTIVE.search(content):
        return SkipReason.TEMPLATE
    if b"$patch" in content and value.get("kind") != "CustomResourceDefinition":
        is_built_in = kinds.is_built_in(text(value, "apiVersion").rpartition("/")[0])
        if is_built_in and any("$patch" in fields for _, fields in walk_mappings(value)):
            return SkipReason.PATCH
    return SkipReason.TEMPLATE if _has_placeholder(value) else None


def _has_placeholder(value: Manifest) -> bool:
    """Return whether a field that never contains braces after rendering has a template expression."""
    metadata = mapping(value, "metadata")
    candidates = [value.get("apiVersion"), value.get("kind"), metadata.get("name"), metadata.get("namespace")]
    candidates += mapping(metadata, "labels").values()
    # Custom resources, such as ApplicationSets and policies, can hold templates for their controller.
    if kinds.is_built_in(text(value, "apiVersion").rpartition("/")[0]) and "versions" not in mapping(
        value, "spec"
    ):
        for _, fields in walk_mappings(value.get("spec")):
            candidates += [fields.get(key) for key in ("image", "replicas", "host", "storage")]
            if _HELM_EXPRESSION.match(text(fields, "value")):
                return True
    return any(isinstance(candidate, str) and _PLACEHOLDER.search(candidate) for candidate in candidates)


def _normalized(value: Manifest) -> Manifest:
    """Normalize an object. One with only `generateName` gets a name that stands for the generated one."""
    prefix = text(value, "metadata", "generateName")
    if prefix and not text(value, "metadata", "name"):
        value = {**value, "metadata": {**value["metadata"], "name": f"{prefix}xxxxx"}}
    return normalize_manifest(value)
