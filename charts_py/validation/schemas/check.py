"""Validate every object against the schema of its kind. A kind without a schema is a finding."""

from __future__ import annotations

import functools
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import jsonschema_rs
from jsonschema_rs import ValidationErrorKind
from msgspec.json import encode

from charts_py.contract.accessors import mapping, mappings
from charts_py.contract.finding import Defect, Finding
from charts_py.contract.kinds import is_built_in, is_sops_ciphertext, is_sops_encrypted
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.workload_kinds import WORKLOAD_KINDS, template_owner
from charts_py.fleet.crd_files import read_crds
from charts_py.fleet.normalize import cluster_scoped_kinds
from charts_py.validation.schemas import catalog, list_keys, nulls
from charts_py.validation.schemas.catalog import Catalog
from charts_py.validation.schemas.kubernetes_constraints import (
    EXCLUSIVE_GROUPS,
    ONE_SOURCE,
    QUANTITY_PATTERN,
)
from charts_py.validation.schemas.structural import GroupVersionKind, Schema, SchemaError, schemas_from_crd
lazy from charts_py.inputs.redactor import Redactor

RULE: Final = "schema"
RULE_MISSING: Final = "schema-missing"
RULE_NOT_EVALUATED: Final = "schema-not-evaluated"
RULE_FIELD: Final = "field-invalid"
CRD_KIND: Final = "CustomResourceDefinition"


