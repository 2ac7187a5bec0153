"""Parse a file into the objects that it holds, and set aside the documents that need another tool. No I/O."""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from charts_py.contract import kinds
from charts_py.contract.accessors import mapping, text, walk_mappings
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.text_encoding import decode
from charts_py.fleet.normalize import normalize_manifest
from charts_py.fleet.problem import file_problem
from charts_py.inputs import yaml_loader
from charts_py.inputs.yaml_errors import YamlError

_PLACEHOLDER: Final = re.compile(r"\{\{|\$\{|<%|^\$[A-Z_]+$")
_TEMPLATE_DIRECTIVE: Final = re.compile(r"^#@ ?(load\(|overlay/|data/values)|: #@ |^\$patch:", re.MULTILINE)
"""The comments of ytt, and the directive of a strategic merge patch."""
_MANIFEST_KEY: Final = re.compile(r"""\b(apiVersion|kind|metadata)["']?\s*:""")
_OBJECT_KEYS: Final = frozenset({"apiVersion", "kind", "metadata"})
_TOOL_GROUPS: Final = ("kustomize.config.k8s.io", "skaffold", "backstage.io", "kpt.dev")
"""The API groups of configuration files that look like objects."""


@dataclass(frozen=True, kw_only=True, eq=False)
class ObjectDocument:
    """One object."""

    manifest: Manifest
    written: yaml_loader.Document | None = None
    """Its text and position. None if a tool rendered it."""
    is_template: bool = False
    """Whether it looks like the input of another tool. Argo CD still applies it from a plain directory."""

    @property
    def line(self) -> int:
        return self.written.line if self.written is not None else 1


@dataclass(frozen=True, kw_only=True)
class ManifestFile:
    """The result of reading a file. Its problems have no file name, because equal files share one result."""

    documents: tuple[ObjectDocument, ...] = ()
    errors: tuple[Finding, ...] = ()
    """The documents that are meant as objects, but are invalid."""
    stray_documents: tuple[Finding, ...] = ()
    """The other documents that stop Argo CD if it reads the file from a plain directory."""
    duplicate_keys: tuple[Finding, ...] = ()
    """Argo CD accepts these, and uses the last value."""


@cache
def parse_file(content: bytes) -> ManifestFile:
    """Parse a YAML or JSON file. Invalid content never raises an exception."""
    keys = set(_MANIFEST_KEY.findall(decode(content, "replace")))
    # A file over the size limit was not read, so it may hold objects. The loader reports it.
    if len(keys) < 2 and len(content) <= yaml_loader.MAX_FILE_BYTES:
        return ManifestFile()
    documents, errors, stray_documents = [], [], []
    duplicate_keys: list[Finding] = []
    for written in yaml_loader.load_manifests(content):
        if written.error is not None:
            errors.append(_problem(written.error))
        elif _is_meant_as_object(written.value):
            try:
                manifest = normalized(written.value)
            except ValueError as error:
                errors.append(file_problem("", str(error), line=written.line, column=1))
                continue
            documents.append(
                ObjectDocument(
                    manifest=manifest,
                    written=written,
                    is_template=_is_template(written) or _is_application_patch(manifest),
                )
            )
            duplicate_keys += map(_problem, written.duplicate_keys)
        elif not text(written.value, "kind") and (documents or keys == _OBJECT_KEYS):
            stray_documents.append(stray_document(written.line))
    return ManifestFile(
        documents=tuple(documents),
        errors=tuple(errors),
        stray_documents=tuple(stray_documents),
        duplicate_keys=tuple(duplicate_keys),
    )


def stray_document(line: int) -> Finding:
    message = (
        "this is not a Kubernetes object, so Argo CD cannot read the directory of its Application; move it, "
        "or add the file to directory.exclude"
    )
    return file_problem("", message, line=line, column=1)


def normalized(value: Manifest) -> Manifest:
    """Normalize an object. One with only `generateName` gets a name that stands for the generated one.

    Raises:
        ValueError: The value is not a Kubernetes object.
    """
    prefix = text(value, "metadata", "generateName")
    if prefix and not text(value, "metadata", "name"):
        value = {**value, "metadata": {**value["metadata"], "name": f"{prefix}xxxxx"}}
    return normalize_manifest(value)


def _problem(error: YamlError) -> Finding:
    line, column = error.mark[:2] if error.mark else (1, 1)
    return file_problem("", error.message, line=line, column=column)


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


def _is_application_patch(manifest: Manifest) -> bool:
    """Return whether an Application lacks both of the fields that Argo CD requires."""
    is_application = manifest["kind"] == "Application" and manifest["apiVersion"].startswith("argoproj.io/")
    return is_application and mapping(manifest, "spec").keys().isdisjoint({"destination", "project"})


def _is_template(written: yaml_loader.Document) -> bool:
    """Return whether a document has a directive, or an expression in a field that allows none."""
    if ("#@" in written.text or "$patch" in written.text) and _TEMPLATE_DIRECTIVE.search(written.text):
        return True
    if not any(mark in written.text for mark in ("{{", "$", "<%")):
        return False
    value = written.value
    metadata = mapping(value, "metadata")
    candidates = [value.get("apiVersion"), value.get("kind"), metadata.get("name"), metadata.get("namespace")]
    candidates += mapping(metadata, "labels").values()
    # Custom resources, such as ApplicationSets and policies, can hold templates for their controller.
    is_built_in = kinds.is_built_in(text(value, "apiVersion").rpartition("/")[0])
    if is_built_in and "versions" not in mapping(value, "spec"):
        for _, fields in walk_mappings(value.get("spec")):
            candidates += [fields.get(key) for key in ("image", "replicas", "host", "storage")]
    return any(isinstance(candidate, str) and _PLACEHOLDER.search(candidate) for candidate in candidates)
