"""Generates the CRD reference."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.region import RegionSettings
from charts_py.contract.schema.setting import declared_rules
from charts_py.resources.operator.crds import CRDS, Crd, crd_manifest
from tools.docgen import markdown
from tools.docgen.settings import HEAD, settings, type_name, without_repeated_keys

_INTRODUCTION: Final = f"""
NovaCron defines these custom resources in `{names.API_VERSION}`. All of them are namespaced. With GitOps,
`novacron synth` generates the objects from your fleet file, and you only read their status. You write them
yourself only to [deploy without Git](../guides/without-git.md).

[The operator](../concepts/operator.md) explains the status conditions and their reasons.
"""


def page() -> str:
    status_objects: dict[str, Mapping[str, Any]] = {}
    sections = (block for definition in CRDS for block in _section(definition, status_objects))
    return markdown.page("CRD reference", "charts_py/resources/operator/crds.py", _INTRODUCTION, *sections)


def _section(definition: Crd, status_objects: dict[str, Mapping[str, Any]]) -> Iterator[str]:
    (version,) = crd_manifest(definition)["spec"]["versions"]
    schema = version["schema"]["openAPIV3Schema"]["properties"]
    yield f"## {definition.kind}"
    yield markdown.text(schema["spec"]["description"])
    yield f"The resource name is `{definition.plural}` and the short name is `{definition.short_name}`."
    if scale := version["subresources"].get("scale"):
        yield f"`kubectl scale` sets `{scale['specReplicasPath'].lstrip('.')}`."
    yield f"### {definition.kind} spec"
    yield from _spec(definition.spec)
    if rules := declared_rules(definition.spec):
        yield "The API server also validates the spec as a whole, and rejects it with one of these messages:"
        yield "\n".join(f"- {markdown.text(rule.message)}" for rule in rules)
    yield f"### {definition.kind} status"
    rows = _status(schema["status"], definition.kind, status_objects)
    yield markdown.table(("Field", "Type", "Description"), rows)


def _spec(cls: type[Any]) -> Iterator[str]:
    """Yield the fields of a spec. A field that the fleet file also has becomes a link to it."""
    fleet_keys = list(settings(RegionSettings))
    fields = list(settings(cls))
    if issubclass(cls, RegionSettings):
        shared = dict.fromkeys(key.top_level_key for key in fleet_keys)
        keys = ", ".join(f"`{key}`" for key in shared)
        yield f"The spec has these [fleet file settings](fleet-file.md#region-settings): {keys}."
        yield "It also has the following fields:"
        fields = [field for field in fields if field.top_level_key not in shared]
    rows = (field.row for field in without_repeated_keys(fields, fleet_keys))
    yield markdown.table(("Field", *HEAD[1:]), rows)


def _status(
    schema: Mapping[str, Any], kind: str, listed: dict[str, Mapping[str, Any]], prefix: str = ""
) -> Iterator[tuple[str, ...]]:
    """Yield the fields of a status. `listed` collects the objects that the page has, by their link."""
    for key, field in schema.get("properties", {}).items():
        description = markdown.text(field.get("description", ""))
        original = next((link for link, other in listed.items() if other == field), None)
        if original:
            yield f"`{prefix}{key}`", type_name(field), f"{description} Same fields as {original}."
            continue
        yield f"`{prefix}{key}`", type_name(field), description
        if "properties" in field:
            listed[f"[`{prefix}{key}` of {kind}](#{kind.lower()}-status)"] = field
        if key != "conditions":  # These have the standard fields of metav1.Condition.
            child_prefix = f"{prefix}{key}{'[]' * ('items' in field)}."
            yield from _status(field.get("items", field), kind, listed, child_prefix)