class SchemaCheck:
    """Validates a fleet's clusters one at a time. It checks identical objects only once."""

    def __init__(self, third_party: Path) -> None:
        self._third_party = third_party
        crds = list(read_crds(third_party))
        self._supplied = catalog.supplied_schemas(crds)
        self.cluster_scoped: Final = cluster_scoped_kinds(crd for _, crd in crds)
        """The group and kind of each cluster-scoped custom resource whose CRD is in `schemas/`."""
        self._catalogs: dict[str, Catalog] = {}
        self._crd_cache: dict[bytes, tuple[Mapping[GroupVersionKind, Schema], str]] = {}
        self._add_on_cache: dict[bytes, Mapping[GroupVersionKind, Schema]] = {}
        self._validators: dict[tuple[str, GroupVersionKind, int], Validator | None] = {}
        self._problems: dict[tuple[bytes, int], tuple[Finding, ...]] = {}

    def run(
        self,
        cluster: str,
        kubernetes: str,
        manifests: Iterable[Manifest],
        schema_name: str = "",
        *,
        add_on_crds: Iterable[Manifest] = (),
    ) -> list[Finding]:
        """Validate the objects of `cluster`, which is `<environment>/<region>` or `argocd`.

        `kubernetes` is the cluster's version, such as 1.37 or 1.37.2. `schema_name` replaces the kind in
        messages. `add_on_crds` supply schemas, and are not validated themselves.

        Raises:
            SchemaError: A schema cannot be read. An invalid object never raises an exception.
        """
        objects = [(_kind(each["apiVersion"], each["kind"]), each, encode(each)) for each in manifests]
        installed, crd_errors = self._installed_schemas(manifest for _, manifest, _ in objects)
        installed = {**self._add_on_schemas(add_on_crds), **installed}
        findings = [
            Finding(RULE, reason, cluster=cluster, object=ObjectId.of(crd)) for crd, reason in crd_errors
        ]
        for gvk, manifest, text in objects:
            validator = self._validator(gvk, catalog.minor_version(kubernetes), installed)
            if validator is None:
                findings.append(
                    Finding(
                        RULE_MISSING, _no_schema_message(gvk), cluster=cluster, object=ObjectId.of(manifest)
                    )
                )
                continue
            key = text, id(validator)
            if key not in self._problems:
                problems = validator.problems(_decrypted_shape(gvk, manifest))
                problems = problems or self._pod_template_problems(kubernetes, manifest)
                self._problems[key] = (*problems, *validator.unchecked_values(manifest))
            for finding in self._problems[key]:
                if finding.defect is Defect.REPEATED_ENTRY:
                    finding = replace(finding, rule=RULE_FIELD, fix="rename or remove one of them")
                elif finding.rule == RULE:
                    finding = replace(finding, problem=f"{finding.problem} (schema of {schema_name or gvk})")
                findings.append(replace(finding, cluster=cluster, object=ObjectId.of(manifest)))
        return findings

    def _pod_template_problems(self, kubernetes: str, manifest: Manifest) -> tuple[Finding, ...]:
        """Check the pods of a custom workload. Its CRD accepts values that the API server refuses in pods."""
        identity = ObjectId.of(manifest)
        kind = WORKLOAD_KINDS.get(qualified_kind(identity))
        if kind is None or is_built_in(identity.group) or template_owner(identity, manifest) != identity:
            return ()
        template = mapping(manifest, *kind.template)
        validator = self._validator(_kind("v1", "PodTemplate"), catalog.minor_version(kubernetes), {})
        if not template or validator is None:
            return ()

        header = {"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": "pod"}}
        (built_in,) = self.drop_unset_nulls(kubernetes, [{**header, "template": template}])
        path = ".".join(kind.template)
        return tuple(
            replace(each, rule=RULE_FIELD, field=path + each.field.removeprefix("template"))
            for each in validator.problems(built_in)
            if each.defect is not Defect.UNKNOWN_FIELDS  # The API server drops them.
        )

    def drop_unset_nulls(
        self, kubernetes: str, manifests: Iterable[Mapping[str, Any]]
    ) -> tuple[Manifest, ...]:
        """Return the user's objects of one cluster without the nulls that only mean "unset".

        An object whose kind has no schema keeps all of its nulls. See `nulls.py`.
        """
        result = [dict(each) for each in manifests]
        positions = [position for position, manifest in enumerate(result) if nulls.has_null(manifest)]
        installed = self._installed_schemas(result)[0] if positions else {}
        for position in positions:
            manifest = result[position]
            gvk = _kind(manifest["apiVersion"], manifest["kind"])
            if validator := self._validator(gvk, catalog.minor_version(kubernetes), installed):
                schema = validator.schema
                result[position] = nulls.drop_unset_nulls(manifest, schema, schema.get("definitions", {}))
        return tuple(result)

    def _add_on_schemas(self, crds: Iterable[Manifest]) -> dict[GroupVersionKind, Schema]:
        """An invalid CRD supplies no schema. The user cannot fix a chart, but can use `schemas/`."""
        schemas: dict[GroupVersionKind, Schema] = {}
        for crd in crds:
            if (text := encode(crd)) not in self._add_on_cache:
                try:
                    self._add_on_cache[text] = catalog.scoped_schemas(crd)
                except SchemaError:
                    self._add_on_cache[text] = {}
            schemas |= self._add_on_cache[text]
        return schemas

    def _installed_schemas(
        self, manifests: Iterable[Manifest]
    ) -> tuple[dict[GroupVersionKind, Schema], list[tuple[Manifest, str]]]:
        """Return the schemas of the CRDs among `manifests`, and each invalid CRD with the reason."""
        installed: dict[GroupVersionKind, Schema] = {}
        crd_errors = []
        for manifest in manifests:
            if manifest["kind"] == CRD_KIND:
                if (text := encode(manifest)) not in self._crd_cache:
                    try:
                        self._crd_cache[text] = schemas_from_crd(manifest), ""
                    except SchemaError as error:
                        self._crd_cache[text] = {}, str(error)
                schemas, reason = self._crd_cache[text]
                installed |= schemas
                crd_errors += [(manifest, reason)] if reason else []
        return installed, crd_errors

    def _validator(
        self, gvk: GroupVersionKind, minor: str, installed: Mapping[GroupVersionKind, Schema]
    ) -> Validator | None:
        key = minor, gvk, id(installed.get(gvk))
        if key not in self._validators:
            if minor not in self._catalogs:
                self._catalogs[minor] = Catalog(minor, self._third_party, self._supplied)
            schema = self._catalogs[minor].schema(gvk, installed)
            try:
                self._validators[key] = None if schema is None else Validator(schema)
            except SchemaError as error:
                raise SchemaError(f"the schema of {gvk} {error}") from error
        return self._validators[key]


def _decrypted_shape(gvk: GroupVersionKind, manifest: Manifest) -> Manifest:
    """Return a SOPS object as the API server would see it: no SOPS metadata, and base64 in `data`."""
    if not is_built_in(gvk.group) or not is_sops_encrypted(manifest):
        return manifest
    result = {key: value for key, value in manifest.items() if key != "sops"}
    for field in ("data", "binaryData"):
        if isinstance(values := result.get(field), dict):
            result[field] = {key: "" if is_sops_ciphertext(value) else value for key, value in values.items()}
    return result


@functools.cache
def _kind(api_version: str, kind: str) -> GroupVersionKind:
    """Parse a kind. Cached, because thousands of objects share a few dozen kinds."""
    return GroupVersionKind.from_manifest({"apiVersion": api_version, "kind": kind})


def _no_schema_message(gvk: GroupVersionKind) -> str:
    if gvk.kind == "List":
        return "a List is not an object; add its items individually"
    return (
        f"no schema for {gvk}: neither this Kubernetes version, an add-on, the manifests nor schemas/ "
        "defines it. Correct apiVersion and kind, or save the kind's CRD as a YAML file in schemas/."
    )


_FLAGS: Final = re.compile(r"\(\?([ims]+)\)(.*)", re.DOTALL)
"""Go's syntax for setting flags for the rest of a regex. JSON Schema supports flags only on a group."""

