"""Generates the CRD reference."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.region import RegionSettings
from charts_py.contract.schema.setting import declared_rules
from charts_py.resources.operator.crds import CRDS, Crd, crd_manifest
from tools.docgen import markdown
from tools.docgen.settings import HEAD, Setting, settings, type_name

_INTRODUCTION: Final = f"""
NovaCron defines these custom resources in `{names.API_VERSION}`. All of them are namespaced. With GitOps,
`novacron synth` generates the objects from your fleet file, and you only read their status. You write them
yourself only to [deploy without Git](../guides/without-git.md).

[The operator](../concepts/operator.md) explains the status conditions and their reasons.
"""


def page() -> str:
    sections = (block for definition in CRDS for block in _section(definition))
    return markdown.page("CRD reference", "charts_py/resources/operator/crds.py", _INTRODUCTION, *sections)


def _section(definition: Crd) -> Iterator[str]:
    (version,) = crd_manifest(definition)["spec"]["versions"]
    schema = version["schema"]["openAPIV3Schema"]["properties"]
    yield f"## {definition.kind}"
    yield markdown.text(schema["spec"]["description"])
    yield f"The resource name is `{definition.plural}` and the short name is `{definition.short_name}`."
    if scale := version["subresources"].get("scale"):
        yield f"`kubectl scale` sets `{scale['specReplicasPath'].lstrip('.')}`."
    yield f"### {definition.kind} spec"
    yield markdown.table(("Field", *HEAD[1:]), (each.row for each in _spec(definition.spec)))
    if rules := declared_rules(definition.spec):
        yield "The API server also validates the spec as a whole, and rejects it with one of these messages:"
        yield "\n".join(f"- {markdown.text(rule.message)}" for rule in rules)
    yield f"### {definition.kind} status"
    yield markdown.table(("Field", "Type", "Description"), _status(schema["status"]))


def _spec(cls: type[Any]) -> Iterator[Setting]:
    """Yield the fields of a spec. An object that the fleet file also has becomes a link to it."""
    shared = set(settings(RegionSettings)) if issubclass(cls, RegionSettings) else set()
    parents = {setting.top_level_key for setting in shared if setting.path != setting.top_level_key}
    for setting in settings(cls):
        if setting.path in parents:
            link = f"See [`{setting.path}`](fleet-file.md#{setting.path.lower()}) in the fleet file."
            yield setting._replace(description=f"{setting.description} {link}")
        elif setting.top_level_key not in parents:
            yield setting


def _status(schema: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, ...]]:
    for key, field in schema.get("properties", {}).items():
        yield f"`{prefix}{key}`", type_name(field), markdown.text(field.get("description", ""))
        if key != "conditions":  # These have the standard fields of metav1.Condition.
            yield from _status(field.get("items", field), f"{prefix}{key}{'[]' * ('items' in field)}.")
