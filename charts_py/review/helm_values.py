"""Read the Helm values of an Argo CD Application, in whichever of its three fields they are written."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Any, Final

from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import MAX_DEPTH
from charts_py.contract.merge_patch import with_value
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value

_TEMPLATE_ACTION: Final = re.compile(r"\{\{[^{}]*\}\}")
_TEMPLATE_LINE: Final = re.compile(rf"^[ \t]*{_TEMPLATE_ACTION.pattern}[ \t]*$", re.MULTILINE)
_NAME_STEP: Final = re.compile(r"\[(\d{1,3})\]|((?:\\.|[^.\[\\])+)")
"""One step of a parameter's name: a list index, or a key in which a backslash escapes a dot."""
_LITERALS: Final = {"true": True, "false": False, "null": None}

VALUES_PATH: Final = "helm.values"
"""Where `with_helm_values` puts the values in a source."""


def with_helm_values(value: Any) -> Any:
    """Return a copy of an Application or ApplicationSet with the values of each source in one mapping."""
    if isinstance(value, list):
        return [with_helm_values(entry) for entry in value]
    if not isinstance(value, dict):
        return value
    if "repoURL" in value and ("chart" in value or "helm" in value):
        return {**value, "helm": {"values": inline_values(mapping(value, "helm"))}}
    return {key: with_helm_values(entry) for key, entry in value.items()}


def inline_values(helm: Any) -> Any:
    """Merge the fields as Argo CD does: `valuesObject` replaces `values`, and `parameters` override it."""
    values = helm.get("valuesObject")
    if not isinstance(values, dict):
        # The template actions of an ApplicationSet become plain text.
        plain = _TEMPLATE_ACTION.sub("TEMPLATE", _TEMPLATE_LINE.sub("", text(helm, "values")))
        values = parse_mapping(plain)
    for parameter in mappings(helm, "parameters"):
        steps = list(_steps(text(parameter, "name")))
        if steps:
            values = with_value(values, steps, _parameter_value(parameter))
    return values


@lru_cache(maxsize=2048)
def parse_mapping(content: bytes | str | None) -> Mapping[str, Any]:
    """Parse a YAML file. Rendering reports an invalid one, so it is empty here."""
    try:
        return mapping(load_value(content or b""))
    except YamlError:
        return {}


def _steps(name: str) -> Iterator[str | int]:
    for index, key in _NAME_STEP.findall(name)[:MAX_DEPTH]:
        yield int(index) if index else re.sub(r"\\(.)", r"\1", key)


def _parameter_value(parameter: Any) -> Any:
    """Convert a parameter's value as `helm --set` does, or as `--set-string` does with `forceString`."""
    value = parameter.get("value")
    if not isinstance(value, str):
        return value
    if value.startswith("{") and value.endswith("}") and not value.startswith("{{"):
        return [entry.strip() for entry in value[1:-1].split(",") if entry.strip()]
    if parameter.get("forceString"):
        return value
    return int(value) if re.fullmatch(r"0|[1-9][0-9]{0,17}", value) else _LITERALS.get(value.lower(), value)