_DURATION: Final = re.compile(
    r"\d+\s*(ns|[uµμ]s|ms|s|m|hr?|d|wk?|(nano|micro|milli|sec|min|hour|day|week)[a-z]*)(?![a-zµ])|[+-]?0$",
    re.ASCII | re.IGNORECASE,
)
"""The durations that the API server accepts, such as `1h30m` or `90 minutes`, anywhere in the text."""

_DRAFT: Final = "http://json-schema.org/draft-04/schema#"

_DROPPED_PATTERN: Final = "x-novacron-dropped-pattern"
"""Replaces a `pattern` that cannot be compiled. The validator ignores this keyword."""

_TYPES: Final = ((bool, "boolean"), (str, "string"), (int, "integer"), (float, "number"), (list, "array"))


class Validator:
    """Validates objects against one JSON Schema (draft 4)."""

    def __init__(self, schema: Schema) -> None:
        self.schema = schema
        self._converted: Schema = {}
        try:
            self._validator = _compile_schema(schema)
        except jsonschema_rs.ValidationError:
            self._converted = _with_supported_patterns(schema)
            try:
                self._validator = _compile_schema(self._converted)
            except jsonschema_rs.ValidationError as error:
                location = "/".join(map(str, error.instance_path))
                raise SchemaError(f"is not a valid JSON Schema at /{location}: {error.message}") from error

    def problems(self, manifest: Manifest) -> tuple[Finding, ...]:
        """Return the errors without their object, or an empty tuple for a valid object."""
        if self._validator.is_valid(manifest):
            return ()
        redacted = Redactor().redact(manifest)
        problems = (_finding(error, redacted) for error in self._validator.iter_errors(manifest))
        return tuple(dict.fromkeys(problems))

    def unchecked_values(self, manifest: Manifest) -> tuple[Finding, ...]:
        """Return a finding, without its object, for each value whose pattern `problems` cannot apply."""
        return tuple(dict.fromkeys(_unchecked_values(self._converted, manifest, ())))


def _unchecked_values(schema: object, value: object, path: tuple[str | int, ...]) -> Iterator[Finding]:
    """Walk the schema of a CRD, which has no references."""
    if not schema or not isinstance(schema, dict):
        return

    if isinstance(value, str) and _DROPPED_PATTERN in schema:
        yield Finding(
            RULE_NOT_EVALUATED,
            f"the value was not checked, because NovaCron cannot compile {schema[_DROPPED_PATTERN]!r}",
            "make sure that the value matches this pattern of the CRD",
            field=field_name(path),
        )
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _unchecked_values(schema.get("items"), item, (*path, index))
    elif isinstance(value, dict):
        for key, item in value.items():
            inner = mapping(schema, "properties").get(key, schema.get("additionalProperties"))
            yield from _unchecked_values(inner, item, (*path, str(key)))

    branches = [branch for keyword in ("allOf", "anyOf", "oneOf") for branch in mappings(schema, keyword)]
    for branch in (*branches, schema.get("not")):
        yield from _unchecked_values(branch, value, path)


def field_name(path: Sequence[str | int]) -> str:
    """Format a path such as `spec.ports[0].name`. A key with special characters is quoted: `data["a.b"]`."""
    name = ""
    for step in path:
        if isinstance(step, int):
            name += f"[{step}]"
        elif step.replace("-", "").replace("_", "").isalnum():
            name += f".{step}" if name else step
        else:
            name += f'["{step}"]'
    return name


def _compile_schema(schema: Schema) -> jsonschema_rs.Draft4Validator:
    return jsonschema_rs.Draft4Validator(
        schema,
        validate_formats=True,
        formats={"duration": lambda text: _DURATION.search(text) is not None},
        # Use a linear-time regex engine, like the Go engine that Kubernetes uses.
        pattern_options=jsonschema_rs.RegexOptions(),
        offline=True,
        keywords={list_keys.KEYWORD: list_keys.UniqueListKeys},
    )


def matches_regex(pattern: str, value: str) -> bool:
    """Search with a regex from a manifest, on which `re` could hang. An invalid one never matches."""
    try:
        return _compile_schema({"pattern": _FLAGS.sub(r"(?\1:\2)", pattern)}).is_valid(value)
    except jsonschema_rs.ValidationError:
        return False


def _with_supported_patterns(node: Any) -> Any:
    """Return `node` with its regexes converted to JSON Schema syntax.

    A regex that cannot be converted moves to `_DROPPED_PATTERN`. The API server still enforces it.
    """
    if isinstance(node, list):
        return [_with_supported_patterns(item) for item in node]
    if not isinstance(node, dict):
        return node
    converted = {key: _with_supported_patterns(value) for key, value in node.items()}
    if isinstance(pattern := node.get("pattern"), str):
        converted["pattern"] = _FLAGS.sub(r"(?\1:\2)", pattern)
        if not jsonschema_rs.meta.is_valid({"$schema": _DRAFT, "pattern": converted["pattern"]}):
            del converted["pattern"]
            converted[_DROPPED_PATTERN] = pattern
    return converted


def _finding(error: jsonschema_rs.ValidationError, redacted: Manifest) -> Finding:
    finding = Finding(RULE, _error_message(error, redacted), field=field_name(error.instance_path))
    match error.kind:
        case ValidationErrorKind.Custom():
            return replace(finding, defect=Defect.REPEATED_ENTRY)
        case ValidationErrorKind.Type():
            return replace(finding, defect=Defect.WRONG_TYPE)
        case ValidationErrorKind.AdditionalProperties(unexpected=fields):
            return replace(finding, defect=Defect.UNKNOWN_FIELDS, rejected=tuple(fields))
        case ValidationErrorKind.Required(property=field):
            return replace(finding, defect=Defect.MISSING_FIELD, missing=str(field))
    return finding


def _error_message(error: jsonschema_rs.ValidationError, redacted: Manifest) -> str:
    """Describe an error. The message omits a value that the redacted object hides."""
    value, kind = error.instance, error.kind
    shown: Any = redacted
    for step in error.instance_path:
        shown = shown[int(step)] if isinstance(shown, list) else shown[str(step)]
    is_secret = shown != value
    described = _describe_value(value, is_secret=is_secret)
    quoted = "the value" if is_secret else repr(value)
    fallback = f"the value violates the constraint {kind.name}" if is_secret else error.message
    match kind:
        case ValidationErrorKind.Custom():
            return error.message
        case ValidationErrorKind.Type(types=types):
            return f"got {described}, expected {' or '.join(types)}"
        case ValidationErrorKind.Enum(options=options):
            allowed = ", ".join(repr(option) for option in options if option != "")
            return f"got {described}, must be one of {allowed}"
        case ValidationErrorKind.AdditionalProperties(unexpected=fields):
            return f"unknown fields: {', '.join(map(repr, fields))}; not in the schema"
        case ValidationErrorKind.Required(property=field):
            return f"missing field {field!r}"
        case ValidationErrorKind.Pattern(pattern=pattern) if pattern == QUANTITY_PATTERN:
            return f"{quoted} is not a valid quantity, such as 500m, 16 or 32Gi"
        case ValidationErrorKind.Pattern(pattern=pattern):
            return f"{quoted} does not match pattern {pattern!r}"
        case ValidationErrorKind.Format(format=name):
            return f"{quoted} is not a valid {name}"
        case ValidationErrorKind.MaxProperties() | ValidationErrorKind.OneOfMultipleValid() if isinstance(
            value, Mapping
        ):
            return _exclusive_fields_message(value) or fallback
        case (
            ValidationErrorKind.OneOfNotValid(context=branches) | ValidationErrorKind.AnyOf(context=branches)
        ):
            return _alternatives_message(branches, redacted)
        case _ if hasattr(kind, "limit"):
            return f"{kind.name}: got {described}, but the limit is {kind.limit}"
    return fallback


def _describe_value(value: object, *, is_secret: bool) -> str:
    """Return the value's JSON type, followed by the value if it is short and not a secret."""
    name = next((name for python_type, name in _TYPES if isinstance(value, python_type)), None)
    if name is None:
        return "null" if value is None else "object"
    text = json.dumps(value, ensure_ascii=False)
    return name if is_secret or isinstance(value, list) or len(text) > 60 else f"{name} {text}"


def _exclusive_fields_message(value: Mapping[str, object]) -> str:
    """Name the mutually exclusive fields that are set, because the schema error only counts them."""
    candidates = [value.keys() & group.fields for group in EXCLUSIVE_GROUPS.values()]
    candidates += [value.keys() - common for common in ONE_SOURCE.values() if common <= value.keys()]
    for fields in candidates:
        if len(fields) > 1:
            return f"{' and '.join(sorted(fields))} are mutually exclusive; set only one of them"
    return ""


def _alternatives_message(
    branches: Sequence[Sequence[jsonschema_rs.ValidationError]], redacted: Manifest
) -> str:
    errors = [error for branch in branches for error in branch]
    missing = {
        error.kind.property for error in errors if isinstance(error.kind, ValidationErrorKind.Required)
    }
    if errors and len(missing) == len(errors):
        return f"needs one of {', '.join(sorted(missing))}"
    messages = []
    for error in errors:
        field, message = field_name(error.instance_path), _error_message(error, redacted)
        messages.append(f"{field}: {message}" if field else message)
    return f"matches none of the allowed forms: {'; '.join(dict.fromkeys(messages))}"
